#!/usr/bin/env python3
"""Does a long run of the simulator reach what it is for?

usage: counters.py [--at-least SEEDS] JSON | --self-test

JSON is what `coolbeans-sim --json` wrote. In a run of that many seeds (1,000 unless told) every counter must be above
zero, except for the excuses and those in unreached.txt beside this file. A shorter run proves nothing and passes.

Exit status 1: a counter is not as it must be, or the list is not of its form.
"""

import argparse
import json
import pathlib
import sys

AT_LEAST = 1000
LIST = pathlib.Path(__file__).with_name("unreached.txt")


def counters_of(run):
    return {name: value for name, value in run.items() if "." in name and not name.startswith("excuse.")}


def parse_list(text):
    """Returns the names, or raises ValueError for a line of another form."""
    names = []
    for number, line in enumerate(text.splitlines(), 1):
        words, _, reason = line.partition("#")
        words = words.split()
        if words and (len(words) != 1 or not reason.strip()):
            raise ValueError(f"unreached.txt:{number}: not of the form NAME  # REASON")
        names += words
    return names


def wrong_counters(counters, rare):
    """Sentences, none when all is as it must be."""
    return ([f"{name} is listed and there is no such counter" for name in rare if name not in counters]
            + [f"{name} is zero: nothing of the run reached it" for name, value in counters.items()
               if value == 0 and name not in rare])


def check(run, text, at_least):
    try:
        rare = parse_list(text)
    except ValueError as error:
        print(error)
        return 1
    if run["seeds"] < at_least:
        print(f"counters: {run['seeds']} seeds are too few to tell; they are looked at from {at_least} on")
        return 0
    wrong = wrong_counters(counters_of(run), rare)
    for line in wrong:
        print(f"counters: {line}")
    print(f"counters: {len(wrong)} of {len(counters_of(run))} not as they must be")
    return 1 if wrong else 0


def self_test():
    run = {"seeds": 10, "a.x": 1, "a.y": 0, "excuse.z": 0}
    cases = [
        ("all as it must be", "a.y # why", 10, 0),
        ("a zero that is not listed", "", 10, 1),
        ("a run too short", "", 11, 0),
        ("listed and reached", "a.x # why\na.y # why", 10, 0),
        ("no such counter", "a.w # why\na.y # why", 10, 1),
        ("no reason", "a.y", 10, 1),
    ]
    failed = [name for name, text, at_least, wanted in cases if check(run, text, at_least) != wanted]
    print(f"self-test: {len(cases) - len(failed)} of {len(cases)} as wanted", *failed)
    return 1 if failed else 0


def main():
    if sys.argv[1:] == ["--self-test"]:
        return self_test()
    parser = argparse.ArgumentParser(usage=__doc__.split("\n\n")[1][7:])
    parser.add_argument("--at-least", type=int, default=AT_LEAST)
    parser.add_argument("json", type=pathlib.Path)
    arguments = parser.parse_args()
    return check(json.loads(arguments.json.read_text()), LIST.read_text(), arguments.at_least)


if __name__ == "__main__":
    sys.exit(main())
