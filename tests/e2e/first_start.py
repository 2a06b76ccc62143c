#!/usr/bin/env python3
"""Mistakes on the command line of a first start are mended by another start; once a node has taken part it says whose its
directory is, and is not to be started again like that."""

import subprocess

from lib import testing
from lib.nodes import Nodes
from lib.testing import check, equal, until

ENDS_S = 20


class Cluster(Nodes):
    """Its nodes are started by the test, each as it says."""

    def __enter__(self):
        return self

    def begin(self, directory, name, *words):
        """`directory` is also where the node listens."""
        self.spawn(directory, "coolbeans-node", "--name", name, "--data-dir", self.dir / directory, "--listen",
                   self.grpc[directory], *words)

    def log(self, name):
        return (self.dir / f"{name}.log").read_text()

    def waits(self, name, event):
        until(f"{event} in the log of {name}", ENDS_S, lambda: event in self.log(name))


def members(c, *names):
    return ",".join(f"{name}={c.grpc[name]}" for name in names)


def a_name_and_a_list_are_corrected(options):
    with Cluster(options, "typo") as c:
        c.begin("n1", "n2", "--cluster", members(c, "n1", "n2"))  # two of three, and the name of another
        c.begin("n3", "n3", "--join", c.grpc["n2"])
        c.begin("n2", "n2", "--cluster", members(c, "n1", "n2", "n3"))
        c.waits("n1", "node.listens")
        c.waits("n2", "node.listens")
        for name in ("n1", "n3"):
            c.kill(name)
            c.begin(name, name, "--cluster", members(c, "n1", "n2", "n3"))
        leader = c.leader()
        c.kill(leader)
        c.begin(leader, "n4", "--cluster", members(c, "n1", "n2", "n3").replace(leader, "n4"))
        equal(c.process[leader].wait(ENDS_S), 78, "the exit status under another name")
        words = c.log(leader).splitlines()[-1]
        check(f"--name {leader}" in words and f"coolbeans replace {leader} n4=" in words, f"both ways: {words}")


def the_cluster_is_corrected(options):
    """n2 was to make one, then to join that of n3; it belongs to n1."""
    with Cluster(options, "join") as c:
        for name in ("n1", "n3"):
            c.begin(name, name, "--cluster", members(c, name))
        c.begin("n2", "n2", "--cluster", members(c, "n1", "n2"))
        until("leaders", ENDS_S, lambda: all((s := c.status(n)) and s["serving"] for n in ("n1", "n3")))
        equal(c.process["n2"].wait(ENDS_S), 78, "the exit status of one that is no member")
        c.begin("n2", "n2", "--join", c.grpc["n3"])
        c.waits("n2", "join.found")
        c.kill("n2")
        c.begin("n2", "n2", "--join", c.grpc["n1"])
        until("n2 knows the other cluster", ENDS_S, lambda: c.log("n2").count("join.found") == 2)
        run = subprocess.run([c.bin / "coolbeans", "add", f"n2={c.grpc['n2']}", "--nodes", c.grpc["n1"]], check=False)
        equal(run.returncode, 0, "the exit status of coolbeans add")


if __name__ == "__main__":
    testing.main([a_name_and_a_list_are_corrected, the_cluster_is_corrected], testing.parse(testing.parser(__doc__)))
