#!/usr/bin/env python3
"""Checks that a test runs every code block of the manual. tests/support/cbtest/manual.py explains the markers.

A ```text fence holds no commands. A block that no test can run needs the line `<!-- not run: REASON -->` above it.

usage: procedures.py [ROOT] | --self-test
"""

import re
import sys

import lintlib

sys.path.insert(0, str(lintlib.ROOT / "tests/support"))
from cbtest import manual  # noqa: E402

USER_PAGE = re.compile(r"README\.md|docs/(?!internals/|reference/performance).*\.md|deploy/.*\.md")
# CI runs these tests, so a new block on their pages fails there. Every other test must name each of its blocks.
MAY_NAME_PAGES = {f"tests/system/docs/{name}.py" for name in ("developers", "quick_start", "reference")}
CHECKS_ITS_CLAIMS = re.compile(r"^[^#\n]*\b(check_all_run|hosts\.main)\b", re.M)


def problems_of_test(source, name, claimed, blocks):
    yield from (f"{claim} is no code block to run" for claim in sorted(claimed - blocks.keys()))
    if claimed and not CHECKS_ITS_CLAIMS.search(source):
        yield "it names code blocks, but does not call check_all_run"
    if name not in MAY_NAME_PAGES:
        yield from (f"name each block of {page}" for page, sections in manual.CLAIM.findall(source) if not sections)


def check(root):
    names = [str(path.relative_to(root)) for path in lintlib.files(root)]
    blocks = {place: block for name in names if USER_PAGE.fullmatch(name)
              for place, block in manual.numbered(name, root).items()}
    found, tested = [], set()
    for name in names:
        if re.fullmatch(r"tests/(?!support/|lint/).*\.(py|sh)", name):
            source = lintlib.read(root / name) or ""
            claimed = set(manual.claims(source, root))
            found += [f"{name}: {problem}" for problem in problems_of_test(source, name, claimed, blocks)]
            tested |= claimed
    return found + [f"{block}: no test has the comment '# runs: {place}'"
                    for place, block in blocks.items() if place not in tested]


PAGE = "# A\n\n## One\n\n    ls\n\n## Two\n\n```text\noutput\n```\n\n<!-- not run: it reboots -->\n\n    reboot\n"
GOOD = {"docs/A.md": PAGE, "tests/a.py": "# runs: docs/A.md#one\nmanual.check_all_run()\n",
        "docs/B.md": "# B\n\n    ls\n\nThen:\n\n    ls\n", "tests/b.sh": "# runs: docs/B.md#b:1,2\ncheck_all_run\n"}
BAD = [
    ("an indented block", {"docs/A.md": PAGE + "\nThen:\n\n    ls\n"}, "docs/A.md#two"),
    ("a fenced block", {"docs/A.md": PAGE + "\n```sh\n# not a heading\n```\n"}, "docs/A.md#two"),
    ("a block in a list", {"docs/A.md": PAGE + "\n1. Run\n\n       ls\n\n    More text.\n"}, "docs/A.md#two"),
    ("a new page", {"deploy/x/README.md": "# X\n\n    ls\n"}, "deploy/x/README.md#x"),
    ("a page in a folder", {"docs/x/c.md": "# C\n\n    ls\n"}, "docs/x/c.md#c"),
    ("a removed section", {"tests/a.py": "# runs: docs/A.md#one #three\ncheck_all_run\n"}, "#three:1 is no code"),
    ("a further block in a tested section", {"docs/B.md": GOOD["docs/B.md"] + "\nOr:\n\n    ls\n"}, "docs/B.md#b:3"),
    ("an unchecked comment", {"tests/a.py": "# runs: docs/A.md#one\n"}, "does not call check_all_run"),
    ("an entire page", {"tests/b.sh": "# runs: docs/B.md\ncheck_all_run\n"}, "name each block"),
]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
