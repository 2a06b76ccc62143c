#!/usr/bin/env python3
"""A node continues the schedules of a stored data directory (docs/internals/formats.md).

--make writes the archive, with the programs in --bin and a clock in 2020.
"""

import lzma
import pathlib
import subprocess
import time

from cbtest import testing
from cbtest.clocks import fake_clock
from cbtest.cluster import Cluster
from cbtest.testing import equal, until
from commands import LINES, schedule, seconds, show

ARCHIVE = pathlib.Path(__file__).with_name("level-6.tar.xz")
YEARLY = ["yearly", "--cron", "0 0 1 1 *", "--tube", "years", "{{time}}"]
POLL_JOB, MANUAL_JOB = 1, 2


def stored_node(options):
    c = Cluster(options, "stored", nodes=1)
    c.grpc["n1"] = "127.0.29.4:11301"  # a member is known by its address, and no other test has this one
    return c


def make(options):
    c = stored_node(options)
    c.env["n1"] = fake_clock("@2020-06-01 00:00:00")
    with c:
        schedule(c, "apply", "-", feed=LINES.encode())
        schedule(c, "set", *YEARLY)
        until("earlier changes have reached the database", 30, lambda: show(c, "poll")["counts"]["skipped"] >= 2)
        schedule(c, "run", "yearly")
        c.kill("n1")
        subprocess.run(["tar", "-cSJf", ARCHIVE, "--exclude=ballast", "--exclude=clock", "--sort=name", "--owner=0",
                        "--group=0", "-C", c.dir, "n1"], check=True)


def the_schedules_continue(options):
    c = stored_node(options)
    subprocess.run(["tar", "-x", "-C", c.dir], input=lzma.decompress(ARCHIVE.read_bytes()), check=True)
    with c, c.client() as client:
        equal(schedule(c, "export").stdout.splitlines()[:2], LINES.splitlines(), "the definitions")
        equal(client.stats_job(MANUAL_JOB)["tube"], "years", "the tube of the manual run")
        until("the latest year is made up", 30, lambda: show(c, "yearly")["counts"]["run"])
        yearly = show(c, "yearly")
        year = time.gmtime(seconds(client.peek(yearly["last_job"])[1].decode())).tm_year
        counts = yearly["counts"]
        equal((counts["manual"], counts["run"] + counts["missed"]), (1, year - 2020), "manual and due runs")
        equal(show(c, "poll")["last_job"], POLL_JOB, "the job for which the poll waits")
        client.delete(POLL_JOB)
        until("the next poll", 30, lambda: show(c, "poll")["counts"]["run"] == 2)
        equal(show(c, "nightly")["counts"]["run"], 0, "runs of a paused schedule")


if __name__ == "__main__":
    p = testing.parser(__doc__)
    p.add_argument("--make", action="store_true")
    chosen = testing.parse(p)
    testing.main([make] if chosen.make else [the_schedules_continue], chosen)
