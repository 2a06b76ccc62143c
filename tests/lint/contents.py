#!/usr/bin/env python3
"""Checks that docs/README.md lists every page.

The site's navigation is built from that list, so a page that it lacks could be found only by a search.

usage: contents.py [ROOT] | --self-test
"""

import re

import lintlib

CONTENTS = "docs/README.md"


def check(root):
    docs = root / "docs"
    listed = set(re.findall(r"^- \[.*?\]\((\S+?)\)", (root / CONTENTS).read_text(), re.M))
    pages = {path.relative_to(docs).as_posix() for path in docs.rglob("*.md") if not re.match(r"\d{4}-", path.name)}
    return [f"{CONTENTS} does not list {page}" for page in sorted(pages - listed - {"README.md"})]


GOOD = {CONTENTS: "# Manual\n\n- [A](A.md): text\n", "docs/A.md": "# A\n\n## One\n", "docs/adr/0001-a.md": "# 1\n"}
BAD = [
    ("a page that is not listed", {"docs/x/b.md": "# B\n"}, "does not list x/b.md"),
]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
