#!/usr/bin/env python3
"""Compares importing a binlog into a running cluster with putting the same jobs through one pipelined connection.

    tests/run tests/bench/import_rate.py [--jobs 1000000] [--body 100] [--rounds 3]

Each measurement has a new cluster of three nodes and a proxy on this machine. Required: the median import takes at most
twice as long as the median of the puts.
"""

import statistics
import threading
import time

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say

RATIO_MAX = 2


def put_all(client, options):
    """Sends without waiting for replies, so that the client does not limit the rate."""
    command = b"put 1000 0 60 %d\r\n%s\r\n" % (options.body, b"x" * options.body)

    def send():
        for sent in range(0, options.jobs, 10000):
            client.send(command * min(10000, options.jobs - sent))

    sender = threading.Thread(target=send)
    sender.start()
    replies = 0
    while replies < options.jobs:
        data = client.sock.recv(1 << 20)
        check(data, "the connection closed")
        replies += data.count(b"\n")
    sender.join()


def measure(options, work):
    with Cluster(options, "import-rate") as cluster, cluster.client(timeout=600) as client:
        client.stats()
        began = time.monotonic()
        work(cluster, client)
        took = time.monotonic() - began
        equal(client.stats()["current-jobs-ready"], options.jobs, "jobs in the cluster")
    return took


def import_against_puts(options):
    with Cluster(options, "import-source", nodes=0, proxies=0) as source:
        with source.beanstalkd("old", "-F") as client:
            put_all(client, options)
        source.kill("old")
        binlog, puts, imports = source.dir / "old", [], []
        for _ in range(options.rounds):
            puts.append(measure(options, lambda _, client: put_all(client, options)))
            imports.append(measure(options, lambda c, _: c.tool("import", binlog, c.via_nodes, timeout=3600)))
            say(f"pipelined puts {puts[-1]:.2f} s, import {imports[-1]:.2f} s")
    ratio = statistics.median(imports) / statistics.median(puts)
    say(f"{options.jobs} jobs of {options.body} bytes: import takes {ratio:.2f} times as long as pipelined puts")
    check(ratio <= RATIO_MAX, f"the ratio is above {RATIO_MAX}")


if __name__ == "__main__":
    testing.need("beanstalkd")
    parser = testing.parser(__doc__)
    parser.add_argument("--jobs", type=int, default=1000000)
    parser.add_argument("--body", type=int, default=100)
    parser.add_argument("--rounds", type=int, default=3)
    testing.main([import_against_puts], testing.parse(parser))
