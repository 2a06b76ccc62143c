#!/usr/bin/env python3
"""Each difference from the last release that the comparisons accept has a row in the newest release's notes."""

from old_scripts_corrections import CORRECTIONS

from cbtest import ROOT, testing


def corrections_are_documented(_options):
    page = (ROOT / "docs/reference/releases.md").read_text().split("\n## ")[1]
    testing.equal([row for _, _, row in CORRECTIONS if row not in page], [], "corrections without a row")


if __name__ == "__main__":
    testing.main([corrections_are_documented])
