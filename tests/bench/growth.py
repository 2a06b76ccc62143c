#!/usr/bin/env python3
"""What a job costs in a large cluster beside a small one, and what is left of the throughput without a node.

    tests/run tests/bench/growth.py --bin build/release/bin [--rounds 5] [--seconds 2] [--percent 100] [CASE...]

    jobs          10,000,000 jobs in the tube beside 1,000, and a node's restart with them (needs 12 GB of memory)
    tubes         100,000 other tubes with a job each beside 10
    connections   10,000 connections beside the 64 that work
    killed        a follower is killed, and started again

All of them when no CASE is given. The cost is the servers' CPU time for a job that is put, reserved and deleted; the two clusters
are loaded in turns. Exits 1 when a cost grows by more than half, the restart takes 30 s, or less than 80 % of the throughput is left.
"""

import concurrent.futures
import statistics
import sys
import time

from cbtest import generator, testing
from cbtest.beanstalk import Client
from cbtest.cluster import Cluster
from cbtest.testing import check, say

TUBE = ["--tube", "coolbeans-bench-growth", "--keep"]
# A worker needs two commands for a job: with twice as many workers the backlog stays about as it is.
CYCLES = ["cycle", "-P", 21, "-C", 43, *TUBE]


def load(options, cluster, *words):
    return generator.run(options.bin, cluster.listen, *CYCLES, "-t", options.seconds, *words)


def cost(options, cluster, *words):
    return generator.cpu_us(load(options, cluster, "--server", ",".join(map(str, cluster.pids().values())), *words), "delete")


def compare(options, what, small, large, *words):
    """`words` are for the load of the large one."""
    rounds = [(cost(options, small), cost(options, large, *words)) for _ in range(options.rounds)]
    ratio = statistics.median(grown / base for base, grown in rounds)
    base, grown = map(statistics.median, zip(*rounds))
    say(f"{what}: {grown:.0f} us of CPU a job beside {base:.0f} us, {ratio:.2f} times")
    return ratio <= 1.5


def kill_follower(cluster):
    leader = cluster.leader()
    name = next(name for name in cluster.names if name != leader)
    cluster.kill(name)
    return name


def bring_back(cluster, name):
    """The seconds until it has what the others have."""
    begun = time.monotonic()
    cluster.start(name)
    cluster.wait_caught_up(seconds=300)
    return time.monotonic() - begun


def jobs(options):
    count = 100_000 * options.percent
    with Cluster(options, "small") as small, Cluster(options, "large") as large:
        for cluster, n in (small, 1000), (large, count):
            generator.run(options.bin, cluster.listen, "put", "-P", 16, "--pipeline", 100, "-n", n, *TUBE)
        is_flat = compare(options, f"{count:,} jobs", small, large)
        took = bring_back(large, kill_follower(large))
        say(f"a node with {count:,} jobs is back after {took:.1f} s")
        return is_flat and took < 30


def make_tubes(cluster, count):
    with Client(cluster.listen) as client:
        for first in range(0, count, 500):
            some = range(first, min(first + 500, count))
            client.send(b"".join(b"use t%d\r\nput 0 0 60 1\r\nx\r\n" % i for i in some))
            for _ in range(2 * len(some)):
                client.line()
        check(int(client.stats()["current-tubes"]) > count, "not all tubes were made")


def tubes(options):
    count = 1000 * options.percent
    with Cluster(options, "small") as small, Cluster(options, "large") as large:
        make_tubes(small, 10)
        make_tubes(large, count)
        return compare(options, f"{count:,} tubes", small, large)


def connections(options):
    count = 100 * options.percent
    with Cluster(options, "small") as small, Cluster(options, "large") as large:
        return compare(options, f"{count:,} connections", small, large, "--connections", count)


def killed(options):
    with Cluster(options, "killed") as cluster, concurrent.futures.ThreadPoolExecutor() as pool:

        def rate_during(event, *arguments):
            """The rate from the moment of the event until it is over, for --seconds at least; and its result."""
            future, rates = pool.submit(event, *arguments), []
            while not rates or not future.done():
                rates.append(load(options, cluster, "--warm-up", 0)["commands"]["delete"]["rate"])
            return statistics.mean(rates), future.result()

        rounds = []
        for _ in range(options.rounds):
            whole = load(options, cluster)["commands"]["delete"]["rate"]
            down, name = rate_during(kill_follower, cluster)
            back, took = rate_during(bring_back, cluster, name)
            rounds.append((down / whole, back / whole, took))
    down, back, took = map(statistics.median, zip(*rounds))
    say(f"without a follower {down:.0%} of the cycles are left; {back:.0%} when it comes back, which takes {took:.1f} s")
    return min(down, back) >= 0.8


def main():
    cases = {case.__name__: case for case in (jobs, tubes, connections, killed)}
    p = testing.parser(__doc__)
    p.add_argument("--rounds", type=int, default=5)
    p.add_argument("--seconds", type=int, default=2)
    p.add_argument("--percent", type=int, default=100, help="of the large sizes")
    options = testing.parse(p)
    testing.end_by_sigterm()
    check(set(options.tests) <= set(cases), f"there are the cases {', '.join(cases)}")
    missed = [name for name in options.tests or cases if not cases[name](options)]
    sys.exit(f"missed: {', '.join(missed)}" if missed else 0)


if __name__ == "__main__":
    main()
