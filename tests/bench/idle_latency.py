#!/usr/bin/env python3
"""A queue that does next to nothing answers as fast as a busy one: puts with pauses between them against puts in a row, a delay that
ends in time, a reservation that lasts for its whole ttr. Other work on the machine may hold up a few of them, not half; with
--strict, for an idle machine, none."""

import pathlib
import shutil
import statistics
import time

from cbtest import testing
from cbtest.beanstalk import Client
from cbtest.cluster import Cluster
from cbtest.measure import TRACING, slow_steps
from cbtest.testing import check, say

TMPFS = pathlib.Path("/dev/shm")
PUTS = 40
SLOW_MS = 20
LATE_MS = 10
SHORT_MS = 1  # what reading a clock twice may cost


def ms(seconds):
    return seconds * 1000


def timed_put(client):
    begun = time.monotonic()
    job = client.put(b"x")
    took = ms(time.monotonic() - begun)
    client.delete(job)
    return took


def explain(cluster, took, since):
    """Was it the disk?"""
    steps = {step: max(end - begin for begin, end in spans) for step, spans in slow_steps(cluster, since).items()}
    say(f"a put took {took:.1f} ms; slow steps meanwhile: " + (", ".join(f"{step} {ms(s):.1f}" for step, s in steps.items()) or "none"))


def puts(cluster, client, count, strict):
    row, apart = [], []
    for i in range(count):
        row += [timed_put(client) for _ in range(10)]  # in turns, so that a slow period of the host affects both
        time.sleep(0.2 + 0.017 * (i % 10))  # at no pace that a heartbeat has
        since = time.time()
        apart.append(timed_put(client))
        if apart[-1] > SLOW_MS:
            explain(cluster, apart[-1], since)
    row.sort()
    apart.sort()
    usual, slow = statistics.median(row), row[len(row) * 99 // 100]
    say(f"puts in a row: {usual:.1f} ms, 99 % within {slow:.1f}; apart: {statistics.median(apart):.1f}, "
        f"99 % within {apart[count * 99 // 100]:.1f}, at most {apart[-1]:.1f}")
    # A busy hypervisor takes milliseconds to wake an idle core. Waiting for a heartbeat takes tens.
    check(statistics.median(apart) <= 3 * usual + (1 if strict else LATE_MS),
          f"a put after a pause takes {statistics.median(apart):.1f} ms, in a row {usual:.1f}")
    if strict:
        check(apart[-1] <= SLOW_MS, f"a put took {apart[-1]:.1f} ms")
        check(apart[count * 99 // 100] <= 3 * slow, "the 99th percentile is over 3 times that of puts in a row")
    limit = max(SLOW_MS, 3 * slow)
    held_up = [t for t in apart if t > limit]
    check(len(held_up) <= count // 10, f"{len(held_up)} of {count} puts took over {limit:.0f} ms: {held_up}")


def delays(producer, worker, strict):
    late = []
    for _ in range(5):
        begun = time.monotonic()
        producer.put(b"x", delay=1)
        put = time.monotonic()
        job, _ = worker.reserve(5)
        got = time.monotonic()
        check(got - begun >= 1, f"a job with a delay of 1 s came after {got - begun:.4f} s")
        late.append(ms(got - put - 1))
        worker.delete(job)
    say("delayed jobs came late by ms: " + " ".join(f"{t:.1f}" for t in late))
    judged = max(late) if strict else statistics.median(late)
    check(judged <= LATE_MS, f"a delay ends {judged:.1f} ms late")


def ttrs(first, second, strict):
    more = []
    for i in range(5):
        first.put(b"x", ttr=1)
        time.sleep(0.05 * i)
        first.reserve(0)
        begun = time.monotonic()
        job, _ = second.reserve(5)
        more.append(ms(time.monotonic() - begun - 1))
        second.delete(job)
    say("reservations lasted longer than their ttr by ms: " + " ".join(f"{t:.1f}" for t in more))
    judged = min(more) if strict else sorted(more)[1]
    check(judged >= -SHORT_MS, f"a worker had its job for {-judged:.1f} ms less than its ttr")
    check(statistics.median(more) <= 3 * LATE_MS, f"a ttr ends {statistics.median(more):.1f} ms late")


def prompt(options):
    # A shared disk's stalls would hide the daemons' own delays, which are the subject here.
    if not options.strict and shutil.disk_usage(TMPFS).free > 1 << 30:
        options.work = TMPFS
    with Cluster(options, "prompt", *TRACING, proxy_args=TRACING) as c, Client(c.listen) as one, Client(c.listen) as other:
        c.wait_caught_up()
        puts(c, one, options.puts, options.strict)
        delays(one, other, options.strict)
        ttrs(one, other, options.strict)


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--puts", type=int, default=PUTS, help="so many after a pause; 430 take two minutes")
    parser.add_argument("--strict", action="store_true", help="every put, delay and ttr must keep its limit")
    testing.main([prompt], testing.parse(parser))
