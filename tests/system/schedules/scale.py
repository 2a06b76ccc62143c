#!/usr/bin/env python3
"""10,000 schedules that are due together all run, and clients get their replies in time."""

import time

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say
from commands import schedule

COUNT = 10000
ZONES = ["Europe/Berlin", "America/New_York", "Asia/Tokyo"]
BODY = "{{time}} {{uuid}}".ljust(500, "x")  # together more than one operation or one page holds


def due_together(options):
    text = "".join(f"s{i:05} --cron '* * * * *' --zone {ZONES[i % 3]} --tube due --ttr 1m '{BODY}'\n"
                   for i in range(COUNT))
    with Cluster(options, "scale") as c, c.client() as client:
        schedule(c, "apply", "-", feed=text.encode())
        check(schedule(c, "export").stdout == text, "the export differs")
        schedule(c, "set", "one-more", "--every=1s", "--tube=due", "x", code=1)
        due = (time.time() + 5) // 60 * 60 + 60
        time.sleep(due - 1 - time.time())
        client.watch("due")
        goal, longest = client.stats_tube("due")["total-jobs"] + COUNT, 0
        while time.time() < due + 30:
            start = time.monotonic()
            client.put(b"x")
            jobs = client.stats_tube("due")["total-jobs"]
            longest = max(longest, time.monotonic() - start)
            if jobs >= goal:
                break
        say(f"all jobs were put within {time.time() - due:.2f} s; longest put and read: {longest * 1000:.0f} ms")
        equal(jobs, goal, "jobs")
        testing.figure("wait_beside_schedules_ms", 1000 * longest)
        check(longest < testing.PROMISED_REPLY_S, "a client was delayed")


if __name__ == "__main__":
    testing.main([due_together])
