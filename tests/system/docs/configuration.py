#!/usr/bin/env python3
"""The tables of docs/CONFIGURATION.md list the daemons' options as they are now. --update rewrites them.

They are generated from --help, which the daemons print from the same tables that they parse options with.
"""

import difflib
import re
import subprocess

from cbtest import ROOT, testing

PAGE = ROOT / "docs/CONFIGURATION.md"
TABLE = re.compile(r"(<!-- generated from (\S+) --help.*-->\n\n)(?:\|.*\n)*")
OPTION = re.compile(r"^ {2,6}(?:(-\w), )?--([\w-]+)(?: (\S+))?((?:.*)(?:\n {8,}.*)*)", re.M)
FLAGS_ONLY = {"config", "check-config", "version", "help"}  # deploy/manual/check.sh tests this list


def row(short, name, value, text):
    text = " ".join(text.split())
    reloads = " (reloadable)" in text
    text = re.sub(r"[|*<]", r"\\\g<0>", text.replace(" (reloadable)", ""))
    text = re.sub(r"(?<![\w'])--[a-z][a-z-]*|\$[A-Z_]+", r"`\g<0>`", re.sub(r"'(coolbeans [^']*)'", r"`\1`", text))
    default = re.search(r" \((?:default:? ([^()]*)|(required[^()]*))\)$", text)
    meaning = text[:default.start()] if default else text
    key = f"`{name} = {value or 'yes'}`".replace("|", r"\|") + (f" (`{short}`)" if short else "")
    return f"| {key} | {default[1] or default[2] if default else ''} | {'yes' if reloads else ''} | {meaning} |\n"


def table(program):
    printed = subprocess.run([program, "--help"], capture_output=True, text=True, check=True).stdout
    options = OPTION.findall(printed)
    testing.equal(len(options), len(re.findall(r"^ {2,6}(-\w, )?--", printed, re.M)), "options that were parsed")
    rows = [row(*option) for option in options if option[1] not in FLAGS_ONLY]
    return "| key | default | reload | meaning |\n|---|---|---|---|\n" + "".join(rows)


def the_tables_are_current(options):
    old = PAGE.read_text()
    new, count = TABLE.subn(lambda match: match[1] + table(options.bin / match[2]), old)
    testing.equal(count, 2, "generated tables")
    if options.update:
        PAGE.write_text(new)
        return
    changes = "".join(difflib.unified_diff(old.splitlines(True), new.splitlines(True), n=0))
    fix = "tests/run tests/system/docs/configuration.py --update"
    testing.check(not changes, f"{PAGE.name} is stale; run {fix}\n{changes}")


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--update", action="store_true", help="rewrite the tables")
    testing.main([the_tables_are_current], testing.parse(parser))
