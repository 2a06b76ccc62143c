"""Reads the marks of the test functions in scripts, without running them.

    tests/run -m cbtest.marks SCRIPT...

Prints CMake code for tests/system/CMakeLists.txt. The marks are @testing.long, @testing.e2e and @releases.needs(...).
"""

import ast
import dataclasses
import pathlib
import sys
from collections.abc import Iterator

from cbtest import releases

LABELS = ("short", "e2e", "long")  # a function gets the last one that its script or one of its marks has


@dataclasses.dataclass(frozen=True)
class Marks:
    label: str
    versions: tuple[str, ...]


def _versions(argument: ast.expr, module: ast.Module) -> Iterator[str]:
    """Resolves a version, releases.LAST, a tuple of those, or a constant of the script that is one of those."""
    constants = {ast.unparse(node.targets[0]): node.value for node in module.body if isinstance(node, ast.Assign)}
    match argument:
        case ast.Constant(str(version)) if version in releases.TABLE:
            yield version
        case ast.Attribute(ast.Name("releases"), "LAST"):
            yield releases.LAST
        case ast.Starred(value):
            yield from _versions(value, module)
        case ast.Tuple(items):
            yield from (version for item in items for version in _versions(item, module))
        case ast.Name(name) if name in constants:
            yield from _versions(constants[name], module)
        case _:
            raise ValueError(f"line {argument.lineno}: {ast.unparse(argument)} is not a version of tests/releases.txt")


def _marks(function: ast.FunctionDef, module: ast.Module) -> Marks | None:
    labels: list[str] = []
    versions: list[str] = []
    for mark in function.decorator_list:
        name = ast.unparse(getattr(mark, "func", mark)).rpartition(".")[2]
        if name in LABELS:
            labels.append(name)
        elif name == "needs" and isinstance(mark, ast.Call):
            versions += [version for argument in mark.args for version in _versions(argument, module)]
    # CI has time to build only the last release, and only beside the tests without sanitizers.
    labels += ["e2e" if version == releases.LAST else "long" for version in versions]
    return Marks(max(labels, key=LABELS.index), tuple(versions)) if labels else None


def marked(module: ast.Module) -> dict[str, Marks]:
    return {node.name: marks for node in module.body
            if isinstance(node, ast.FunctionDef) and (marks := _marks(node, module))}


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
    for name, marks in functions.items():
        yield f'set("{script}/{name}" {marks.label} {" ".join(marks.versions)})'


if __name__ == "__main__":
    for path in sys.argv[1:]:
        try:
            print(*as_cmake(pathlib.Path(path)), sep="\n")
        except (SyntaxError, ValueError) as error:
            sys.exit(f"{path}: {error}")
