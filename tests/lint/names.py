#!/usr/bin/env python3
"""Every file that the docs name is there, and every decision that the source names.

usage: names.py [ROOT] | --self-test

A name is a word in backticks that ends like a file of the tree, or the target of a link. It may leave out the folders
before it, have a * in it, and be followed by arguments; `x.c` is an example. A decision is "design D3", and stands in docs/internals/architecture.md.
"""

import fnmatch
import re

import lintlib

SUFFIXES = r"(?:c|h|def|py|sh|proto|md|patch)"
SPAN = re.compile(r"`([^`\n]+)`")
NAME = re.compile(rf"(?<![\w/.$*-])([\w*][\w./*-]*\.{SUFFIXES})(?![\w/-])")
DECISION = re.compile(r"\bdesign (D\d+)")
HEADING = re.compile(r"^\*\*(D\d+)\.", re.M)
LINK = re.compile(r"\]\(([^)#:\s]+)(?:#[^)]*)?\)")
SECTION = re.compile(r"\]\(([^)#:\s]+\.md)?#([^)]+)\)")


def pages(root):
    for path in lintlib.files(root, ".md"):
        name = path.relative_to(root).as_posix()
        if "/" not in name or name.startswith(("docs/", "deploy/")):
            yield name, path


def is_there(name, names):
    return name.rpartition("/")[2][1:2] == "." or any(fnmatch.fnmatchcase(n, name) or fnmatch.fnmatchcase(n, f"*/{name}") for n in names)


def check_decisions(root):
    page = root / "docs/internals/architecture.md"
    known = set(HEADING.findall(lintlib.read(page) or "")) if page.exists() else set()
    found = []
    for path in lintlib.files(root, ".c", ".h", ".py", ".proto", ".md", ".patch"):
        name = path.relative_to(root).as_posix()
        cited = set(DECISION.findall(lintlib.read(path) or "")) if name != "tests/lint/names.py" else set()
        found += [f"{name}: docs/internals/architecture.md has no {d}" for d in sorted(cited - known)]
    return found


def check(root):
    names = [p.relative_to(root).as_posix() for p in lintlib.files(root)]
    found = []
    for page, path in pages(root):
        for number, line in enumerate((lintlib.read(path) or "").splitlines(), 1):
            spans = " ".join(SPAN.findall(line))
            found += [f"{page}:{number}: there is no file {n}" for n in NAME.findall(spans) if not is_there(n, names)]
            found += [f"{page}:{number}: the link {t} leads nowhere" for t in LINK.findall(line)
                      if not (path.parent / t).exists()]
            for target, section in SECTION.findall(line):
                other = path.parent / target if target else path
                if other.exists() and section not in lintlib.anchors(lintlib.read(other)):
                    found.append(f"{page}:{number}: {other.name} has no section {section}")
    return found + check_decisions(root)


GOOD = {"src/a/bb.c": "/* (design D1) */", "docs/internals/architecture.md": "**D1. Pure.** It is.\n", "docs/x.md": "`bb.c`, `a/bb.c --all`, `src/a/*.c`, `b.count`, [this](../src/a/bb.c#top), `$HOME/c.c`\n"}
BAD = [
    ("a file that is gone", {"docs/y.md": "see `a/cc.c`\n"}, "no file a/cc.c"),
    ("an unknown decision", {"src/a/dd.c": "/* design D2 */"}, "has no D2"),
    ("a link to nowhere", {"README.md": "[here](docs/z.md)\n"}, "docs/z.md leads nowhere"),
    ("a link to a missing section", {"README.md": "# A `b`?\n[1](#a-b) [2](docs/x.md#c)\n"}, "x.md has no section c"),
]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
