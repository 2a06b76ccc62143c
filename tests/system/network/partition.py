#!/usr/bin/env python3
"""Three hosts are a cluster; one that is cut off is missed, and comes back."""

from cbtest import lab
from cbtest.cluster import Cluster
from cbtest.testing import equal, until


def a_host_is_cut_off(net):
    hosts = net.hosts()
    c = Cluster(net, "partition", hosts=hosts).start_all()

    def survives(failures):
        until(f"a fault tolerance of {failures}", 30,
              lambda: c.report(host=hosts[0])["survives"] == failures, every=0.2)

    survives(1)
    client = c.client()
    job = client.put(b"one")
    hosts[2].cut()
    second = client.put(b"two")
    survives(0)
    hosts[2].mend()
    survives(1)
    equal(client.reserve(5), (job, b"one"), "the first job")
    equal(client.reserve(5), (second, b"two"), "the second job")


lab.main([a_host_is_cut_off])
