#!/usr/bin/env python3
"""Measures the command sequences of PHP applications, with one client on an otherwise idle cluster.

    tests/run tests/bench/sequences.py [--rounds 5] [--seconds 1] [--tmpfs]

The ratio in parentheses is the sequence divided by a bare put on an open connection. The times include the
Python client's own work.
"""

import statistics
import time

import rounds
from cbtest.web_clients import entries, poll, web_request

BODY = b"x" * 100
BASE = "bare put"
TUBES = ["high", "default", "low"]


def measure(options, cluster, sequence):
    sequence()  # the entry of a first put also logs what the previous sequence left in the leader's memory
    before, times = entries(cluster), []
    end = time.monotonic() + options.seconds
    while (began := time.monotonic()) < end:
        sequence()
        times.append(1000 * (time.monotonic() - began))
    return {"p50 ms": statistics.median(times), "p99 ms": sorted(times)[len(times) * 99 // 100],
            "log entries": (entries(cluster) - before) / len(times)}


def main():
    p = rounds.parser(__doc__)
    p.set_defaults(seconds=1)
    options = rounds.parse(p)
    with rounds.PackagedCluster(options, "sequences") as c, c.client() as producer, c.client() as worker:
        producer.use("mail")
        worker.watch_only(TUBES[-1:])
        sequences = {BASE: lambda: producer.put(BODY),
                     "connect, use, put, close": lambda: web_request(c.listen, "mail", BODY),
                     "poll of three empty tubes": lambda: poll(worker, TUBES)}
        results = rounds.alternate(options, sequences, lambda sequence: measure(options, c, sequence))
    rounds.header("sequence", "p50 ms", "p99 ms", "log entries")
    for name in sequences:
        against = None if name == BASE else (name, BASE)
        rounds.row(name, *(rounds.cell(results, name, key, against) for key in ("p50 ms", "p99 ms")),
                   rounds.cell(results, name, "log entries"))


if __name__ == "__main__":
    main()
