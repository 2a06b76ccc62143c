#!/usr/bin/env python3
"""Every `coolbeans` command line in the manual and in the tool's help has a real command, with its real options."""

import itertools
import json
import re
import shlex
import subprocess

from cbtest import ROOT, manual, testing
from cbtest.testing import check, equal, say

# The tool's name where a shell would run it, and not as the name of a package, a user or a Helm release.
COMMAND = re.compile(r"(?:^ *(?:\$ )?|[|;&(] *|sudo (?:-u \w+ )?|-- |[A-Z]=\S+ |bin/|\b(?:do|if|until|exec) )"
                     r"coolbeans (?=([a-z].*))", re.M)
REDIRECTION = re.compile(r" \d?>.*")


def command_lines(text):
    """Yields the arguments of each call of the tool in a piece of shell."""
    for rest in COMMAND.findall(text.replace("\\\n", " ")):
        lexer = shlex.shlex(REDIRECTION.sub("", re.sub(r"\$\([^)]*\)", "x", rest)), posix=True, punctuation_chars=True)
        lexer.whitespace_split = True
        yield tuple(word for word in itertools.takewhile(lambda w: not w or w.strip("|;&()<>"), lexer) if word != "...")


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
    places = {}
    for path in [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), *ROOT.glob("deploy/**/*.md")]:
        page = str(path.relative_to(ROOT))
        for block in manual.blocks(page):
            places |= {("whole", words): block for script, _ in block.steps() for words in command_lines(script)}
        for span in re.findall(r"`([^`\n]+)`", path.read_text()):
            places |= {("part", words): page for words in command_lines(span.replace("\\|", "|"))}
    check_all(options, places)


def in_the_help(options):
    def help_of(*words):
        return subprocess.check_output([options.bin / "coolbeans", "help", *words], text=True)

    check_all(options, {("whole", words): command["name"] for command in json.loads(help_of("--json"))["commands"]
                        for words in command_lines(help_of(*command["name"].split()).partition("xamples:")[2])})


def invented_lines_fail(options):
    lines = list(command_lines("$ sudo coolbeans heal\nls | coolbeans status \\\n --loud > x; coolbeans show 1 2 3\n"))
    equal(lines, [("heal",), ("status", "--loud"), ("show", "1", "2", "3")], "the command lines")
    for kind, words in itertools.product(("whole", "part"), lines):
        check(error_of(options, kind, words), f"{words} was accepted")


if __name__ == "__main__":
    testing.main([in_the_manual, in_the_help, invented_lines_fail])
