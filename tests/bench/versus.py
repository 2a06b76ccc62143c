#!/usr/bin/env python3
"""Compares this build with an earlier commit, in one run: short loads, one after the other in turns.

    tests/run tests/bench/versus.py --bin build/release/bin [--commit COMMIT] [--rounds 5] [--seconds 4] [LOAD...]

LOAD is puts, cycles, large or alone; all of them when none is given. The earlier commit is taken from git and built once, in
build/versus. Each load runs on a fresh cluster of three nodes and a proxy on this machine, all on one disk, so that only the
ratios count. Prints the medians and exits 1 when --least RATIO is given and a rate falls below it.
"""

import pathlib
import statistics
import subprocess
import sys

from cbtest import ROOT, generator, releases, testing
from cbtest.cluster import Cluster

LAST_RELEASE = releases.TABLE[releases.LAST].commit
OLD, NEW = "other build", "this build"
LOADS = {  # the words of `coolbeans bench`, and the command whose rate counts
    "puts": (["put", "-P", 64], "put"),
    "cycles": (["cycle", "-P", 64, "-C", 64], "delete"),
    "large": (["cycle", "-P", 8, "-C", 8, "--body", 65000], "delete"),
    "alone": (["put", "-P", 1], "put"),
}


def build(commit):
    """The programs of that commit."""
    folder = ROOT / "build/versus" / commit
    binaries = folder / "build/release/bin"
    if not (binaries / "coolbeans-node").exists():
        print(f"building {commit}", flush=True)
        folder.mkdir(parents=True, exist_ok=True)
        archive = subprocess.run(["git", "archive", commit], cwd=ROOT, check=True, stdout=subprocess.PIPE).stdout
        subprocess.run(["tar", "x", "-C", folder], input=archive, check=True)
        for words in (["--preset", "release", "-DCB_TESTS=OFF"],
                      ["--build", "--preset", "release"]):
            subprocess.run(["cmake", *words], cwd=folder, env=releases.ENVIRONMENT, check=True, stdout=subprocess.DEVNULL)
    return binaries


def add_options(parser):
    other = parser.add_mutually_exclusive_group()
    other.add_argument("--commit", help="compare with this commit, which is built from git")
    other.add_argument("--other", type=pathlib.Path, help="compare with the programs in this folder")


def chosen_builds(options):
    """Returns {label: the folder of its programs}: the other build if an option names one, and then this build."""
    other = options.other or options.commit and build(options.commit)
    return {OLD: other.resolve(), NEW: options.bin} if other else {NEW: options.bin}


def measure(binaries, options, words):
    """(rate, p50, p99) of each command; the load is that of the present build."""
    with Cluster(options, "versus", start=False) as c:
        c.bin = binaries.resolve()
        figures = generator.run(options.bin, c.start_all().listen, *words, "--time", options.seconds, "--keep")
    return {name: (row["rate"], row["p50_us"], row["p99_us"]) for name, row in figures["commands"].items()}


def compare(name, builds, options):
    words, command = LOADS[name]
    runs = {what: [] for what in builds}
    for _ in range(options.rounds):
        for what, binaries in builds.items():
            runs[what].append(measure(binaries, options, words)[command])
    old, new = (tuple(statistics.median(run[i] for run in runs[what]) for i in range(3)) for what in builds)
    ratio = new[0] / old[0]
    print(f"{name:7} {command:7} {old[0]:8.0f}/s {new[0]:8.0f}/s  {ratio:5.2f} times   p50 {old[1]:6.0f} {new[1]:6.0f} us"
          f"   p99 {old[2]:6.0f} {new[2]:6.0f} us", flush=True)
    return ratio


def main():
    parser = testing.parser(__doc__)
    parser.add_argument("--commit", default=LAST_RELEASE, help="what they are compared with")
    parser.add_argument("--other", type=pathlib.Path, help="or programs that are built already")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=4)
    parser.add_argument("--least", type=float, default=0.0, help="the ratio of rates that is asked for")
    options = testing.parse(parser)
    builds = {"then": options.other or build(options.commit), "now": options.bin}
    ratios = [compare(name, builds, options) for name in options.tests or LOADS]
    sys.exit(min(ratios) < options.least)


if __name__ == "__main__":
    main()
