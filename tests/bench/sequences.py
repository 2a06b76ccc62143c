#!/usr/bin/env python3
"""Measures Laravel's sequences of commands with one client, beside release 0.4.0.

    tests/run tests/bench/sequences.py [--rounds 5] [--seconds 1] [--other FOLDER]

The clusters have TLS, a round trip of 1 ms between all hosts, and a sync of 2 ms. The ratio in parentheses is this
build divided by 0.4.0, which has no --early-delete. The times include the Python client's own work. The trips to the
leader are counted on another cluster, whose proxy is so far away that nothing else matters.
"""

import contextlib
import pathlib
import statistics
import time

import rounds
import versus
from cbtest import releases
from cbtest.beanstalk import Client
from cbtest.distance import start_far_apart
from cbtest.testing import check
from cbtest.web_clients import dispatch, entries, poll, run_job, web_request

OLD, NEW = "0.4.0", "this build"
BODY = b"x" * 100
ROUND_TRIP_S, SYNC_US, FAR_S = 0.001, 2000, 0.05
JOBS_A_SECOND = 500  # more than a worker can do


@contextlib.contextmanager
def cluster(options, build, raft_s, proxy_s, sync_us):
    with rounds.PackagedCluster(options, "sequences", "--election-ms", 2000, proxies=2, tls=True, start=False) as c:
        c.bin = build
        c.args["p2"] += ["--early-delete"] if build == options.bin else []
        for name in c.names:
            c.prefix[name] = ["env", f"LD_PRELOAD={options.bin.parent}/tests/slow_disk.so", f"SLOW_DISK_US={sync_us}"]
        start_far_apart(c, raft_s, proxy_s)
        yield c


# Each row: the proxy, whether it needs jobs, and the sequence.
SEQUENCES = {
    "a dispatch on an open connection": ("p1", False, lambda client, _: dispatch(client, "mail", BODY)),
    "a PHP request: connect, use, put, close": ("p1", False, lambda _, address: web_request(address, "mail", BODY)),
    "a job, one queue": ("p1", True, lambda client, _: run_job(client, ["default"])),
    "a job, `high,default`": ("p1", True, lambda client, _: run_job(client, ["high", "default"])),
    "a job, one queue, `--early-delete`": ("p2", True, lambda client, _: run_job(client, ["default"])),
    "an idle poll of two queues": ("p1", False, lambda client, _: poll(client, ["high", "low"])),
}


def measure(c, name, seconds, most):
    proxy, needs_jobs, sequence = SEQUENCES[name]
    address = c.proxies[proxy]
    with Client(address) as client:
        missing = most + 2 - client.stats_tube("default")["current-jobs-ready"] if needs_jobs else 0
        list(client.pipelined([b"put 0 0 90 %d\r\n%s" % (len(BODY), BODY)] * missing))
        for _ in range(2):  # a tube's first use waits, and the first poll is a guess
            sequence(client, address)
        before, times, end = entries(c), [], time.monotonic() + seconds
        while (began := time.monotonic()) < end and len(times) < most:
            sequence(client, address)
            times.append(time.monotonic() - began)
        return {"ms": 1000 * statistics.median(times), "trips": min(times) / FAR_S,
                "entries": (entries(c) - before) / len(times)}


def main():
    p = rounds.parser(__doc__)
    p.add_argument("--other", type=pathlib.Path, help="the programs of 0.4.0 (default: build them from git)")
    p.set_defaults(seconds=1, work=rounds.TMPFS)
    options = rounds.parse(p)
    check((options.bin.parent / "tests/slow_disk.so").exists(), "slow_disk.so is missing; build the tests")
    builds = {OLD: (options.other or versus.build(releases.FOURTH)).resolve(), NEW: options.bin}
    trips = {}
    for label, build in builds.items():
        with cluster(options, build, 0, FAR_S, 0) as c:
            trips[label] = {name: int(measure(c, name, 60, 4)["trips"]) for name in SEQUENCES}
    rounds.header("sequence", "build", "trips", "log entries", "ms")
    with contextlib.ExitStack() as stack:
        clusters = {label: stack.enter_context(cluster(options, build, ROUND_TRIP_S, ROUND_TRIP_S, SYNC_US))
                    for label, build in builds.items()}
        most = round(options.seconds * JOBS_A_SECOND)
        for name in SEQUENCES:
            results = rounds.alternate(options, clusters, lambda c, name=name: measure(c, name, options.seconds, most))
            for label in builds:
                rounds.row(name, label, trips[label][name], rounds.cell(results, label, "entries"),
                           rounds.cell(results, label, "ms", (NEW, OLD) if label == NEW else None))


if __name__ == "__main__":
    main()
