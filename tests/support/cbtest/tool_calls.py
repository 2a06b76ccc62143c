"""Finds the `coolbeans` command lines of a manual and of the tool's help.

A line is (kind, arguments). Its kind is "whole" in a code block or an example, and "part" inside a sentence.
"""

import itertools
import json
import re
import shlex
import subprocess

from cbtest import ROOT, manual

# The tool's name where a shell would run it, and not as the name of a package, a user or a Helm release.
COMMAND = re.compile(r"(?:^ *(?:\$ )?|[|;&(] *|sudo (?:-u \w+ )?|-- |[A-Z]=\S+ |bin/|\b(?:do|if|until|exec) )"
                     r"coolbeans (?=([a-z].*))", re.M)
REDIRECTION = re.compile(r" \d?>.*")


def in_shell(text):
    """Yields the arguments of each call of the tool in a piece of shell."""
    for rest in COMMAND.findall(text.replace("\\\n", " ")):
        lexer = shlex.shlex(REDIRECTION.sub("", re.sub(r"\$\([^)]*\)", "x", rest)), posix=True, punctuation_chars=True)
        lexer.whitespace_split = True
        yield tuple(word for word in itertools.takewhile(lambda w: not w or w.strip("|;&()<>"), lexer) if word != "...")


def in_manual(root=ROOT):
    """Returns {line: its place}."""
    places = {}
    for path in [*root.glob("*.md"), *root.glob("docs/**/*.md"), *root.glob("deploy/**/*.md")]:
        page = str(path.relative_to(root))
        for block in manual.blocks(page, root):
            places |= {("whole", words): block for script, _ in block.steps() for words in in_shell(script)}
        for span in re.findall(r"`([^`\n]+)`", path.read_text()):
            places |= {("part", words): page for words in in_shell(span.replace("\\|", "|"))}
    return places


def _help(programs, *words):
    return subprocess.check_output([programs / "coolbeans", "help", *words], text=True)


def commands(programs):
    """Returns {name: its description in `help --json`}."""
    return {command["name"]: command for command in json.loads(_help(programs, "--json"))["commands"]}


def in_help(programs):
    """Returns {line: the command that has it as an example}."""
    return {("whole", words): name for name in commands(programs)
            for words in in_shell(_help(programs, *name.split()).partition("xamples:")[2])}
