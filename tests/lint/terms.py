#!/usr/bin/env python3
"""Reports the project's older private vocabulary in text that users read, with the term to write instead.

usage: terms.py [--broad] [FILE...] | --self-test

Reads Markdown, man pages, the files in deploy/, the dashboard and the string literals in src/. Ignores comments in
src/, code spans, identifiers, flags, keys, and the glossary's list of older terms.
--broad also lists words that have an ordinary meaning too. Read each of those sentences before you change it.
"""

import pathlib
import re
import sys
from collections.abc import Iterator

import lintlib

# Regular expression: the term to write instead. A space matches any white space.
PRIVATE = {
    r"sentences?": "error message",
    r"rooms?": "free disk space, capacity, module",
    r"stands?(?! (?:for|by|out|alone))|stood": "is defined in, resolves to, stalls",
    r"lies": "is stored in",
    r"mend(?:s|ed|ing)?": "fix, repair",
    r"damaged": "corrupt (data), faulty (hardware)",
    r"judg(?:e|es|ed|ing)": "health check, evaluate",
    r"counts again|useless": "is healthy again, unhealthy",
    r"what the cluster survives|survives less": "fault tolerance",
    r"without a vote": "non-voter",
    r"(?:goes|go|went|going) on(?! to)": "continue, resume, stay available",
    r"on (?:its|their) way": "in flight",
    r"gathers": "batches",
    r"anew": "again",
    r"will not do|will do(?=[.,:;]|$)": "is invalid, is valid",
    r"so (?:many|long|much)(?! as| that)": "the number of, at most N, timeout",
    r"patience": "timeout",
    r"strangers?": "unknown peer, unauthenticated connection",
    r"twins?": "duplicate",
    r"found(?:ing|ed|ers?)": "bootstrap",
    r"rosters?": "membership list",
    r"upkeep": "maintenance",
    r"the first release": "0.1.0",
    r"root pages?": "meta page",
    r"handbacks?": "bulk requeue",
    r"splic(?:e|es|ed|ing)": "bulk kick",
    r"sheets?": "index block",
    r"parcels?": "handover socket",
    r"speech": "protocol driver",
    r"steer(?:s|ed|ing)?": "manage",
    r"(?:is|are|was|were|be|been) ended": "is stopped, is closed",
    r"turn(?:s|ed)? away": "reject",
}
AMBIGUOUS = {
    r"ends|ended": "exits, closes, expires",
    r"words?": "status report, keyword, argument",
    r"(?:does|do) not count": "is unhealthy",
    r"says?|said": "logs, prints, returns, specifies",
    r"tells?|told": "reports, notifies, distinguishes",
    r"ask(?:s|ed|ing)?|questions?": "requests, prompts",
    r"answer(?:s|ed|ing)?": "reply, response",
    r"(?:believe|hear)s?|heard": "assumes, receives",
    r"look(?:s|ed)? at|a look": "checks, polls",
    r"whole": "complete, intact, atomically",
    r"away": "offline, evicted, skewed",
    r"bounds?": "limit",
    r"(?<!feature\s)(?<!log\s)levels?": "feature level",
    r"the machine": "the state machine, the host",
    r"notes?|noted": "metadata record, record",
    r"settl(?:e|es|ed|ing)": "materialize, synchronized",
    r"lots?": "ready batch",
    r"damage": "corruption",
}

# These aliases keep working, but users read only one spelling of each command.
ALIAS = re.compile(r"""(?:coolbeans|\{tool\}) (?:"\s+")?(add|remove|replace|move(?= \S+=)|members)\b""")

GLOSSARY = "src/README.md"
OLDER_TERMS = re.compile(r"^## Older terms.*?(?=^## |\Z)", re.M | re.S)
C_TOKEN = re.compile(r"""//[^\n]*|/\*.*?\*/|^#\s*include[^\n]*|static_assert.*?\);|'(?:\\.|[^'\\\n])+'|"""
                     r"""((?:"(?:\\.|[^"\\\n])*"[\s\\]*)+)""", re.M | re.S)
CODE_SPAN = re.compile(r"(?<!`)`[^`\n]+`(?!`)|\]\([^)\s]*\)")
# A word is part of a name if a character of a flag, path, key or variable touches it.
BEFORE = r"""(?<![\w$/.=<{-])"""
AFTER = r"""(?![\w=/(>}-]|\.\w|\\?":)"""


def blank(match: re.Match[str]) -> str:
    """Returns spaces in place of the match, with its line breaks kept so that line numbers stay right."""
    return re.sub(r"[^\n]", " ", match[0])


def string_literals(source: str) -> str:
    """Returns the C source with everything blanked except literals of several words. A single word is a key."""
    parts, end = [], 0
    for token in C_TOKEN.finditer(source):
        if token[1] and re.search(r"\w[,:;]? +\S", "".join(re.findall(r'"((?:\\.|[^"\\])*)"', token[1]))):
            text = re.sub(r'\\"\w+\\"|\\.|"', blank, token[1])
            parts += ["|", "\n" * source.count("\n", end, token.start()), text]
            end = token.end()
    return "".join(parts)


def prose(name: str, text: str) -> str:
    """Returns the part of a file that users read, on its original lines."""
    if name == GLOSSARY:
        text = OLDER_TERMS.sub(blank, text)
    if name.endswith((".c", ".h", ".def")):
        text = string_literals(text) if name.startswith(("src/", "deploy/")) else ""
    elif not (name.endswith((".md", ".man", ".proto")) or name.startswith("deploy/")
              or (name.startswith("src/") and name.endswith((".html", ".js")))):
        return ""
    elif name.endswith(".js"):
        text = re.sub(r"(?:^|(?<= ))// .*", "", text, flags=re.M)
    elif name.endswith(".proto"):
        text = re.sub(r"^(?:(?!//).)*", "", text, flags=re.M).replace("//", " ")
    return CODE_SPAN.sub(blank, text)


def findings(name: str, text: str, terms: dict[str, str]) -> Iterator[str]:
    """Yields one line for each use of a term in the file."""
    choices = "|".join("(" + term.replace(" ", r"\s+") + ")" for term in terms)
    advice = list(terms.values())
    for match in () if name.startswith("tests/") else ALIAS.finditer(text):
        line = text.count("\n", 0, match.start()) + 1
        yield f"{name}:{line}: '{match[1]}' is an alias: write the command that 'coolbeans help' lists"
    text = prose(name, text)
    for match in re.finditer(f"{BEFORE}(?:{choices}){AFTER}", text, re.I | re.M):
        line = text.count("\n", 0, match.start()) + 1
        yield f"{name}:{line}: '{' '.join(match[0].split())}': write {advice[(match.lastindex or 1) - 1]}"


def check(root: pathlib.Path, paths: list[pathlib.Path] | None = None, broad: bool = False) -> list[str]:
    """Returns the findings in the given files, or in all files below root."""
    terms = PRIVATE | AMBIGUOUS if broad else PRIVATE
    return [finding for path in paths or lintlib.files(root)
            for finding in findings(path.relative_to(root).as_posix(), lintlib.read(path) or "", terms)]


GOOD = {
    "docs/a.md": "`upkeep_room.c`, `room`, [a](room), --no-room, disk.room, a mushroom. It says so.\n",
    GLOSSARY: "# Glossary\n\n## Older terms in the source\n\n| room | free disk space |\n",
    "src/a.c": '#include "a room.h"\n/* "no room" */\nint room = f(\'"\', "room", "a b room=%d", "{\\"room\\": 1}");\n',
    "proto/a.proto": "uint32 room = 1; // Free disk space.\n",
    "src/b.h": 'static_assert(A, "no room");\n',
    "src/a.js": "f(); // no room\n",
    "tests/a.c": 'char *s = "no room";\n',
}
BAD = [
    ("Markdown", {"docs/b.md": "# B\n\nThe node goes\non.\n"}, "docs/b.md:3: 'goes on': write continue"),
    ("a literal", {"src/b.c": '/* a\n */\nf("disk:\\nroom is low");\n'}, "src/b.c:3: 'room'"),
    ("a split literal", {"src/b.c": 'f("it is on its "\n  "way");\n'}, "src/b.c:1: 'on its way'"),
    ("an alias", {"docs/b.md": "Run `coolbeans add`.\n"}, "docs/b.md:1: 'add' is an alias"),
    ("the dashboard", {"src/b.js": "show('no room');\n"}, "src/b.js:1: 'room'"),
    ("a man page", {"deploy/manual/b.man": "Damaged files\n"}, "'Damaged'"),
    ("a proto comment", {"proto/b.proto": "\nbool a = 1; // The roster.\n"}, "b.proto:2: 'roster'"),
    ("the glossary's first part", {GLOSSARY: "anew\n" + GOOD[GLOSSARY]}, "'anew'"),
]


def main(arguments: list[str]) -> int:
    if arguments == ["--self-test"]:
        return int(lintlib.self_test(check, GOOD, BAD))
    paths = [pathlib.Path(name).resolve() for name in arguments if name != "--broad"]
    for path in paths:
        if not path.is_file() or not path.is_relative_to(lintlib.ROOT):
            print(f"{path} is not a file of this repository\n\n{__doc__}", file=sys.stderr)
            return 2
    found = check(lintlib.ROOT, paths, "--broad" in arguments)
    print(*found, f"{len(found)} findings", sep="\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
