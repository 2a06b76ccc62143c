#!/usr/bin/env python3
"""Checks that test_work_slot finds each planted fault in this folder, by the rule that its patch names.

The patches have the format of tests/sim/mutants. Only the slot is compiled again for each.
"""

import argparse
import importlib.util
import pathlib
import re
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[5]
UNCHANGED = [HERE.parent / "test_work_slot.c",
             *(ROOT / f"src/common/base/cb_{name}.c" for name in ("rng", "assert", "stderr"))]

spec = importlib.util.spec_from_file_location("sim_mutants", ROOT / "tests/sim/mutants/mutants.py")
assert spec and spec.loader
sim = importlib.util.module_from_spec(spec)
spec.loader.exec_module(sim)


def is_found(mutant, folder, compile_command):
    tree = sim.Tree(str(ROOT), folder, 1)
    tree.take_off(mutant)  # copies the original files
    tree.lay_on(mutant)
    sources = [f"{tree.path}/{file}" for file in mutant.files]
    sim.run([*compile_command, *sources, *pathlib.Path(folder).glob("*.o"), "-o", "test"],
            f"{mutant.name} does not build", cwd=folder)
    done = subprocess.run([f"{folder}/test", "1"], capture_output=True, text=True, check=False)
    result = done.stdout.splitlines()[-1]
    print(f"{mutant.name:30} {result}", flush=True)
    rule = re.search(r"violates (\S+)", result)
    return rule is not None and rule[1] in mutant.properties


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--cc", default="cc")
    command = [parser.parse_args().cc, "-D_GNU_SOURCE", f"-I{ROOT}/src", f"-I{ROOT}/tests"]
    mutants = [sim.Mutant(path.stem, str(path)) for path in sorted(HERE.glob("*.patch"))]
    with tempfile.TemporaryDirectory() as folder:
        sim.run([*command, "-c", *UNCHANGED], "The test does not build", cwd=folder)
        missed = [mutant.name for mutant in mutants if not is_found(mutant, folder, command)]
    print(f"{len(mutants) - len(missed)} of {len(mutants)} mutants were found", *missed, sep="\nmissed: ")
    return bool(missed)


if __name__ == "__main__":
    sys.exit(main())
