#!/usr/bin/env python3
"""Three hosts are a cluster; one that is cut off is missed, and comes back."""

import lab


def a_host_is_cut_off(net):
    hosts, _, addresses = net.cluster()

    def survives(failures):
        lab.until(f"a fault tolerance of {failures}", 30,
                  lambda: net.status(hosts[0], addresses)["survives"] == failures, every=0.2)

    survives(1)
    client = net.client(hosts[0])
    job = client.put(b"one")
    hosts[2].cut()
    second = client.put(b"two")
    survives(0)
    hosts[2].mend()
    survives(1)
    lab.equal(client.reserve(5), (job, b"one"), "the first job")
    lab.equal(client.reserve(5), (second, b"two"), "the second job")


lab.main([a_host_is_cut_off])
