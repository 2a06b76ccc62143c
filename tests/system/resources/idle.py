#!/usr/bin/env python3
"""An idle node with a million jobs lets its disk rest, and still finds a flipped bit within one pass. Needs root."""

import os
import pathlib
import time

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say, until
from scrub import MARK, MARKED_BODY, places_of
from workload import put_many

JOBS = 1_000_000
IDLE_S = 120
PERIOD_S = 60  # of the pass that must find the bit


def operations(disk):
    """Returns the block device's completed reads, and its writes, discards and flushes."""
    device = disk.base.stat().st_dev
    path = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    fields = [int(word) for word in path.read_text().split()]
    return fields[0], fields[4] + fields[11] + fields[15]


def passes(c):
    """Returns 0 once the node has exited."""
    return c.http_status("n1").get("counters", {}).get("scrub_passes", 0)


def a_million_jobs(options):
    with Cluster(options, "idle", nodes=1, disks=True, disk_mib=8192) as c:
        client, disk = c.client(), c.disks["n1"]
        equal(len(put_many(client, JOBS, 1000)), JOBS, "accepted puts")
        client.put(MARKED_BODY)
        applied = c.http_status("n1")["applied"]
        until("stored jobs", 120, lambda: c.http_status("n1")["durable"] >= applied)
        os.sync()
        before = operations(disk)
        time.sleep(IDLE_S)  # the period that is measured
        reads, writes = ((after - first) / IDLE_S for first, after in zip(before, operations(disk)))
        say(f"{reads:.1f} reads and {writes:.1f} other operations a second")
        check(0 < reads and reads + writes <= 10, "the disk is not quiet, or is not checked")

        c.stop("n1")
        c.args["n1"] += ["--scrub", "256m", "--scrub-period", f"{PERIOD_S}s"]
        c.start("n1")
        c.leader()
        file = disk.data / "state/db/data.mdb"
        places = list(places_of(file, MARK))
        for at in places:
            disk.flip_below(file, at)
        began, first = time.monotonic(), passes(c)
        while c.is_alive("n1"):  # the pass in progress may have been there already
            check(passes(c) <= first + 1, f"a whole pass has missed the bit, at one of {places}")
            check(time.monotonic() - began < 10 * PERIOD_S, "the pass takes too long")
            time.sleep(1)  # between two looks
        equal(c.process["n1"].wait(), 1, "the exit status")
        check(str(file.parent) in c.log("n1"), "the log does not name the database")
        say(f"the flipped bit was found after {time.monotonic() - began:.0f} s")


if __name__ == "__main__":
    testing.isolate()
    testing.main([a_million_jobs])
