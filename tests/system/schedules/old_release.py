#!/usr/bin/env python3
"""Release 0.3.0 never drops a schedule silently: its nodes get none, and its tool refuses their backups."""

from cbtest import releases, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal
from commands import LINES, STORED_BACKUP, schedule

RELEASE = "2f245bae"


def before_and_after_the_upgrade(options):
    c = Cluster(options, "upgrade", nodes=1)
    old = c.tool.using()
    old.bin = c.bins["n1"] = releases.programs(options, RELEASE)
    with c:
        equal(schedule(c, "export").stdout, "", "schedules")
        check("upgrade" in schedule(c, "apply", "-", feed=LINES.encode(), code=1).stderr, "no advice")
        c.tool.refuses("--no-schedules", "restore", STORED_BACKUP, c.via_nodes)
        c.stop("n1")
        del c.bins["n1"]
        c.start("n1")
        c.leader()
        schedule(c, "apply", "-", feed=LINES.encode())
        old("backup", "by-old", c.via_nodes, code=1)
        old.refuses("needs a later release", "verify", STORED_BACKUP)
        old("verify", "-", feed=c.tool("backup", "-", c.via_nodes, binary=True).stdout, code=1)
        c.tool("backup", "plain", "--no-schedules", c.via_nodes)
        old("verify", "plain")


if __name__ == "__main__":
    releases.skip_without(RELEASE)
    testing.main([before_and_after_the_upgrade])
