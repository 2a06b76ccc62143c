#!/usr/bin/env python3
"""Checks that the table of keys in docs/POLICIES.md has the rows of cb_policy.def, in the same order.

usage: policies.py [ROOT] | --self-test
"""

import itertools
import re

import lintlib

PAGE = "docs/POLICIES.md"
KEYS = "src/common/base/cb_policy.def"


def defined_rows(root):
    keys = re.findall(r'^CB_POLICY_KEY\(\w+,\s*"(.*?)",\s*\w+,\s*\d+,\s*"(.*?)",\s*"(.*?)"\)',
                      (root / KEYS).read_text(), re.M)
    return [f"| `{name}={value}` | {text} |" for name, value, text in
            ([field.replace("|", r"\|") for field in key] for key in keys)]


def documented_rows(root):
    section = (root / PAGE).read_text().partition("\n## Keys\n")[2].partition("\n## ")[0]
    return [line for line in section.splitlines() if line.startswith("| `")]


def check(root):
    defined, documented = defined_rows(root), documented_rows(root)
    if len(defined) != len(re.findall(r"^CB_POLICY_KEY\(", (root / KEYS).read_text(), re.M)):
        return [f"{KEYS}: cannot parse every key"]
    return [f"{PAGE}: expected {wanted or 'no more keys'}, found {got or 'no more keys'}"
            for wanted, got in itertools.zip_longest(defined, documented) if wanted != got][:1]


A, B = "| `a=N` | One. |\n", "| `b=x\\|y` | Two. |\n"
HEAD = "# Policies\n\n## Keys\n\n| key | meaning |\n|---|---|\n"
GOOD = {
    PAGE: HEAD + A + B + "\n## Other\n\n| `c` | d |\n",
    KEYS: 'CB_POLICY_KEY(A, "a", COUNT, 3, "N",\n  "One.")\nCB_POLICY_KEY(B, "b", UNIQUE, 3, "x|y", "Two.")\n',
}
BAD = [
    ("an undocumented key", {PAGE: HEAD + A}, "found no more keys"),
    ("another text", {PAGE: HEAD + A.replace("One", "Three") + B}, "found | `a=N` | Three."),
    ("an unknown key", {PAGE: HEAD + A + B + "| `c=N` | Three. |\n"}, "expected no more keys"),
    ("another order", {PAGE: HEAD + B + A}, "expected | `a=N`"),
    ("a key of another form", {KEYS: GOOD[KEYS] + "CB_POLICY_KEY(C)\n"}, "cannot parse"),
]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
