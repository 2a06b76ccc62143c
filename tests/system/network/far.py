#!/usr/bin/env python3
"""A host behind 5 Mbit/s with a round trip of 200 ms: its node joins and catches up, and a job of 4 MiB is answered that has to
cross that link."""

import json
import os
import socket
import time

from cbtest import lab
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say, until


def bytes_received(host):
    return json.loads(host.run("ip", "-json", "-stats", "link", "show", "eth0")[1])[0]["stats64"]["rx"]["bytes"]


def a_far_member_joins_and_takes_the_largest_job(net):
    near, far = net.host(11), net.host(12)
    far.slow("5mbit")
    far.far(0.2)
    first, second = f"{near.address}:11301", f"{far.address}:11301"
    # Five round trips, as the manual advises. A full queue doubles the round trip and drops packets, and TCP then delivers
    # nothing for up to a second. The job still takes several election timeouts.
    c = Cluster(net, "far", "--election-ms", 2000, hosts=[near], proxy_args=("-z", 4 << 20)).start_all()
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
    body, begun, before = os.urandom(4 << 20), time.monotonic(), bytes_received(far)
    client.use("large")
    job = client.put(body)
    took = time.monotonic() - begun
    say(f"a put of 4 MiB was answered after {took:.1f} s")
    check(took > 6, "the network is not slow")
    client.watch_only(["large"])
    equal(client.reserve(5), (job, body), "the job")
    equal(c.log("n2").count("role=candidate"), 0, "elections")
    copies = (bytes_received(far) - before) / len(body)
    check(1 <= copies < 1.5, f"the job has crossed the link {copies:.1f} times")


lab.main([a_far_member_joins_and_takes_the_largest_job])
