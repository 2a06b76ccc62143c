#!/usr/bin/env python3
"""Measures what tube policies cost, with 64 producers and 64 workers.

    tests/run tests/bench/policies.py [--rounds 5] [--seconds 3] [--tmpfs] [--batches | --other BIN [--row NAME]]

Each row is a cluster of its own, and the rounds alternate between them. No limit is reached, and every body is
different because it starts with a timestamp. The ratio in parentheses compares with the first row. --other instead
compares one row with the same row in another build. --batches compares `group-last` with `group` alone, on one
group of equal JSON bodies.
"""

import contextlib
import pathlib

import rounds
from cbtest import generator
from cbtest.testing import equal, until

TUBE = "coolbeans-bench-policies"
# The window is short, so that each round both adds and removes its entries.
EVERY_KEY = ["max-attempts=5", "count-releases=no", "dead-letter=failed", "backoff=10s..1h", "unique=body",
             "dedup-window=1s", "max-jobs=10000000", "max-bytes=4g", "expire=1h", "concurrency=100000",
             "rate=1000000/s"]
# row: (patterns, their keys)
POLICIES = {
    "no policy": ([], []),
    "policies on other tubes": ([*(f"other{i}*" for i in range(10)), f"{TUBE}-other"], EVERY_KEY),
    "resend-window": ([TUBE], ["resend-window=5m"]),
    "keep": ([TUBE], ["keep=24h"]),
    "max-wait": ([TUBE], ["max-wait=1m"]),
    "every key": ([TUBE], EVERY_KEY),
}
BATCHES = {"group": ([TUBE], ["group=json:batch"]),
           "group-last": ([TUBE], ["group=json:batch", "group-last=json:last"])}
COLUMNS = ["jobs/s", "put p99 ms", "delete p99 ms", "CPU us"]


def measure(options, c):
    with c.client() as client:
        before = client.stats()
        figures = rounds.load(options, c.listen, *rounds.cycle(64), "--tube", TUBE,
                              "--server", ",".join(map(str, c.pids().values())),
                              program="group_load" if options.batches else None)
        after = client.stats()
    equal(*(after[key] - before[key] for key in ("total-jobs", "cmd-put")), "new jobs, if no put was a duplicate")
    return {**rounds.columns(figures), "CPU us": generator.cpu_us(figures, "delete")}


def main():
    p = rounds.parser(__doc__)
    p.add_argument("--other", type=pathlib.Path, help="the folder of another build's programs")
    p.add_argument("--row", choices=POLICIES, default="no policy", help="the row that --other compares")
    p.add_argument("--batches", action="store_true", help="compare group-last with group")
    options = rounds.parse(p)
    with contextlib.ExitStack() as stack:
        clusters = {}
        rows = {name: (options.bin, *policy) for name, policy in (BATCHES if options.batches else POLICIES).items()}
        if options.other:
            rows = {f"other build, {options.row}": (options.other.resolve(), *POLICIES[options.row]),
                    options.row: rows[options.row]}
        for name, (programs, patterns, keys) in rows.items():
            c = clusters[name] = stack.enter_context(rounds.PackagedCluster(options, "policies", start=False))
            c.bin = programs
            c.start_all()
            for pattern in patterns:
                until("feature level 7", 30, lambda c=c: c.status(c.leader())["level"] >= 7)
                c.tool("policy", "set", pattern, *keys, c.via_nodes)
        results = rounds.alternate(options, clusters, lambda c: measure(options, c))
    rounds.header("policies", *COLUMNS)
    first = next(iter(clusters))
    for name in clusters:
        against = None if name == first else (name, first)
        rounds.row(name, *(rounds.cell(results, name, key, against) for key in COLUMNS))


if __name__ == "__main__":
    main()
