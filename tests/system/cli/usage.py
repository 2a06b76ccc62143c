#!/usr/bin/env python3
"""Checks the help of every command, and the suggestions for mistyped names."""

import json

from cbtest import testing
from cbtest.testing import check, equal
from released import run


def help_is_wrapped_and_has_examples(options):
    for command in json.loads(run(options, "help", "--json").stdout)["commands"]:
        text = run(options, "help", *command["name"].split()).stdout
        check(max(map(len, text.splitlines())) <= 80, text)
        check(f"coolbeans {command['name']}" in text.partition("Examples:")[2], text)
        if command["alias"]:
            equal(run(options, command["alias"], "--help").stdout, text, "the help of the alias")


def typos_get_a_suggestion(options):
    for typed, hint in [("stauts", "'status'"), ("member ad", "'member add'"), ("clustr new", "'cluster new'"),
                        ("help bakup", "'backup'"), ("x" * 200, "--help"), ("\x1b[2J", r"\x1b")]:
        done = run(options, *typed.split())
        check(done.returncode == 2 and hint in done.stderr, f"{typed!r}: {done}")


if __name__ == "__main__":
    testing.main([help_is_wrapped_and_has_examples, typos_get_a_suggestion])
