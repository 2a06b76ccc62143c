#!/usr/bin/env python3
"""A new cluster one of whose first members is still of the first release, which knows no identity but the names: all three find
each other, and go on when that one is exchanged."""

from cbtest import releases, testing
from cbtest.cluster import Cluster
from cbtest.testing import equal, until


def serves(c):
    client = c.client()
    job = client.put(b"job")
    equal(client.reserve(10), (job, b"job"), "a job")
    client.delete(job)
    client.close()


def start(options, old):
    with Cluster(options, f"old-{old}", start=False) as c:
        c.bins[old] = releases.programs(options, "0.1.0")
        c.start_all()
        until("all have a leader", 30, lambda: all((s := c.status(n)) and s["leader"] for n in c.names))
        serves(c)
        c.stop(old)
        del c.bins[old]
        c.start(old)
        until(f"{old} again", 30, lambda: (s := c.status(old)) and s["leader"])
        serves(c)


@releases.needs("0.1.0")
def the_first_is_old(options):
    start(options, "n1")


@releases.needs("0.1.0")
def the_last_is_old(options):
    start(options, "n3")


if __name__ == "__main__":
    testing.main([the_first_is_old, the_last_is_old])
