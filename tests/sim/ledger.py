#!/usr/bin/env python3
"""The long runs of the simulator, one line of JSON each in build/ledger/sim.jsonl, and what they add up to.

usage: ledger.py state FILE | add STATE JSON COMPILER | sum | --self-test

A run counts for the sources that it ran: `src` is a hash of the files of src/ as they were, whether or not they were
committed by then, and `sim` is one of the simulator, which decides what a seed means. `state` writes both and the
commit (with + when src/ or the simulator differed from it) to FILE before a run, `add` puts the run's line into the
ledger, `sum` shows what the runs of the sources as they are now add up to. `digest` is that of all runs of a line: with
the same sources `coolbeans-sim --first FIRST_SEED --count SEEDS --json FILE` gives it again, on any machine.
"""

import fnmatch
import hashlib
import json
import pathlib
import subprocess
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
sys.path.insert(0, str(ROOT / "tests" / "lint"))

import lintlib  # noqa: E402, its folder is in the path only now

LEDGER = ROOT / "build/ledger/sim.jsonl"
SRC = ["src"]
SIM = ["tests/sim/*.[ch]", "tests/support", "tests/history", "tests/model"]
HEAD = ["first_seed", "seeds", "failed", "cluster_hours", "node_hours", "real_seconds", "cpu_seconds", "cores"]

# What is told of all runs together: as it is called, and where it stands.
SUMS = [("node-hours", "node_hours"), ("seeds", "seeds"), ("elections", "sim.elections"), ("crashes", "sim.crashes"),
        ("installs", "replica.installs")]


def git(*arguments):
    command = ["git", "-C", str(ROOT), "-c", "safe.directory=*", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


def names_of(paths):
    """Of the tree's files, those that match one, or lie below it."""
    names = [str(path.relative_to(ROOT)) for path in lintlib.files(ROOT)]
    return [n for n in names if any(fnmatch.fnmatchcase(n, p) or n.startswith(p + "/") for p in paths)]


def digest_of(paths):
    """Of names and contents in the work tree, so that a commit of them changes nothing."""
    whole = hashlib.sha256()
    for name in sorted(names_of(paths)):
        whole.update(f"{name} {hashlib.sha256((ROOT / name).read_bytes()).hexdigest()}\n".encode())
    return whole.hexdigest()[:12]


def sources():
    return {"src": digest_of(SRC), "sim": digest_of(SIM)}


def state():
    dirty = git("status", "--porcelain", "--", *SRC, *SIM).strip()
    return {"commit": git("rev-parse", "--short", "HEAD").strip() + ("+" if dirty else ""), **sources()}


def line_of(run, where, compiler, when):
    line = {"date": when, **where, "compiler": compiler}
    line.update({name: run[name] for name in HEAD})
    line["digest"] = run["digest"]
    line["counters"] = {name: value for name, value in run.items() if "." in name}
    return line


def read(path=LEDGER):
    return [json.loads(line) for line in path.read_text().splitlines()] if path.exists() else []


def total(runs):
    """One line that is all of them."""
    whole = {name: sum(run[name] for run in runs) for name in HEAD if name not in ("first_seed", "cores")}
    whole["counters"] = {}
    for run in runs:
        for name, value in run["counters"].items():
            whole["counters"][name] = whole["counters"].get(name, 0) + value
    return whole


def tell(runs):
    whole = total(runs)
    print(f"  {'runs':<28} {len(runs):>14,}")
    print(f"  {'failed seeds':<28} {whole['failed']:>14,}")
    for name, key in SUMS:
        print(f"  {name:<28} {whole.get(key, whole['counters'].get(key, 0)):>14,.0f}")
    speed = whole["cluster_hours"] * 3600 / max(whole["cpu_seconds"], 1)
    print(f"  {'cluster-hours per core-hour':<28} {speed:>14,.0f}")
    zero = sorted(name for name, value in whole["counters"].items() if value == 0)
    print(f"  counters at zero: {', '.join(zero) if zero else 'none'}")


def tell_sum():
    runs, now = read(), state()
    here = [run for run in runs if run["src"] == now["src"]]
    print(f"The sources as they are now (src {now['src']}, commit {now['commit']}):")
    if here:
        tell(here)
        older = sum(run["sim"] != now["sim"] for run in here)
        if older:
            print(f"  {older} of them by an earlier state of the simulator")
    else:
        print("  no run yet: scripts/sim")
    for src in dict.fromkeys(run["src"] for run in runs if run["src"] != now["src"]):
        those = [run for run in runs if run["src"] == src]
        whole = total(those)
        print(f"Earlier: src {src}, commits {', '.join(dict.fromkeys(run['commit'] for run in those))}: "
              f"{whole['seeds']:,} seeds, {whole['failed']} failed, {whole['node_hours']:,.0f} node-hours")


def self_test():
    run = {name: 2 for name in HEAD}
    whole = total([{**run, "counters": {"a.b": 1}}, {**run, "counters": {"a.b": 2, "a.c": 0}}])
    right = whole["seeds"] == 4 and whole["counters"] == {"a.b": 3, "a.c": 0} and "first_seed" not in whole
    print(f"self-test: {'as wanted' if right else whole}")
    return 0 if right else 1


def main(arguments):
    if arguments[:1] == ["state"] and len(arguments) == 2:
        pathlib.Path(arguments[1]).write_text(json.dumps(state()))
    elif arguments[:1] == ["add"] and len(arguments) == 4:
        where, run = (json.loads(pathlib.Path(name).read_text()) for name in arguments[1:3])
        line = line_of(run, where, arguments[3], time.strftime("%Y-%m-%dT%H:%MZ", time.gmtime()))
        LEDGER.parent.mkdir(parents=True, exist_ok=True)
        with open(LEDGER, "a", encoding="utf-8") as f:
            f.write(json.dumps(line) + "\n")
        print("ledger: " + ", ".join(f"{name} {line[name]}" for name in ("date", "commit", *HEAD)))
    elif arguments == ["sum"]:
        tell_sum()
    elif arguments == ["--self-test"]:
        return self_test()
    else:
        print(__doc__, file=sys.stderr)
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
