#!/usr/bin/env python3
"""A node that the others do not reach says so, also when it is the reason why a new cluster does not begin."""

import re

from cbtest import lab
from cbtest.cluster import Cluster
from cbtest.testing import say, until

RULES = "table inet field {{ chain in {{ type filter hook input priority 0; tcp dport {{ {} }} drop; }}; }}"


def a_packet_filter(net):
    hosts = net.hosts()
    c = Cluster(net, "unreached", hosts=hosts)
    last = hosts[2]
    last.shell(f"nft '{RULES.format('11301, 11302')}'")
    c.start(*c.names)
    until("the node says why the cluster does not begin", 15, lambda: "node.unreached" in c.log("n3"))
    last.shell("nft delete table inet field")
    c.start("p1")
    c.client().put(b"job")
    c.wait_caught_up()

    say("and later")
    roles = len(re.findall("raft.role", c.log("n3")))
    last.shell(f"nft '{RULES.format('11302')}'")
    until("it has no leader", 15, lambda: any("leader=0" in r for r in re.findall("raft.role.*", c.log("n3"))[roles:]))
    until("it says what the leader says", 20, lambda: "over Raft" in c.log("n3"))


lab.main([a_packet_filter])
