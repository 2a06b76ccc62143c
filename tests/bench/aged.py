#!/usr/bin/env python3
"""Measures what a node reads and writes for an aged backlog that is far larger than its memory. It needs root.

    tests/run tests/bench/aged.py [--commit COMMIT | --other FOLDER] [--size MIB:JOBS] [priorities] [groups]

One node in a memory cgroup gets jobs of 1 KB with scattered delays, and a client kicks them. Workers then take half of
the jobs, by 1,000 priorities or by groups of 100, and new jobs replace those. The slow disk is slow_reads.c; its
figures count only the time with a read in flight. That of `clear` includes a compaction if the node begins one. The
exit status is 1 if this build misses a goal.
"""

import contextlib
import ctypes
import itertools
import os
import pathlib
import random
import shutil
import signal
import struct
import subprocess
import sys
import time

import flood
import rounds
import versus
from cbtest import testing
from cbtest.repairs import copy_disk
from cbtest.testing import check, equal, say, until
from flood import HOUR_S, MIB

SIZES = {"priorities": (256, 300_000), "groups": (352, 300_000)}  # about the least MiB that accept these jobs
GOALS = {
    "backup": ("a backup reads, times the pages in use", 1.5),
    "transfer": ("a state transfer", 1.5),
    "compaction": ("a compaction", 1.5),
    "start": ("a start", 4),
    "slow start": ("a start on the slow disk, times one sequential read", 5),
    "clear": ("`clear` there, us a job", 50),
    "reserves": ("200 reserves at once there, ms a job", 0.45),
    "drain": ("bytes written for a finished job", 10_000),
    "kick": ("bytes written for a kicked job", 2000),
}
SLOW_BYTES_PER_S = 125e6
PROCESS_MADVISE, PAGEOUT = 440, 21
QUIET_S = 3  # a change can wait 2 s for its commit


def puts(order, numbers, longest_delay_s=0):
    scatter = random.Random(numbers.start)
    for i in numbers:
        priority = scatter.randrange(1000) if order == "priorities" else 0
        delay = longest_delay_s and scatter.randrange(longest_delay_s // 2, longest_delay_s)
        yield b"put %d %d %d 1000\r\n%s" % (priority, delay, HOUR_S, (b'{"tenant":%d}' % (i // 100)).ljust(1000))


def send(client, commands, reply):
    """Returns the words of each reply."""
    replies = [words for words, _ in client.pipelined(commands)]
    equal({words[0] for words in replies}, {reply}, "the replies")
    return replies


def work(client, batches, workers, job_s=0):
    """Returns the number of finished jobs."""
    for _ in range(batches):
        jobs = send(client, [b"reserve-with-timeout 0"] * workers, "RESERVED")
        time.sleep(job_s)  # the jobs run
        send(client, (b"delete " + words[1].encode() for words in jobs), "DELETED")
    return batches * workers


def wait_until_stored(c):
    """A bulk operation continues in further log entries, so this waits until those end too."""
    applied, since = None, time.monotonic()
    while time.monotonic() < since + QUIET_S:
        time.sleep(0.25)  # the interval of the samples
        check(c.is_alive("n1"), "the node has exited")
        status = c.status("n1")
        if not status or status["applied"] != applied or status["counters"]["store_pending_bytes"]:
            applied, since = status and status["applied"], time.monotonic()


def written_bytes(c):
    """Leaves out the main thread, which writes to sockets and to the Raft log."""
    wait_until_stored(c)
    pid = c.process["n1"].pid
    tasks = [task for task in pathlib.Path(f"/proc/{pid}/task").iterdir() if task.name != str(pid)]
    return sum(int((task / "io").read_text().split("wchar:")[1].split()[0]) for task in tasks)


def age(c, order, jobs):
    if order == "groups":
        flood.tool(c, "policy", "set", "default", "group=json:tenant")
    with c.client(timeout=HOUR_S) as client:
        send(client, puts(order, range(jobs), 24 * HOUR_S), "INSERTED")
        before = written_bytes(c)
        equal(client.kick(jobs), jobs, "the kicked jobs")
        yield "kick", (written_bytes(c) - before) / jobs
        for turn in range(4):
            done = work(client, jobs // 8 // 250, 250)
            send(client, puts(order, range(jobs + turn * done, jobs + (turn + 1) * done)), "INSERTED")
        before = written_bytes(c)
        done = work(client, 20, 100, job_s=0.4)
        yield "drain", (written_bytes(c) - before) / done


def drop_cache(c):
    """Takes the database out of the page cache. That needs Linux 5.10 for the pages in the node's map."""
    path, pid = c.data["n1"] / "state/db/data.mdb", c.process["n1"].pid
    with path.open("rb") as database, open(os.pidfd_open(pid), "rb", buffering=0) as process:
        os.fdatasync(database.fileno())
        for line in pathlib.Path(f"/proc/{pid}/maps").read_text().splitlines():
            if line.endswith(path.name):
                low, high = (int(n, 16) for n in line.split()[0].split("-"))
                span = (ctypes.c_size_t * 2)(low, min(high - low, path.stat().st_size))
                syscall = ctypes.CDLL(None).syscall
                done = syscall(PROCESS_MADVISE, process.fileno(), span, ctypes.c_size_t(1), PAGEOUT, 0)
                check(done >= 0, "process_madvise failed")
        os.posix_fadvise(database.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def walk(c, live_bytes):
    def transfer():
        c.add_node("n2")
        c.start("n2")
        c.tool("add", c.members("n2"), "--nodes", c.grpc["n1"], "--timeout=1h", timeout=HOUR_S)
        check(c.counter("n2", "state_parts_fetched"), "the new member needed no state transfer")

    walks = {"backup": lambda: flood.tool(c, "backup", c.dir / "backup", "--rate=1g"),
             "transfer": transfer,
             "compaction": lambda: flood.tool(c, "compact", "n1")}
    for name, run in walks.items():
        before = flood.io_bytes(c, "n1", "read_bytes")
        run()
        read_bytes = flood.io_bytes(c, "n1", "read_bytes") - before
        check(read_bytes, "the node read nothing; --work must be on a disk, and --size must exceed the memory")
        yield name, read_bytes / live_bytes


@contextlib.contextmanager
def slow_disk(options, c):
    """Yields a function that returns the bytes read so far, and the seconds with a read in flight."""
    database, counts = c.data["n1"] / "state/db/data.mdb", c.dir / "counts"
    os.truncate(database, database.stat().st_size + 256 * MIB)  # FUSE drops its cache when the size changes
    server = c.spawn("disk", options.bin.parent / "bench/slow_reads", database, counts)

    def read():
        read_bytes, busy_ns = struct.unpack("2Q", counts.read_bytes())
        return read_bytes, busy_ns / 1e9

    try:
        until("the slow disk", 30, lambda: database.stat().st_dev != c.dir.stat().st_dev)
        yield read
    finally:
        c.kill("n1")
        for path in c.data["n1"].glob("state/*/data.mdb"):  # a compaction renames the folder
            subprocess.run(["umount", "--lazy", "--quiet", path], check=False)
        server.terminate()
        server.wait()


def read_slowly(options, c, live_bytes):
    with slow_disk(options, c) as counts:
        c.args["n1"] += ["--body-cache", "64k"]  # so that every reserve reads its body
        c.start("n1")
        until("the start", HOUR_S, lambda: not c.is_alive("n1") or (c.status("n1") or {}).get("serving"), every=0.25)
        wait_until_stored(c)
        read_bytes, busy_s = counts()
        yield "start", read_bytes / live_bytes
        yield "slow start", busy_s / (live_bytes / SLOW_BYTES_PER_S)
        c.start("p1")
        drop_cache(c)  # the load has left the newest jobs there
        with c.client(timeout=HOUR_S) as client:
            done = work(client, 10, 200)
            yield "reserves", 1e3 * (counts()[1] - busy_s) / done
            jobs = client.stats_tube("default")["current-jobs-ready"]
        wait_until_stored(c)
        busy_s = counts()[1]
        flood.tool(c, "clear", "default", "--yes")
        wait_until_stored(c)
        yield "clear", 1e6 * (counts()[1] - busy_s) / jobs


def measure(options, build, order):
    """Yields the keys of GOALS with their figures."""
    mib, jobs = options.size or SIZES[order]
    with flood.limited(options, build, mib, nodes=1) as c:
        yield from age(c, order, jobs)
        equal(c.counter("n1", "compactions"), 0, "compactions, which undo the aging")
        live_bytes = c.counter("n1", "store_live_bytes")
        say(f"the pages in use take {live_bytes // MIB} MiB, and the cgroup has {mib} MiB")
        c.signal("n1", signal.SIGSTOP)
        copy_disk(c.data["n1"], c.dir / "aged")
        drop_cache(c)  # the copy's pages are charged to another cgroup, and would spare the node its reads
        c.signal("n1", signal.SIGCONT)
        yield from walk(c, live_bytes)
        c.kill(*c.process)
        c.forget("n2")
        shutil.rmtree(c.data["n1"])
        c.data["n1"] = c.dir / "aged"
        yield from read_slowly(options, c, live_bytes)


def main():
    testing.isolate()
    testing.end_by_sigterm()
    p = testing.parser(__doc__)
    versus.add_options(p)
    p.add_argument("--size", type=lambda text: tuple(map(int, text.split(":"))))
    options = testing.parse(p)
    check(set(options.tests) <= set(SIZES), f"the orders are {', '.join(SIZES)}")
    rounds.build(options, "slow_reads")
    columns = {}
    for order, (label, build) in itertools.product(options.tests or SIZES, versus.chosen_builds(options).items()):
        columns[order, label] = {}
        for key, value in measure(options, build, order):
            say(f"{order}, {label}: {key} {rounds.number(value)}")
            columns[order, label][key] = value
    rounds.header("", *map(", ".join, columns), "goal")
    for key, (title, goal) in GOALS.items():
        rounds.row(title, *(rounds.number(figures[key]) for figures in columns.values()), f"{goal:,}")
    sys.exit(any(figures[key] > goal for (_, label), figures in columns.items() if label == versus.NEW
                 for key, (_, goal) in GOALS.items()))


if __name__ == "__main__":
    main()
