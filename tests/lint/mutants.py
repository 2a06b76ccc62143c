#!/usr/bin/env python3
"""Checks that every mutant still applies. Otherwise only the release check would notice that a change has broken one.

usage: mutants.py [ROOT] | --self-test
"""

import pathlib
import subprocess

import lintlib


def check(root: pathlib.Path) -> list[str]:
    patches = sorted(root.glob("tests/**/mutants/*.patch"))
    found = []
    for patch in patches:
        # Like the mutants' runners, this accepts an offset and fuzz.
        done = subprocess.run(["patch", "-p1", "--force", "--silent", "--dry-run", "-i", patch], cwd=root,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        if done.returncode != 0:
            found.append(f"{patch.relative_to(root)}: rewrite it for the current code: {' '.join(done.stdout.split())}")
    return found if patches else ["there is no mutant in tests"]


PATCH = "# breaks: a rule\n--- a/src/a.c\n+++ b/src/a.c\n@@ -1,3 +1,3 @@\n one\n-two\n+wrong\n three\n"
STALE = PATCH.replace("-two", "-former")
GOOD = {"src/a.c": "a line that moves the others\none\ntwo\nthree\n", "tests/sim/mutants/a.patch": PATCH}
BAD = [
    ("changed code", {"src/a.c": "one\n2\nthree\n"}, "tests/sim/mutants/a.patch"),
    ("code that has the fault already", {"src/a.c": "one\nwrong\nthree\n"}, "tests/sim/mutants/a.patch"),
    ("a moved file", {"tests/sim/mutants/b.patch": PATCH.replace("a.c", "gone.c")}, "b.patch"),
    ("a patch without a diff", {"tests/sim/mutants/b.patch": "# breaks: a rule\n"}, "b.patch"),
    ("a mutant of the chaos rig", {"tests/chaos/mutants/b.patch": STALE}, "chaos/mutants/b.patch"),
]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
