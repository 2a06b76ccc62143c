#!/usr/bin/env python3
"""A node that briefly has no free descriptors retries its background work, and does not exit."""

import resource
from concurrent.futures import ThreadPoolExecutor

from cbtest import testing
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.testing import check, equal, until

POSTPONED = ("raft.file-postponed", "scrub.postponed", "space.no_ballast")


def put_until_postponed(c, client):
    """Returns the number of puts. One of them may wait for a log file until the shortage ends."""
    count = 0
    while not c.lines("n1", POSTPONED[0]):
        client.put(bytes(60000))
        count += 1
    return count


def a_shortage_passes(options):
    with Cluster(options, "descriptors", nodes=1) as c, c.client() as client, ThreadPoolExecutor() as pool:
        pid = c.process["n1"].pid
        limit = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        next(c.dir.rglob("ballast")).unlink()
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (16, limit[1]))  # poll fails below its number of descriptors
        puts = pool.submit(put_until_postponed, c, client)
        until("each task has met the shortage", PATIENCE_S,
              lambda: not c.is_alive("n1") or all(c.lines("n1", event) for event in POSTPONED))
        check(c.is_alive("n1"), "the node has exited")
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limit)
        count = puts.result()
        ids = [client.put(bytes(60000)) for _ in range(300)]  # more than the files that exist can hold
        equal(int(client.stats()["current-jobs-ready"]), count + len(ids), "jobs")


if __name__ == "__main__":
    testing.main([a_shortage_passes])
