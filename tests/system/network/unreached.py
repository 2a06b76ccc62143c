#!/usr/bin/env python3
"""A node that the others do not reach says so, also when it is the reason why a new cluster does not begin."""

import re

from cbtest import lab
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say, until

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


def followers_that_do_not_reach_each_other(net):
    hosts = net.hosts()
    c = Cluster(net, "apart", hosts=hosts).start_all()

    def status():
        return c.report(host=hosts[0])

    def can_stop_the_leader(code):
        return c.tool("can-stop", "n1", c.via_nodes, host=hosts[0], code=code).output

    until("a healthy cluster", 20, lambda: status()["survives"] == 1)
    if status()["leader"] != "n1":
        c.tool("transfer-leader", "n1", c.via_nodes, host=hosts[0])
    rule = f"type filter hook input priority 0; ip saddr {hosts[1].address} drop;"
    hosts[2].shell(f"nft 'table inet field {{ chain in {{ {rule} }}; }}'")
    until("the fault is named", 30, lambda: "cannot reach n3" in str(status()["members"]), every=0.2)
    equal(status()["survives"], 0, "the fault tolerance")
    check("could not elect a leader" in can_stop_the_leader(1), "can-stop does not give the cause")
    hosts[2].shell("nft delete table inet field")
    until("the cluster is healthy again", 30, lambda: status()["survives"] == 1, every=0.2)
    can_stop_the_leader(0)


def a_follower_takes_the_leaders_word(net):
    hosts = net.hosts()
    c = Cluster(net, "word", hosts=hosts, proxies=0, http=True).start_all()  # a proxy's HTTP port would be 11302
    i = 2 if c.report(host=hosts[0])["leader"] != "n3" else 1
    name = c.names[i]
    until("it is ready", 20, lambda: c.get(name, "/readyz")[0] == 200)
    hosts[i].shell(f"nft '{RULES.format('11301')}'")
    until("only the leader can see the fault", 30, lambda: "proxies could not reach it" in c.get(name, "/readyz")[1])
    equal(c.get(name, "/readyz")[0], 503, "its /readyz")


def a_leader_that_nobody_reaches(net):
    hosts = net.hosts()
    c = Cluster(net, "closed", hosts=hosts, proxy_hosts=[net.host(21)]).start_all()
    client = c.client(timeout=60)
    client.put(b"before")
    leader = c.report(host=hosts[0])["leader"]
    from_outside = RULES.format("11301").replace("tcp dport", "iifname eth0 tcp dport")
    hosts[c.names.index(leader)].shell(f"nft '{from_outside}'")
    client.put(b"after")
    check("leadership.unreachable" in c.log(leader), "the leader does not say why it stepped aside")


def an_unreached_member_never_succeeds(net):
    hosts = net.hosts(5)
    c = Cluster(net, "successor", hosts=hosts, proxies=0).start_all()
    tool, here = c.tool.using(c.via_nodes), hosts[0]  # only its own host reaches n1, which libraft would choose

    def leader_with(tolerance):
        """A new leader also reports a lower tolerance until its followers reply, so n1 must be among the causes."""
        def find():
            s = c.report(host=here)
            knows_n1 = tolerance == 2 or "proxies could not reach it" in str(s["members"])
            return knows_n1 and s["survives"] == tolerance and s["leader"]

        return until("the leader's verdicts", 30, find, every=0.1)

    leader_with(2)
    tool("transfer-leader", "n2", host=here)
    here.shell(f"nft '{RULES.format('11301').replace('tcp dport', 'iifname eth0 tcp dport')}'")
    leader_with(1)
    terms = len(c.lines("n1", "role=leader"))
    tool("transfer-leader", host=here)
    leader = leader_with(1)
    tool("stop-safely", leader, "--timeout", "20s", "--", "kill", c.process[leader].pid, host=here)
    c.stop(leader_with(0))
    leader_with(0)
    equal(len(c.lines("n1", "role=leader")), terms, "the terms that n1 has led")


lab.main([an_unreached_member_never_succeeds, a_packet_filter, a_leader_that_nobody_reaches,
          a_follower_takes_the_leaders_word, followers_that_do_not_reach_each_other])
