"""The checks of a release, and their results. scripts/release runs this, and explains it."""

import argparse
import collections
import contextlib
import dataclasses
import fnmatch
import itertools
import json
import pathlib
import sys
import time
from collections.abc import Callable, Iterator

from checks import FAILED, NOT_RUN, OUTCOMES, PASSED, ROOT, SKIPPED, Check, Runner, locked, output_of


@dataclasses.dataclass(frozen=True)
class Result:
    outcome: str = NOT_RUN
    seconds: int = 0
    failures: int = 0  # at this commit


def ctest(preset: str, *selection: str) -> list[str]:
    return ["ctest", "--test-dir", f"build/{preset}", "--output-on-failure", "--no-tests=error", *selection]


def all_checks() -> Iterator[Check]:
    yield Check("tools/kubernetes", ["scripts/kubernetes-tools", "--guest"])
    yield Check("tools/guest", ["scripts/setup", "--guest"])
    yield Check("ci/all", ["scripts/test", "--ci"], reports="build/results/*.junit.xml")
    yield Check("tsan/all", ctest("tsan", "-j2", "--timeout", "300", "-L", "^(unit|model|short)$"), "tsan")
    yield Check("clang/simulator", ctest("clang", "-R", "^sim_(determinism|mutants)$"), "clang")
    yield Check("clang/digest", ["cmp", "build/clang/tests/sim.digest", "build/release/tests/sim.digest"])
    # Without -FA, the list would have the fixtures of other labels too.
    listing = output_of(*ctest("release", "-C", "long", "--show-only=json-v1", "-L", "^long$", "-FA", ".*"))
    for test in json.loads(listing)["tests"]:
        yield Check(f"long/{test['name']}", ctest("release", "-C", "long", "-j3"), "release", is_ctest_test=True)
    yield Check("build/image", ["tests/package/image.sh", "build/image"])
    yield Check("build/source", ["tests/package/source.sh", "build/source"])
    yield Check("build/source-debian-12", ["tests/package/source.sh", "build/source", "--debian-12"])
    yield Check("build/source-as-ubuntu", ["tests/package/source.sh", "build/source", "--as-ubuntu"])
    for name in sorted(folder.name for folder in ROOT.glob("tests/fuzz/corpus/*")):
        yield Check(f"corpus/{name}", ["scripts/fuzz_one", f"build/fuzz/fuzz/fuzz_{name}", "0", "build/corpus"], "fuzz")


def frozen_commit() -> str | None:
    """Returns None if a file differs from the commit."""
    return None if output_of("git", "status", "--porcelain") else output_of("git", "rev-parse", "HEAD").strip()


class Release:
    """Runs checks, and keeps their results in a folder of the commit."""

    def __init__(self, folder: pathlib.Path, read_commit: Callable[[], str | None]) -> None:
        self.read_commit = read_commit
        self.commit = read_commit() or sys.exit("release: some files differ from the commit; see 'git status'")
        self.folder = folder / self.commit
        self.runner = Runner()
        self.began = time.time()

    def file(self, check: Check, suffix: str) -> pathlib.Path:
        return self.folder / f"{check.name}.{suffix}"

    def result(self, check: Check) -> Result:
        path = self.file(check, "json")
        return Result(**json.loads(path.read_text())) if path.exists() else Result()

    def is_due(self, check: Check) -> bool:
        """A check that has failed in a run beside this one is not."""
        path = self.file(check, "json")
        return self.result(check).outcome != PASSED and not (path.exists() and path.stat().st_mtime > self.began)

    def run(self, checks: list[Check]) -> None:
        for name, group in itertools.groupby(checks, lambda check: check.group):
            # The checks of one group share folders and ports.
            with locked(self.folder / f"{name}.running", waits=False) as has_lock:
                due = [check for check in group if has_lock and self.is_due(check)]
                if due and due[0].is_ctest_test:
                    self.run_tests(due)
                else:
                    for check in due:
                        self.run_one(check)

    def run_tests(self, checks: list[Check]) -> None:
        log = self.folder / checks[0].group / time.strftime("%Y%m%d-%H%M%S.log")
        print(f"{time.strftime('%H:%M')} {len(checks)} tests of {checks[0].group}; see {log}", flush=True)
        self.runner.run_tests(checks, log, lambda check, outcome, seconds: self.record(check, outcome, seconds, log))

    def run_one(self, check: Check) -> None:
        print(f"{time.strftime('%H:%M')} {check.name}", flush=True)
        began, earlier, log = time.monotonic(), self.result(check), self.file(check, "log")
        if earlier.outcome == FAILED and log.exists():  # the only trace of a flaky test
            log.replace(self.file(check, f"failure-{earlier.failures}.log"))
        outcome = self.runner.run(check, log)
        self.record(check, outcome, time.monotonic() - began, log)

    def record(self, check: Check, outcome: str, seconds: float, log: pathlib.Path) -> None:
        result = Result(outcome, round(seconds), self.result(check).failures + (outcome == FAILED))
        if self.read_commit() != self.commit:
            sys.exit(f"release: the source changed during {check.name}, so its result does not count")
        self.file(check, "new").write_text(json.dumps(dataclasses.asdict(result)))
        self.file(check, "new").replace(self.file(check, "json"))
        if outcome != PASSED:
            print(f"      {check.name} {outcome}; see {log}", flush=True)

    def report(self, checks: list[Check], shows_all: bool) -> bool:
        """Returns true if all have passed."""
        groups = collections.defaultdict(list)
        print(f"\ncommit {self.commit}")
        for check in checks:
            result = self.result(check)
            groups[check.group].append(result)
            if shows_all or result.outcome == SKIPPED or result.failures > 0:
                print(f"{check.name:50} {result.outcome:8} {result.seconds:6} s",
                      f" failures at this commit: {result.failures}" * (result.failures > 0))
        print(f"\n{'checks':14}", *(f"{title:>8}" for title in (*OUTCOMES, "minutes")))
        for name, results in groups.items():
            counts = collections.Counter(result.outcome for result in results)
            minutes = sum(result.seconds for result in results) / 60
            print(f"{name:14}", *(f"{counts[outcome]:8}" for outcome in OUTCOMES), f"{minutes:8.0f}")
        return all(result.outcome == PASSED for results in groups.values() for result in results)


def main(arguments: list[str], known: list[Check], release: Release) -> int:
    parser = argparse.ArgumentParser(prog="scripts/release", add_help=False)
    parser.add_argument("--list", action="store_true")
    parser.add_argument("patterns", nargs="*", metavar="PATTERN")
    options = parser.parse_args(arguments)
    for pattern in options.patterns:
        if not any(fnmatch.fnmatchcase(check.name, pattern) for check in known):
            parser.error(f"no check matches {pattern}; --list shows their names")
    chosen = [check for check in known if any(fnmatch.fnmatchcase(check.name, p) for p in options.patterns or ["*"])]
    with contextlib.suppress(KeyboardInterrupt):
        release.run([] if options.list else chosen)
    return 0 if release.report(chosen, options.list) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:], list(all_checks()), Release(ROOT / "build/checks", frozen_commit)))
