#!/usr/bin/env python3
"""Checks that only replay, stored formats and the gates know of old feature levels, and that replay stays as released.

usage: levels.py [ROOT] | --self-test

A feature level is old if every cluster that serves has it: up to CB_VERSION_LOWEST_LEVEL (ADR 17).
"""

import hashlib
import pathlib
import re

import lintlib

VERSION = "src/common/version/cb_version.h"
# Replay, and the definitions, readers and writers of stored formats.
STORED = ("src/node/jsm/", "src/common/base/", "src/ctl/archive/", "src/ctl/offline/")
GATES = (VERSION, "src/node/members/members.c", "src/node/proposer/term/term_entry.c",
         "src/proxy/engine/session/session.c", "src/proxy/engine/session/session_level.c",
         "src/proxy/cluster/proxy_log.c", "src/ctl/client/", "src/ctl/cmd/health/")
# No leader runs below the lowest feature level, so these tests are the only guard of replay there. Their digests also
# cover their inputs, such as seeded_log.c. Add a level once it is released, and never change one.
RECORDED = ("tests/unit/node/entry/test_levels.c", "tests/unit/node/jsm/test_jsm_released.c")
FROZEN = {
    1: "fdd29bc4ccc7b1b3", 2: "eb3be9c23fc3feb4", 3: "b6f991a6dbe15735", 4: "5aed860564730966", 5: "b6e3565ac11c4b3a",
    6: "527cbec9493232f2", 7: "30b3f3734b187524", 8: "d4a772391ef8e554", 9: "b1eb4f73d60db592", 10: "fc662a66aa96c262",
}
COMMENT_OR_STRING = re.compile(r'/\*.*?\*/|"(?:\\.|[^"\\\n])*"', re.S)
COMPARISON = re.compile(r"(?<!\w)(?:\w+_)?level(?:_max)?(?:\([^()]*\))?\s*(?:[<>]=?|[=!]=)\s*(\d+)\b")
OPERATION = re.compile(r"may_request\(.*?CB_OP_(\w+)|CB_OP_(\w+)\]\.level")


def code_of(path: pathlib.Path) -> str:
    return COMMENT_OR_STRING.sub(lambda m: "\n" * m[0].count("\n"), lintlib.read(path) or "")


def named_levels(source: str) -> dict[str, int]:
    """Returns the feature level of each constant and rule that stands for one."""
    levels = {name: int(n) for name, n in re.findall(r"#define (\w*LEVEL\w*) (\d+)\b", source)}
    for body in re.findall(r"enum \{\s*(JSM_LEVEL_FIRST\b.*?)\}", source, re.S):
        levels |= {name: n for n, name in enumerate(re.findall(r"JSM_LEVEL_\w+", body), 1)}
    for name, level in re.findall(r"^JSM_RULE\((\w+),\s*(\d+)", source, re.M):
        levels[f"JSM_RULE_{name}"] = int(level)
    return levels


def check_source(root: pathlib.Path) -> list[str]:
    names = {path: path.relative_to(root).as_posix() for path in lintlib.files(root, ".c", ".h", ".def")}
    code = {name: code_of(path) for path, name in names.items() if name.startswith("src/")}
    source = "\n".join(code.values())
    levels = named_levels(source)
    operations = {name: int(n) for name, n in re.findall(r"^CB_OP\((\w+),\s*\d+,\s*(\d+)", source, re.M)}
    lowest = levels["CB_VERSION_LOWEST_LEVEL"]
    found = []
    for name, text in code.items():
        for number, line in enumerate([] if name.startswith(STORED) else text.split("\n"), 1):
            used = [levels[word] for word in re.findall(r"\w+", line)
                    if word in levels and not (word == "CB_VERSION_LOWEST_LEVEL" and name.startswith(GATES))]
            used += [int(n) for n in COMPARISON.findall(line)]
            used += [operations[a or b] for a, b in OPERATION.findall(line)]
            found += [f"{name}:{number}: every cluster that serves has feature level {n}; remove the check"
                      for n in used if 0 < n <= lowest]
    return found


def digest_of(root: pathlib.Path, level: int) -> str:
    rows = [re.findall(rf"^ *\[{level}\] = \{{(.*)\}},$", (root / name).read_text(), re.M) for name in RECORDED]
    return hashlib.sha256(repr(rows).encode()).hexdigest()[:16]


def check(root: pathlib.Path) -> list[str]:
    return check_source(root) + [
        f"{' or '.join(RECORDED)}: the row of feature level {level} is released; "
        "restore it, and give the change a new feature level"
        for level, digest in FROZEN.items() if digest_of(root, level) != digest]


GOOD = {
    VERSION: "#define CB_VERSION_LOWEST_LEVEL 2\n",
    "src/node/jsm/jsm.h": "enum {\n JSM_LEVEL_FIRST = 1,\n JSM_LEVEL_OLD,\n JSM_LEVEL_NEW\n};\n",
    "src/node/jsm/jsm_rule.def": 'JSM_RULE(PAST, 2, "")\nJSM_RULE(NEXT, 3, "")\n',
    "src/common/base/cb_op.def": "CB_OP(PAST, 1, 2, CLIENT)\nCB_OP(NEXT, 2, 3, CLIENT)\n",
    "src/node/members/members.c": "a = level < CB_VERSION_LOWEST_LEVEL;\n",
    "src/node/a.c": "/* JSM_LEVEL_OLD */ a = level >= JSM_LEVEL_NEW || f(JSM_RULE_NEXT) || level > 0 ||\n"
                    " may_request(s, CB_OP_NEXT);\n",
    **{name: (lintlib.ROOT / name).read_text() for name in RECORDED},
}
BAD = [
    ("a named level", {"src/proxy/a.c": "\na = JSM_LEVEL_OLD;\n"}, "src/proxy/a.c:2"),
    ("a rule", {"src/node/b.c": "f(JSM_RULE_PAST);\n"}, "src/node/b.c:1"),
    ("a number", {"src/ctl/a.c": "a = s->level_max >= 2;\n"}, "src/ctl/a.c:1"),
    ("a constant", {"src/ctl/a.c": "#define LEVEL_OF_A 1\n"}, "src/ctl/a.c:1"),
    ("an operation", {"src/proxy/a.c": "session_may_request(s, CB_OP_PAST);\n"}, "src/proxy/a.c:1"),
    ("a further gate", {"src/node/b.c": "a = CB_VERSION_LOWEST_LEVEL;\n"}, "src/node/b.c:1"),
    *(("a row recorded again", {name: GOOD[name].replace("[3] = {", "[3] = {1")}, "feature level 3 is released")
      for name in RECORDED),
]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
