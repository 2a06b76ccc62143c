#!/usr/bin/env python3
"""Checks that a seeded test finds each planted fault in a folder, by the rule that its patch names.

The patches have the format of tests/sim/mutants, and change only .c files. These are compiled again with the build's
commands, and linked before the libraries that have the originals. The test prints "violates RULE" when it fails.
"""

import argparse
import importlib.util
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]

spec = importlib.util.spec_from_file_location("sim_mutants", ROOT / "tests/sim/mutants/mutants.py")
assert spec and spec.loader
sim = importlib.util.module_from_spec(spec)
spec.loader.exec_module(sim)


def with_output(words, path):
    at = words.index("-o")
    return [*words[:at], "-o", path, *words[at + 2:]]


def build(mutant, folder, build_dir, commands):
    tree = sim.Tree(str(ROOT), folder, 1)
    tree.take_off(mutant)  # copies the original files
    tree.lay_on(mutant)
    objects = [f"{folder}/{i}.o" for i in range(len(mutant.files))]
    for file, output in zip(mutant.files, objects, strict=True):
        words = next(words for words in commands if words[-1] == str(ROOT / file))
        words = [*words[:words.index("-MD")], "-w", "-c", f"{tree.path}/{file}", "-o", output]
        sim.run(words, f"{mutant.name} does not build", cwd=build_dir)
    link = [word for word in commands[-1] if word not in (":", "&&")]
    sim.run(with_output([link[0], *objects, *link[1:]], f"{folder}/test"), f"{mutant.name} does not link",
            cwd=build_dir)


def is_found(mutant, folder):
    done = subprocess.run([f"{folder}/test", *(mutant.options or ["1"])], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False)
    rule = re.search(r".*violates ([\w-]+).*", done.stdout)
    print(f"{mutant.name:30} {rule[0] if rule else done.stdout[-200:]}", flush=True)
    return rule is not None and rule[1] in mutant.properties


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", help="a Ninja build in which the test is built")
    parser.add_argument("test")
    parser.add_argument("patches", type=pathlib.Path)
    args = parser.parse_args()
    lines = subprocess.check_output(["ninja", "-C", args.build, "-t", "commands", args.test], text=True).splitlines()
    commands = [shlex.split(line) for line in lines]
    mutants = [sim.Mutant(path.stem, str(path.resolve())) for path in sorted(args.patches.glob("*.patch"))]
    missed = []
    with tempfile.TemporaryDirectory() as folder:
        for mutant in mutants:
            build(mutant, folder, args.build, commands)
            missed += [] if is_found(mutant, folder) else [mutant.name]
    print(f"{len(mutants) - len(missed)} of {len(mutants)} mutants were found", *missed, sep="\nmissed: ")
    return bool(missed) or not mutants


if __name__ == "__main__":
    sys.exit(main())
