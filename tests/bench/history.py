#!/usr/bin/env python3
"""Measures the history of jobs on each member: a steady load, and queries among many records.

    tests/run tests/bench/history.py [--records 1000000] [--nodes 3]

The queries include the start of the tool. policies.py measures what `keep` costs at full load.
"""

import concurrent.futures
import time

import rounds

from cbtest.testing import equal, until

TUBE = "coolbeans-bench-history"
BODY = 500
BATCH = 2000


def fill(c, count):
    """Returns the id of a job in the middle. It waits for each batch, so that no record is dropped."""
    with c.client() as client:
        client.use(TUBE)
        for first in range(0, count, BATCH):
            bodies = (b"order-%09d " % n + bytes(BODY - 16) for n in range(first, first + BATCH))
            ids = [int(words[1]) for words, _ in client.pipelined(b"put 0 0 60 %d\r\n%s" % (BODY, b) for b in bodies)]
            equal({words[0] for words, _ in client.pipelined(b"delete %d" % job for job in ids)}, {"DELETED"}, "ends")
            if first % (2 * BATCH) == 0:
                c.tool("show", ids[-1], c.via_proxy)
    return ids[-1] - count // 2


def milliseconds(action):
    began = time.monotonic()
    action()
    return 1000 * (time.monotonic() - began)


def main():
    p = rounds.parser(__doc__)
    p.add_argument("--records", type=int, default=1_000_000)
    p.add_argument("--nodes", type=int, default=3)
    options = rounds.parse(p)
    with (rounds.PackagedCluster(options, "history", nodes=options.nodes) as c,
          concurrent.futures.ThreadPoolExecutor() as pool):
        def steady():
            load = "cycle", "--rate", 1000, "--body", BODY, "--tube", TUBE
            return rounds.columns(rounds.load(options, c.listen, *load))["put p99 ms"]

        def search():
            found = c.tool.json("jobs", TUBE, "--finished", "--grep", "order-000000001 ", c.via_nodes)
            equal(len(found["jobs"]), 1, "matches")

        until("the policy", 30,
              lambda: c.tool("policy", "set", TUBE, "keep=24h", c.via_nodes, code=None).returncode == 0)
        job = fill(c, options.records)
        figures = {title: [] for title in ("a lookup, ms", "a search, ms", "put p99, ms", "the same beside searches")}
        lookups, searches, alone, beside = figures.values()
        for _ in range(options.rounds):
            lookups.append(milliseconds(lambda: c.tool("show", job, c.via_proxy)))
            searches.append(milliseconds(search))
            alone.append(steady())
            load = pool.submit(steady)
            while not load.done():
                search()
            beside.append(load.result())
        rounds.header("records", "file MiB", "dropped", *figures)
        rounds.row(options.records, c.counter("n1", "history_file_bytes") >> 20, c.counter("n1", "history_dropped"),
                   *map(rounds.spread, figures.values()))


if __name__ == "__main__":
    main()
