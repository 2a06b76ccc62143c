#!/usr/bin/env python3
"""Runs the grid for pacing with three seeds, and compares the medians with those of 0.8.0.

    grid.py PROGRAM [--rows PATTERN]
    grid.py --read FILE...      compares the simulator's saved output, one file for each seed
    grid.py ... --table         prints only the medians, in the form of grid_0.8.0.txt

A row fails if its lone put waits longer than with 0.8.0, by more than 3 s and more than a fifth, or if more jobs
run twice.
"""

import argparse
import collections
import pathlib
import re
import statistics
import subprocess
import sys

BASELINE = pathlib.Path(__file__).with_name("grid_0.8.0.txt")
SEEDS = (1, 2, 3)
ROW = re.compile(r"^([35]/\S+) (wait=.*)$", re.MULTILINE)


def medians(text):
    """Returns the scores of each row, by name."""
    values = collections.defaultdict(lambda: collections.defaultdict(list))
    for row, scores in ROW.findall(text):
        for name, value in (score.split("=") for score in scores.split()):
            values[row][name].append(float(value))
    return {row: {name: statistics.median(v) for name, v in scores.items()} for row, scores in values.items()}


def is_worse(new, old):
    return new["wait"] > old["wait"] + max(3, old["wait"] / 5) or new["twice"] > old["twice"]


def simulate(program, rows):
    """Returns the output, and whether every row has kept its own promises."""
    patterns = [rows] if rows else ["3/*", "5/*"]
    runs = [subprocess.run([program, "-q", "--seed", str(seed), "--grid", pattern], stdout=subprocess.PIPE, text=True,
                           check=False) for seed in SEEDS for pattern in patterns]
    return "".join(run.stdout for run in runs), all(run.returncode == 0 for run in runs)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", nargs="?")
    parser.add_argument("--rows")
    parser.add_argument("--read", nargs="+", type=pathlib.Path)
    parser.add_argument("--table", action="store_true")
    args = parser.parse_args()
    if args.read:
        text = "".join(path.read_text() for path in args.read)
        is_sound = "VIOLATION" not in text
    else:
        text, is_sound = simulate(args.program, args.rows)
    rows = medians(text)
    if args.table:
        for row, scores in rows.items():
            print(row, *(f"{name}={value:g}" for name, value in scores.items()))
        return 0
    baseline = medians(BASELINE.read_text())
    print(f"{'row; each score is of 0.8.0, then of this build':52}{'wait in s':>14}{'ran twice':>14}{'deletes/s':>14}")
    for row, new in rows.items():
        old = baseline[row]
        print(f"{row:52}" + "".join(f"{old[name]:7g}{new[name]:7g}" for name in ("wait", "twice", "deletes")),
              "WORSE" * is_worse(new, old))
    worse = sum(is_worse(new, baseline[row]) for row, new in rows.items())
    print(f"{len(rows) - worse} passed, {worse} failed")
    return 0 if rows and is_sound and worse == 0 else 1


if __name__ == "__main__":
    sys.exit(main())
