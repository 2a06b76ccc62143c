#!/usr/bin/env python3
"""A scrape stays small and short however many tubes there are. Clients wait for as long as it takes."""

import statistics
import time

from promtool import promtool

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say

TUBES = 100_000
BATCH = 500


def a_scrape_is_bounded(options):
    with Cluster(options, "tubes", nodes=1, http=True) as c:
        client = c.client()
        for first in range(0, TUBES, BATCH):
            client.send(b"".join(b"use tube-%d\r\nput 0 0 60 1\r\nx\r\n" % i for i in range(first, first + BATCH)))
            for _ in range(2 * BATCH):
                client.line()
        times = []
        for _ in range(9):
            began = time.monotonic()
            text = c.get("n1", "/metrics")[1]
            times.append(time.monotonic() - began)
        say(f"{TUBES} tubes: {len(text) // 1024} KiB in {statistics.median(times) * 1000:.0f} ms")
        promtool("check", "metrics", text=text)
        samples = c.samples("n1")
        named = sum(n for series, n in samples.items() if series.startswith('coolbeans_tube_jobs{state="ready"'))
        check(named <= 200, f"{named} tubes have series")  # the largest, and those in trouble
        equal(samples['coolbeans_other_tubes_jobs{state="ready"}'], TUBES - named, "jobs in unnamed tubes")
        check(len(text) < 256 * 1024, "more than 256 KiB")
        testing.figure("scrape_ms", 1000 * statistics.median(times))


testing.main([a_scrape_is_bounded])
