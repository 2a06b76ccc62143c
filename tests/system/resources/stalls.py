#!/usr/bin/env python3
"""A member whose disk hangs is reported and left behind, and recovers without a restart."""

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.slow_disks import HUNG, make_slowable, slow
from cbtest.testing import equal, say, until
from workload import Traffic, wait_healthy


def hung_leader(options):
    with make_slowable(Cluster(options, "leader")) as c, Traffic(c, 60000, 5, 0.02) as traffic:
        for part in ("log", "database"):
            leader = wait_healthy(c)
            slow(c, leader, **{part: HUNG})
            until("another leader", 30, lambda: c.leader() != leader)
            traffic.advances()
            until("the stall in its status", 30, lambda: "stalled" in c.status(leader)["trouble"])
            slow(c, leader)
        wait_healthy(c)
        say(f"the longest wait was {traffic.longest:.2f} s")


def all_disks_pause(options):
    with make_slowable(Cluster(options, "all")) as c, Traffic(c, 100, 1, 0.01) as traffic:
        leader = wait_healthy(c)
        for name in c.names:
            slow(c, name, HUNG, HUNG)
        until("the problem in the status", 30, lambda: "commands have waited" in c.status(leader)["problem"])
        for name in c.names:
            slow(c, name)
        traffic.advances()
        equal(c.status(wait_healthy(c))["problem"], "", "the problem afterwards")


if __name__ == "__main__":
    testing.main([hung_leader, all_disks_pause])
