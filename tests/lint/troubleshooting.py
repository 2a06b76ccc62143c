#!/usr/bin/env python3
"""Checks that every alert and every doctor finding names a section of docs/operations/troubleshooting.md.

That section must also name the alert, so that a search for the alert finds it.

usage: troubleshooting.py [ROOT] | --self-test
"""

import re

import lintlib

PAGE = "docs/operations/troubleshooting.md"
RULES = "deploy/prometheus/coolbeans.rules.yml"
CHECKS = "src/ctl/cmd/health/doctor_check.def"


def references(root):
    """Yields (file, name, section) for each alert and finding; the section is None if it names none."""
    for alert in (root / RULES).read_text().split("- alert: ")[1:]:
        match = re.search(r"^ +runbook: operations/troubleshooting\.md#(\S+)$", alert, re.M)
        yield RULES, alert.split()[0], match and match[1]
    for name, section in re.findall(r'^X\((\w+),\s*\w+,\s*(?:"([^"]*)")?', (root / CHECKS).read_text(), re.M):
        yield CHECKS, name, section or None


def check(root):
    sections = {lintlib.anchors("## " + text).pop(): text for text in (root / PAGE).read_text().split("\n## ")[1:]}
    found = []
    for file, name, section in references(root):
        if section not in sections:
            found.append(f"{file}: {name} names no section of {PAGE}")
        elif file == RULES and f"`{name}`" not in sections[section]:
            found.append(f"{PAGE}#{section} does not mention the alert {name}")
    return found


GOOD = {
    PAGE: "# Troubleshooting\n\n## No leader\n\nAlert: `A`\n",
    RULES: "- alert: A\n  annotations:\n    runbook: operations/troubleshooting.md#no-leader\n",
    CHECKS: 'X(a, DOCTOR_NOTE, "no-leader",\n  "why",\n  "fix")\n',
}
BAD = [
    ("an alert without a section", {RULES: "- alert: B\n" + GOOD[RULES]}, "B names no section"),
    ("a finding without a section", {CHECKS: 'X(b, DOCTOR_NOTE,\n  "why",\n  "fix")\n'}, "b names no section"),
    ("an alert that its section omits", {PAGE: "# T\n\n## No leader\n"}, "does not mention the alert A"),
    ("an unknown section", {CHECKS: GOOD[CHECKS].replace("no-leader", "leader")}, "a names no section"),
]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
