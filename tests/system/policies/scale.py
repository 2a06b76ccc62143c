#!/usr/bin/env python3
"""Measures the longest wait of a client while policies cause much work.

changing        All policies are replaced again and again, while many tubes match them.
expiring        All jobs of a large tube expire at once, and are deleted.
dead_lettering  The same, but the jobs move to another tube.

Each test then measures for as long without that work, to show the host's own delays.
"""

import time

from cbtest import testing
from cbtest.background import Background
from cbtest.cluster import Cluster
from cbtest.jobs import fill
from cbtest.testing import check, equal, say, until

BODY = b"x" * 100
VALUES = ["max-attempts=5 backoff=1s..1h dead-letter=failed expire=30d concurrency=10 rate=1000/s",
          "unique=body dedup-window=1m max-jobs=1000000 max-bytes=1g"]


class Probe(Background):
    """Puts, reserves and deletes jobs in a tube without a policy, and times each command."""

    def __init__(self, client):
        super().__init__()
        self.client, self.longest_ms, self.commands = client, 0, 0

    def timed(self, command, *args):
        began = time.monotonic()
        result = command(*args)
        self.longest_ms = max(self.longest_ms, (time.monotonic() - began) * 1000)
        self.commands += 1
        return result

    def step(self):
        self.timed(self.client.put, BODY)
        job, _ = self.timed(self.client.reserve)
        self.timed(self.client.delete, job)


def measure(c, what, work):
    """Returns the longest wait during the work, in milliseconds."""
    c.wait_caught_up(seconds=120)
    with c.client() as client:
        began = time.monotonic()
        with Probe(client) as beside:
            work()
        seconds = time.monotonic() - began
        with Probe(client) as alone:
            time.sleep(seconds)  # the length of the measurement
    say(f"{what} in {seconds:.1f} s: the longest of {beside.commands} commands took {beside.longest_ms:.0f} ms; "
        f"without that work, {alone.longest_ms:.0f} ms")
    check(beside.commands > 0, "the client sent no command")
    return beside.longest_ms


def check_wait(ms):
    testing.figure("wait_beside_policies_ms", ms)
    check(ms <= 1000 * testing.PROMISED_REPLY_S, f"a client waited for {ms:.0f} ms")


def changing(options):
    def change():
        for turn in range(options.changes):
            c.tool("policy", "apply", files[turn % 2], "--yes", c.via_nodes, timeout=600)

    with Cluster(options, "changing") as c, c.client() as client:
        fill(client, [f"group{i % options.policies}-{i}" for i in range(options.tubes)], 1, BODY)
        files = [c.dir / f"policies-{i}" for i in range(2)]
        for file, values in zip(files, VALUES):
            file.write_text("".join(f"group{i}-* {values}\n" for i in range(options.policies)))
        ms = measure(c, f"{options.changes} changes of {options.policies} policies over {options.tubes} tubes", change)
        equal(c.tool.text("policy", "export", c.via_nodes).count("group"), options.policies, "policies")
    check_wait(ms)


def expire_all(options, verb, left, *keys):
    def expire():
        c.tool("policy", "set", "full", "expire=1s", *keys, "--yes", c.via_nodes, timeout=600)
        until("an empty tube", 600, lambda: client.stats_tube("full")["current-jobs-ready"] == 0, every=0.1)

    with Cluster(options, "expiring") as c, c.client() as client:
        fill(client, ["full"], options.jobs, BODY)
        until("the youngest job is overdue", 30, lambda: client.stats_job(options.jobs)["age"] >= 1)
        ms = measure(c, f"{options.jobs} jobs {verb}", expire)
        equal(client.stats()["current-jobs-ready"], left, "jobs left")
    check_wait(ms)


def expiring(options):
    expire_all(options, "expired", 0)


def dead_lettering(options):
    expire_all(options, "were dead-lettered", options.jobs, "dead-letter=failed")


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--policies", type=int, default=1000)
    parser.add_argument("--tubes", type=int, default=100_000)
    parser.add_argument("--changes", type=int, default=10)
    parser.add_argument("--jobs", type=int, default=1_000_000)
    testing.main([changing, expiring, dead_lettering], testing.parse(parser))
