#!/usr/bin/env python3
"""`coolbeans install` hides no jobs without a confirmation, and a wiped host rejoins with its bundle."""

import shutil

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until


def files(folder):
    return {path: (path.stat().st_ino, path.read_bytes()) for path in folder.rglob("*") if path.is_file()}


def says(text, *parts):
    check(all(part in text for part in parts), f"{parts} is not in: {text}")


def put(c, count):
    with c.client() as client:
        return [client.put(b"hello") for _ in range(count)]


def start_as_packaged(c, host, name):
    """Starts the cluster of one that the package configures."""
    etc, address = c.tls.etc(host), c.grpc[host]
    etc.mkdir(parents=True)
    (etc / "node.conf").write_text(f"name = {name}\ncluster = {name}={address}\nlisten = {address}\n")
    (etc / "proxy.conf").write_text(f"nodes = {address}\nlisten = 127.0.0.1\n")
    c.tls.data(host).parent.mkdir(parents=True, exist_ok=True)
    c.start(host)
    until(f"{host} leads", 30, lambda: c.tool("status", "--nodes", address, identity="none", code=None).returncode == 0)


def the_packaged_cluster_is_replaced_only_if_empty(options):
    with Cluster(options, "packaged", tls=True, start=False) as c:
        linked = c.dir / "disk"
        linked.mkdir()
        c.tls.data("n1").parent.mkdir(parents=True)
        c.tls.data("n1").symlink_to(linked)
        for host, name in ("n1", "a"), ("n2", "n2"):
            start_as_packaged(c, host, name)
        c.start("p1")
        put(c, 3)
        before = files(c.tls.etc("n1"))
        says(c.tls.install("n1", code=1), "holds 3 jobs", "the bundle is for n1", "From one host to three")
        says(c.tls.install("n1", "--fresh", "--yes", code=1), "the node is running")
        put(c, 2)
        c.kill("p1", "n1", "n2")  # the last jobs may be in the log only
        says(c.tls.install("n1", "--fresh", code=1), "holds 5 jobs", "add --yes")
        equal(files(c.tls.etc("n1")), before, "the configuration after refusals")
        says(c.tls.install("n1", "--fresh", "--yes"), "holds 5 jobs")
        check(c.tls.data("n1").is_symlink() and list(linked.glob("aside.*/raft")), "the data stays on its disk")
        flags = c.tls.etc("n2") / "node.env"
        flags.write_text('NODE_OPTIONS="--data-dir /mnt/ssd"\n')
        says(c.tls.install("n2", code=1), "an unknown number of jobs")
        flags.unlink()
        c.tls.install("n2", "--tls-mode", "require")
        check(list(c.tls.data("n2").parent.glob("node.*/state")), "the empty cluster is set aside")
        c.start(*c.names)
        c.tls.whole()


def a_cluster_of_one_keeps_its_jobs(options):
    with Cluster(options, "alone", nodes=1, tls=True, start=False) as c:
        start_as_packaged(c, "n1", "n1")
        c.start("p1")
        job, = put(c, 1)
        converted = c.dir / "converted"
        shutil.copytree(c.tls.etc("n1"), converted / "etc/coolbeans")
        (converted / "var/lib/coolbeans/node/state").mkdir(parents=True)
        c.tool("cluster", "new", "other", "x=127.0.0.1:9")
        c.tool("cluster", "bundle", "--dir", "other", "proxy", "web")
        says(c.tool("install", "--root", converted, "other/web.bundle").stderr, "jobs of this host's own node")
        c.tls.install("n1")
        c.stop("p1", "n1")
        c.start_all()
        c.add_node("n2")
        c.tool("cluster", "bundle", "--dir", "shop", "node", c.members("n2"))
        c.start("n2")
        c.tool("add", c.members("n2"))
        c.tool("cluster", "renew", "--dir", "shop", "n1")
        c.tls.install("n1")
        c.stop("n1")
        c.start("n1")
        equal(c.tool.json("show", job, c.via_proxy)["body"], "hello", "the job")
        c.kill("n1")
        shutil.rmtree(c.tls.data("n1"))
        c.start("n1")
        c.wait_for_line("n1", "join.waits", "coolbeans member replace n1")


def a_member_is_left_alone_and_rejoins(options):
    with Cluster(options, "member", tls=True) as c:
        job, = put(c, 1)
        c.wait_caught_up()
        before = files(c.tls.etc("n2"))
        says(c.tls.install("n2"), "nothing was changed")
        says(c.tls.install("n2", "--fresh", "--yes"), "--fresh is ignored")
        says(c.tls.install("n2", bundle=c.tls.bundle("n3"), code=1), "holds 1 job and the votes")
        equal(files(c.tls.etc("n2")), before, "the files after further installations")
        with (c.tls.etc("n2") / "node.conf").open("a") as conf:
            conf.write("max-job = 5\n")
        c.stop("n2")
        says(c.tls.install("n2", "--fresh", "--yes", code=1), "n2/etc/coolbeans/node.conf:", "unknown key 'max-job'")
        (c.tls.data("n2") / "state" / "identity").write_text("corrupt")
        says(c.tls.install("n2", "--fresh", code=1), "an unknown number of jobs", "moves the directory aside")
        for name in "n2", "n3", "n1":  # the last one finds only members with new ids
            c.kill(name)
            shutil.rmtree(c.dir / name)
            c.start(name)
            c.wait_for_line(name, "join.waits", f"coolbeans member replace {name} {c.members(name)}")
            c.tool("replace", name, c.members(name))
            c.tls.whole()
        equal(c.tool.json("show", job, c.via_proxy)["body"], "hello", "the job")


if __name__ == "__main__":
    testing.main([the_packaged_cluster_is_replaced_only_if_empty, a_cluster_of_one_keeps_its_jobs,
                  a_member_is_left_alone_and_rejoins])
