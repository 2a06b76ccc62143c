"""The checks of a release, and the tracked files on which the result of each depends."""

import collections
import dataclasses
import fnmatch
import functools
import json
import os
import pathlib
import re
from collections.abc import Iterator
from typing import Any

from checks import ROOT, SLOTS, Check, output_of

Paths = tuple[str, ...]

# The scripts that only choose checks are left out. A check's commands and the list of its inputs are in its key.
PRODUCT = ("src", "proto", "cmake", "deploy", "scripts", "CMakeLists.txt", "CMakePresets.json", "LICENSE",
           ".gitattributes", ".gitignore", ":!scripts/check_table.py", ":!scripts/release*", ":!scripts/hunt*")
MANUAL = ("docs", "README.md")
SUPPORT = ("tests/CMakeLists.txt", "tests/releases.txt", "tests/run", "tests/support", "tests/history")
DAEMON_SUPPORT = ("tests/system/CMakeLists.txt", "tests/system/resources/slow_disk.c", "tests/system/laravel/app.php",
                  "tests/system/resources/CMakeLists.txt", "docs/read_backup.py")
NODE_CLIENTS = "tests/system/protocol/clients/node"
LINKS = ("tests/lint/links.py", "tests/lint/lintlib.py")
MACHINES = ("tests/package/lib.sh", "tests/package/machine.sh")

# A test of ctest depends on PRODUCT, SUPPORT, its folder, the paths that its script names (see `named_by`), and each
# row here that matches FOLDER/TEST. A test that matches no row depends on the whole tree.
ALSO_READS: dict[str, Paths] = {
    "tests/unit/*": ("tests/model", "tests/sim"),
    "tests/unit/cbtest_marks": ("tests/system/CMakeLists.txt",),
    "tests/model/*": (),
    "tests/sim/*": ("tests/model",),
    "tests/sim/sim_tool_ledger": ("tests/lint/lintlib.py",),
    "tests/differential/*": DAEMON_SUPPORT,
    "tests/chaos/*": (*DAEMON_SUPPORT, NODE_CLIENTS),
    "tests/system/*": DAEMON_SUPPORT,
    "tests/system/docs/docs_on_hosts_*": (*MANUAL, *MACHINES),
    "tests/system/docs/docs_built_site": MANUAL,
    "tests/system/docs/docs_installed": (*MANUAL, *LINKS),
    "tests/system/upgrade/upgrade_old_scripts_*": ("tests/system/docs/parse_command.c",
                                                   "tests/system/docs/CMakeLists.txt"),
    "tests/package/*": (),
    "tests/package/package_*": (*MANUAL, NODE_CLIENTS, *LINKS),
    "tests/package/package_tarball": ("tests/system/upgrade/stored*",),
    "tests/guest/*": (*MANUAL, *DAEMON_SUPPORT, *MACHINES, "tests/package/image.sh"),
    "tests/guest/guest_kubernetes": ("tests/system/kubernetes",),
}
IMAGE = (*PRODUCT, *SUPPORT, *MANUAL, "tests/package/image.*", "tests/system/jobs/browser.py")
FROM_SOURCE = (*PRODUCT, *SUPPORT, *MACHINES, "tests/package/source.sh", "docs/operations/other-installations.md")
# The tests that scripts/test runs. It also lints all other files, but CI repeats that after every commit.
QUICK_TESTS = ("tests/lint", "tests/unit", "tests/model", "tests/sim", "tests/skips.txt", *DAEMON_SUPPORT,
               *(f"tests/system/{name}.py" for name in ("protocol/smoke", "protocol/process", "jobs/commands",
                                                        "restart/restart", "namespaces/caps")),
               *(f"tests/system/{name}/CMakeLists.txt" for name in ("protocol", "jobs", "restart", "namespaces")))
FUZZERS = (*PRODUCT, *SUPPORT, "tests/fuzz", "tests/unit/proxy/protocol/transcript.*")

IDLE = ("chrt", "--idle", "0")  # for a build, which then uses the time that waiting tests leave
TIMEOUT_SHARE = 0.1  # of its timeout, that a test is assumed to take until it has a result


def build(preset: str, is_idle: bool = True) -> Check:
    script = f"cmake --preset {preset} && cmake --build --preset {preset}"
    command = ("flock", f"build/{preset}.lock", "sh", "-c", script)
    if is_idle:
        return Check(f"preset/{preset}", (*IDLE, *command), locks=frozenset({"compiler"}))
    return Check(f"preset/{preset}", command, slots=2)


RELEASE = build("release", is_idle=False)  # nearly all checks wait for it


def ctest(preset: str, *selection: str) -> tuple[str, ...]:
    return ("ctest", "--test-dir", f"build/{preset}", "--output-on-failure", "--no-tests=error", *selection)


@functools.cache
def named_by(script: pathlib.Path) -> frozenset[str]:
    """Returns the pages and tests whose paths are in the script, or in a module of its folder that it imports."""
    scripts, names = [script], set()
    for path in scripts:
        text = path.read_text()
        names |= {*re.findall(r"\b(?:docs|tests)/[\w./-]*\w", text), *re.findall(r"\w[\w/-]*\.md\b", text)}
        modules = {path.with_name(f"{name}.py") for name in re.findall(r"^ *(?:from|import) (\w+)", text, re.M)}
        scripts += [module for module in modules if module.exists() and module not in scripts]
    return frozenset(path for name in names for path in (name, f"docs/{name}") if (ROOT / path).exists())


@dataclasses.dataclass
class Test:
    """A test of ctest."""
    name: str
    folder: str  # such as tests/unit or tests/system/jobs
    command: list[str]
    properties: dict[str, Any]

    def inputs(self) -> Paths:
        rows = [paths for row, paths in ALSO_READS.items() if fnmatch.fnmatch(f"{self.folder}/{self.name}", row)]
        if not rows:
            return (".",)
        # The folder tests/system itself only builds the earlier releases.
        own = [] if self.folder == "tests/system" else [self.folder]
        named = (named_by(pathlib.Path(word)) for word in self.command if word.endswith((".py", ".sh")))
        return tuple(sorted({*PRODUCT, *SUPPORT, *own}.union(*rows, *named)))

    def slots(self) -> int:
        # The queue keeps free slots for its next check. To wait for more than half of them would leave a core idle.
        return SLOTS if self.properties.get("RUN_SERIAL") else min(self.properties.get("PROCESSORS", 1), SLOTS // 2)


def tests_of(preset: str, *selection: str) -> Iterator[Test]:
    for test in json.loads(output_of(*ctest(preset, "--show-only=json-v1", *selection)))["tests"]:
        properties = {item["name"]: item["value"] for item in test["properties"]}
        parts = os.path.relpath(properties["WORKING_DIRECTORY"], ROOT / "build" / preset).split("/")
        folder = "/".join(parts[:3 if "system" in parts else 2])
        yield Test(test["name"], folder, test.get("command", []), properties)


KUBERNETES = Check("tools/kubernetes", ("scripts/kubernetes-tools", "--guest"), PRODUCT)
GUEST = Check("tools/guest", ("scripts/setup", "--guest"), PRODUCT)
TOOLS = {"tests/guest": (KUBERNETES, GUEST), "tests/system/kubernetes": (KUBERNETES,), "tests/package": (GUEST,)}


def long_tests() -> list[Check]:
    tests = {test.name: test for test in tests_of("release", "-C", "long", "-L", "^long$")}  # with their fixtures

    def check_of(test: Test) -> Check:
        fixtures = (check_of(tests[name]) for name in test.properties.get("DEPENDS", []))
        check = Check(f"long/{test.name}", ctest("release", "-C", "long", "-R", f"^{test.name}$", "-FA", ".*"),
                      test.inputs(), (RELEASE, *TOOLS.get(test.folder, ()), *fixtures),
                      TIMEOUT_SHARE * test.properties["TIMEOUT"], test.slots(),
                      frozenset(test.properties.get("RESOURCE_LOCK", [])))
        if test.name.startswith("release_"):  # a build, which runs alone in CI only to be done sooner
            return dataclasses.replace(check, slots=1, locks=frozenset({"releases"}))
        return check

    return [check_of(test) for test in tests.values() if "long" in test.properties["LABELS"]]


def with_thread_sanitizer() -> Iterator[Check]:
    labels, folders = ("-L", "^(unit|model|short)$"), collections.defaultdict(list)
    for test in tests_of("tsan", *labels):
        folders[test.folder].append(test)
    for folder, tests in folders.items():
        names = "|".join(test.name for test in tests)
        inputs = tuple(sorted({"tests/tsan.supp"}.union(*(test.inputs() for test in tests))))
        yield Check(f"tsan/{folder.rpartition('/')[2]}", ctest("tsan", "-j2", "--timeout", "300", "-R", f"^({names})$"),
                    (".",) if "." in inputs else inputs, (build("tsan"),), 5 * len(tests),
                    max(2, *(test.slots() for test in tests)))


def all_checks() -> Iterator[Check]:
    yield from (KUBERNETES, GUEST)
    yield Check("ci/all", ("env", "ASAN_OPTIONS=detect_stack_use_after_return=1", "scripts/test", "--ci"), seconds=900,
                slots=SLOTS, reports="build/results/*.junit.xml")
    yield from with_thread_sanitizer()

    simulator = (*PRODUCT, *SUPPORT, "tests/sim", "tests/model")
    clang = Check("clang/simulator", ctest("clang", "-R", "^sim_(determinism|mutants)$"), simulator,
                  (build("clang"),), 300, 2)
    gcc = Check("gcc/simulator", ctest("release", "-R", "^sim_determinism$"), simulator, (RELEASE,))
    yield clang
    yield Check("clang/digest", ("cmp", "build/clang/tests/sim.digest", "build/release/tests/sim.digest"), simulator,
                (clang, gcc))

    yield from long_tests()

    yield Check("build/image", ("tests/package/image.sh", "build/image"), IMAGE, (GUEST,), 600, 2)
    for name, option, inputs in (("", (), QUICK_TESTS), ("-debian-12", ("--debian-12",), QUICK_TESTS),
                                 ("-as-ubuntu", ("--as-ubuntu",), ())):
        yield Check(f"build/source{name}", ("tests/package/source.sh", "build/source", *option),
                    (*FROM_SOURCE, *inputs), (GUEST,), 900, 2, frozenset({"source"}))
    for name in sorted(folder.name for folder in ROOT.glob("tests/fuzz/corpus/*")):
        yield Check(f"corpus/{name}", ("scripts/fuzz_one", f"build/fuzz/fuzz/fuzz_{name}", "0", "build/corpus"),
                    FUZZERS, (build("fuzz"),))
