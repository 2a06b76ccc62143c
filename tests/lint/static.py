#!/usr/bin/env python3
"""Runs clang-tidy, shellcheck, flake8 and `php -l` on the files created after release 0.2.0, the static analyzer on
those in src/, mypy on those in scripts/, phpcs on the Laravel package, and ESLint and TypeScript on the
dashboard's page. Older files are exempt, also if they have moved.
A C file is checked again only if it, or a header that it names, has changed since the last release.

usage: static.py BUILD_DIR [--all | FILE...] | --self-test
"""

import concurrent.futures
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/support"))
from cbtest import releases  # noqa: E402

RELEASE = releases.TABLE["0.2.0"].commit
SKIPPED = 77
CLANG_TIDY = shutil.which("clang-tidy-22")  # each version has other checks
HAS_PHPCS = shutil.which("phpcs") is not None  # Debian 13 has no package of it
PAGE = "src/ctl/dashboard/page"
NODE_TOOLS = ROOT / "tests/lint/js/node_modules/.bin"
HAS_NODE_TOOLS = (NODE_TOOLS / "tsc").exists()
ANALYZER = "clang-analyzer-*" + "".join(f",-clang-analyzer-{name}" for name in (
    "security.insecureAPI.DeprecatedOrUnsafeBufferHandling",  # asks for Annex K, which glibc does not have
    "optin.performance.Padding",  # is about speed only
    "optin.core.EnumCastOutOfRange",  # 0 means unset
    "core.FixedAddressDereference",  # reports CB_CONTAINER
    "core.NullPointerArithm", "security.ArrayBound",  # do not know that a count fits its array
    "unix.StdCLibraryFunctions"))  # reports calls that may fail with EBADF
# The analyzer does not know the builtin behind C23's va_start.
VA_START = "--extra-arg=-D__builtin_c23_va_start=__builtin_va_start"
# Older modules, and mkdocs, have no annotations.
MYPY = ("/usr/bin/python3 -m mypy --disallow-untyped-defs --ignore-missing-imports --follow-imports=silent "
        "--cache-dir=/dev/null")
# Limits the states for each function. Loops exhaust any limit, so the time grows with it; the default is 225,000.
ANALYZER_LIMIT = [f"--extra-arg={word}" for word in ("-Xclang", "-analyzer-config", "-Xclang", "max-nodes=25000")]


def git(*arguments):
    command = ["git", "-C", ROOT, "-c", "safe.directory=*", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()


def new_files():
    added = git("diff", "--find-renames=35%", "-l0", "--diff-filter=A", "--name-only", RELEASE)
    return [name for name in added + git("ls-files", "--others", "--exclude-standard") if "/corpus/" not in name]


def without_released_c(names):
    """Leaves out the C files that clang-tidy has checked for the last release, because they take most of the time."""
    same = set(git("ls-files")) - set(git("diff", "--name-only", releases.TABLE[releases.LAST].commit))
    if not {".clang-tidy", "cmake/options.cmake"} <= same:
        return names
    changed = {pathlib.Path(name).name for name in git("ls-files", "--cached", "--others", "--exclude-standard")
               if name not in same}

    def is_released(name):
        headers = re.findall(r'^#include "(?:.*/)?(.*)"', (ROOT / name).read_text(), re.M)
        return name in same and changed.isdisjoint(headers)

    return [name for name in names if not (name.endswith(".c") and is_released(name))]


def command_for(root, name, build, headers):
    """Returns the command that checks the file, or None. Headers are checked through the new files that use them."""
    if name.endswith(".c") and CLANG_TIDY:
        analyzer = [f"--checks={ANALYZER}", *ANALYZER_LIMIT, VA_START] if name.startswith("src/") else []
        return [CLANG_TIDY, "--quiet", f"--config-file={ROOT}/.clang-tidy", "-p", build, *analyzer,
                "--header-filter=" + "|".join(headers), "--extra-arg=-w", f"--extra-arg=-I{root}/src",
                f"--extra-arg=-I{root}/tests", "--extra-arg=-Wno-ignored-optimization-argument", name]
    if name.endswith(".py"):
        return [*MYPY.split(), name] if name.startswith("scripts/") else None
    if name.endswith(".php") and name.startswith("deploy/") and HAS_PHPCS:
        return ["phpcs", "-s", f"--standard={ROOT}/tests/lint/phpcs.xml", name]
    if name.endswith(".php"):
        return ["php", "-l", name]
    if name.endswith(".sh") or (root / name).read_bytes().startswith((b"#!/bin/sh", b"#!/bin/bash")):
        return ["shellcheck", "--external-sources", "--source-path=SCRIPTDIR", name]
    return None


def flake8(root, names):
    """Returns its findings. One run checks all files, because its start takes longer than a file."""
    if not names:
        return []
    done = subprocess.run(["/usr/bin/python3", "-m", "flake8", "--max-line-length=120", *names], cwd=root,
                          capture_output=True, text=True, check=False)
    return (done.stdout or done.stderr or "flake8: failed").splitlines(keepends=True) if done.returncode else []


def check_page(root, names):
    """Returns the findings in the dashboard's scripts. Types cross files, so it checks all of them or none."""
    if not HAS_NODE_TOOLS or not any(name.startswith(f"{PAGE}/") for name in names):
        return ""
    commands = ([NODE_TOOLS / "eslint", "--config", ROOT / "tests/lint/js/eslint.config.js", "--max-warnings=0", PAGE],
                [NODE_TOOLS / "tsc", "--project", PAGE])
    runs = [subprocess.run(command, cwd=root, capture_output=True, text=True, check=False) for command in commands]
    return "".join(done.stdout or done.stderr or "failed" for done in runs if done.returncode)


def check(root, names, build):
    """Returns the output for each file that has findings."""
    headers = [name for name in names if name.endswith(".h")]

    def run(name):
        command = command_for(root, name, build, headers)
        done = command and subprocess.run(command, cwd=root, capture_output=True, text=True, check=False)
        return (done.stdout or done.stderr or "failed") if done and done.returncode else ""

    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        found = {name: text for name, text in zip(names, pool.map(run, names)) if text}
    for line in flake8(root, [name for name in names if name.endswith(".py")]):
        name = line.partition(":")[0]
        found[name] = found.get(name, "") + line
    if text := check_page(root, names):
        found[PAGE] = text
    return found


def self_test():
    null = "int f(void) { int *p = 0; return *p; }\n"
    samples = {
        "src/null.c": (null, CLANG_TIDY and "NullDereference"),
        "tests/null.c": (null, None),
        "tests/same.c": ("int f(int a) { return a - a; }\n", CLANG_TIDY and "redundant-expression"),
        "tests/unused.py": ("import os\n", "F401"),
        "scripts/wrong.py": ("n: int = '1'\n", "assignment"),
        "tests/broken.php": ("<?php f(;\n", "Errors parsing"),
        "deploy/broken.php": ("<?php f(;\n", "PHPSyntax" if HAS_PHPCS else "Errors parsing"),
        "deploy/loose.php": ("<?php\n\necho 1;\n", "RequireStrictTypes" if HAS_PHPCS else None),
        "tests/unquoted": ("#!/bin/sh\nls $1\n", "SC2086"),
    }
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        for name, (text, _) in samples.items():
            (root / name).parent.mkdir(exist_ok=True)
            (root / name).write_text(text)
        commands = [{"directory": folder, "file": name, "command": f"cc -c {name}"} for name in samples]
        (root / "compile_commands.json").write_text(json.dumps(commands))
        (root / PAGE).mkdir(parents=True)
        shutil.copy(ROOT / PAGE / "tsconfig.json", root / PAGE)
        (root / PAGE / "a.js").write_text("export const f = (untyped) => (document.body.innerHTML = untyped);\n")
        found = check(root, [*samples, f"{PAGE}/a.js"], root)
    assert not HAS_NODE_TOOLS or all(word in found[PAGE] for word in ("TS7006", "no-restricted")), found.get(PAGE)
    for name, (_, expected) in samples.items():
        assert expected in found.get(name, "") if expected else name not in found, (name, found.get(name))


def main():
    if sys.argv[1:] == ["--self-test"]:
        return self_test()
    if len(sys.argv) < 2:
        return __doc__
    try:
        names = new_files() if sys.argv[2:] == ["--all"] else sys.argv[2:] or without_released_c(new_files())
    except subprocess.CalledProcessError:
        print(f"skipped: the history of this clone does not contain {RELEASE}")
        return SKIPPED
    if not CLANG_TIDY:
        print("clang-tidy-22 is missing, so C files are not checked")
    if not HAS_NODE_TOOLS:
        print("ESLint and TypeScript are missing, so the dashboard's scripts are not checked; run scripts/setup")
    if not HAS_PHPCS:
        print("phpcs is missing, so only the syntax of the Laravel package is checked")
    found = check(ROOT, names, pathlib.Path(sys.argv[1]).resolve())
    print(*found.values(), f"{len(found)} of {len(names)} new files have findings", sep="\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
