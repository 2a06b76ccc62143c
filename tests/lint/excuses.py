#!/usr/bin/env python3
"""Each excuse of the simulator has a row in its README, and a check that uses it.

usage: excuses.py [ROOT] | --self-test
"""

import pathlib
import re

import lintlib

TABLE = "tests/sim/sim_excuses.def"
PAGE = "tests/sim/README.md"
DEFINED = re.compile(r"^SIM_EXCUSE\((\w+), (\w+),", re.M)
DESCRIBED = re.compile(r"^\| (\w+) \| `(\w+)` \| .+\. \|$", re.M)
USED = re.compile(r"\bSIM_EXCUSE_([a-z]\w*)")


def check(root: pathlib.Path) -> list[str]:
    defined = set(DEFINED.findall((root / TABLE).read_text()))
    described = {(name, prop) for prop, name in DESCRIBED.findall((root / PAGE).read_text())}
    used = {name for path in (root / "tests/sim").glob("*.c") for name in USED.findall(path.read_text())}
    return ([f"{PAGE}: add a row for the excuse {name} of {prop}" for name, prop in sorted(defined - described)]
            + [f"{PAGE}: {TABLE} has no excuse {name} of {prop}" for name, prop in sorted(described - defined)]
            + [f"{TABLE}: no check uses the excuse {name}" for name, _ in sorted(defined) if name not in used])


GOOD = {
    TABLE: 'SIM_EXCUSE(late, P4, "it was late")\n',
    PAGE: "| P4 | `late` | It was late. |\n",
    "tests/sim/check.c": "sim_excuse(s, SIM_EXCUSE_late);\n",
}
BAD = [
    ("no row", {PAGE: ""}, "add a row for the excuse late"),
    ("no sentence", {PAGE: "| P4 | `late` | |\n"}, "add a row for the excuse late"),
    ("an outdated row", {PAGE: GOOD[PAGE] + "| P5 | `early` | It was early. |\n"}, "has no excuse early"),
    ("unused", {"tests/sim/check.c": ""}, "no check uses the excuse late"),
]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
