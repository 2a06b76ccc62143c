#!/usr/bin/env python3
"""`coolbeans status` counts a member only while it is of use, whatever is wrong with it, and says what that is; and nothing
that would make the cluster worse off is done by a command that was typed wrong."""

import shutil
import signal

from cbtest import lab
from cbtest.cluster import Cluster
from cbtest.testing import check, say, until

SECONDS = 15


class Site:
    """n3 is the one that gets into trouble. It doesn't lead; its disk is small."""

    def __init__(self, net):
        self.hosts = net.hosts()
        self.cluster = Cluster(net, "status", hosts=self.hosts).start_all()
        if self.status()["leader"] == "n3":
            self.tool("transfer-leader", "n1")
        self.expect(1)

    def tool(self, *words, code=0):
        return self.cluster.tool(*words, self.cluster.via_nodes, host=self.hosts[0], code=code).output

    def status(self):
        return self.cluster.report(host=self.hosts[0])

    def expect(self, survives, says=""):
        """Within a moment; what is said of n3."""
        def found():
            s = self.status()
            n3 = next(m for m in s["members"] if m["name"] == "n3")
            return s["survives"] == survives and (not says or says in (n3["trouble"] or ""))
        until(f"a cluster that survives {survives}, and of n3 {says!r}", SECONDS, found, every=0.2)


def the_raft_port(c):
    chain = "type filter hook {} priority 0; tcp dport 11302 drop; tcp sport 11302 drop;"
    c.hosts[2].shell(f"""nft 'table inet field {{
        chain in {{ {chain.format("input")}
        }}
        chain out {{ {chain.format("output")}
        }}
    }}'""")
    c.expect(0, "over Raft")
    c.hosts[2].shell("nft delete table inet field")
    c.expect(1)


def wrong_words(c):
    check("nothing was changed" in c.tool("replace", "n3", f"n3={lab.SUBNET}77:11301", code=1), "nobody is there")
    check("is another member" in c.tool("replace", "n3", f"n3={c.hosts[1].address}:11301", code=1), "another one is there")
    check("fault tolerance would be 0 failures" in c.tool("remove", "n3", code=1), "without n3 it survives less")
    c.expect(1)


def the_process(c):
    c.cluster.signal("n3", signal.SIGSTOP)
    c.expect(0, "frozen")
    c.cluster.kill("n3")


def the_directory(c):
    third = c.hosts[2]
    shutil.rmtree(c.cluster.data["n3"])
    c.cluster.start_node("n3", "--join", c.cluster.addresses(), "--listen", f"{third.address}:11301")
    c.expect(0, "lost its data")
    until("the fix", SECONDS, lambda: "coolbeans member replace n3" in c.tool("status"))
    check("'coolbeans member replace'" in c.tool("add", f"n3={third.address}:11301", code=1), "it is in the place of a member")
    for said in ("n3 is no longer a member", "nothing is left to replace"):
        check(said in c.tool("replace", "n3", f"n3={third.address}:11301"), said)
        c.expect(1)


def one_of_three_is_of_no_use(net):
    c = Site(net)
    for trouble in (the_raft_port, wrong_words, the_process, the_directory):
        say(trouble.__name__)
        trouble(c)


if __name__ == "__main__":
    lab.main([one_of_three_is_of_no_use])
