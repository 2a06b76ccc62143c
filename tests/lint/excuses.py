#!/usr/bin/env python3
"""Each excuse of the simulator belongs to a documented property, and a check uses it.

usage: excuses.py [ROOT] | --self-test
"""

import pathlib
import re

import lintlib

TABLE = "tests/sim/sim_excuses.def"
PAGE = "docs/internals/properties.md"
DEFINED = re.compile(r"^SIM_EXCUSE\((\w+), (\w+)\)", re.M)
PROPERTY = re.compile(r"^\| (\w+) \|", re.M)
USED = re.compile(r"\bSIM_EXCUSE_([a-z]\w*)")


def check(root: pathlib.Path) -> list[str]:
    defined = DEFINED.findall((root / TABLE).read_text())
    properties = PROPERTY.findall((root / PAGE).read_text())
    used = {name for path in (root / "tests/sim").glob("*.c") for name in USED.findall(path.read_text())}
    return ([f"{PAGE}: the excuse {name} needs the property {prop}" for name, prop in defined if prop not in properties]
            + [f"{TABLE}: no check uses the excuse {name}" for name, _ in defined if name not in used])


GOOD = {
    TABLE: "SIM_EXCUSE(late, P4)\n",
    PAGE: "| P4 | It may be late. |\n",
    "tests/sim/check.c": "sim_excuse(s, SIM_EXCUSE_late);\n",
}
BAD = [
    ("no property", {PAGE: ""}, "needs the property P4"),
    ("unused", {"tests/sim/check.c": ""}, "no check uses the excuse late"),
]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
