#!/usr/bin/env python3
"""Measures Laravel's sequences of commands with one client.

    tests/run tests/bench/sequences.py [--rounds 5] [--seconds 1] [--commit COMMIT | --other FOLDER]

The clusters have TLS, a round trip of 1 ms between all hosts, and a sync of 2 ms. The ratio in parentheses is this
build divided by the other one, which runs without --early-delete. The times include the Python client's own work.
The trips to the leader are counted on another cluster, whose proxy is so far away that nothing else matters.

The second table has other queues with the same delays. Valkey has one replica and `appendfsync always`, and each of its
commands is followed by WAIT 1. It is left out if valkey-server is missing.
"""

import contextlib
import shutil
import socket
import statistics
import time

import peers
import rounds
import versus
from cbtest.beanstalk import Client, parse_address
from cbtest.distance import relay, start_far_apart
from cbtest.ports import free_address
from cbtest.slow_disks import slow_down_syncs
from cbtest.testing import check, until
from cbtest.web_clients import dispatch, entries, poll, run_job, web_request

OLD, NEW = versus.OLD, versus.NEW
BODY = b"x" * 100
ROUND_TRIP_S, SYNC_S, FAR_S = 0.001, 0.002, 0.05
JOBS_A_SECOND = 500  # more than a worker can do


@contextlib.contextmanager
def cluster(options, build, raft_s, proxy_s, sync_s):
    with rounds.PackagedCluster(options, "sequences", "--election-ms", 2000, proxies=2, tls=True, start=False) as c:
        c.bin = build
        c.args["p2"] += ["--early-delete"] if build == options.bin else []
        slow_down_syncs(c, options.bin, sync_s)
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


def far(c, name, address):
    """Returns an address that leads to this one from another host."""
    outer = free_address()
    relay(c, name, outer, address, ROUND_TRIP_S)
    until("the relay", 10, lambda: is_open(outer))
    return outer


def is_open(address):
    with socket.socket() as probe:
        return probe.connect_ex(parse_address(address)) == 0


def beanstalk_queue(address):
    """Returns a function that dispatches a job, and one that runs it."""
    client = Client(address)
    return lambda: dispatch(client, "peers", BODY), lambda: run_job(client, ["peers"])


def valkey_queue(options, c):
    slow_down_syncs(c, options.bin, SYNC_S, ["valkey-0", "valkey-1"])
    primary = peers.Valkey(c, "valkey", replicas=1, reach=lambda address: far(c, "replica", address))
    stream = socket.create_connection(parse_address(far(c, "valkey", primary.address))).makefile("rwb")

    def ask(command, reply_lines=1):
        stream.write(command + b"\r\nWAIT 1 10000\r\n")
        stream.flush()
        lines = [stream.readline() for _ in range(reply_lines + 1)]
        check(lines[-1] == b":1\r\n" and not lines[0].startswith(b"-"), f"Valkey replied {lines}")

    return (lambda: ask(b"LPUSH ready " + BODY),
            lambda: (ask(b"LMOVE ready held RIGHT LEFT", 2), ask(b"LREM held 1 " + BODY)))


def time_queue(options, steps):
    times, end = [[], []], time.monotonic() + options.seconds
    while time.monotonic() < end:
        for step, taken in zip(steps, times):
            began = time.monotonic()
            step()
            taken.append(1000 * (time.monotonic() - began))
    return {"dispatch": statistics.median(times[0]), "job": statistics.median(times[1])}


def compare_queues(options, c):
    beanstalkd = peers.Memory(c, "memory").address
    queues = {"coolbeans": beanstalk_queue(c.proxies["p1"]),
              "beanstalkd without a log, on the same host": beanstalk_queue(beanstalkd),
              "beanstalkd without a log, on another host": beanstalk_queue(far(c, "beanstalkd", beanstalkd))}
    if shutil.which(peers.Valkey.program):
        queues["Valkey with `WAIT 1`"] = valkey_queue(options, c)
    results = rounds.alternate(options, queues, lambda steps: time_queue(options, steps))
    rounds.header("queue", "to put a job, ms", "to take and finish it, ms")
    for name in queues:
        rounds.row(name, *(rounds.cell(results, name, key) for key in ("dispatch", "job")))


def main():
    p = rounds.parser(__doc__)
    versus.add_options(p)
    p.set_defaults(seconds=1, work=rounds.TMPFS)
    options = rounds.parse(p)
    builds = versus.chosen_builds(options)
    trips = {}
    for label, build in builds.items():
        with cluster(options, build, 0, FAR_S, 0) as c:
            trips[label] = {name: int(measure(c, name, 60, 4)["trips"]) for name in SEQUENCES}
    rounds.header("sequence", "build", "trips", "log entries", "ms")
    with contextlib.ExitStack() as stack:
        clusters = {label: stack.enter_context(cluster(options, build, ROUND_TRIP_S, ROUND_TRIP_S, SYNC_S))
                    for label, build in builds.items()}
        most = round(options.seconds * JOBS_A_SECOND)
        for name in SEQUENCES:
            results = rounds.alternate(options, clusters, lambda c, name=name: measure(c, name, options.seconds, most))
            for label in builds:
                rounds.row(name, label, trips[label][name], rounds.cell(results, label, "entries"),
                           rounds.cell(results, label, "ms", (NEW, OLD) if label == NEW and OLD in builds else None))
        compare_queues(options, clusters[NEW])


if __name__ == "__main__":
    main()
