#!/usr/bin/env python3
"""Counts the daemons' instructions for a lone put and for a cycle of 64 + 64 clients, with and without TLS.

    tests/run tests/bench/instructions.py [--other FOLDER]... [--jobs 2000] [--keep]

Callgrind counts user space only. The daemons run about twenty times slower under it, so what they need while idle for
the same time is subtracted. Each --other is a folder with the daemons of another build. --keep leaves the profiles.
"""

import pathlib
import re
import subprocess
import time

import rounds
from cbtest import generator, testing
from cbtest.cluster import Cluster

LOADS = {"lone put": (1, ["put", "-P", 1]), "64 + 64": (4, rounds.cycle(64))}
IDLE_S = 3


def count(c, action):
    """Returns the instructions of all daemons while `action` runs, and the seconds that it took."""
    def control(option):
        for pid in c.pids().values():
            subprocess.run(["vgdb", f"--pid={pid}", *option], check=True, capture_output=True)

    control(["instrumentation", "on"])
    control(["zero"])
    began = time.monotonic()
    action()
    seconds = time.monotonic() - began
    before = set(c.dir.glob("profile.*"))
    control(["dump"])
    dumps = set(c.dir.glob("profile.*")) - before
    return sum(int(re.search(r"^(?:summary|totals): (\d+)", d.read_text(), re.M)[1]) for d in dumps), seconds


def measure(options, programs, tls):
    """Returns the instructions for one job of each load."""
    c = Cluster(options, "instructions", "--election-ms", 5000, tls=tls)
    for name in [*c.names, *c.proxies]:
        c.bins[name] = programs
        c.env[name]["LD_PRELOAD"] = options.bin.parent / "bench/small_map.so"
        c.prefix[name] = ["valgrind", "-q", "--tool=callgrind", "--instr-atstart=no",
                          f"--callgrind-out-file={c.dir}/profile.{name}"]
    with c:
        def run(arguments, jobs):
            generator.run(options.bin, c.listen, *arguments, "--jobs", jobs, "--keep", timeout=600)

        count(c, lambda: run(rounds.cycle(64), 200))  # the first run of each function is translated
        # The sleep is the measurement: it shows what the daemons execute without clients.
        idle, idle_s = count(c, lambda: time.sleep(IDLE_S))
        figures = {}
        for name, (factor, arguments) in LOADS.items():
            total, seconds = count(c, lambda: run(arguments, factor * options.jobs))
            figures[name] = (total - idle * seconds / idle_s) / (factor * options.jobs)
        return figures


def main():
    parser = testing.parser(__doc__)
    parser.add_argument("--other", type=pathlib.Path, action="append", default=[])
    parser.add_argument("--jobs", type=int, default=2000, help="lone puts; the cycle has four times as many")
    options = rounds.parse(parser)
    print("| build | TLS |", " | ".join(LOADS), "|\n|---|---|---|---|")
    for tls in (False, True):
        for programs in [options.bin, *options.other]:
            figures = " | ".join(map(rounds.number, measure(options, programs, tls).values()))
            print(f"| {programs} | {'yes' if tls else 'no'} | {figures} |", flush=True)


if __name__ == "__main__":
    main()
