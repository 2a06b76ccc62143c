#!/usr/bin/env python3
"""A temporary server starts empty and leaves nothing behind, and never removes jobs that someone meant to keep."""

import contextlib
import pathlib
import re
import shutil

from cbtest import ROOT, serve, testing
from cbtest.beanstalk import connect
from cbtest.ports import free_address
from cbtest.testing import check, equal

ANY_PORT = "-l", "127.0.0.1", "-p", 0


@contextlib.contextmanager
def rig(options, name):
    """Yields a rig with a link named beanstalkd, and the environment for its servers."""
    with serve.rig(options, name) as c:
        (c.dir / "tmp").mkdir()
        (c.dir / "beanstalkd").symlink_to(options.bin / "coolbeans")
        yield c, {"TMPDIR": c.dir / "tmp", "XDG_STATE_HOME": c.dir / "state", "STATE_DIRECTORY": ""}


def put(address):
    with connect(address) as client:
        return client.put(b"job")


def directory(c, name):
    return pathlib.Path(re.search(r'dir="(.*?)"', c.lines(name, "serve.starting")[-1])[1])


def many_run_at_once(options):
    with rig(options, "many") as (c, env):
        names = [f"s{i}" for i in range(6)]
        for name in names:
            c.spawn(name, c.dir / "beanstalkd", *ANY_PORT, env=env)
        for name in names:
            address = re.search(r'address="(.*)"', c.wait_for_line(name, "serve.ready"))[1]
            equal(put(address), 1, "the first id")
            equal(directory(c, name).stat().st_mode & 0o777, 0o700, "the directory's mode")
        serve.kill_daemon(c, name, "node")
        equal(put(address), 2, "the id after a crash of the node")
        c.stop(*names)
        equal(list(env["TMPDIR"].iterdir()), [], "what is left")


def only_the_server_process_has_the_port(options):
    """Its daemons outlive a SIGKILL by a moment, so the port closes in time only if they do not have it."""
    with rig(options, "port") as (c, env):
        address = serve.start(c, "s", "--temporary", *ANY_PORT, env=env)
        serve.kill_daemon(c, "s", "proxy")
        with contextlib.ExitStack() as stack:  # more than a feed holds
            clients = [stack.enter_context(connect(address)) for _ in range(400)]
            equal(clients[-1].put(b"job"), 1, "the id at a new proxy")
        port = f":{int(address.split(':')[1]):04X}"
        rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()]
        [listener] = [f"socket:[{row[9]}]" for row in rows if row[1].endswith(port) and row[3] == "0A"]
        pid = c.process["s"].pid
        equal([p for p in (pid, *serve.children(pid)) if listener in descriptors(p)], [pid], "processes with the port")
        address = serve.start(c, "u", "--temporary", "-l", f"unix:{c.dir}/socket", env=env)
        equal(put(address), 1, "the id at a unix socket")


def descriptors(pid):
    for link in pathlib.Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            yield str(link.readlink())


def only_a_temporary_server_omits_syncs(options):
    with rig(options, "syncs") as (c, env):
        for name, args, syncs in ("durable", ["-b", c.dir / "data"], True), ("temporary", [], False):
            trace = c.dir / f"{name}.trace"
            strace = "strace", "-Dfo", trace, "--seccomp-bpf", "-e", "trace=fsync,fdatasync,pwritev2,io_submit"
            put(serve.start(c, name, *ANY_PORT, *args, program=(*strace, c.dir / "beanstalkd"), env=env))
            c.stop(name)
            for call in "fsync(", "fdatasync(", "RWF_DSYNC":
                equal(call in trace.read_text(), syncs, f"{call} in the {name} server")


def durable_servers_stay_durable(options):
    with rig(options, "durable") as (c, env):
        link, data = c.dir / "beanstalkd", c.dir / "state/coolbeans-serve"
        cluster = {"COOLBEANS_NAME": "n1", "COOLBEANS_CLUSTER": f"n1={free_address()}"}
        for job, (program, more) in enumerate([
                (("coolbeans", "serve"), {"COOLBEANS_TEMPORARY": "yes"}), ((link, "serve"), {}),
                ((link, "-b", data), {}), ((link,), {"COOLBEANS_DATA_DIR": data}), ((link,), {"STATE_DIRECTORY": data}),
                (("/bin/sh", ROOT / "deploy/container/bin/beanstalkd"), {"PATH": options.bin}), ((link,), cluster)], 1):
            equal(put(serve.start(c, "s", *ANY_PORT, program=program, env=env | more)), job, f"{program} with {more}")
            c.stop("s")

        variables = env | cluster | {"COOLBEANS_DATA_DIR": data, "STATE_DIRECTORY": data}
        equal(put(serve.start(c, "t", "--temporary", *ANY_PORT, env=variables)), 1, "the first id")
        check(c.lines("t", "serve.unused_data", str(data)), "the unused directory is not logged")
        c.tool("serve", "--health")
        serve.start(c, "s", *ANY_PORT, env=env)
        equal(c.tool.json("backup", "saved")["jobs"], job, "jobs in a backup beside a temporary server")
        c.stop("s", "t")
        for words in (["-b", data], ["--name=n1", "--cluster", cluster["COOLBEANS_CLUSTER"]],
                      ["--node-options", f"--join {free_address()}"],
                      ["--proxy-options", f"--migrate-from {free_address()}"]):
            c.tool.using(**env).refuses("temporary", "serve", "--temporary", *ANY_PORT, *words, code=2)
        equal(list(env["TMPDIR"].iterdir()), [], "what is left")
        c.tool.using(TMPDIR=c.dir / "missing").refuses("TMPDIR", "serve", "--temporary", *ANY_PORT)


def no_job_is_migrated_to_a_temporary_server(options):
    with rig(options, "migrate") as (c, env), c.beanstalkd("old", address=(address := free_address())) as old:
        job = old.put(b"job")
        serve.start(c, "s", "--temporary", *ANY_PORT, env=env)
        c.tool.refuses("temporary", "migrate", "start", address, "--dir", directory(c, "s"))
        c.tool("migrate", "finish", address, "--dir", directory(c, "s"), "--quiet", "1s", code=1)
        equal(old.peek(job), (job, b"job"), "the job in beanstalkd")


def the_next_start_removes_only_abandoned_data(options):
    with rig(options, "abandoned") as (c, env):
        names = "killed", "rescued", "renamed", "annotated", "running"
        for name in names:
            put(address := serve.start(c, name, "--temporary", *ANY_PORT, env=env))
        killed, rescued, renamed, annotated, _ = (directory(c, name) for name in names)
        c.kill(*names[:-1])
        serve.start(c, "s", "-b", rescued, *ANY_PORT)
        c.stop("s")
        copy = shutil.copytree(killed, killed.with_name("coolbeans-temporary-copied"))
        moved = renamed.rename(renamed.with_name("coolbeans-temporary-moved"))
        renamed.symlink_to(moved)
        (killed / "coolbeans/node/link").symlink_to(moved)
        (annotated / "backup").write_text("mine")

        serve.start(c, "next", "--temporary", *ANY_PORT, env=env)
        check(not killed.exists(), "the killed server's directory is still there")
        equal([path.name for path in annotated.iterdir()], ["backup"], "the rest of a directory with a user's file")
        serve.kill_daemon(c, "running", "node")
        equal(put(address), 2, "the running server's next id")
        for kept in rescued, copy, moved:
            equal(put(serve.start(c, "s", "-b", kept, *ANY_PORT)), 2, f"the next id in {kept}")
            c.stop("s")


if __name__ == "__main__":
    testing.need("strace")
    testing.isolate()
    testing.main([many_run_at_once, only_the_server_process_has_the_port, only_a_temporary_server_omits_syncs,
                  durable_servers_stay_durable, no_job_is_migrated_to_a_temporary_server,
                  the_next_start_removes_only_abandoned_data])
