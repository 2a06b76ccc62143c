#!/usr/bin/env python3
"""Nodes and proxies recover from a wrong DNS record, and then survive losing DNS and the leader together."""

from cbtest import lab
from cbtest.cluster import Cluster
from cbtest.dns_stub import DnsStub
from cbtest.testing import equal, until

NAMES = ["n1", "n2", "n3"]


def named_cluster(net):
    server = lab.SUBNET + "1"
    dns = DnsStub(server)
    hosts = {name: net.host(11 + i, dns=server) for i, name in enumerate(NAMES)}
    dns.records = {f"{name}.test": host.address for name, host in hosts.items()}
    c = Cluster(net, "dns", "--listen", "0.0.0.0:11301", hosts=list(hosts.values()))
    c.grpc = {name: f"{name}.test:11301" for name in NAMES}
    return dns, hosts, c


def wrong_record_then_no_dns(net):
    dns, hosts, c = named_cluster(net)

    def succeeds(*words):
        until(" ".join(words), 60, lambda: c.tool(*words, c.via_nodes, host=hosts["n1"], code=None).returncode == 0,
              every=0.2)

    c.start(*NAMES)
    succeeds("status", "--survives", "1")
    dns.records["n3.test"] = hosts["n2"].address
    c.kill("n3")
    c.start("p1")
    client = c.client()
    first = client.put(b"one")

    dns.records["n3.test"] = hosts["n3"].address
    c.start("n3")
    succeeds("status", "--survives", "1")
    succeeds("transfer-leader", "n3")
    second = client.put(b"two")

    dns.silent = True
    c.kill("n3")
    equal(client.reserve(5), (first, b"one"), "the first job")
    equal(client.reserve(5), (second, b"two"), "the second job")


def the_first_election_without_dns(net):
    """The followers have had no reason yet to connect to each other over Raft."""
    dns, hosts, c = named_cluster(net)
    c.start(*NAMES, "p1")
    client = c.client()
    client.put(b"before")
    until("a healthy cluster", 60, lambda: c.report(host=hosts["n1"])["survives"] == 1, every=0.2)
    leader = c.report(host=hosts["n1"])["leader"]
    dns.silent = True
    c.kill(leader)
    client.put(b"after")


lab.main([wrong_record_then_no_dns, the_first_election_without_dns])
