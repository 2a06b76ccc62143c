"""The checks of a release, and their results. scripts/release runs this, and explains it."""

import argparse
import collections
import contextlib
import dataclasses
import fcntl
import fnmatch
import json
import os
import pathlib
import signal
import subprocess
import sys
import time
import xml.etree.ElementTree
from collections.abc import Iterator

import summary

ROOT = pathlib.Path(__file__).resolve().parents[1]
PASSED, FAILED, SKIPPED, NOT_RUN = OUTCOMES = "passed", "failed", "skipped", "not run"
EXIT_SKIPPED = 77
SEED_BATCHES, BATCH_SEEDS, FUZZ_SECONDS = 10, 1000, 600


@dataclasses.dataclass(frozen=True)
class Check:
    name: str  # GROUP/NAME
    command: list[str]
    preset: str | None = None  # that it needs built


@dataclasses.dataclass(frozen=True)
class Result:
    outcome: str = NOT_RUN
    seconds: int = 0
    commit: str = ""


def output_of(*command: str) -> str:
    return subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout


def ctest(preset: str, *selection: str) -> list[str]:
    return ["ctest", "--test-dir", f"build/{preset}", "--output-on-failure", "--no-tests=error", *selection]


def all_checks() -> Iterator[Check]:
    yield Check("ci/all", ["scripts/test", "--ci"])
    threaded = ctest("tsan", "-j2", "--timeout", "300", "-L", "^(unit|model|short)$", "-LE", "^long$")
    yield Check("tsan/all", threaded, "tsan")
    # Without -FA, the list would have the fixtures of other labels too.
    for test in json.loads(output_of(*ctest("release", "--show-only=json-v1", "-L", "^long$", "-FA", ".*")))["tests"]:
        yield Check(f"long/{test['name']}", ctest("release", "-R", f"^{test['name']}$"), "release")
    yield Check("build/image", ["tests/package/image.sh", "build/image"])
    yield Check("build/source", ["tests/package/source.sh", "build/source"])
    yield Check("build/source-as-ubuntu", ["tests/package/source.sh", "build/source", "--as-ubuntu"])
    for batch in range(SEED_BATCHES):
        yield Check(f"seeds/{batch}", ["scripts/sim", "--count", str(BATCH_SEEDS)], "release")
    for rig in "sim", "chaos":
        for line in output_of(f"scripts/{rig}", "mutants", "--list").splitlines():
            name = line.split()[0]
            # The other checks show that the product passes without a mutant.
            yield Check(f"{rig}-mutants/{name}", [f"scripts/{rig}", "mutants", "--sane", "0", name])
    for source in sorted(ROOT.glob("tests/fuzz/fuzz_*.c")):
        command = ["scripts/fuzz_one", f"build/fuzz/fuzz/{source.stem}", str(FUZZ_SECONDS), "build/checks/fuzz"]
        yield Check(f"fuzz/{source.stem.removeprefix('fuzz_')}", command, "fuzz")


@contextlib.contextmanager
def locked(path: pathlib.Path, waits: bool = True) -> Iterator[bool]:
    """Yields whether it has the lock."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("w") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | (0 if waits else fcntl.LOCK_NB))
            has_lock = True
        except BlockingIOError:
            has_lock = False
        yield has_lock


class Checks:
    """Runs checks, and keeps their results in a folder."""

    def __init__(self, folder: pathlib.Path, commit: str) -> None:
        self.folder, self.commit = folder, commit
        self.built: set[str] = set()
        self.began = time.time()

    def file(self, check: Check, suffix: str) -> pathlib.Path:
        return self.folder / f"{check.name}.{suffix}"

    def result(self, check: Check) -> Result:
        path = self.file(check, "json")
        return Result(**json.loads(path.read_text())) if path.exists() else Result()

    def forget(self, check: Check) -> None:
        self.file(check, "json").unlink(missing_ok=True)

    def is_due(self, check: Check) -> bool:
        """A check that has failed in a run beside this one is not."""
        path = self.file(check, "json")
        return self.result(check).outcome != PASSED and not (path.exists() and path.stat().st_mtime > self.began)

    def execute(self, check: Check, command: list[str]) -> int:
        with self.file(check, "log").open("a") as log:
            print("$", *command, file=log, flush=True)
            with subprocess.Popen(command, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                  process_group=0) as process:
                try:
                    return process.wait()
                except KeyboardInterrupt:
                    os.killpg(process.pid, signal.SIGTERM)
                    process.wait()
                    raise

    def build(self, check: Check) -> bool:
        if check.preset is None or check.preset in self.built:
            return True
        with locked(self.folder / f"{check.preset}.lock"):
            for command in ["--preset", check.preset, "-DCB_TESTS=ON"], ["--build", "--preset", check.preset]:
                if self.execute(check, ["cmake", *command]) != 0:
                    return False
        self.built.add(check.preset)
        return True

    def outcome(self, check: Check) -> str:
        if check.command[0] != "ctest":
            return {0: PASSED, EXIT_SKIPPED: SKIPPED}.get(self.execute(check, check.command), FAILED)
        report = self.file(check, "xml")  # ctest exits with 0 after a skip
        if self.execute(check, [*check.command, "--output-junit", str(report)]) != 0:
            return FAILED
        cases = xml.etree.ElementTree.parse(report).iter("testcase")
        return PASSED if all(summary.outcome(case) == PASSED for case in cases) else SKIPPED

    def run(self, checks: list[Check]) -> None:
        for check in checks:
            # The checks of one group share folders and ports, except the fuzzers.
            lock = check.name if check.preset == "fuzz" else check.name.partition("/")[0]
            with locked(self.folder / f"{lock}.running", waits=False) as has_lock:
                if has_lock and self.is_due(check):
                    self.run_one(check)

    def run_one(self, check: Check) -> None:
        self.file(check, "log").parent.mkdir(exist_ok=True)
        self.file(check, "log").write_text("")
        print(f"{time.strftime('%H:%M')} {check.name}", flush=True)
        is_built = self.build(check)
        began = time.monotonic()
        outcome = self.outcome(check) if is_built else FAILED
        result = Result(outcome, round(time.monotonic() - began), self.commit)
        self.file(check, "new").write_text(json.dumps(dataclasses.asdict(result)))
        self.file(check, "new").replace(self.file(check, "json"))
        if outcome != PASSED:
            print(f"      {outcome}; see {self.file(check, 'log')}", flush=True)

    def report(self, checks: list[Check], shows_all: bool) -> bool:
        """Returns true if all have passed."""
        groups = collections.defaultdict(list)
        print()
        for check in checks:
            result = self.result(check)
            groups[check.name.partition("/")[0]].append(result)
            if shows_all or result.outcome in (FAILED, SKIPPED):
                print(f"{check.name:50} {result.outcome:8} {result.seconds:6} s  {result.commit}")
        print(f"\n{'checks':14}", *(f"{outcome:>8}" for outcome in OUTCOMES), " minutes  commits")
        for name, results in groups.items():
            counts = collections.Counter(result.outcome for result in results)
            minutes = sum(result.seconds for result in results) / 60
            commits = sorted({result.commit for result in results} - {""})
            print(f"{name:14}", *(f"{counts[outcome]:8}" for outcome in OUTCOMES), f"{minutes:8.0f} ", *commits)
        return all(result.outcome == PASSED for results in groups.values() for result in results)


def main(arguments: list[str], known: list[Check], checks: Checks) -> int:
    parser = argparse.ArgumentParser(prog="scripts/release", add_help=False)
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--again", action="store_true")
    mode.add_argument("--list", action="store_true")
    parser.add_argument("patterns", nargs="*", metavar="PATTERN")
    options = parser.parse_args(arguments)
    if options.again and not options.patterns:
        parser.error("--again needs a pattern; '*' matches all checks")
    for pattern in options.patterns:
        if not any(fnmatch.fnmatchcase(check.name, pattern) for check in known):
            parser.error(f"no check matches {pattern}; --list shows their names")
    chosen = [check for check in known if any(fnmatch.fnmatchcase(check.name, p) for p in options.patterns or ["*"])]
    for check in chosen if options.again else []:
        checks.forget(check)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with contextlib.suppress(KeyboardInterrupt):
        checks.run([] if options.list else chosen)
    return 0 if checks.report(chosen, options.list) else 1


if __name__ == "__main__":
    head = output_of("git", "describe", "--always", "--dirty", "--exclude=*").strip()
    sys.exit(main(sys.argv[1:], list(all_checks()), Checks(ROOT / "build/checks", head)))
