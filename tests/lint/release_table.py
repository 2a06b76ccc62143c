#!/usr/bin/env python3
"""Checks that the manual has the rows of tests/releases.txt, and that no other test or script names their commits.

usage: release_table.py [ROOT] | --self-test
"""

import re
import sys

import lintlib

sys.path.insert(0, str(lintlib.ROOT / "tests/support"))
from cbtest import releases  # noqa: E402

TABLE, PAGE = "tests/releases.txt", "docs/internals/formats.md"


def check(root):
    table = releases.read_table((root / TABLE).read_text())
    rows = [(version, commit, str(level)) for version, (commit, level) in table.items()]
    documented = re.findall(r"^\| (\d+\.\d+\.\d+) \| (\w+) \| (\d+) \|$", (root / PAGE).read_text(), re.M)
    found = [] if documented == rows else [f"{PAGE}: its releases differ from those of {TABLE}"]
    for path in lintlib.files(root, ".py", ".sh", ".txt", ".cmake", ".c", ".h", ""):
        name = path.relative_to(root).as_posix()
        if name.startswith(("tests/", "scripts/")) and name != TABLE and "/corpus/" not in name:
            text = lintlib.read(path) or ""
            found += [f"{name}: name the version {version}, not its commit" for version, commit, _ in rows
                      if re.search(rf"\b{commit[:7]}", text)]
    return found


GOOD = {TABLE: "# a comment\n0.1.0  abcdef12  1\n", PAGE: "| 0.1.0 | abcdef12 | 1 |\n", "tests/a.py": '"0.1.0"\n',
        "tests/digests.txt": "77abcdef1277\n"}
BAD = [
    ("a release that the manual lacks", {TABLE: GOOD[TABLE] + "0.2.0  1234abcd  2\n"}, "differ"),
    ("another feature level", {PAGE: "| 0.1.0 | abcdef12 | 2 |\n"}, "differ"),
    ("a commit in a test", {"tests/a.py": '"abcdef1"\n'}, "tests/a.py: name the version 0.1.0"),
    ("a commit in a script", {"scripts/a": "git show abcdef12\n"}, "scripts/a: name the version 0.1.0"),
]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
