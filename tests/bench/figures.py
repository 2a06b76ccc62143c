#!/usr/bin/env python3
"""Measures the four tables of docs/reference/performance.md, and prints them as the page has them.

    tests/run tests/bench/figures.py [--svg docs/pictures/capacity.svg] [--quick] [TABLE...]

The tables are one_client, capacity, other_queues and failures. Together they take under ten minutes on two cores.
They need beanstalkd, Valkey and RabbitMQ (see README.md in this folder), and `failures` needs root.
"""

import argparse
import functools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

import curve
import peers
import rounds
import sequences
from cbtest import ROOT, testing
from cbtest.testing import check, say

QUEUES = {"coolbeans": "coolbeans", "rabbitmq": "RabbitMQ", "valkey": "Valkey"}
PEERS = list(QUEUES)[1:]
LOADS = {"cycles": "64 + 64", "few": "4 + 4", "65k": "8 + 8, with 65,000 bytes", "alone": "one client"}
FAILURES = {  # the chaos rig's experiment: how often it runs, and its row
    "leader-kills": (10, "the leader is killed"),
    "leader-pauses": (4, "the leader hangs"),
    "power-failures": (3, "all nodes lose power, and start again within 1 s"),
}


def with_rounds(options: argparse.Namespace, count: int, seconds: float, **changes: object) -> argparse.Namespace:
    if options.quick:
        count, seconds = 1, 0.3
    return argparse.Namespace(**{**vars(options), "rounds": count, "seconds": seconds, **changes})


def one_client(options: argparse.Namespace) -> None:
    options = with_rounds(options, 5, 1, work=rounds.TMPFS)
    trip_s = sequences.ROUND_TRIP_S
    with sequences.cluster(options, options.bin, trip_s, trip_s, sequences.SYNC_S) as c:
        sequences.compare_queues(options, c)


def capacity(options: argparse.Namespace) -> None:
    curve.sweep(with_rounds(options, 3, 3, work=rounds.TMPFS), curve.RATES[:2] if options.quick else curve.RATES)


def other_queues(options: argparse.Namespace) -> None:
    options = with_rounds(options, 5, 1.5)
    peers.build_loads(options, PEERS)
    with rounds.PackagedCluster(options, "peers") as c:
        targets = peers.start_peers(c, PEERS)
        rounds.header("producers + workers", "queue", "cycles/s", "coolbeans / this queue", "put p99 ms",
                      "CPU us per cycle")
        for load, label in LOADS.items():
            chosen = {name: target for name, target in targets.items() if peers.takes_part(name, load)}
            measure = functools.partial(peers.measure, options, words=peers.LOADS[load])
            results = rounds.alternate(options, chosen, measure)
            for name in chosen:
                rate, latency, cpu = (rounds.cell(results, name, key) for key in ("jobs/s", "put p99 ms", "CPU us"))
                if name == "coolbeans":
                    rounds.row(label, QUEUES[name], rate, "", latency, cpu)
                else:
                    ratio = rounds.ratio(results, "coolbeans", name, "jobs/s")
                    rounds.row("", QUEUES[name], rate, ratio, latency, cpu)


def inject(options: argparse.Namespace, experiment: str, count: int) -> dict:
    """Returns the stalls of one experiment. The rig fails it if a job is lost, duplicated or refused."""
    with tempfile.NamedTemporaryFile("r") as result:
        done = subprocess.run([sys.executable, ROOT / "tests/chaos/run.py", experiment, f"--count={count}",
                               f"--bin={options.bin}", f"--work={options.work}", f"--seed={options.seed}",
                               f"--json={result.name}"], capture_output=True, text=True, check=False)
        check(done.returncode == 0, f"{experiment} failed:\n{done.stdout[-4000:]}{done.stderr[-2000:]}")
        (stalls,) = json.load(result)[0]["stalls"].values()
    check(stalls["next"]["never"] == 0, f"{experiment}: no put followed a failure: {stalls}")
    return stalls


def failures(options: argparse.Namespace) -> None:
    rounds.build(options, "history_check", "tests/chaos/all")
    rounds.header("failure", "count", "time to the next put, median", "longest put")
    for experiment, (count, label) in FAILURES.items():
        stalls = inject(options, experiment, 1 if options.quick else count)
        after, longest = stalls["next"], stalls["longest"]
        rounds.row(label, after["count"], f"{after['median']:.2f} s", f"{longest['max']:.2f} s")


def describe(options: argparse.Namespace) -> None:
    """Prints the versions and the host. A missing peer ends the run here, so that no table lacks a row."""
    for peer in peers.Beanstalkd, peers.Valkey, peers.Rabbit:
        check(shutil.which(peer.program), f"{peer.program} is missing; {peer.install}")
    for command in ([options.bin / "coolbeans", "--version"], ["beanstalkd", "-v"], [peers.Valkey.program, "--version"],
                    ["dpkg-query", "--show", "rabbitmq-server"]):
        say(subprocess.check_output(command, text=True).strip())
    models = set(re.findall(r"^model name\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text(), re.MULTILINE))
    say(f"{len(os.sched_getaffinity(0))} cores, {', '.join(models) or os.uname().machine}")


def main() -> None:
    p = testing.parser(__doc__)
    p.add_argument("--svg", type=pathlib.Path, help="write the picture of the capacity to this file")
    p.add_argument("--quick", action="store_true", help="one short round, which only shows that the command works")
    options = rounds.parse(p)
    rounds.TMPFS.mkdir(exist_ok=True)
    describe(options)
    testing.main([one_client, capacity, other_queues, failures], options)


if __name__ == "__main__":
    main()
