#!/usr/bin/env python3
"""Checks that the simulator detects a few mutants of rotating.txt, which the commit selects.

Only the patched files are compiled, and linked with the objects of a finished build. A build with link-time
optimization works too, but slowly.

Any change to the product gives each seed another run, so no particular seed is expected to fail. Instead, a
rotating mutant must fail so many seeds that it cannot survive all of them by chance. --measure checks that.
"""

import argparse
import pathlib
import random
import shlex
import shutil
import subprocess
import sys
import tempfile

import mutants

ROOT = pathlib.Path(mutants.ROOT)
PER_COMMIT = 5
# Even if a mutant's rate fell to one seed in 16, it would survive these once in 400,000 runs.
SEEDS = 200
MEASURED_SEEDS = 24  # at least a quarter of them must fail


def build_command(commands, word):
    """Returns the arguments of the first build command that has this one, without its outputs."""
    line = next((line for line in commands if word in line and word in shlex.split(line)), None)
    if line is None:
        raise mutants.Broken(f"No build command has {word}. A mutant of a header cannot rotate.")
    words = shlex.split(line)
    return [word for before, word in zip(["", *words], words)
            if word not in (":", "&&", "-MD") and not {before, word} & {"-o", "-c", "-MT", "-MF"}
            and "--dependency-file" not in word]


def build(mutant, build_dir, work):
    """Returns the path of a simulator with the mutant."""
    commands = subprocess.check_output(["ninja", "-t", "commands", "coolbeans-sim"], cwd=build_dir, text=True)
    commands = commands.splitlines()[::-1]  # the simulator's own copy of a file is compiled last
    for name in mutant.files:
        (work / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, work / name)
    mutants.run(["patch", "-p1", "--force", "-i", mutant.path], f"{mutant.name} does not apply", cwd=work)
    objects = [work / f"{name}.o" for name in mutant.files]
    for name, output in zip(mutant.files, objects):
        mutants.run([*build_command(commands, str(ROOT / name)), "-w", "-c", work / name, "-o", output],
                    f"{mutant.name} does not compile", cwd=build_dir)
    linker, *arguments = build_command(commands, "tests/coolbeans-sim")
    # The linker keeps the first definition of each symbol.
    mutants.run([linker, *objects, "-Wl,--allow-multiple-definition", *arguments, "-o", work / "sim"],
                f"{mutant.name} does not link", cwd=build_dir)
    return work / "sim"


def failure(program, mutant, seed):
    """Returns the simulator's message if the seed fails."""
    done = subprocess.run([program, "--first", str(seed), "--count", "1", "-q", *mutant.options],
                          capture_output=True, text=True, errors="replace", check=False)
    found = mutants.FAILED.search(done.stderr)
    if done.returncode != 0 and not found:
        raise mutants.Broken(f"The simulator exited with {done.returncode}: {done.stderr}")
    return found and found[0]


def is_detected(program, mutant, original):
    for seed in range(1, SEEDS + 1):
        if message := failure(program, mutant, seed):
            if other := failure(original, mutant, seed):
                raise mutants.Broken(f"The simulator fails without a mutant, with {mutant.options}: {other}")
            print(f"{mutant.name}: {message}", flush=True)
            return True
    print(f"{mutant.name}: NOT DETECTED in {SEEDS} seeds: {mutant.breaks}", flush=True)
    return False


def can_rotate(program, mutant):
    failed = sum(bool(failure(program, mutant, seed + 1)) for seed in range(MEASURED_SEEDS))
    print(f"{mutant.name}: {failed} of {MEASURED_SEEDS} seeds fail", flush=True)
    return 4 * failed >= MEASURED_SEEDS


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--measure", action="store_true", help="check that the mutants may rotate")
    parser.add_argument("build_dir", type=lambda name: pathlib.Path(name).resolve())
    parser.add_argument("names", nargs="*", metavar="NAME", help="use these mutants instead")
    args = parser.parse_args()
    known = {mutant.name: mutant for mutant in mutants.read_mutants()}
    lines = pathlib.Path(mutants.HERE, "rotating.txt").read_text().splitlines()
    names = args.names or [line for line in lines if line and not line.startswith("#")]
    if unknown := set(names) - known.keys():
        raise mutants.Broken(f"There is no mutant {min(unknown)}.")
    if not args.names and not args.measure:
        # An exported tree has no commit, and always gets the same mutants.
        commit = subprocess.run(["git", "rev-parse", "HEAD"], cwd=ROOT, capture_output=True, check=False).stdout
        names = random.Random(commit).sample(names, PER_COMMIT)
    results = []
    for mutant in map(known.get, names):
        with tempfile.TemporaryDirectory(dir=args.build_dir) as work:
            program = build(mutant, args.build_dir, pathlib.Path(work))
            results.append(can_rotate(program, mutant) if args.measure
                           else is_detected(program, mutant, args.build_dir / "tests/coolbeans-sim"))
    return all(results)


if __name__ == "__main__":
    try:
        sys.exit(0 if main() else 1)
    except mutants.Broken as error:
        sys.exit(str(error))
