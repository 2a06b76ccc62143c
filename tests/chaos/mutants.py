#!/usr/bin/env python3
"""Checks that the chaos rig reports a lost or doubled job if the node has the bug in mutants/NAME.patch.

usage: mutants.py BUILD_DIR NAME ARGUMENT...      the arguments are those of run.py

It compiles only the patched files, and links them with the objects of the finished build.
"""

import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from cbtest import ROOT, testing

sys.path.insert(0, str(ROOT / "tests/sim"))
from mutants import build_command  # noqa: E402

HERE = pathlib.Path(__file__).resolve().parent
LOST_OR_DOUBLED = {"P1", "P2", "P4"}
RUNS = 5  # a seed fixes the faults, but not what they meet


def build_mutant(patch, build, work):
    """Makes `work` look like the build to the rig, but with the bug in its node."""
    commands = subprocess.check_output(["ninja", "-t", "commands", "coolbeans-node"], cwd=build, text=True).splitlines()
    names = re.findall(r"^\+\+\+ b/(\S+)", patch.read_text(), re.M)
    for name in names:
        (work / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, work / name)
    subprocess.run(["patch", "-p1", "--force", "--silent", "-i", patch], cwd=work, check=True)
    for name in names:
        subprocess.run([*build_command(commands, str(ROOT / name)), "-w", "-c", work / name, "-o", work / f"{name}.o"],
                       cwd=build, check=True)
    (work / "bin").mkdir()
    linker, *arguments = build_command(commands, "bin/coolbeans-node")
    # The linker takes no object from a library for symbols that it has already.
    subprocess.run([linker, *(work / f"{name}.o" for name in names), *arguments, "-o", work / "bin/coolbeans-node"],
                   cwd=build, check=True)
    for name in "chaos", "tests", "bin/coolbeans", "bin/coolbeans-proxy":
        (work / name).symlink_to(build / name)


def violations(work, seed, arguments):
    result = work / f"{seed}.json"
    command = [sys.executable, HERE / "run.py", *arguments, "--bin", work / "bin", f"--seed={seed}", "--json", result]
    if subprocess.run(command, check=False).returncode == testing.SKIPPED:
        sys.exit(testing.SKIPPED)
    (run,) = json.loads(result.read_text())
    return set(run["violations"]) if run else set()


def main(build, name, *arguments):
    build = pathlib.Path(build).resolve()
    with tempfile.TemporaryDirectory(prefix="mutant-", dir=build) as folder:
        work = pathlib.Path(folder)
        build_mutant(HERE / f"mutants/{name}.patch", build, work)
        for seed in range(1, RUNS + 1):
            if found := violations(work, seed, arguments) & LOST_OR_DOUBLED:
                print(f"{name}: found in run {seed}, as a violation of {', '.join(sorted(found))}")
                return 0
    return f"{name}: no lost or doubled job was reported in {RUNS} runs"


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 3 else __doc__)
