#!/usr/bin/env python3
"""Nodes and proxies recover from a wrong DNS record, and then survive losing DNS and the leader together."""

from field import lab
from field.dns_stub import DnsStub

NAMES = ["n1", "n2", "n3"]


def wrong_record_then_no_dns(net):
    server = lab.SUBNET + "1"
    dns = DnsStub(server)
    hosts = {name: net.host(11 + i, dns=server) for i, name in enumerate(NAMES)}
    dns.records = {f"{name}.test": host.address for name, host in hosts.items()}
    members = ",".join(f"{name}={name}.test:11301" for name in NAMES)
    addresses = ",".join(f"{name}.test:11301" for name in NAMES)

    def start(name):
        return hosts[name].node(name, "--cluster", members, "--listen", "0.0.0.0:11301")

    def succeeds(*words):
        command = ["coolbeans", *words, "--nodes", addresses]
        lab.until(" ".join(words), 60, lambda: hosts["n1"].run(*command)[0] == 0, every=0.2)

    nodes = {name: start(name) for name in NAMES}
    succeeds("status", "--survives", "1")
    dns.records["n3.test"] = hosts["n2"].address
    nodes["n3"].kill()
    nodes["n3"].wait()
    hosts["n1"].proxy(addresses)
    client = net.client(hosts["n1"])
    first = client.put(b"one")

    dns.records["n3.test"] = hosts["n3"].address
    nodes["n3"] = start("n3")
    succeeds("status", "--survives", "1")
    succeeds("transfer-leader", "n3")
    second = client.put(b"two")

    dns.silent = True
    nodes["n3"].kill()
    lab.equal(client.reserve(5), (first, b"one"), "the first job")
    lab.equal(client.reserve(5), (second, b"two"), "the second job")


lab.main([wrong_record_then_no_dns])
