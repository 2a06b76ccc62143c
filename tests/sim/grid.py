#!/usr/bin/env python3
"""Runs the grid for pacing, and prints the median of each score of each row.

It exits with 1 if the simulator fails a row.
"""

import argparse
import collections
import re
import statistics
import subprocess
import sys

ROW = re.compile(r"^([35]/\S+) (wait=.*)$", re.MULTILINE)


def medians(text):
    """Returns the scores of each row, by name."""
    values = collections.defaultdict(lambda: collections.defaultdict(list))
    for row, scores in ROW.findall(text):
        for name, value in (score.split("=") for score in scores.split()):
            values[row][name].append(float(value))
    return {row: {name: statistics.median(v) for name, v in scores.items()} for row, scores in values.items()}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="the path of coolbeans-sim")
    parser.add_argument("--seeds", type=int, default=1, help="how many, counted from 1")
    parser.add_argument("--rows", help="a pattern, such as '3/down/*'")
    args = parser.parse_args()
    patterns = [args.rows] if args.rows else ["3/*", "5/*"]
    runs = [subprocess.run([args.program, "-q", "--seed", str(seed), "--grid", pattern], stdout=subprocess.PIPE,
                           text=True, check=False) for seed in range(1, args.seeds + 1) for pattern in patterns]
    rows = medians("".join(run.stdout for run in runs))
    for row, scores in rows.items():
        print(row, *(f"{name}={value:g}" for name, value in scores.items()))
    return 0 if rows and all(run.returncode == 0 for run in runs) else 1


if __name__ == "__main__":
    sys.exit(main())
