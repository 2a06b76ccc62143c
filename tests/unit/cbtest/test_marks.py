"""The marks of a script's functions decide which tests CMake registers, with which labels and releases."""

import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

from cbtest import ROOT, releases, testing

PROJECT = """cmake_minimum_required(VERSION 4.4)
project(marks NONE)
enable_testing()
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY bin)
function(cb_add_test name label timeout)
  add_test(NAME ${name} COMMAND ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS ${label})
endfunction()
add_subdirectory(tests)
"""
TABLE = "1.0.0 aaaaaaa 1\n1.1.0 bbbbbbb 1\n"


def script(**marks):
    functions = "".join(f"{mark}\ndef {name}(options): pass\n" for name, mark in marks.items())
    return f'{functions}testing.main([{", ".join(marks)}])\n'


@contextlib.contextmanager
def configured(label, text, table):
    """Yields the build folder of a project with the script f/s.py, or None if CMake refuses it."""
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        files = {"CMakeLists.txt": PROJECT, "tests/releases.txt": table, "tests/system/f/s.py": text,
                 "tests/system/f/CMakeLists.txt": f"cb_system_test(s {label})\n",
                 **{f"tests/{name}/CMakeLists.txt": "" for name in "support history fuzz model lint sim".split()}}
        for name, content in files.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(content)
        shutil.copytree(ROOT / "tests/support/cbtest", root / "tests/support/cbtest")
        for name in "tests/run", "tests/hunt.txt", "tests/CMakeLists.txt", "tests/system/CMakeLists.txt":
            shutil.copy(ROOT / name, root / name)
        done = subprocess.run(["cmake", "-G", "Ninja", "-S", root, "-B", root / "build",
                               f"-DCB_PYTHON3={sys.executable}"], capture_output=True, check=False)
        yield None if done.returncode else root / "build"


def registered(label, text, table=TABLE):
    """Returns {test: (label, arguments, releases)} for the script f/s.py, or None if CMake refuses it."""
    with configured(label, text, table) as build:
        if build is None:
            return None
        listing = subprocess.check_output(["ctest", "--test-dir", build, "--show-only=json-v1", "-R", "^f_",
                                           "-FA", ".*"])
    found = {}
    for test in json.loads(listing)["tests"]:
        properties, words = {item["name"]: item["value"] for item in test["properties"]}, test["command"]
        needed = properties.get("FIXTURES_REQUIRED", [])
        found[test["name"]] = (*properties["LABELS"], words[words.index("bin") + 1:], needed)
        assert properties["ENVIRONMENT"] == [f"CBTEST_RELEASES={','.join(needed)}"], properties
    return found


class Registration(unittest.TestCase):
    MIXED = script(a="", b="@testing.e2e", c="@testing.long", d="@testing.long\n@releases.needs(releases.LAST)",
                   e='@releases.needs("1.1.0")')

    def test_each_function_runs_once_under_its_label(self):
        self.assertEqual(registered("short", self.MIXED), {
            "f_s": ("short", [f"--without={name}" for name in "becd"], []),
            "f_s_e2e": ("e2e", ["b"], []),
            "f_s_last": ("e2e", ["e"], ["1.1.0"]),
            "f_s_long": ("long", ["c"], []),
            "f_s_last_long": ("long", ["d"], ["1.1.0"])})

    def test_a_long_script_is_one_test(self):
        self.assertEqual(registered("long", self.MIXED), {"f_s": ("long", [], ["1.1.0"])})

    def test_a_new_row_changes_the_release_that_is_built(self):
        fixed, last = script(a='@releases.needs("1.1.0")'), script(a="@releases.needs(releases.LAST)")
        longer = TABLE + "1.2.0 ccccccc 2\n"
        self.assertIsNone(registered("e2e", fixed, longer))
        self.assertEqual(registered("e2e", last, longer), {"f_s_last": ("e2e", ["a"], ["1.2.0"])})

    def test_a_function_without_a_mark_runs_however_the_script_starts_it(self):
        for call in "main", "rig.run":
            text = script(a="", b="@testing.long").replace("testing.main", call)
            self.assertEqual(registered("e2e", text)["f_s"], ("e2e", ["--without=b"], []))

    def test_white_space_in_the_table_loses_no_release(self):
        found = registered("e2e", script(a='@releases.needs("1.2.0")'), TABLE + " 1.2.0\tccccccc\t10 \n")
        self.assertEqual(found, {"f_s_last": ("e2e", ["a"], ["1.2.0"])})

    def test_an_unknown_version_is_refused(self):
        self.assertIsNone(registered("e2e", script(a='@releases.needs("1.0")')))


class Running(unittest.TestCase):
    def test_a_release_without_a_mark_is_refused(self):
        with unittest.mock.patch.dict(os.environ, CBTEST_RELEASES=""), \
                unittest.mock.patch.object(releases, "_build"), self.assertRaises(testing.Failure):
            releases.programs(None, releases.LAST)

    def test_an_earlier_release_is_never_built(self):
        with unittest.mock.patch.object(releases, "_build"), self.assertRaises(testing.Failure):
            releases.programs(None, "0.1.0")

    def test_a_missing_commit_skips_before_any_function_runs(self):
        ran = []

        def first(_options):
            ran.append(first)

        @releases.needs(releases.LAST)
        def second(_options):
            ran.append(second)

        with unittest.mock.patch.dict(releases.TABLE, {releases.LAST: releases.Release("0" * 40, 1)}), \
                self.assertRaises(SystemExit) as end:
            testing.main([first, second], testing.parser("").parse_args([]))
        self.assertEqual((end.exception.code, ran), (testing.SKIPPED, []))


if __name__ == "__main__":
    unittest.main()
