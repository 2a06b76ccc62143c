"""Runs the commands of the manual as they are written there, and compares their output with the page.

    # runs: docs/JOBS.md#the-dashboard #which-cluster
    manual.follow("docs/JOBS.md#the-dashboard", run)
    manual.check_all_run()

A `# runs:` comment names the page, or the sections, that a test covers. tests/lint/procedures.py fails if a
section with a code block has no such comment, and check_all_run fails if the test left out one of its blocks.
"""

import dataclasses
import pathlib
import re
import sys
import textwrap

from cbtest import ROOT
from cbtest.testing import check, say

CLAIM = re.compile(r"^\s*(?:#|//) runs: (\S+\.md)((?: ?#[\w-]+)*) *$", re.M)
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


def claims(source):
    """Returns the (page, section) pairs in a test's `# runs:` comments. The section None is the entire page."""
    return [(page, section) for page, sections in CLAIM.findall(source)
            for section in re.findall(r"#([\w-]+)", sections) or [None]]


def block(place, number=1):
    """Returns a block of PAGE#SECTION, counted from 1 without the ```text ones, and records it as run."""
    page, _, section = place.partition("#")
    found = [b for b in blocks(page) if b.section == section and b.needs_test]
    check(number <= len(found), f"{place} has no code block {number}")
    _followed.add(found[number - 1])
    return found[number - 1]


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


def check_all_run(_options=None):
    """Checks that the script ran every block that it names, with the documented output. List it as the last test."""
    missed = [f"{b} was not run" for page, section in claims(pathlib.Path(sys.argv[0]).read_text())
              for b in blocks(page) if b.needs_test and section in (None, b.section) and b not in _followed]
    check(not missed + _mismatches, "\n".join(missed + _mismatches))
