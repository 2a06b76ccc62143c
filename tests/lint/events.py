#!/usr/bin/env python3
"""docs/reference/events.md tells of every event that a daemon logs, and of no other.

usage: events.py [ROOT] | --self-test

An event is the literal of the form word.word that a call of cb_log names, or one of a table `events` beside it.
"""

import re

import lintlib

PAGE = "docs/reference/events.md"
OWN = "src/common/sys/cb_log.c"  # writes some lines itself
CALL = re.compile(r"\bcb_log(?:_always)?\((.*?)\);", re.S)
TABLE = re.compile(r"\bevents\[[^]]*\]\s*=\s*\{(.*?)\};", re.S)
EVENT = re.compile(r'"([a-z]+(?:\.[a-z][a-z_-]*)+)"')
ROW = re.compile(r"^\| (`[^|]+`) \|", re.M)  # may be of several


def logged(root):
    """{event: the first file that logs it}"""
    found = {}
    for path in lintlib.files(root, ".c"):
        name = path.relative_to(root).as_posix()
        if not name.startswith(("src/common/", "src/node/", "src/proxy/", "src/ctl/cmd/serve/",
                                "src/ctl/dashboard/")):
            continue
        text = lintlib.read(path) or ""
        parts = [text] if name == OWN else CALL.findall(text) + TABLE.findall(text)
        for event in (e for part in parts for e in EVENT.findall(part)):
            found.setdefault(event, name)
    return found


def check(root):
    events = logged(root)
    page = (lintlib.read(root / PAGE) or "") if (root / PAGE).exists() else ""
    rows = [event for row in ROW.findall(page) for event in row.replace("`", "").split()]
    return ([f"{events[e]}: {PAGE} has no row for {e}" for e in sorted(set(events) - set(rows))]
            + [f"{PAGE}: nothing logs {e}" for e in sorted(set(rows) - set(events))]
            + [f"{PAGE}: {e} stands there twice" for e in sorted({r for r in rows if rows.count(r) > 1})])


GOOD = {
    "src/node/a.c": 'cb_log(CB_LOG_INFO, "a.one", "file=%s", name);\ncb_log(1, bad ? "a.two" : "a.three", "x");\n',
    "src/proxy/b.c": 'const char *events[] = {[1] = "b.four"};\ncb_log(1, events[1], "x");\nopen("db.new");\n',
    "src/ctl/c.c": 'cb_log(1, "c.five", "x");\n',
    PAGE: "| event | do |\n|---|---|\n| `a.one` | x |\n| `a.two` `a.three` | x |\n| `b.four` | x |\n",
}
BAD = [
    ("an event without a row", {"src/node/d.c": 'cb_log(1,\n "d.six",\n "x");\n'}, "no row for d.six"),
    ("a row without an event", {PAGE: GOOD[PAGE] + "| `e.seven` | x |\n"}, "nothing logs e.seven"),
    ("a row that stands twice", {PAGE: GOOD[PAGE] + "| `a.one` | x |\n"}, "a.one stands there twice"),
]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
