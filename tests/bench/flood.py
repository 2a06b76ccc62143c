#!/usr/bin/env python3
"""Measures what a flood costs everybody else. It needs root for cgroups.

    tests/run tests/bench/flood.py [--commit COMMIT | --other FOLDER] [--size MIB:JOBS]... [PART...]

    bulk      each bulk operation on three nodes, while a follower restarts and a client uses another tube
    streams   a lone put beside producers that pipeline, also on beanstalkd and Valkey; syncs take 2 ms
    cold      one node's start, and its reads for jobs with groups, without the page cache
    backup    the tool's memory for three million jobs
    sizing    the jobs that one node accepts

The default is all parts, which takes more than an hour.
"""

import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import threading
import time

import flood_streams
import rounds
import versus
from cbtest.cluster import Cluster
from cbtest.memory_group import MemoryGroup
from cbtest.testing import check, equal, until

SIZES = [(256, 300_000), (1024, 1_500_000)]
MIB = 1 << 20
HOUR_S = 3600
QUIET_S, QUIET_BYTES = 4, 2 * MIB  # the probe alone causes less I/O in a second


@contextlib.contextmanager
def limited(options, build, mib, nodes=3):
    with Cluster(options, "flood", "--scrub", 0, nodes=nodes, start=False) as c:
        c.bin = c.tool.bin = build
        for name in c.names:
            group = MemoryGroup(f"{c.dir.name}-{name}", mib * MIB)
            c.cleanup.callback(group.remove)
            c.prefix[name] = group.command()
        yield c.start_all()


def tool(c, *words):
    c.tool(*words, c.via_nodes, "--timeout=5m", timeout=HOUR_S)


def fill(c, jobs, size=1000, delay=lambda i: 0):
    """Puts jobs into the tube `flood`, in groups of 100. Returns how many were accepted before the first refusal."""
    def put(i):
        body = (b'{"tenant":%d,"order":%d}' % (i // 100, i)).ljust(size)
        return b"put 1024 %d %d %d\r\n%s" % (delay(i), HOUR_S, len(body), body)

    with c.client(timeout=HOUR_S) as client:
        client.use("flood")
        replies = client.pipelined(map(put, range(jobs)))
        return sum(1 for _ in itertools.takewhile(lambda reply: reply[0][0] == "INSERTED", replies))


def io_bytes(c, name, *keys):
    lines = pathlib.Path(f"/proc/{c.process[name].pid}/io").read_text().splitlines()
    return sum(int(line.split()[1]) for line in lines if line.startswith(keys))


def wait_until_quiet(c, name):
    """Returns when the node last used its database heavily. No command shows that a bulk kick's records are stored."""
    busy, seen = time.monotonic(), io_bytes(c, name, "write_bytes", "read_bytes")
    while time.monotonic() < busy + QUIET_S:
        time.sleep(1)  # the interval of the samples
        seen, before = io_bytes(c, name, "write_bytes", "read_bytes"), seen
        pending = (c.status(name) or {}).get("counters", {}).get("store_pending_bytes", 0)
        if seen > before + QUIET_BYTES or pending > QUIET_BYTES / 20:
            busy = time.monotonic()
    return busy


# ---- bulk operations ----

def probe_puts(c, stop):
    """Returns (start, seconds) of puts at 50 a second. Those that a stall holds up count from their planned start."""
    puts, planned = [], time.monotonic()
    with c.client(timeout=HOUR_S) as client:
        client.use("other")
        while not stop.wait(planned - time.monotonic()):
            n = 1 + int((time.monotonic() - planned) * 50)
            ids = []
            for words, _ in client.pipelined([b"put 0 0 60 1\r\nx"] * n):
                puts.append((planned, time.monotonic() - planned))
                planned += 1 / 50
                ids += words[1:]
            list(client.pipelined(b"delete " + job.encode() for job in ids))
    return puts


def probe_delays(c, job, stop):
    """Returns by how many seconds a delay ended late, at most."""
    late = 0
    with c.client(timeout=HOUR_S) as client:
        client.watch_only(["delayed"])
        client.reserve_job(job)
        while not stop.is_set():
            client.release(job, delay=1)
            due = time.monotonic() + 1
            client.reserve()
            late = max(late, time.monotonic() - due)
    return late


def catch_up(c, follower):
    """Returns true if the follower was killed. It then gets a start without its limit."""
    goal = c.status(c.leader(HOUR_S))["applied"]
    until("the follower", HOUR_S, every=0.5,
          condition=lambda: not c.is_alive(follower) or (s := c.status(follower)) and s["applied"] >= goal)
    if c.is_alive(follower):
        wait_until_quiet(c, follower)
    if c.is_alive(follower):
        return False
    limit, c.prefix[follower] = c.prefix[follower], []
    c.start(follower)
    c.wait_caught_up(follower, seconds=HOUR_S)
    wait_until_quiet(c, follower)
    c.prefix[follower] = limit
    return True


def observe(c, job, operation):
    """Runs the operation while a follower is down for its first 5 s. Returns the cells of its row."""
    follower, leader, stop = c.followers()[0], c.leader(), threading.Event()
    term = c.status(leader)["term"]
    c.stop(follower)
    with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
        stack.callback(stop.set)
        puts, late, began = pool.submit(probe_puts, c, stop), pool.submit(probe_delays, c, job, stop), time.monotonic()
        running = pool.submit(lambda: (operation(), wait_until_quiet(c, leader))[1])
        concurrent.futures.wait([running], 5)
        c.start(follower)
        ended = running.result()
    times = sorted(seconds for start, seconds in puts.result() if start <= ended)
    was_killed = catch_up(c, follower)
    return (*map(rounds.number, (ended - began, 1000 * times[len(times) * 99 // 100], late.result())),
            "killed" if was_killed else "caught up", c.status(c.leader())["term"] - term)


def operations(c, jobs):
    """Prepares each operation, and yields its name and a function that runs it."""
    def wait_for(state, count):
        until(f"{count} {state} jobs", HOUR_S, every=0.2,
              condition=lambda: client.stats_tube("flood")[f"current-jobs-{state}"] == count)

    with c.client(timeout=HOUR_S) as client, c.client(timeout=HOUR_S) as worker:
        client.use("flood")
        tool(c, "policy", "set", "flood", "expire=24h")  # so that the kick restarts their time
        began = time.monotonic()
        equal(fill(c, jobs, delay=lambda i: HOUR_S + i * 7919 % HOUR_S), jobs, "the accepted jobs")
        fill_s = time.monotonic() - began
        yield "kick", lambda: client.kick(jobs)
        worker.watch_only(["flood"])
        check(all(body for _, body in worker.pipelined([b"reserve-with-timeout 0"] * jobs)), "a job is missing")
        yield "close", lambda: (worker.close(), wait_for("ready", jobs))
        yield "expiry", lambda: (tool(c, "policy", "set", "flood", "expire=1s", "dead-letter=failed", "--yes"),
                                 wait_for("ready", 0))
        tool(c, "policy", "unset", "flood", "expire")
        yield "redrive", lambda: (tool(c, "redrive", "failed"), wait_for("ready", jobs))
        yield "clear", lambda: tool(c, "clear", "flood", "--yes")
        due = time.monotonic() + 1.3 * fill_s + 10
        equal(fill(c, jobs, delay=lambda i: max(1, round(due - time.monotonic()))), jobs, "the accepted jobs")
        time.sleep(max(0, due - 1 - time.monotonic()))  # until the first job is nearly due
        yield "all due", lambda: wait_for("delayed", 0)


def bulk(options, builds):
    rounds.header("MiB", "jobs", "build", "operation", "s", "put p99 ms", "delay late, s", "follower", "elections")
    for (mib, jobs), label in itertools.product(options.size, builds):
        with limited(options, builds[label], mib) as c, c.client() as client:
            client.use("delayed")
            job = client.put(b"x", ttr=HOUR_S)
            for name, operation in operations(c, jobs):
                rounds.row(mib, f"{jobs:,}", label, name, *observe(c, job, operation))


# ---- one node ----

def start_cold(c):
    """Returns the seconds until the node serves."""
    c.stop("n1")
    with (c.data["n1"] / "state/db/data.mdb").open("rb") as database:
        os.posix_fadvise(database.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    began = time.monotonic()
    c.start("n1")
    c.leader(HOUR_S)
    return time.monotonic() - began


def cold(options, builds, jobs=150_000, drained=1500):
    rounds.header("build", "cold start, s", "KiB read for a job of 2 KB")
    for label, build in builds.items():
        with limited(options, build, 256, nodes=1) as c:
            tool(c, "policy", "set", "flood", "group=json:tenant")
            equal(fill(c, jobs, 2000), jobs, "the accepted jobs")
            starts = [start_cold(c) for _ in range(options.rounds)]
            before = io_bytes(c, "n1", "read_bytes")
            with c.client() as client:
                client.watch_only(["flood"])
                for _ in range(drained):
                    client.delete(client.reserve()[0])
            read_kib = (io_bytes(c, "n1", "read_bytes") - before) / 1024
            rounds.row(label, rounds.spread(starts), rounds.number(read_kib / drained))


def backup(options, builds, jobs=3_000_000):
    rounds.header("build", "peak MiB of backup", "s")
    with limited(options, builds.get(versus.OLD, options.bin), 4096, nodes=1) as c:  # both tools can read its state
        equal(fill(c, jobs, 100), jobs, "the accepted jobs")
        for label, c.bins["backup"] in builds.items():
            began = time.monotonic()
            process = c.spawn("backup", "coolbeans", "backup", c.dir / label, "--rate=1g", c.via_nodes)
            _, status, usage = os.wait4(process.pid, 0)
            equal(status, 0, "the status of the backup")
            rounds.row(label, usage.ru_maxrss // 1024, rounds.number(time.monotonic() - began))


def sizing(options, _):
    rounds.header("MiB", "policy", "jobs of 1 KB", "MiB on disk")
    for (mib, _), keys in itertools.product(options.size, [(), ("group=json:tenant", "unique=json:order")]):
        with limited(options, options.bin, mib, nodes=1) as c:
            if keys:
                tool(c, "policy", "set", "flood", *keys)
            jobs = fill(c, mib * MIB)
            start_cold(c)
            disk = sum(path.stat().st_blocks * 512 for path in c.data["n1"].rglob("*") if path.exists())
            rounds.row(mib, " ".join(keys), f"{jobs:,}", f"{disk // MIB:,}")


PARTS = {"bulk": bulk, "streams": flood_streams.compare, "cold": cold, "backup": backup, "sizing": sizing}


def main():
    p = rounds.parser(__doc__)
    versus.add_options(p)
    p.add_argument("--size", action="append", type=lambda text: tuple(map(int, text.split(":"))))
    p.set_defaults(rounds=3, seconds=2)
    options = rounds.parse(p)
    options.size = options.size or SIZES
    check(set(options.tests) <= set(PARTS), f"the parts are {', '.join(PARTS)}")
    builds = dict(reversed(versus.chosen_builds(options).items()))
    for part in options.tests or PARTS:
        PARTS[part](options, builds)


if __name__ == "__main__":
    main()
