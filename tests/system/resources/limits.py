#!/usr/bin/env python3
"""A put beyond --max-jobs or --max-bytes gets OUT_OF_MEMORY and has no effect. Other commands keep working, and a
restart can change the limit."""

from cbtest import testing
from cbtest.beanstalk import Refused
from cbtest.cluster import Cluster
from cbtest.testing import check, equal


def restart(cluster, *words):
    """Starts the node with these words on its command line. Returns a client."""
    cluster.stop_all()
    cluster.args["n1"] = words
    return cluster.start_all().client()


def refused(c, body):
    try:
        job = c.put(body)
    except Refused as e:
        equal(str(e), "OUT_OF_MEMORY", "the refusal")
        return
    check(False, f"a put beyond the bound made job {job}")


def counts(c):
    s = c.stats()
    return [s["current-jobs-ready"], s["total-jobs"], s["cmd-put"]]


def max_jobs(options):
    with Cluster(options, "max-jobs", nodes=1, start=False) as d:
        c = restart(d, "--max-jobs", 3)
        ids = [c.put(b"x") for _ in range(3)]
        refused(c, b"x")
        equal(counts(c), [3, 3, 4], "ready, total, puts")
        job, _ = c.reserve(0)
        refused(c, b"x")  # a reserved one is there still
        c.delete(job)
        equal(c.put(b"x"), ids[-1] + 1, "the next id: the refused ones took none")
        refused(c, b"x")
        c = restart(d, "--max-jobs", 4)
        c.put(b"x")
        refused(c, b"x")
        c = restart(d)
        for _ in range(100):
            c.put(b"x")


def max_bytes(options):
    with Cluster(options, "max-bytes", nodes=1, start=False) as d:
        c = restart(d, "--max-bytes", "1k")
        c.put(bytes(1000))
        refused(c, bytes(25))
        last = c.put(bytes(24))
        c.put(b"")  # nothing more
        refused(c, b"x")
        c.delete(last)
        c.put(b"x")


if __name__ == "__main__":
    testing.main([max_jobs, max_bytes])
