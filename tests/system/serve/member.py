#!/usr/bin/env python3
"""The proxy of `coolbeans serve` belongs to its node's cluster, and outlives a node that has diverged."""

import contextlib
import os
import shutil
import signal

from cbtest import serve, testing
from cbtest.beanstalk import Client, Closed, connect
from cbtest.cluster import PATIENCE_S
from cbtest.ports import free_address
from cbtest.testing import check, equal, until

NAMES = ("n1", "n2", "n3")


class Members:
    def __init__(self, c):
        self.c, self.proxies = c, {}
        self.nodes = {name: f"{name}={free_address()}" for name in NAMES}

    def start(self, name, members=NAMES):
        self.proxies[name] = serve.start(self.c, name, "-b", self.c.dir / name, "-l", "127.0.0.1", "-p", 0,
                                         "--name", name, "--cluster", ",".join(self.nodes[m] for m in members))

    def tool(self, name):
        return self.c.tool.using("--dir", self.c.dir / name)

    def wait_for_tolerance(self):
        until("fault tolerance", PATIENCE_S, lambda: self.tool("n1").json("status", code=None)["survives"])

    def put(self, name):
        with connect(self.proxies[name]) as client:
            client.put(b"job")

    def count(self, name, timeout=PATIENCE_S):
        """Returns None if the proxy does not reply."""
        with contextlib.suppress(OSError, Closed), Client(self.proxies[name], timeout) as client:
            return int(client.stats()["current-jobs-ready"])
        return None


def recovered_member(options):
    with serve.rig(options, "recovered") as c:
        m = Members(c)
        for name in NAMES:
            m.start(name)
        m.wait_for_tolerance()
        c.stop(*NAMES)
        c.tool("recover", "--data-dir", c.dir / "n1/coolbeans/node", "--yes")
        for name in NAMES:
            m.start(name)
        m.put("n1")
        equal([m.count(name) for name in NAMES], [1, 0, 0], "jobs in the new and the old cluster")
        equal([row["name"] for row in m.tool("n1").json("status")["members"]], ["n1"], "the members that n1 shows")

        # The empty node joins the first cluster that replies, but its proxy finds most addresses in the old one.
        c.stop("n2")
        shutil.rmtree(c.dir / "n2")
        old = serve.daemon(c.process["n3"].pid, "node")
        os.kill(old, signal.SIGSTOP)
        m.start("n2")
        c.wait_for_line("n2", "join.found")
        os.kill(old, signal.SIGCONT)
        m.tool("n1")("member", "add", m.nodes["n2"])
        until("the new cluster's job at n2", PATIENCE_S, lambda: m.count("n2", timeout=1) == 1)
        c.stop(*NAMES)


def stop_safely_runs_the_given_command(options):
    with serve.rig(options, "stop") as c:
        def stop(name, timeout, **how):
            return c.tool("stop-safely", name, "--dir", c.dir / name, "--timeout", timeout, "--",
                          "sh", "-c", f"kill {c.process[name].pid}", **how)

        m = Members(c)
        for name in NAMES:
            m.start(name)
        m.wait_for_tolerance()
        leader = m.tool("n1").json("status")["leader"]
        other = min(set(NAMES) - {leader})
        m.put(leader)
        stop(leader, timeout="30s")
        equal(c.process[leader].wait(PATIENCE_S), 0, "the exit status of serve")
        check(stop(other, timeout="1s", code=None).returncode != 0, "a second stop is refused")
        m.put(other)
        equal(m.count(other), 2, "jobs")
        c.stop(*set(NAMES) - {leader})


if __name__ == "__main__":
    testing.main([recovered_member, stop_safely_runs_the_given_command])
