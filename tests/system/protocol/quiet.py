#!/usr/bin/env python3
"""What changes nothing is not written: workers that poll an empty tube, an exporter that reads, a load balancer that looks whether
the port is open. No entry comes into the log, the disks get next to nothing, and stats count all of it."""

import pathlib
import time

from cbtest import testing
from cbtest.beanstalk import Client, Refused
from cbtest.cluster import Cluster
from cbtest.testing import Failure, check, equal, say, until

WORKERS = 10
ROUNDS = 20
WRITTEN_MAX = 500 * 1024  # on all nodes together: a commit of the state may fall into the time; entries would be over 5 MiB


def written(cluster):
    total = 0
    for name in cluster.names:
        fields = pathlib.Path(f"/proc/{cluster.pids()[name]}/io").read_text().split()
        total += int(fields[fields.index("write_bytes:") + 1])
    return total


def applied(cluster):
    return sorted(m["applied"] for m in cluster.report()["members"])


def at_rest(cluster):
    """All members have applied what there is, and are done with storing it."""
    cluster.wait_caught_up()
    before = written(cluster)
    time.sleep(0.5)
    return written(cluster) == before


def poll(worker):
    try:
        job = worker.reserve(0)
    except Refused as error:
        equal(error.word, "TIMED_OUT", "reserve-with-timeout 0")
    else:
        raise Failure(f"a job: {job}")


def use_it_for_nothing(cluster, workers, monitor):
    for _ in range(ROUNDS):
        for worker in workers:
            poll(worker)
        monitor.stats()
        monitor.stats_tube("work")
        equal(monitor.list_tubes(), ["default", "work"], "list-tubes")
        Client(cluster.listen).close()
        time.sleep(0.1)


def quiet(options):
    with Cluster(options, "quiet") as c, Client(c.listen) as monitor:
        workers = [Client(c.listen) for _ in range(WORKERS)]
        for worker in workers:
            worker.watch("work")
        monitor.stats()  # the first read after a watch logs it
        until("rest", 30, lambda: at_rest(c))
        if written(c) == 0:
            say("this file system does not count what is written to it: entries alone are counted")
        index, bytes_before, stats = applied(c), written(c), monitor.stats()
        use_it_for_nothing(c, workers, monitor)
        equal(applied(c), index, "what each node has applied")
        more = written(c) - bytes_before
        check(more <= WRITTEN_MAX, f"{more} bytes were written")
        after = monitor.stats()
        equal(after["cmd-reserve-with-timeout"] - stats["cmd-reserve-with-timeout"], WORKERS * ROUNDS, "reserves counted")
        equal(after["total-connections"] - stats["total-connections"], ROUNDS, "connections counted")
        equal([after[k] for k in ("current-connections", "current-workers")], [WORKERS + 1, WORKERS], "connections")
        # And whoever polled gets the job when there is one.
        monitor.use("work")
        job = monitor.put(b"x")
        equal(workers[0].reserve(0), (job, b"x"), "the job")
        for worker in workers:
            worker.close()


if __name__ == "__main__":
    testing.main([quiet])
