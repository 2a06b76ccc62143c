#!/usr/bin/env python3
"""Nodes that restart without a reboot measure their downtime, whatever their wall clocks show (ADR 9)."""

import time

from cbtest import testing
from cbtest.clocks import fake_clock
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.testing import check, equal, until

HOUR_S = 3600
ANCHOR_SIZE = 44
DOWN_S = 3


class Timed:
    """A delayed job, whose remaining time shows the cluster clock."""

    def __init__(self, c):
        self.c = c
        for name in c.names:
            c.env[name] = fake_clock(file=c.dir / "wall")
        self.set_wall_clocks(0)
        with c.start_all().client() as client:
            self.before = time.monotonic()
            self.job = client.put(b"later", delay=HOUR_S)
            self.after = time.monotonic()
        for name in c.names:
            until(f"the anchor of {name}", PATIENCE_S,
                  lambda: self.anchor(name).exists() and self.anchor(name).stat().st_size == ANCHOR_SIZE)

    def anchor(self, name):
        return self.c.data[name] / "state/clock"

    def set_wall_clocks(self, ahead_s):
        (self.c.dir / "wall.new").write_text(f"{ahead_s:+d}\n")
        (self.c.dir / "wall.new").replace(self.c.dir / "wall")

    def start(self):
        """Starts the nodes, and returns the job's statistics."""
        self.c.start(*self.c.names)
        with self.c.client() as client:
            return client.stats_job(self.job)

    def start_on_time(self):
        least, anchor = time.monotonic() - self.after, self.anchor("n1").read_bytes()
        stats = self.start()
        passed, most = HOUR_S - stats["time-left"], time.monotonic() - self.before
        equal(stats["state"], "delayed", "the job's state")
        check(least - 1 <= passed <= most + 1, f"the cluster counted {passed} s instead of {least:.1f} to {most:.1f}")
        # The start has voided the old anchor, and a worker thread writes the new one.
        until("a new anchor", PATIENCE_S, lambda: self.anchor("n1").read_bytes() != anchor)


def a_single_node(options):
    with Cluster(options, "wall-single", nodes=1, start=False) as c:
        timed = Timed(c)
        c.stop("n1")
        timed.set_wall_clocks(2 * HOUR_S)
        timed.start_on_time()
        check(c.lines("n1", "clock.differs"), "the node did not report its wall clock")

        timed.set_wall_clocks(4 * HOUR_S)  # while it runs
        c.kill("n1")
        timed.start_on_time()

        c.kill("n1")
        timed.set_wall_clocks(-2 * HOUR_S)
        time.sleep(DOWN_S)  # the downtime that the node must measure
        timed.start_on_time()

        c.stop("n1")
        timed.anchor("n1").unlink()  # a reboot has the same effect
        timed.set_wall_clocks(0)
        equal(timed.start()["state"], "ready", "the job's state by the wall clock")


def all_members(options):
    with Cluster(options, "wall-all", start=False) as c:
        timed = Timed(c)
        c.kill(*c.names)
        timed.set_wall_clocks(2 * HOUR_S)
        c.start(*c.names)
        with c.client() as client:
            equal(client.stats_job(timed.job)["state"], "delayed", "the job's state")


if __name__ == "__main__":
    testing.main([a_single_node, all_members])
