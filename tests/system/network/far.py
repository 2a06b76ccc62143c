#!/usr/bin/env python3
"""A host behind 5 Mbit/s with a round trip of 200 ms: its node joins and catches up, and a job of 4 MiB is answered that has to
cross that link."""

import os
import socket
import time

from cbtest import lab
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say, until


def a_far_member_joins_and_takes_the_largest_job(net):
    near, far = net.host(11), net.host(12)
    far.slow("5mbit")
    far.far(0.2)
    first, second = f"{near.address}:11301", f"{far.address}:11301"
    c = Cluster(net, "far", hosts=[near], proxy_args=("-z", 4 << 20)).start_all()
    client = c.client(timeout=60)
    for _ in range(20):
        client.put(bytes(65000))

    c.add_node("n2", far)
    c.start("n2")
    until("n2 finds its cluster", 30, lambda: "join.found" in c.log("n2"))
    begun = time.monotonic()
    socket.create_connection((far.address, 11301)).close()
    check(time.monotonic() - begun >= 0.2, "the host is not far")
    said = c.tool("add", f"n2={second}", "--nodes", first, host=near, timeout=60).output
    check("votes" in said, said)
    say(f"n2 has 1.3 MB and a vote after {time.monotonic() - begun:.1f} s")

    # Of two members both are needed: the answer waits until the job is on the far one's disk.
    body, begun = os.urandom(4 << 20), time.monotonic()
    client.use("large")
    job = client.put(body)
    took = time.monotonic() - begun
    say(f"a put of 4 MiB was answered after {took:.1f} s")
    check(took > 6, "the network is not slow")
    client.watch_only(["large"])
    equal(client.reserve(5), (job, body), "the job")
    after = time.monotonic() - begun - took
    check(after < 0.7 * took, f"the next commands took {after:.1f} s: the job has crossed the link twice")


lab.main([a_far_member_joins_and_takes_the_largest_job])
