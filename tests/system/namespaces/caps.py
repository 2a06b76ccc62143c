#!/usr/bin/env python3
"""The caps of a namespace refuse only its puts, are reported, and survive every way of copying a cluster.

--make writes the stored backup, with the programs in --bin.
"""
# runs: docs/reference/limits.md#caps
# runs: docs/operations/namespaces.md#limit-it

import pathlib
import shlex
import shutil

import read_backup
from cbtest import manual, testing
from cbtest.beanstalk import connect
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.testing import check, equal, until

STORED_BACKUP = pathlib.Path(__file__).with_name("format-5.backup")
CAPS = {"blog": (3, 1024), "shop": (None, 1 << 30)}


def usage(c, *flags):
    rows = c.tool.json("namespace", "list", *flags, c.via_nodes, "--timeout=30s")["namespaces"]
    return {row["name"]: row for row in rows}


def caps(c):
    return {name: (row["max_jobs"], row["max_bytes"]) for name, row in usage(c).items() if name}


def cap(c, *words, **how):
    return c.tool("namespace", "set", *words, c.via_nodes, "--timeout=30s", **how)


def set_caps(c):
    cap(c, "blog", "max-jobs=3", "max-bytes=1k")
    cap(c, "shop", "max-bytes=1g")


def is_refused(client, size=1):
    client.send(b"put 0 0 60 %d\r\n%s\r\n" % (size, bytes(size)))
    return client.reply("INSERTED .*|(OUT_OF_MEMORY)")[1] is not None


def only_its_own_puts_are_refused(options):
    listeners = {name: free_address() for name in CAPS}
    with Cluster(options, "own", "--max-jobs=10", nodes=1, http=True,
                 proxy_args=[f"--namespace={name}={address}" for name, address in listeners.items()]) as c:
        def run(command):
            done = c.tool(*shlex.split(command.removeprefix("sudo "))[1:], c.via_nodes, code=None)
            return done.returncode, done.output

        manual.follow("docs/reference/limits.md#caps", run)
        for line in manual.block("docs/operations/namespaces.md#limit-it").text.splitlines():
            c.tool(*line.split()[1:], c.via_nodes)
        equal(caps(c)["shop"], (1000000, 10 << 30), "the guide's caps")
        cap(c, "shop", "max-jobs=none")
        set_caps(c)
        for words in ["blog", "rate=1/s"], ["blog", "max-jobs=-1"], ["a/b", "max-jobs=1"]:
            cap(c, *words, code=2)
        with connect(listeners["blog"]) as blog, connect(listeners["shop"]) as shop:
            check(is_refused(blog, 1025), "max-bytes")
            for n in range(4):
                blog.use(f"customer-{n}")
                equal(is_refused(blog, 10), n == 3, "max-jobs")
            shop.put(b"order")
            rows = usage(c)
            equal([rows["blog"][key] for key in ("jobs", "bytes", "tubes", "watches", "connections")], [3, 30, 5, 1, 1],
                  "the usage")
            equal(list(usage(c, "--namespace=shop")), ["shop"], "the rows of one namespace")
            samples = c.samples("n1")
            for name, value in ("jobs", 3), ("max_jobs", 3), ("puts_refused_total", 2):
                equal(samples[f'coolbeans_namespace_{name}{{ns="blog"}}'], value, name)

            cap(c, "blog", "max-jobs=none")
            equal(caps(c)["blog"], (None, 1024), "the other cap")
            while not is_refused(blog):
                pass
            until("the full cluster", 30, lambda: c.status("n1")["problem"])
            for command in "status", "doctor":
                text = c.tool(command, c.via_nodes, code=(0, 1, 3)).stdout
                check("namespace blog" in text, f"{command} does not name the largest namespace")
            check("blog" not in str(c.report()), "teams can read the name in the status")


def they_survive_every_copy(options):
    with Cluster(options, "old", nodes=2) as c, Cluster(options, "new", nodes=1) as new:
        set_caps(c)
        c.tool("put", "tube-to-corrupt", "x", c.via_proxy)
        c.tool("backup", file := c.dir / "backup", c.via_nodes)
        equal(file.read_bytes()[8], 5, "the format")
        with file.open("rb") as stream:
            equal(list(list(read_backup.records(stream))[-1]), ["caps"], "the last record")
        c.tool("backup", plain := c.dir / "plain", "--no-policies", c.via_nodes)
        equal(plain.read_bytes()[8], 1, "the format without policies")

        new.tool("restore", file, "--tube=tube-to-corrupt", new.via_nodes)
        equal(caps(new), {}, "the caps after the restore of one tube")
        new.tool("restore", file, "--namespace=blog", new.via_nodes)
        equal(caps(new), {"blog": CAPS["blog"]}, "the caps after the restore of one namespace")
        cap(new, "shop", "max-jobs=7")
        new.tool("restore", STORED_BACKUP, "--add", new.via_nodes)
        equal(caps(new), {**CAPS, "shop": (7, None)}, "the caps after a full restore")

        c.wait_caught_up()
        c.stop("p1", "n2")
        c.forget("n2")
        for flags in [], ["--salvage"]:
            c.stop_all()
            if flags:  # without one tube's record, salvage reads the other records one by one
                database = c.data["n1"] / "state/db/data.mdb"
                database.write_bytes(database.read_bytes().replace(b"tube-to-corrupt", b"?ube-to-corrupt"))
            c.tool("recover", "--data-dir", c.data["n1"], "--yes", *flags, code=len(flags))
            equal(caps(c.start_all()), CAPS, f"the caps after recover {flags}")
            shutil.rmtree(next(c.data["n1"].glob("before-recover-*")))

        c.stop_all()
        c.tool("backup", file := c.dir / "offline", "--data-dir", c.data["n1"])
        shutil.rmtree(c.data["n1"])
        c.found("restore", file)
        equal(caps(c), CAPS, "the caps of a new data directory")


def make(options):
    with Cluster(options, "make", nodes=1) as c:
        set_caps(c)
        c.tool("backup", file := c.dir / "backup", c.via_nodes)
        shutil.copyfile(file, STORED_BACKUP)


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--make", action="store_true")
    arguments = testing.parse(parser)
    tests = [only_its_own_puts_are_refused, they_survive_every_copy, manual.check_all_run]
    testing.main([make] if arguments.make else tests, arguments)
