#!/usr/bin/env python3
"""Checks that every relative link and anchor of the Markdown pages exists, and every page that a program names.

Links to other sites are not fetched. ROOT may also be an installed copy of the manual.

usage: links.py [ROOT] | --self-test
"""

import re
import urllib.parse

import lintlib

LINK = re.compile(r'\]\(([^)\s]+)[^)]*\)|\b(?:src|href)="([^"]+)"|^\[[^]]+\]: +(\S+)', re.M)
NAMED_PAGE = re.compile(r"\b(?:[A-Z]{3,}|(?:start|applications|operations|reference|internals)/[\w/-]+)"
                        r"\.md(?:#[\w-]+)?")
CODE = re.compile(r"^ *```.*?^ *```|`[^`\n]*`", re.M | re.S)


def problem(root, folder, link):
    """Returns why the link does not work, or None."""
    name, _, fragment = urllib.parse.unquote(link).partition("#")
    target = (folder / name).resolve()
    if not target.exists() or not target.is_relative_to(root):
        return "no such file"
    if fragment and target.suffix == ".md" and fragment not in lintlib.anchors(target.read_text()):
        return "no such heading"
    return None


def references(root, path):
    """Yields (folder, link) for the links of a page, or for the pages that a message or a comment names."""
    if path.suffix == ".md":
        for groups in LINK.findall(CODE.sub("", path.read_text())):
            if not re.match(r"[a-z]+:", link := "".join(groups)):
                yield path.parent, path.name + link if link[0] == "#" else link
    elif path.relative_to(root).parts[0] in ("src", "deploy", "proto", "scripts"):
        for link in NAMED_PAGE.findall(lintlib.read(path) or ""):
            yield root if (root / link.partition("#")[0]).exists() else root / "docs", link


def check(root):
    # An installed copy may be inside a folder that git ignores.
    paths = lintlib.files(root)
    found = [f"{path.relative_to(root)}: {link}: {why}" for path in paths
             for folder, link in references(root, path) if (why := problem(root, folder, link))]
    return found if (root / "README.md").exists() else [f"{root} has no README.md"]


GOOD = {"README.md": "# R\n\n[a](docs/A.md#one-two) [b](#r) [c](https://example.org/x) `[d](code)`\n",
        "docs/A.md": "# A\n\n## One, `two`\n\n[up](../README.md)\n", "src/a.c": '"see README.md"\n'}
BAD = [
    ("a missing file", {"docs/B.md": "[a](C.md)\n"}, "C.md: no such file"),
    ("a missing heading", {"docs/B.md": "[a](A.md#three)\n"}, "no such heading"),
    ("a missing heading of the same page", {"docs/B.md": "[a](#a)\n"}, "no such heading"),
    ("a missing picture", {"docs/B.md": '<img src="a.png">\n'}, "a.png: no such file"),
    ("a link out of the tree", {"docs/B.md": "[a](../..)\n"}, "no such file"),
    ("a page in a message", {"src/a.c": '"see GONE.md"\n'}, "GONE.md: no such file"),
    ("a page of a folder in a message", {"src/a.c": '"see operations/gone.md"\n'}, "gone.md: no such file"),
    ("a section in a message", {"src/a.c": '"see README.md#x"\n'}, "no such heading"),
]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
