#!/usr/bin/env python3
"""The member that supplies a backup releases its snapshot with the tool, and knows when delayed jobs are due."""

import os
import random
import signal
import time

import read_backup
from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.jobs import fill
from cbtest.testing import check, equal, until

SILENCE_S = 4  # longer than a connection survives without replies to pings
AWAY_S = 5


def an_interrupted_backup_leaves_nothing(options):
    with Cluster(options, "interrupted", nodes=1, tls=True) as c, c.client() as client:
        fill(client, ["default"], 120, random.Random(1).randbytes(60000))
        folder = c.dir / "backups"
        folder.mkdir()
        (folder / "file").write_text("the last good backup")
        for count, number in enumerate((signal.SIGKILL, signal.SIGTERM), 1):
            with c.tool.running("backup", folder / "file", "--rate=1m") as process:
                until("the backup begins", 30, lambda: len(c.lines("n1", "state.copy ")) == count)
                process.send_signal(number)
                equal(process.wait(30), -number, "exit status")
            until("the snapshot is released", 20, lambda: len(c.lines("n1", "state.copy_cancelled")) == count)
            equal(os.listdir(folder), ["file"], "the folder")
            equal((folder / "file").read_text(), "the last good backup", "the old file")

        with c.tool.running("backup", "-", "--rate=1g") as process:
            start = process.stdout.buffer.read(100000)
            time.sleep(SILENCE_S)  # the pipe is full, and the tool is blocked
            whole = start + process.stdout.buffer.read()
            equal(process.wait(30), 0, f"exit status after a stalled pipe ({process.stderr.read()})")
        equal(c.tool.json("verify", "-", feed=whole)["jobs"], 120, "jobs")
        c.tool("backup", folder / "file", "--rate=1g")
        equal((os.listdir(folder), c.tool.json("verify", folder / "file")["jobs"]), (["file"], 120), "the new file")


def a_member_that_caught_up_knows_due_times(options):
    with Cluster(options, "due") as c, c.client() as client:
        late = c.followers()[0]
        c.stop(late)
        client.put(b"reminder", delay=3600)
        due = time.time() + 3600
        time.sleep(AWAY_S)  # the last entry becomes this old
        c.start(late)
        c.wait_caught_up(late)

        def lateness(*source):
            c.tool("backup", "backup", *source)
            with (c.dir / "backup").open("rb") as f:
                return next(iter(read_backup.jobs(f)))["due_ns"] / 1e9 - due

        until("the right due time", 20, lambda: abs(lateness(c.via_nodes, "--member", late)) < AWAY_S - 2, every=0.3)
        c.stop(late)
        check(abs(lateness("--data-dir", c.data[late])) < AWAY_S - 2, "the data directory has a late due time")


if __name__ == "__main__":
    testing.main([an_interrupted_backup_leaves_nothing, a_member_that_caught_up_knows_due_times],
                 testing.parse(testing.parser(__doc__)))
