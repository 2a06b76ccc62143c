#!/usr/bin/env python3
"""Checks the help of every command, and the suggestions for mistyped names."""

import json
import os
import re
import tempfile

from cbtest import testing
from cbtest.testing import check, equal
from cbtest.tool import Tool


def run(options, *words):
    return Tool(options)(*words, code=None)


def help_is_wrapped_and_has_examples(options):
    for command in json.loads(run(options, "help", "--json").stdout)["commands"]:
        text = run(options, "help", *command["name"].split()).stdout
        check(max(map(len, text.splitlines())) <= 80, text)
        check(f"coolbeans {command['name']}" in text.partition("Examples:")[2], text)
        if command["alias"]:
            equal(run(options, command["alias"], "--help").stdout, text, "the help of the alias")


def the_overview_fits_a_screen_and_names_every_command(options):
    overview, listed = run(options, "--help").stdout, run(options, "help", "--all").stdout
    lines = overview.splitlines()
    check(len(lines) < 24 and max(map(len, lines)) <= 80, overview)
    equal(run(options, "version").stdout, run(options, "--version").stdout, "the version")
    equal(run(options, "help").stdout, overview, "the output of help")
    commands = json.loads(run(options, "help", "--json").stdout)["commands"]
    for command in commands:
        words = r" (\S+\|)?".join(command["name"].split())
        check(re.search(rf" {words}[,|\n]", overview), f"the overview lacks {command['name']}")
        check(command["summary"] in listed, f"help --all lacks {command['name']}")
    first = [command["name"] for command in commands if command["summary"] in overview]
    equal(sorted(first), ["dashboard", "dev", "put", "status", "tubes"], "the commands to start with")
    equal(run(options, "help", "--all", "put").returncode, 2, "the exit status of --all with a name")


def typos_get_a_suggestion(options):
    for typed, hint in [("stauts", "'status'"), ("member ad", "'member add'"), ("clustr new", "'cluster new'"),
                        ("help bakup", "'backup'"), ("x" * 200, "--help"), ("\x1b[2J", r"\x1b"),
                        ("policy remove", "policy unset"), ("jobs --faild", "--failed"), ("put --dely=1", "--delay"),
                        ("--json stauts", "'status'"), ("--proxy", "usage"), ("-", "--help"), ("--", "--help")]:
        done = run(options, *typed.split())
        check(done.returncode == 2 and hint in done.stderr, f"{typed!r}: {done}")


def move_never_changes_a_member(options):
    for words in ["n2=127.0.0.1:1"], ["n2=127.0.0.1:1", "n3=127.0.0.1:2", "--delay=0"]:
        done = run(options, "move", *words, "--nodes=127.0.0.1:1", "--timeout=1s")
        check(done.returncode == 2 and "'coolbeans member move" in done.stderr, f"{words}: {done}")


def dev_refuses_an_address_that_it_cannot_use(options):
    with tempfile.TemporaryDirectory() as folder:
        for address in f"unix:{folder}/socket", "127.0.0.1:0":
            equal(run(options, "dev", "--dir", folder, "--listen", address).returncode, 2, address)
        equal(os.listdir(folder), [], "what it has stored")


if __name__ == "__main__":
    testing.main([help_is_wrapped_and_has_examples, the_overview_fits_a_screen_and_names_every_command,
                  typos_get_a_suggestion, move_never_changes_a_member, dev_refuses_an_address_that_it_cannot_use])
