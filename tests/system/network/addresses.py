#!/usr/bin/env python3
"""0.0.0.0 is IPv4 alone and [::] both, for gRPC and for raft; a name is its addresses."""

from cbtest import lab
from cbtest.cluster import Cluster
from cbtest.testing import equal, until

PLACES = ("127.0.0.1", "::1", "10.88.0.11")


def the_ports_of_a_node(net):
    host = net.host(11, "debian", "127.0.1.1\tdebian\n")
    c = Cluster(net, "addresses", nodes=0, proxies=0)
    has_ipv6 = "::1" in host.run("ip", "-6", "addr", "show", "dev", "lo")[1]
    both = [True, has_ipv6, True]
    wanted = {"0.0.0.0": [True, False, True], "[::]": both, "127.0.0.1": [True, False, False], None: both}
    for i, address in enumerate(wanted):
        port = 11301 + 10 * i
        c.start_node(f"n{i}", "--cluster", f"n{i}=debian:{port}", *(["--listen", f"{address}:{port}"] if address else []), host=host)
    for i, (address, opens) in enumerate(wanted.items()):
        until("raft listens", 10, lambda n=f"n{i}": "listen.raft" in c.log(n))
        for port in (11301 + 10 * i, 11302 + 10 * i):
            found = [host.run("bash", "-c", f"exec 3<>/dev/tcp/{place}/{port}")[0] == 0 for place in PLACES]
            equal(found, opens, f"which of {PLACES} is open at port {port} with --listen {address}")


lab.main([the_ports_of_a_node])
