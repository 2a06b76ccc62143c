#!/usr/bin/env python3
"""Checks that the simulator detects each injected bug (mutant) in the folder mutants.

A mutant is a patch of C source files, below these lines:

    # breaks: what the patch does to the product
    # covers: the properties that this violates
    # checks: the simulator's checks of which one must detect it, separated by commas
    # options: further options of the simulator, if any

Only the patched files are compiled, and linked with the objects of a finished build.
"""

import argparse
import concurrent.futures
import functools
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile

import shrink

ROOT = pathlib.Path(__file__).resolve().parents[2]
MUTANTS = ROOT / "tests/sim/mutants"
SIMULATOR = "tests/coolbeans-sim"
# Any change of the source gives each seed another run. A mutant that its check detects in one seed of
# 16 survives this many seeds once in 400,000 changes.
SEEDS = 200

Command = list[str | pathlib.Path]


class Missed(Exception):
    """The reason why a mutant was not detected."""


def run(command: Command, folder: pathlib.Path, failure: str) -> str:
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Missed(f"{failure}:\n{done.stdout}{done.stderr}")
    return done.stdout


def build_command(commands: list[str], argument: str) -> Command:
    """Returns the last build command that has this argument, without its outputs and link-time optimization."""
    line = next((line for line in reversed(commands) if argument in line and argument in shlex.split(line)), None)
    if line is None:
        raise Missed(f"the simulator's build does not compile {argument}")
    words = shlex.split(line)
    return [*(word for before, word in zip(["", *words], words)
              if word not in (":", "&&", "-MD") and not {before, word} & {"-o", "-c", "-MT", "-MF"}
              and "--dependency-file" not in word), "-fno-lto"]


def build(patch: pathlib.Path, build_dir: pathlib.Path, work: pathlib.Path) -> pathlib.Path:
    """Returns the path of a simulator with the mutant."""
    commands = run(["ninja", "-t", "commands", "coolbeans-sim"], build_dir, "the build has no simulator").splitlines()
    compilers = {name: build_command(commands, str(ROOT / name))
                 for name in re.findall(r"^\+\+\+ b/(\S+)", patch.read_text(), re.M)}
    for name in compilers:
        (work / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, work / name)
    run(["patch", "-p1", "--force", "-i", patch], work, "it does not apply")
    for name, compiler in compilers.items():
        run([*compiler, "-w", "-c", work / name, "-o", work / f"{name}.o"], build_dir, "it does not compile")
    linker, *arguments = build_command(commands, SIMULATOR)
    # The linker keeps the first definition of each symbol.
    run([linker, *(work / f"{name}.o" for name in compilers), "-Wl,--allow-multiple-definition", *arguments,
         "-o", work / "sim"], build_dir, "it does not link")
    return work / "sim"


def failed_check(program: pathlib.Path, seed: int, options: list[str]) -> str | None:
    done = subprocess.run([program, "--seed", str(seed), "-q", *options], capture_output=True, text=True,
                          errors="replace", check=False)
    if done.returncode == 0:
        return None
    if failure := shrink.failure_of(done.stderr):
        return str(failure.word)
    raise Missed(f"the simulator exited with {done.returncode}: {done.stderr}")


def detect(patch: pathlib.Path, build_dir: pathlib.Path) -> str:
    head = dict(re.findall(r"^# (\w+): (.*)", patch.read_text(), re.M))
    options = head.get("options", "").split()
    with tempfile.TemporaryDirectory(dir=build_dir) as work:
        program = build(patch, build_dir, pathlib.Path(work))
        for seed in range(1, SEEDS + 1):
            check = failed_check(program, seed, options)
            # A seed that also fails without the mutant proves nothing.
            if check in head["checks"].split(", ") and check != failed_check(build_dir / SIMULATOR, seed, options):
                return f"{head['covers']:16} detected by {check} in seed {seed}"
    raise Missed(f"{head['checks']} found nothing in {SEEDS} seeds, although {head['breaks']}")


def report(build_dir: pathlib.Path, patch: pathlib.Path) -> bool:
    try:
        print(f"{patch.stem:28} {detect(patch, build_dir)}\n", end="", flush=True)
    except Missed as error:
        print(f"{patch.stem:28} MISSED: {error}\n", end="", flush=True)
        return False
    return True


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--jobs", type=int, default=2, help="mutants at once")
    parser.add_argument("build_dir", type=lambda name: pathlib.Path(name).resolve())
    parser.add_argument("names", nargs="*", metavar="NAME", help="only these mutants")
    args = parser.parse_args()
    patches = [MUTANTS / f"{name}.patch" for name in args.names] or sorted(MUTANTS.glob("*.patch"))
    for patch in patches:
        if not patch.exists():
            parser.error(f"there is no mutant {patch}")
    with concurrent.futures.ThreadPoolExecutor(args.jobs) as pool:
        detected = sum(pool.map(functools.partial(report, args.build_dir), patches))
    print(f"{detected} of {len(patches)} mutants were detected")
    return 0 if 0 < detected == len(patches) else 1


if __name__ == "__main__":
    sys.exit(main())
