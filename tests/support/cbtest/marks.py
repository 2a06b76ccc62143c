"""Reads the marks of the test functions in scripts, without running them.

    tests/run -m cbtest.marks SCRIPT...

Prints CMake code for tests/system/CMakeLists.txt. The marks are @testing.long, @testing.e2e and @releases.needs(...).
"""

import ast
import pathlib
import sys
from collections.abc import Iterator

from cbtest import releases


def _part(function: ast.FunctionDef) -> str | None:
    """Returns the part of the script's tests that runs the function, or None if it has no mark."""
    marks = {ast.unparse(getattr(mark, "func", mark)).rpartition(".")[2]: mark for mark in function.decorator_list}
    if isinstance(needs := marks.get("needs"), ast.Call):
        if [ast.unparse(argument) for argument in needs.args] not in (["releases.LAST"], [repr(releases.LAST)]):
            raise ValueError(f"line {needs.lineno}: a test may run only the last release, {releases.LAST}")
        return "last_long" if "long" in marks else "last"
    return next((label for label in ("long", "e2e") if label in marks), None)


def marked(module: ast.Module) -> dict[str, str]:
    return {node.name: part for node in module.body if isinstance(node, ast.FunctionDef) and (part := _part(node))}


def listed(module: ast.Module) -> list[str]:
    """Returns the source text of each test that the script passes to testing.main or lab.main."""
    lists = [node.args[0] for node in ast.walk(module)
             if isinstance(node, ast.Call) and node.args and ast.unparse(node.func) in ("testing.main", "lab.main")]
    return [ast.unparse(item) for tests in lists for item in getattr(tests, "elts", [tests])]


def as_cmake(script: pathlib.Path) -> Iterator[str]:
    module = ast.parse(script.read_text())
    functions, tests = marked(module), listed(module)
    yield f'set("{script}/marked" {" ".join(functions)})'
    # A script that starts its tests in another way has no list, and may have any functions.
    yield f'set("{script}/has_unmarked" {not tests or not functions.keys() >= set(tests)})'
    for name, part in functions.items():
        yield f'set("{script}/{name}" {part})'


if __name__ == "__main__":
    for path in sys.argv[1:]:
        try:
            print(*as_cmake(pathlib.Path(path)), sep="\n")
        except (SyntaxError, ValueError) as error:
            sys.exit(f"{path}: {error}")
