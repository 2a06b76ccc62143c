#!/usr/bin/env python3
"""Leadership moves to a member that more proxies can use, and a broken proxy does not move it around."""

import re
import time

from cbtest import lab, releases, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until

LARGE = b"x" * 2000
OUTAGE_MAX_S = 20


class Site:
    """Three hosts with a node and a proxy, and `app` with only the proxy p4. Each proxy has a client with a job."""

    def __init__(self, net, has_app=True, programs=None):
        self.drop()  # the previous test's rules outlast its switch
        self.hosts, self.app = net.hosts(), net.host(21)
        for host in self.hosts + [self.app]:
            host.shell("ip link set eth0 gso_max_segs 1")  # the switch must see the packets of a real wire
        proxy_hosts = self.hosts + [self.app] * has_app
        self.c = Cluster(net, "stranded", hosts=self.hosts, proxy_hosts=proxy_hosts)
        if programs:
            self.c.bins = dict.fromkeys([*self.c.names, *self.c.proxies], programs)
        self.c.start_all()
        until("a healthy cluster", 30, lambda: self.c.report()["survives"] == 1, every=0.2)
        self.c.tool("transfer-leader", "n1", self.c.via_nodes)
        self.clients = [self.c.client(i, timeout=60) for i in range(len(proxy_hosts))]
        self.jobs = []
        for client in self.clients:
            client.put(b"held", ttr=3600)
            self.jobs.append(client.reserve()[0])
        until("the new leader's verdicts", 30, lambda: self.c.report()["survives"] == 1, every=0.2)
        self.elections_before = self.elections()

    def elections(self):
        return len({term for name in self.c.names for term in re.findall(r"role=leader term=(\d+)", self.c.log(name))})

    def moves(self):
        return self.elections() - self.elections_before

    def drop(self, *matches):
        """The switch drops these packets between hosts. The test's own connections are not affected."""
        rules = "".join(f"{match} drop; " for match in matches)
        lab.shell("nft add table bridge lab", "nft delete table bridge lab",
                  f"nft 'table bridge lab {{ chain out {{ type filter hook forward priority 0; {rules} }}; }}'")

    def stranded(self):
        findings = self.c.tool.json("doctor", self.c.via_nodes, code=None)["findings"]
        return [f["subject"] for f in findings if f["check"] == "proxy_stranded"]

    def recovers(self, command, kept=(1, 2, 3)):
        began = time.monotonic()
        command()
        seconds = time.monotonic() - began
        testing.say(f"served after {seconds:.1f} s")
        check(seconds < OUTAGE_MAX_S, f"the outage lasted {seconds:.1f} s")
        self.still_hold_jobs(*kept)
        check(self.c.leader() != "n1", "the faulty host leads")

    def still_hold_jobs(self, *proxies):
        for i in proxies:
            self.clients[i].touch(self.jobs[i])

    def serve(self, seconds, *proxies):
        for _ in range(seconds):
            self.still_hold_jobs(*proxies)
            time.sleep(1)  # the test shows that nothing happens during this time


def all_but_raft_of(host):
    return [f"ip {side} {host.address} tcp dport 11301" for side in ("saddr", "daddr")]


def large_packets_of(host):
    return [f"ip {side} {host.address} ip length > 1400" for side in ("saddr", "daddr")]


@testing.long
def a_new_firewall(net):
    s = Site(net)
    s.drop(f"ip daddr {s.hosts[0].address} tcp flags & (syn|ack) == syn")
    s.c.kill("p4")
    s.c.start("p4")
    s.recovers(lambda: s.c.client(3, timeout=60).put(b"job"), kept=(0, 1, 2))


def a_path_that_drops_large_puts(net):
    s = Site(net)
    s.drop(*large_packets_of(s.hosts[0]))
    s.recovers(lambda: s.clients[3].put(LARGE))


@testing.long
def a_path_that_drops_large_replies(net):
    s = Site(net)
    s.clients[1].put(LARGE)
    s.c.wait_caught_up()
    s.drop(large_packets_of(s.hosts[0])[0])
    s.recovers(lambda: equal(s.clients[1].reserve()[1], LARGE, "the body"))


@testing.long
def a_firewall_that_passes_only_raft(net):
    s = Site(net)
    s.drop(*all_but_raft_of(s.hosts[0]))
    s.recovers(lambda: s.clients[3].put(b"job"))


def site_with_a_leader_and_that_member(net):
    """Returns the site, its leader, and the third member, which is down."""
    s = Site(net)
    s.drop(*all_but_raft_of(s.hosts[0]))
    s.recovers(lambda: s.clients[3].put(b"job"))
    leader = s.c.leader()
    other, = {"n2", "n3"} - {leader}
    s.c.kill(other)
    return s, leader, other


@testing.long
def a_member_behind_that_firewall_wins_an_election(net):
    s, leader, other = site_with_a_leader_and_that_member(net)
    s.clients[3].put(b"job")  # which the other one lacks, so it cannot win
    s.c.kill(leader)
    s.c.start(other)
    equal(s.c.leader(), "n1", "the winner")
    s.recovers(lambda: s.clients[3].put(b"job"))


@testing.long
def the_leader_restarts_beside_only_that_member(net):
    s, leader, _ = site_with_a_leader_and_that_member(net)
    s.serve(3, 3)
    s.c.stop(leader)
    s.c.start(leader)
    s.recovers(lambda: s.clients[3].put(b"job"))


@testing.long
def a_transfer_makes_that_member_the_leader(net):
    """A stopping leader of an older release makes such a transfer too."""
    s, _, _ = site_with_a_leader_and_that_member(net)
    s.c.tool("transfer-leader", "n1", "--force", s.c.via_nodes)
    s.recovers(lambda: s.clients[3].put(b"job"))


@testing.long
def that_firewall_on_the_leader_of_three_hosts(net):
    """The layout of the installation guide has no proxy but those on the members' hosts."""
    s = Site(net, has_app=False)
    s.drop(*all_but_raft_of(s.hosts[0]))
    s.recovers(lambda: s.clients[1].put(b"job"), kept=(1, 2))


@testing.long
def that_firewall_on_a_follower_of_three_hosts(net):
    s = Site(net, has_app=False)
    s.drop(*all_but_raft_of(s.hosts[1]))
    s.serve(30, 0, 2)
    s.c.kill("n3")
    s.c.kill("p3")
    s.serve(300, 0)
    equal(s.moves(), 0, "the changes of leader")


@testing.long
def a_firewall_between_all_members(net):
    s = Site(net)
    s.drop(*(f"ip saddr {host.address} tcp dport 11301" for host in s.hosts))
    s.serve(45, 3)
    equal(s.moves(), 0, "the changes of leader")


@testing.long
def a_followers_broken_host_does_not_get_to_lead(net):
    s = Site(net)
    s.drop(*large_packets_of(s.hosts[1]))
    s.clients[1].send(b"put 0 0 60 %d\r\n%s\r\n" % (len(LARGE), LARGE))
    until("doctor names the proxy", 30, lambda: s.stranded() == [f"host-12/{s.c.proxies['p2']}"], every=0.5)
    s.serve(20, 0, 2, 3)
    equal(s.moves(), 0, "the changes of leader")
    s.drop()
    until("doctor is content", 30, lambda: s.stranded() == [], every=0.5)


@testing.long
def a_proxy_that_reaches_one_follower(net):
    s = Site(net)
    s.c.kill("p3")
    s.drop(*(f"ip saddr {s.app.address} ip daddr {s.hosts[i].address}" for i in (0, 2)))
    s.serve(150, 0, 1)  # outlasts two waits of a successor
    testing.say(f"{s.moves()} changes of leader")
    check(s.moves() <= 1, "leadership moves around")
    s.still_hold_jobs(3)


def upgrade_beside_a_stranded_proxy(net, *order):
    """p2 reaches only n2, and reports to it throughout."""
    s = Site(net, programs=releases.programs(net, releases.LAST))
    s.drop(f"ip saddr {s.hosts[1].address} tcp dport 11301")
    for name in order:
        s.c.stop(name)
        del s.c.bins[name]
        s.c.start(name)
        s.c.wait_caught_up(name)
        s.c.tool("transfer-leader", "n1", "--force", s.c.via_nodes)
        until("doctor names the proxy", 60, lambda: s.stranded() == [f"host-12/{s.c.proxies['p2']}"], every=0.5)
        moves = s.moves()
        s.serve(15, 0, 2, 3)
        equal(s.moves(), moves, f"the changes of leader after the upgrade of {name}")


@testing.long
@releases.needs(releases.LAST)
def its_member_is_upgraded_first(net):
    upgrade_beside_a_stranded_proxy(net, "n2", "n3", "n1")


@testing.long
@releases.needs(releases.LAST)
def the_leader_is_upgraded_first(net):
    upgrade_beside_a_stranded_proxy(net, "n1", "n3", "n2")


lab.main([a_path_that_drops_large_puts, a_new_firewall, a_path_that_drops_large_replies,
          a_firewall_that_passes_only_raft, a_member_behind_that_firewall_wins_an_election,
          the_leader_restarts_beside_only_that_member, a_transfer_makes_that_member_the_leader,
          that_firewall_on_the_leader_of_three_hosts, that_firewall_on_a_follower_of_three_hosts,
          a_firewall_between_all_members,
          a_followers_broken_host_does_not_get_to_lead, a_proxy_that_reaches_one_follower,
          its_member_is_upgraded_first, the_leader_is_upgraded_first])
