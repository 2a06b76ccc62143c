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

USER_PAGE = re.compile(r"README\.md|docs/\w+\.md|(docs/examples|deploy)/.*\.md")
FOR_CONTRIBUTORS = {f"docs/{name}.md" for name in ("ARCHITECTURE", "FORMATS", "PERFORMANCE")}


def check(root):
    names = [str(path.relative_to(root)) for path in lintlib.files(root)]
    blocks = [block for name in names if USER_PAGE.fullmatch(name) and name not in FOR_CONTRIBUTORS
              for block in manual.blocks(name, root) if block.needs_test]
    claims = {claim: name for name in names
              if name.startswith("tests/") and not name.startswith(("tests/support/", "tests/lint/"))
              and not name.endswith(".md") for claim in manual.claims(lintlib.read(root / name) or "")}
    places = {(block.page, section) for block in blocks for section in (block.section, None)}
    return [f"{block}: no test has the comment '# runs: {block.page}#{block.section}'" for block in blocks
            if not {(block.page, block.section), (block.page, None)} & claims.keys()] + [
            f"{name}: {page}#{section or ''} has no code block to run"
            for (page, section), name in claims.items() if (page, section) not in places]


PAGE = "# A\n\n## One\n\n    ls\n\n## Two\n\n```text\noutput\n```\n\n<!-- not run: it reboots -->\n\n    reboot\n"
GOOD = {"docs/A.md": PAGE, "tests/a.py": "# runs: docs/A.md#one\n",
        "docs/B.md": "# B\n\n    ls\n", "tests/b.sh": "# runs: docs/B.md\n"}
BAD = [
    ("an indented block", {"docs/A.md": PAGE + "\nThen:\n\n    ls\n"}, "docs/A.md#two"),
    ("a fenced block", {"docs/A.md": PAGE + "\n```sh\n# not a heading\n```\n"}, "docs/A.md#two"),
    ("a block in a list", {"docs/A.md": PAGE + "\n1. Run\n\n       ls\n\n    More text.\n"}, "docs/A.md#two"),
    ("a new page", {"deploy/x/README.md": "# X\n\n    ls\n"}, "deploy/x/README.md#x"),
    ("a removed section", {"tests/a.py": "# runs: docs/A.md#one #three\n"}, "#three has no code block"),
]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
