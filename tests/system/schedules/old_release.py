#!/usr/bin/env python3
"""An earlier release never drops or misreads a schedule: its nodes get none that they do not know, and its tool
refuses to read one."""

from cbtest import releases, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal
from commands import LINES, NEWER_BACKUP, NEWER_LINES, STORED_BACKUP, schedule

WITHOUT_SCHEDULES = "0.3.0"
WITHOUT_MAX_LATE = "0.4.0"


def before_and_after_the_upgrade(options, release, known, lines, backup):
    c = Cluster(options, "upgrade", nodes=1)
    old = c.tool.using()
    old.bin = c.bins["n1"] = releases.programs(options, release)
    with c:
        schedule(c, "apply", "-", feed=known.encode())
        for line in lines.splitlines():
            check("upgrade" in schedule(c, "apply", "-", "--yes", feed=line.encode(), code=1).stderr, "no advice")
        c.tool.refuses("--no-schedules", "restore", backup, c.via_nodes)
        equal(schedule(c, "export").stdout, known, "schedules")
        c.stop("n1")
        del c.bins["n1"]
        c.start("n1")
        c.leader()
        schedule(c, "apply", "-", "--yes", feed=lines.encode())
        if known:
            old("schedule", "export", c.via_nodes, code=1)
        old("backup", "by-old", c.via_nodes, code=1)
        old.refuses("needs a later release", "verify", backup)
        old("verify", "-", feed=c.tool("backup", "-", c.via_nodes, binary=True).stdout, code=1)
        c.tool("backup", "plain", "--no-schedules", c.via_nodes)
        old("verify", "plain")


@releases.needs(WITHOUT_SCHEDULES)
def release_without_schedules(options):
    before_and_after_the_upgrade(options, WITHOUT_SCHEDULES, "", LINES, STORED_BACKUP)


@releases.needs(WITHOUT_MAX_LATE)
def release_without_max_late(options):
    paused = LINES.splitlines(keepends=True)[0]  # a restore needs a cluster without jobs
    before_and_after_the_upgrade(options, WITHOUT_MAX_LATE, paused, NEWER_LINES, NEWER_BACKUP)


if __name__ == "__main__":
    testing.main([release_without_schedules, release_without_max_late])
