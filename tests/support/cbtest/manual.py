"""Runs the commands of the manual as they are written there, and compares their output with the page.

    # runs: docs/operations/routine.md#configure #maintenance:1,3
    manual.follow("docs/operations/routine.md#configure", run)
    manual.check_all_run()

A `# runs:` comment names the blocks that a test runs: those of a section by their numbers, by default only the
first, or all of a page. tests/lint/procedures.py fails for a block that no comment names, and check_all_run fails
if the test left out one of its blocks. Shell tests use `page` and `check_all_run` of tests/package/lib.sh.
"""

import collections
import dataclasses
import itertools
import pathlib
import re
import sys
import textwrap

from cbtest import ROOT
from cbtest.testing import check, say

CLAIM = re.compile(r"^\s*(?:#|//) runs: (\S+\.md)((?: ?#[\w-]+(?::\d+(?:,\d+)*)?)*) *$", re.M)
NOT_RUN = re.compile(r"\s*<!-- not run: \S.* -->")
VARIES = re.compile(r"\b[0-9a-f]{16}\b|\d(?:[\w.:-]*\w)?")  # ids, counts, sizes, durations, dates and addresses
CLUSTER_LINE = re.compile(r"^Using cluster .*\n", re.M)  # most examples leave it out
PROGRESS_LINE = re.compile(r"^.* so far\n", re.M)  # only a slow run prints it

_followed, _mismatches = set(), []


@dataclasses.dataclass(frozen=True)
class Block:
    page: str
    section: str  # the anchor of the heading above it
    line: int
    text: str
    needs_test: bool

    def __str__(self):
        return f"{self.page}:{self.line}"

    def steps(self):
        """Returns (command, documented output) pairs. A block without `$ ` prompts is one script, without output."""
        if not self.text.startswith("$ "):
            return [(self.text, None)]
        return re.findall(r"^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)", self.text, re.M)


def anchor(heading):
    """Returns a heading's link fragment, formed as GitHub forms it."""
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")


def blocks(page, root=ROOT):
    """Yields the fenced and the indented code blocks of a page."""
    lines = (root / page).read_text().splitlines()
    section, margin, is_excused, at = "", 0, False, 0
    while at < len(lines):
        line, first = lines[at], at
        at += 1
        if fence := re.match(r" *```(\w*)", line):
            at = next(i for i in range(at, len(lines)) if lines[i].strip() == "```") + 1
            body, is_excused = lines[first + 1:at - 1], is_excused or fence[1] == "text"
        elif line.startswith(indent := " " * (margin + 4)) and not lines[first - 1]:
            at = next((i for i in range(at, len(lines)) if lines[i] and not lines[i].startswith(indent)), len(lines))
            body = lines[first:at]
        else:
            if heading := re.match(r"#+ (.+)", line):
                section = anchor(heading[1])
            if line[:1].strip():
                margin = len(re.match(r"(\d+\. |[-*] )?", line)[0])  # a list item indents its blocks
            is_excused = bool(NOT_RUN.fullmatch(line)) if line else is_excused
            continue
        yield Block(page, section, first + 1, textwrap.dedent("\n".join(body)).strip("\n") + "\n", not is_excused)
        is_excused = False


def numbered(page, root=ROOT):
    """Returns {"PAGE#SECTION:NUMBER": block} for the blocks that need a test. Each section counts them from 1."""
    counters = collections.defaultdict(lambda: itertools.count(1))
    return {f"{page}#{b.section}:{next(counters[b.section])}": b for b in blocks(page, root) if b.needs_test}


def claims(source, root=ROOT):
    """Yields the name of each block in a test's `# runs:` comments."""
    for page, sections in CLAIM.findall(source):
        if not sections:
            yield from numbered(page, root)
        for section, numbers in re.findall(r"#([\w-]+):?([\d,]*)", sections):
            yield from (f"{page}#{section}:{number}" for number in (numbers or "1").split(","))


def block(place, number=1):
    """Returns a block of PAGE#SECTION, and records it as run."""
    name, found = f"{place}:{number}", numbered(place.partition("#")[0])
    check(name in found, f"there is no code block {name}")
    _followed.add(name)
    return found[name]


def matches(documented, printed):
    """Compares two outputs, apart from numbers and spacing. `...` in the documented one matches any text."""
    printed = PROGRESS_LINE.sub("", printed)
    if not CLUSTER_LINE.search(documented):
        printed = CLUSTER_LINE.sub("", printed)
    documented, printed = (" ".join(VARIES.sub("#", text).split()) for text in (documented, printed))
    return re.fullmatch(".*".join(re.escape(part.strip()) for part in documented.split("...")), printed) is not None


def follow(place, run, number=1, replace=None, codes=None):
    """Runs a block and returns all that it printed.

    run       takes a shell script, and returns its exit status and its output
    replace   {regular expression: text}, applied to the commands; for example, this host's name for the page's
    codes     {part of a command: the exit statuses that it may have}; otherwise the status must be 0

    A different output does not stop the test, so that one run shows them all. check_all_run then fails.
    """
    found, printed = block(place, number), ""
    for command, documented in found.steps():
        for pattern, text in (replace or {}).items():
            command = re.sub(pattern, text, command)
        say(f"{found}: {command.splitlines()[0]}")
        code, output = run(command)
        allowed = next((statuses for part, statuses in (codes or {}).items() if part in command), [0])
        check(code in allowed, f"{found}: exit status {code} of\n{command}\n{output}")
        if documented is not None and not matches(documented, output):
            _mismatches.append(f"{found} shows other output than this:\n$ {command}\n{output}")
            print(_mismatches[-1], flush=True)
        printed += output
    return printed


def check_all_run(_options=None, section=""):
    """Checks that the script ran every block that it names, with the documented output. List it as the last test.

    Tests that run in separate processes call it themselves, each with its section.
    """
    missed = [f"{name} was not run" for name in claims(pathlib.Path(sys.argv[0]).read_text())
              if section in name and name not in _followed]
    check(not missed + _mismatches, "\n".join(missed + _mismatches))


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["claims", script]:
            print(*claims(pathlib.Path(script).read_text()), sep="\n")
        case ["block", page_name, heading, block_number, record]:
            print(block(f"{page_name}#{anchor(heading)}", block_number).text, end="")
            with open(record, "a", encoding="utf-8") as out:
                print(*_followed, file=out)
        case _:
            sys.exit("usage: manual.py claims SCRIPT | block PAGE HEADING NUMBER RECORD_FILE")
