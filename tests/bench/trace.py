#!/usr/bin/env python3
"""What were the daemons doing while the slowest answers were waited for?

    tests/run tests/bench/trace.py --bin build/release/bin [--rate 2000] [--body 100] [--seconds 20]

Beside an open loop of cycles, one more client puts a job every 5 ms. For each kind of step that the daemons log as slow
(src/common/sys/cb_trace.h) this shows how many of the slowest 1 % of those puts met one, and how many would have by chance, had
they taken as long at another moment. A step that the slow ones meet far more often is a cause, or shares one.
"""

import bisect
import concurrent.futures
import itertools
import time

from cbtest import generator, testing
from cbtest.beanstalk import Client
from cbtest.cluster import Cluster
from cbtest.measure import TRACING, slow_steps


def probe(cluster, load):
    """(begin, end) of each put until the load is over, by the clock of the logs."""
    puts = []
    with Client(cluster.listen) as client:
        while not load.done():
            begun = time.time()
            client.put(b"probe")
            puts.append((begun, time.time()))
            time.sleep(0.005)  # it is to be no load itself
    return puts


def share_that_met(puts, spans):
    begins, ends = zip(*sorted(spans))
    reach = [0, *itertools.accumulate(ends, max)]
    return sum(reach[bisect.bisect(begins, end)] > begin for begin, end in puts) / len(puts)


def show(puts, found):
    slow = sorted(puts, key=lambda put: put[0] - put[1])[:len(puts) // 100 + 1]
    anywhere = [(at, at + end - begin) for (at, _), (begin, end) in zip(puts, itertools.cycle(slow))]
    print(f"\n{'step':14} {'times':>6} {'longest ms':>11} {'slow puts met':>14} {'by chance':>10}")
    for step, spans in sorted(found.items()):
        print(f"{step:14} {len(spans):6} {1000 * max(end - begin for begin, end in spans):11.1f}"
              f" {share_that_met(slow, spans):14.0%} {share_that_met(anywhere, spans):10.0%}")


def main():
    p = testing.parser(__doc__)
    p.add_argument("--rate", type=int, default=2000)
    p.add_argument("--body", type=int, default=100)
    p.add_argument("--seconds", type=int, default=20)
    options = testing.parse(p)
    testing.end_by_sigterm()
    with concurrent.futures.ThreadPoolExecutor() as pool, Cluster(options, "trace", *TRACING, proxy_args=TRACING) as cluster:
        load = pool.submit(generator.run, options.bin, cluster.listen, "cycle", "--rate", options.rate, "--body", options.body,
                           "-t", options.seconds, "--keep", timeout=options.seconds + 60)
        puts = probe(cluster, load)
        generator.show(load.result())
        show(puts, slow_steps(cluster, puts[0][0]))


if __name__ == "__main__":
    main()
