#!/usr/bin/env python3
"""A data directory is copied to another host, and both are started."""

from cbtest import lab
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until


def term(c):
    return max(m["term"] for m in c.report()["members"])


def says_so(c):
    equal(c.process["copy"].wait(30), 78, "the exit status of the copy")
    words = c.lines("copy", "fatal: ")[-1]
    check("is a copy" in words and c.hosts["n3"].address in words, f"it says where the other one is: {words}")


def a_data_directory_was_copied(net):
    """The copy starts on a fourth host beside the original, with no effect on the cluster. Then all restart."""
    c = Cluster(net, "copies", hosts=net.hosts()).start_all()
    fourth = net.host(14)

    def start_copy():
        c.start_node("copy", "--cluster", c.members(), "--listen", f"{fourth.address}:11301", called="n3", host=fourth)

    c.wait_caught_up()
    c.stop("n3")
    fourth.shell(f"cp -r {c.dir}/n3 {c.dir}/copy")
    c.start("n3")
    until("n3 is back", 10, lambda: len([m for m in c.report()["members"] if m.get("term")]) == 3)
    c.wait_caught_up()
    before = term(c)
    start_copy()
    says_so(c)
    equal(term(c), before, "the term")

    c.stop(*c.names)
    start_copy()
    c.start(*c.names)
    says_so(c)
    c.client().put(b"job")
    check(all(map(c.is_alive, c.names)), "the members live")


lab.main([a_data_directory_was_copied])
