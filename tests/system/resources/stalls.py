#!/usr/bin/env python3
"""A member whose disk hangs is reported and left behind, and recovers without a restart."""

from lib import testing
from lib.testing import equal, say, until
from workload import HUNG, SlowNodes, Traffic, wait_healthy


def hung_leader(options):
    with SlowNodes(options, "leader") as c, Traffic(c, 60000, 5, 0.02) as traffic:
        for part in ("log", "database"):
            leader = wait_healthy(c)
            c.slow(leader, **{part: HUNG})
            until("another leader", 30, lambda: c.leader() != leader)
            traffic.advances()
            until("the stall in its status", 30, lambda: "stalled" in c.status(leader)["trouble"])
            c.slow(leader)
        wait_healthy(c)
        say(f"the longest wait was {traffic.longest:.2f} s")


def all_disks_pause(options):
    with SlowNodes(options, "all") as c, Traffic(c, 100, 1, 0.01) as traffic:
        leader = wait_healthy(c)
        for name in c.names:
            c.slow(name, HUNG, HUNG)
        until("the problem in the status", 30, lambda: "commands have waited" in c.status(leader)["problem"])
        for name in c.names:
            c.slow(name)
        traffic.advances()
        equal(c.status(wait_healthy(c))["problem"], "", "the problem afterwards")


if __name__ == "__main__":
    testing.main([hung_leader, all_disks_pause], testing.parse(testing.parser(__doc__)))
