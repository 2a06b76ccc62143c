#!/usr/bin/env python3
"""Checks that docs/README.md lists every page, and that the links which released versions print still work.

The site's navigation is built from that list, so a page that it lacks could be found only by a search.

usage: contents.py [ROOT] | --self-test
"""

import re

import links
import lintlib

CONTENTS = "docs/README.md"
RELEASED = "tests/lint/released_links.txt"


def check(root):
    docs = root / "docs"
    listed = set(re.findall(r"^- \[.*?\]\((\S+?)\)", (root / CONTENTS).read_text(), re.M))
    pages = {path.relative_to(docs).as_posix() for path in docs.rglob("*.md") if not re.match(r"\d{4}-", path.name)}
    released = re.findall(r"^[^#\s]\S*", (root / RELEASED).read_text(), re.M)
    return ([f"{CONTENTS} does not list {page}" for page in sorted(pages - listed - {"README.md"})]
            + [f"a released version prints {link}: {why}" for link in released
               if (why := links.problem(root.resolve(), root, link))])


GOOD = {CONTENTS: "# Manual\n\n- [A](A.md): text\n", "docs/A.md": "# A\n\n## One\n", "docs/adr/0001-a.md": "# 1\n",
        RELEASED: "# a comment\ndocs/A.md#one\n"}
BAD = [
    ("a page that is not listed", {"docs/x/b.md": "# B\n"}, "does not list x/b.md"),
    ("a renamed section", {"docs/A.md": "# A\n\n## Two\n"}, "docs/A.md#one: no such heading"),
    ("a moved page", {RELEASED: "docs/B.md\n"}, "docs/B.md: no such file"),
]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
