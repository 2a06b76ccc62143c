"""Runs `coolbeans bench` of a build against a server, for the scripts of tests/bench and tests/system/bench."""

import json
import subprocess


def command(binaries, address, *words, program=None):
    """`binaries` is the folder of the built programs; `program` a generator of tests/bench for another protocol."""
    start = [binaries.parent / "bench" / program] if program else [binaries / "coolbeans", "bench"]
    return [*map(str, start), "--address", address, *map(str, words)]


def show(figures):
    """A line for each command."""
    for name, row in figures["commands"].items():
        print(f"{name:8} {row['count']:9} {row['rate']:9.0f}/s  p50 {row['p50_us']:9.0f} us  p99 {row['p99_us']:9.0f} us"
              f"  max {row['max_us']:9.0f} us", flush=True)


def cpu_us(figures, command):
    """The CPU time of all that --server named, for each answer to that command."""
    return 1000 * sum(s["user_ms"] + s["system_ms"] for s in figures["servers"]) / figures["commands"][command]["count"]


def run(binaries, address, *words, timeout=600, program=None):
    """The figures as `--json` has them; RuntimeError when there were errors, or none came."""
    line = command(binaries, address, "--json", *words, program=program)
    done = subprocess.run(line, capture_output=True, text=True, timeout=timeout, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(line)}: exit {done.returncode}: {done.stderr}{done.stdout[-2000:]}")
    return json.loads(done.stdout)
