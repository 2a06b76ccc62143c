#!/usr/bin/env python3
"""Below the lowest feature level, the tool reads and backs up a cluster, but changes no job and plans no upgrade.
The proxy's package does not restart the proxy."""

import subprocess

from cbtest import ROOT, releases, stored_releases, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until

STORED = "0.8.0"
TOO_OLD = 5  # the exit status of upgrade-plan


def would_restart(c):
    """Returns the verdict of the probe on which the proxy's package restarts a proxy of the last release."""
    probe = ROOT / "deploy/debian/helpers/probe-cluster"
    return subprocess.run([probe, str(c.process["p1"].pid)], check=False).returncode == 0


@releases.needs(releases.LAST)
def a_member_that_is_down_keeps_the_old_level(options):
    with Cluster(options, "too-old", start=False) as c:
        c.grpc = stored_releases.unpack(STORED, c.dir)
        c.bins = dict.fromkeys([*c.names, *c.proxies], releases.programs(options, releases.LAST))
        c.start("n1", "n2", "p1")
        c.leader()
        tool = c.tool.using(c.via_nodes)
        with c.client() as client:
            ready = client.stats_tube("ready")["current-jobs-ready"]
            check(not would_restart(c), "the package would restart the proxy")
            equal(len(tool.json("jobs", "ready", "--limit=0")["jobs"]), ready, "the listed jobs")
            equal(tool.json("backup", "backup")["jobs"], len(stored_releases.jobs(STORED)), "the jobs of the backup")
            tool("status")
            for words, code in ((["upgrade-plan"], TOO_OLD), (["clear", "ready", "--yes", "--timeout=1s"], 1),
                                (["policy", "set", "ready", "max-jobs=1", "--timeout=1s"], 1)):
                error = tool(*words, code=code).stderr
                check(releases.LAST in error and "stop all hosts" in error, f"{words} does not name both ways: {error}")
            equal(client.stats_tube("ready")["current-jobs-ready"], ready, "the jobs after the refusals")

            tool("member", "remove", "n3", "--force")
            until("a plan", 30, lambda: tool("upgrade-plan", code=None).returncode != TOO_OLD)
            equal(tool.json("clear", "ready", "--yes"), {"deleted": ready}, "the deleted jobs")
            until("the package would restart the proxy", 30, lambda: would_restart(c))


if __name__ == "__main__":
    testing.main([a_member_that_is_down_keeps_the_old_level])
