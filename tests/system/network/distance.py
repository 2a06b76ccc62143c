#!/usr/bin/env python3
"""Over a long round trip between the nodes, a pipelining client is not limited to four entries for each trip."""

import time

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.distance import start_far_apart
from cbtest.testing import equal, until

ROUND_TRIP_S = 0.2
PUTS = [b"put 0 0 60 1000\r\n%s" % (b"%d" % i).ljust(1000) for i in range(1000)]  # eight times four entries


def many_entries_share_a_round_trip(options):
    with Cluster(options, "distance", "--election-ms", 2000, start=False) as c:
        start_far_apart(c, ROUND_TRIP_S)
        client, ids = c.client(), []

        def is_fast():
            began = time.monotonic()
            client.send(b"\r\n".join(PUTS) + b"\r\n")
            ids.extend(int(client.reply(r"INSERTED (\d+)")[1]) for _ in PUTS)
            return time.monotonic() - began < 5 * ROUND_TRIP_S

        until("1,000 puts within five round trips", 30, is_fast)
        equal(ids, sorted(set(ids)), "the order of the ids")
        equal(client.peek(ids[-1])[1].strip(), b"999", "the last body")


if __name__ == "__main__":
    testing.main([many_entries_share_a_round_trip])
