#!/usr/bin/env python3
"""No room of src/node or src/proxy is handed a large struct of which it uses less than half.

usage: structs.py [ROOT] | --self-test

A room is a folder. It is handed a struct when one of its functions has a parameter that points to one, and reaches through it. A
struct that is only passed on is a handle. Fields are counted by name: at home in all files, elsewhere in those that name the struct.
"""

import collections
import re

import lintlib

LARGE = 10  # fields
# The reply to `stats` is not shared state: the engine and the process each fill in their fields.
EXEMPT = {("src/proxy/process", "bs_stats")}
COMMENT = re.compile(r"/\*.*?\*/", re.S)
STRUCT = re.compile(r"^struct (\w+) \{\n(.*?)^\};", re.S | re.M)
CALLBACK = re.compile(r"\(\*(\w+)\)\([^;]*")
FIELD = re.compile(r"(\w+)(?:\[[^]]*\])*\s*[;,]")


def is_handed(name, text):
    return any(re.search(rf"\b{parameter}->", body)
               for parameter, body in re.findall(rf"struct {name} \*(\w+)[,)][^;{{]*^\{{(.*?)^\}}", text, re.S | re.M))


def check(root):
    rooms, structs, found = collections.defaultdict(list), [], []
    for path in (*lintlib.files(root, ".c"), *lintlib.files(root, ".h")):
        room = re.sub(r"(?<=^src/node/jsm)/.*", "", path.parent.relative_to(root).as_posix())  # one module
        if room.startswith(("src/node", "src/proxy")):
            text = COMMENT.sub("", lintlib.read(path) or "")
            rooms[room].append(text)
            for name, body in STRUCT.findall(text):
                structs.append((name, set(FIELD.findall(CALLBACK.sub(r"\1", body))), room, path.suffix == ".h"))
    for name, fields, home, is_shared in structs:
        for room, texts in rooms.items():
            text = "".join(t for t in texts if room == home or f"struct {name} " in t)
            if len(fields) >= LARGE and (is_shared or room == home) and is_handed(name, text):
                used = fields & set(re.findall(r"(?:->|\.)(\w+)", text))
                if 2 * len(used) < len(fields) and (room, name) not in EXEMPT:
                    found.append(f"{room} uses {len(used)} of the {len(fields)} fields of struct {name}: hand it only these")
    return found


GOOD = {
    "src/node/a/a.h": "struct all {\n    int a, b, c, d, e, f, g, h, i[2];\n    void (*j)(int x, int y);\n};\n",
    "src/node/a/a.c": "int f(struct all *s)\n{\n    return s->a + s->b + s->c + s->d + s->e;\n}\n",
    "src/node/b/b.c": "int g(struct all *s)\n{\n    return f(s);\n}\n",
}
BAD = [("one field of ten", {"src/node/c/c.c": "int h(struct all *s)\n{\n    return s->a;\n}\n"}, "src/node/c uses 1 of the 10"),
       ("in the proxy", {"src/proxy/c/c.c": "int h(struct all *s)\n{\n    return s->a;\n}\n"}, "src/proxy/c uses 1 of the 10")]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
