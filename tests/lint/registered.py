"""Each function that a system test passes to testing.main runs in some test of ctest.

A new script is easily left out, and so is a new function of a script whose tests all name their functions.

usage: registered.py BUILD_DIR
"""

import ast
import json
import pathlib
import subprocess
import sys

from cbtest import marks

SYSTEM = pathlib.Path(__file__).resolve().parents[1] / "system"
BY_HAND = {SYSTEM / "jobs/console.py"}


def functions_of(script):
    tree = ast.parse(script.read_text())
    return set(marks.listed(tree)) & {node.name for node in tree.body if isinstance(node, ast.FunctionDef)}


def is_test(script):
    """Also true of a script that computes its list of functions."""
    text = script.read_text()
    return '__name__ == "__main__"' in text and bool(marks.listed(ast.parse(text)))


def main(build):
    listing = subprocess.check_output(
        ["ctest", "--test-dir", f"{build}/tests/system", "-C", "long", "--show-only=json-v1"])
    commands = [set(test["command"]) for test in json.loads(listing)["tests"]]
    findings = []
    for script in sorted(set(SYSTEM.glob("*/*.py")) - BY_HAND):
        if is_test(script) and not any(str(script) in words for words in commands):
            findings.append(f"{script}: no test in its CMakeLists.txt runs it")
            continue
        left = functions = functions_of(script)
        for words in commands:
            if str(script) in words:
                left = left - (functions & words or {name for name in functions if f"--without={name}" not in words})
        findings += [f"{script}: no test in its CMakeLists.txt runs {name}" for name in sorted(left)]
    return "\n".join(findings) or 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]) if len(sys.argv) == 2 else __doc__)
