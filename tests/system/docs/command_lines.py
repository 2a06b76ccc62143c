#!/usr/bin/env python3
"""Every `coolbeans` command line in the manual and in the tool's help has a real command, with its real options."""

import itertools
import shlex
import subprocess

from cbtest import testing, tool_calls
from cbtest.testing import check, equal, say


def error_of(options, kind, words):
    """Returns the parser's message, or None. A `part` may be a group's name, or end before an option's value."""
    errors = []
    for ending in [()] if kind == "whole" else [(), ("--help" if len(words) == 1 else "1",)]:
        done = subprocess.run([options.bin.parent / "tests/parse_command", kind, *words, *ending],
                              capture_output=True, text=True, check=False)
        if done.returncode == 0:
            return None
        errors.append(done.stderr.strip())
    return errors[0]


def check_all(options, places):
    errors = [f"{place}: {shlex.join(words)}: {error}" for (kind, words), place in places.items()
              if (error := error_of(options, kind, words)) is not None]
    say(f"{len(places)} different command lines")
    check(places and not errors, "\n".join(errors))


def in_the_manual(options):
    check_all(options, tool_calls.in_manual())


def in_the_help(options):
    check_all(options, tool_calls.in_help(options.bin))


def invented_lines_fail(options):
    script = "$ sudo coolbeans heal\nls | coolbeans status \\\n --loud > x; coolbeans show 1 2 3\n"
    lines = list(tool_calls.in_shell(script))
    equal(lines, [("heal",), ("status", "--loud"), ("show", "1", "2", "3")], "the command lines")
    for kind, words in itertools.product(("whole", "part"), lines):
        check(error_of(options, kind, words), f"{words} was accepted")


if __name__ == "__main__":
    testing.main([in_the_manual, in_the_help, invented_lines_fail])
