#!/usr/bin/env python3
"""Checks that every mutant still applies and compiles. Otherwise only a hunt would notice that a change has broken one.

usage: [CB_BUILD_DIR=DIR] mutants.py [ROOT] | --self-test

It checks the syntax of each patched source file, and of a patched header's own, with the compile commands of DIR.
"""

import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import tempfile

import lintlib


def error_of(words, folder):
    done = subprocess.run(words, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    return " ".join(done.stdout.split())[:500] if done.returncode else None


def compile_commands(root):
    """Returns {a source file: (the folder, the words that check a file's syntax)}. Mutants may cause warnings."""
    build = root / os.environ.get("CB_BUILD_DIR", "")
    found = {}
    for entry in json.loads(path.read_text()) if (path := build / "compile_commands.json").exists() else []:
        words = [word for word in shlex.split(entry["command"]) if word != "-Werror"]
        found[(root / entry["file"]).resolve()] = (
            build / entry["directory"],
            [*words[:words.index("-o")], "-fsyntax-only", "-Werror=implicit-function-declaration"])
    return found


def problem(root, patch, commands, copy):
    """Returns why the mutant cannot be built, or None. Like the mutants' runners, it accepts an offset and fuzz."""
    names = re.findall(r"^\+\+\+ b/(\S+)", patch.read_text(), re.M)
    sources = {pathlib.Path(name).with_suffix(".c") for name in names}
    for name in {*names, *map(str, sources)}:
        if (root / name).exists():
            (copy / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(root / name, copy / name)
    if error := error_of(["patch", "-p1", "--force", "--silent", "-i", patch], copy):
        return error
    for source in sorted(sources):
        folder, words = commands.get((root / source).resolve(), (None, None))
        error = words and error_of([*words, "-iquote", copy / "src", copy / source], folder)
        # A partial build can lack a generated header.
        if error and not error_of([*words, root / source], folder):
            return error
    return None


def check(root):
    patches = sorted(root.glob("tests/**/mutants/*.patch"))
    commands, found = compile_commands(root), []
    for patch in patches:
        with tempfile.TemporaryDirectory() as copy:
            if (why := problem(root, patch, commands, pathlib.Path(copy))) is not None:
                found.append(f"{patch.relative_to(root)}: rewrite it for the current code: {why}")
    return found if patches else ["there is no mutant in tests"]


PATCH = "# breaks: a rule\n--- a/src/a.c\n+++ b/src/a.c\n@@ -1,3 +1,3 @@\n one\n-two\n+wrong\n three\n"
STALE = PATCH.replace("-two", "-former")
GOOD = {"src/a.c": "a line that moves the others\none\ntwo\nthree\n", "tests/sim/mutants/a.patch": PATCH}
COMPILED = {"src/b.c": "int b(void) { return 1; }\n",
            "compile_commands.json": '[{"directory": ".", "file": "src/b.c", "command": "cc -o b.o -c src/b.c"}]',
            "tests/sim/mutants/b.patch": "--- a/src/b.c\n+++ b/src/b.c\n@@ -1 +1 @@\n"
                                         "-int b(void) { return 1; }\n+int b(void) { return renamed(); }\n"}
BAD = [
    ("a mutant that does not compile", COMPILED, "renamed"),
    ("a source that does not compile either", {**COMPILED, "src/b.c": "#error\n" + COMPILED["src/b.c"]}, None),
    ("changed code", {"src/a.c": "one\n2\nthree\n"}, "tests/sim/mutants/a.patch"),
    ("code that has the fault already", {"src/a.c": "one\nwrong\nthree\n"}, "tests/sim/mutants/a.patch"),
    ("a moved file", {"tests/sim/mutants/b.patch": PATCH.replace("a.c", "gone.c")}, "b.patch"),
    ("a patch without a diff", {"tests/sim/mutants/b.patch": "# breaks: a rule\n"}, "b.patch"),
    ("a mutant of the chaos rig", {"tests/chaos/mutants/b.patch": STALE}, "chaos/mutants/b.patch"),
    ("a mutant of a unit test", {"tests/unit/ctl/cmd/work/mutants/b.patch": STALE}, "work/mutants/b.patch"),
]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
