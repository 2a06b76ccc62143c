#!/usr/bin/env python3
"""A follower whose database is far behind a flood still counts for the quorum, and does not keep leadership."""

from cbtest import slow_disks, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until

JOBS = 25_000  # three times the changes that a commit holds at 256 MiB


def each_other_member_fails_in_turn(options):
    with Cluster(options, "backlog", "--memory-limit", "256m", start=False) as c:
        slow_disks.make_slowable(c).start_all()
        client = c.client(timeout=60)
        replies = client.pipelined([b"put 0 3600 60 1\r\nx"] * JOBS)
        check(all(words[0] == "INSERTED" for words, _ in replies), "a put failed")
        c.wait_caught_up()
        laggard = c.followers()[0]
        slow_disks.slow(c, laggard, database=slow_disks.HUNG)
        equal(client.kick(JOBS), JOBS, "the kicked jobs")
        until("a backlog", 60, lambda: c.counter(laggard, "deferred_bytes") > 0)
        for name in set(c.names) - {laggard}:
            c.kill(name)
            client.put(b"without " + name.encode())
            c.start(name)
            c.wait_caught_up(name)
        slow_disks.slow(c, laggard)
        c.wait_caught_up()
        equal(int(client.stats()["current-jobs-ready"]), JOBS + 2, "the jobs")


if __name__ == "__main__":
    testing.main([each_other_member_fails_in_turn])
