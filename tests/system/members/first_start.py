#!/usr/bin/env python3
"""A second start corrects mistakes on the command line of a first start. Once a node has taken part, it refuses
another name and says whose directory it has."""

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until

ENDS_S = 20


def begin(c, directory, name, *words):
    """`directory` is also where the node listens."""
    c.start_node(directory, "--listen", c.grpc[directory], *words, called=name)


def a_name_and_a_list_are_corrected(options):
    with Cluster(options, "typo", start=False) as c:
        begin(c, "n1", "n2", "--cluster", c.members("n1", "n2"))  # two of three, and the name of another
        begin(c, "n3", "n3", "--join", c.grpc["n2"])
        begin(c, "n2", "n2", "--cluster", c.members("n1", "n2", "n3"))
        c.wait_for_line("n1", "node.listens")
        c.wait_for_line("n2", "node.listens")
        for name in ("n1", "n3"):
            c.kill(name)
            begin(c, name, name, "--cluster", c.members("n1", "n2", "n3"))
        leader = c.leader()
        c.kill(leader)
        begin(c, leader, "n4", "--cluster", c.members("n1", "n2", "n3").replace(leader, "n4"))
        equal(c.process[leader].wait(ENDS_S), 78, "the exit status under another name")
        words = c.lines(leader, "fatal: ")[-1]
        check(f"--name {leader}" in words and f"coolbeans member replace {leader} n4=" in words, f"both ways: {words}")


def the_cluster_is_corrected(options):
    """n2 was to make one, then to join that of n3; it belongs to n1."""
    with Cluster(options, "join", start=False) as c:
        for name in ("n1", "n3"):
            begin(c, name, name, "--cluster", c.members(name))
        begin(c, "n2", "n2", "--cluster", c.members("n1", "n2"))
        until("leaders", ENDS_S, lambda: all((s := c.status(n)) and s["serving"] for n in ("n1", "n3")))
        c.wait_for_line("n2", "join.waits", f"coolbeans member add {c.members('n2')}")
        c.kill("n2")
        begin(c, "n2", "n2", "--join", c.grpc["n3"])
        until("n2 knows the cluster of n3", ENDS_S, lambda: c.log("n2").count("join.found") == 2)
        c.kill("n2")
        begin(c, "n2", "n2", "--join", c.grpc["n1"])
        until("n2 knows the other cluster", ENDS_S, lambda: c.log("n2").count("join.found") == 3)
        c.tool("add", c.members("n2"), "--nodes", c.grpc["n1"])


if __name__ == "__main__":
    testing.main([a_name_and_a_list_are_corrected, the_cluster_is_corrected])
