#!/usr/bin/env python3
"""No client notices a history whose disk is full or hangs, and it yields its space to jobs. Needs root."""

import json
import subprocess
import time

from cbtest import generator, testing
from cbtest.cluster import Cluster
from cbtest.small_disks import Disk
from cbtest.testing import check, equal, say, until
from history import keep, run_job

MIB = 1 << 20


def cycles(c, seconds, body=4000):
    """Returns the longest wait of a put in ms. The generator fails if a command does."""
    figures = generator.run(c.bin, c.listen, "cycle", "--rate", 1000, "--body", body, "--time", f"{seconds}s")
    return figures["commands"]["put"]["p99_9_us"] / 1000


def await_new_records(c):
    with c.client() as client:
        def is_recorded():
            """The waiting records can fill the disk once more, and a query fails while the history catches up."""
            job = run_job(client, b"x")
            done = c.tool("jobs", "--finished", "-n", 1, "--json", c.via_nodes, code=(0, 1))
            return done.returncode == 0 and [record["id"] for record in json.loads(done.stdout)["jobs"]] == [job]

        until("new records", 30, is_recorded, every=0.5)


def a_burst_leaves_space_for_its_checkpoint(options):
    with Cluster(options, "burst", nodes=1) as c, Disk(c.dir, "small", 16) as disk, c.client() as client:
        def put(count):
            list(client.pipelined([b"put 0 0 60 4200\r\n" + b"x" * 4200] * count))

        (c.data["n1"] / "history").symlink_to(disk.base)
        keep(c, "*", "keep=1h")
        await_new_records(c)
        client.use("burst")
        subprocess.run(["fsfreeze", "--freeze", disk.base], check=True)
        try:
            put(1)
            time.sleep(2.5)  # the history blocks on that job, so the next ones arrive as one batch
            put(950)
        finally:
            subprocess.run(["fsfreeze", "--unfreeze", disk.base], check=True)
        for _ in range(4):
            time.sleep(1.5)  # each of these is a batch too
            put(200)
        await_new_records(c)
        c.stop_all()


def it_hangs_or_fills(options):
    with Cluster(options, "hangs", nodes=1) as c, Disk(c.dir, "small", 32) as disk:
        (c.data["n1"] / "history").symlink_to(disk.base)
        keep(c, "*", "keep=1h")
        say(f"on a disk that fills: {cycles(c, 12):.0f} ms")
        check(c.counter("n1", "history_dropped") > 0, "the disk has not filled")
        equal(c.counter("n1", "history_restarts"), 0, "deleted files")
        subprocess.run(["fsfreeze", "--freeze", disk.base], check=True)
        try:
            say(f"on a disk that hangs: {(longest := cycles(c, 6)):.0f} ms")
            check(longest < 1000, "the history held clients up")
            check(c.counter("n1", "history_memory_bytes") < 36 * MIB, "its memory is not limited")
            c.tool("jobs", "--finished", c.via_nodes, code=1)
        finally:
            subprocess.run(["fsfreeze", "--unfreeze", disk.base], check=True)
        await_new_records(c)
        c.stop_all()


def it_yields_to_jobs(options):
    """The first refusal varies by a log file from run to run, so this compares no capacities."""
    with Cluster(options, "yields", "--reserve-space", "64m", nodes=1, disks=True, disk_mib=512) as c:
        def history_bytes():
            return sum(file.stat().st_size for file in c.data["n1"].glob("history/*"))

        keep(c, "*", "keep=1h")
        cycles(c, 20)
        check(history_bytes() > 64 * MIB, "the history is too small to matter")
        with c.client() as client:
            count = 0
            while client.ask("put 0 0 1 60000\r\n" + "x" * 60000, r"INSERTED \d+|OUT_OF_MEMORY")[0] != "OUT_OF_MEMORY":
                count += 1
                if count % 100 == 0:
                    last_size = c.counter("n1", "history_file_bytes")
                # This limits the puts to 30 MB a second; it waits for nothing. The history yields its space on its own
                # thread and no put waits for it, so a faster producer would be refused before the file has shrunk.
                time.sleep(0.002)
        equal((last_size, history_bytes()), (0, 0), "its size before and after the first refusal")
        check(count * 60000 > 0.6 * 512 * MIB, f"only {count} jobs fit")


if __name__ == "__main__":
    testing.isolate()
    testing.main([a_burst_leaves_space_for_its_checkpoint, it_hangs_or_fills, it_yields_to_jobs])
