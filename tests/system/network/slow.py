#!/usr/bin/env python3
"""Slow is not dead: what takes seconds on its way arrives, and who sends or waits for it keeps its connection; a silent DNS
server holds up no name of /etc/hosts."""

import os
import socket
import time

from cbtest import lab
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until


def a_job_between_proxy_and_node(net):
    near, far = net.host(11), net.host(12)
    c = Cluster(net, "slow", hosts=[near], proxy_hosts=[far], proxy_args=("-z", 1 << 20)).start_all()
    client = c.client()
    client.list_tubes()
    far.slow("10mbit")
    body, begun = os.urandom(1 << 20), time.monotonic()
    job = client.put(body)
    equal(client.reserve(5), (job, body), "the job")
    check(time.monotonic() - begun > 1.5, "the network is not slow")
    check("upstream.ended" not in c.log("p1"), "the proxy has lost its node")


def a_job_between_nodes(net):
    """No heartbeat overtakes it, and nobody is elected because of that."""
    hosts = net.hosts()
    c = Cluster(net, "slow", hosts=hosts, proxy_hosts=[hosts[1]], proxy_args=("-z", 1 << 20)).start_all()
    client = c.client()
    client.list_tubes()
    for host in hosts:
        host.slow("10mbit")

    def elections():
        return sum(c.log(name).count("role=candidate") for name in c.names)

    had, begun = elections(), time.monotonic()
    client.put(os.urandom(1 << 20))
    check(time.monotonic() - begun > 1.5, "the network is not slow")
    equal(elections(), had, "candidates")


def a_member_that_lacks_entries(net):
    """2.6 MB behind 5 Mbit/s, in jobs of the default largest size."""
    hosts = net.hosts()
    c = Cluster(net, "slow", hosts=hosts).start_all()

    def status():
        return c.report(host=hosts[0])

    last = next(i for i in (2, 1) if status()["leader"] != f"n{i + 1}")
    client = c.client()
    hosts[last].slow("5mbit")
    begun = time.monotonic()
    for _ in range(40):
        client.put(bytes(65000))

    def behind():
        applied = {m["name"]: m["applied"] or 0 for m in status()["members"]}
        return max(applied.values()) - applied[f"n{last + 1}"]

    until("it has them all", 25, lambda: behind() == 0)
    check(time.monotonic() - begun > 3.5, "the network is not slow")


def names_beside_a_silent_server(net):
    silent = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    silent.bind((lab.SUBNET + "1", 53))
    names = "".join(f"{lab.SUBNET}{number}\thost-{number}\n" for number in (11, 12))
    node, proxy = (net.host(number, names=names, dns=lab.SUBNET + "1") for number in (11, 12))
    c = Cluster(net, "names", hosts=[node], proxy_hosts=[proxy])
    c.grpc["n1"] = "host-11:11301"
    c.start("n1", "p1")
    c.client(timeout=10).put(b"job")


lab.main([a_job_between_proxy_and_node, a_job_between_nodes, a_member_that_lacks_entries, names_beside_a_silent_server])
