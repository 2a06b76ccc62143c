#!/usr/bin/env python3
"""Checks that the patch of every mutant still applies. Otherwise only a hunt would notice that a change has broken one.

usage: mutants.py [ROOT] | --self-test
"""

import subprocess

import lintlib


def problem(root, patch):
    """Returns why the patch does not apply, or None. Like the mutants' runners, it accepts an offset and fuzz."""
    done = subprocess.run(["patch", "-p1", "--dry-run", "--force", "--silent", "-i", patch], cwd=root,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    return " ".join(done.stdout.split()) if done.returncode else None


def check(root):
    patches = sorted(root.glob("tests/**/mutants/*.patch"))
    found = [f"{patch.relative_to(root)}: rewrite it for the current code: {why}" for patch in patches
             if (why := problem(root, patch)) is not None]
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
    ("a mutant of a unit test", {"tests/unit/ctl/cmd/work/mutants/b.patch": STALE}, "work/mutants/b.patch"),
]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
