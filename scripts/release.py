"""Runs the checks that have no result for their inputs, and prints the table. scripts/release explains it."""

import argparse
import collections
import contextlib
import fnmatch
import math
import pathlib
import sys
import time
import xml.etree.ElementTree

from cbtest import CACHE

from check_results import Results, source_of
from check_table import all_checks
from checks import EXIT_SKIPPED, FAILED, NOT_RUN, OUTCOMES, PASSED, ROOT, SKIPPED, Check, Queue, locked, with_needs


def run(checks: list[Check], results: Results, source: object, minutes: float) -> None:
    began: dict[Check, float] = {}

    def check_source() -> None:
        if source_of(results.root) != source:
            sys.exit("release: the clone has changed, so the running checks do not count; run this command again")

    def begin(check: Check) -> pathlib.Path:
        print(f"{time.strftime('%H:%M')} {check.name}", flush=True)
        began[check] = time.monotonic()
        return results.file(check, "log")

    def end(check: Check, outcome: str, seconds: float) -> None:
        check_source()
        del began[check]
        log = results.add(check, outcome, seconds)
        if outcome != PASSED:
            print(f"      {check.name} {outcome}; see {log}", flush=True)

    check_source()
    for check in checks:
        if results.get(check).outcome == PASSED:  # it must not stand in for a repetition that does not end
            results.add(check, NOT_RUN, results.get(check).seconds)
        if results.cost(check) >= 60 * minutes:
            print(f"      {check.name} needs about {results.cost(check) / 60:.0f} minutes", flush=True)
    with contextlib.suppress(KeyboardInterrupt):
        Queue(begin, end).run(checks, results.cost, 60 * minutes)
    # With too low an estimate, every run with a time limit would start the same check in vain.
    for check, start in began.items():
        if results.get(check).outcome == NOT_RUN and (seconds := time.monotonic() - start) > results.cost(check):
            results.add(check, NOT_RUN, 2 * seconds)


def report(checks: list[Check], results: Results, shows_all: bool) -> int:
    """Returns the exit status."""
    groups = collections.defaultdict(list)
    builds = [need for need in dict.fromkeys(with_needs(checks)) if need not in checks and results.get(need).failures]
    for check in *builds, *checks:
        result = results.get(check)
        groups[check.group].append(result)
        line = f"{check.name:50} {result.outcome:8} {result.seconds:6} s"
        if result.failures > 0:
            when = "after a retry, " * (result.outcome == PASSED)
            print(f"{line}  {when}see {results.file(check, f'failure-{result.failures}.log')}")
        elif shows_all or result.outcome == SKIPPED:
            print(line)
    print(f"\n{'checks':14}", *(f"{title:>8}" for title in (*OUTCOMES, "minutes")))
    for name, group in groups.items():
        counts = collections.Counter(result.outcome for result in group)
        minutes = sum(result.seconds for result in group) / 60
        print(f"{name:14}", *(f"{counts[outcome]:8}" for outcome in OUTCOMES), f"{minutes:8.0f}")
    outcomes = {results.get(check).outcome for check in checks}
    if outcomes & {FAILED, NOT_RUN}:
        return 1
    return EXIT_SKIPPED if SKIPPED in outcomes else 0


def due_of(chosen: list[Check], known: list[Check], results: Results, outcomes: tuple[str, ...]) -> list[Check]:
    """Leaves out a check that would repeat a failed one as its need, unless failures are due too."""
    kept = {check.name for check in known if FAILED not in outcomes and results.get(check).outcome == FAILED}
    return [check for check in chosen if results.get(check).outcome in outcomes
            and not kept & {need.name for need in with_needs(check.needs)}]


def main(arguments: list[str], known: list[Check], results: Results) -> int:
    parser = argparse.ArgumentParser(prog="scripts/release", add_help=False)
    parser.set_defaults(due=(NOT_RUN, SKIPPED))  # a skip depends on the host, which may have changed
    mode = parser.add_mutually_exclusive_group()
    for option, due in ("--list", ()), ("--retry", (NOT_RUN, SKIPPED, FAILED)), ("--again", OUTCOMES):
        mode.add_argument(option, dest="due", action="store_const", const=due, default=argparse.SUPPRESS)
    parser.add_argument("--minutes", type=float, default=math.inf)
    parser.add_argument("patterns", nargs="*", metavar="PATTERN")
    options = parser.parse_intermixed_args(arguments)
    for pattern in options.patterns:
        if not any(fnmatch.fnmatchcase(check.name, pattern) for check in known):
            parser.error(f"no check matches {pattern}; --list shows their names")
    chosen = [check for check in known if any(fnmatch.fnmatchcase(check.name, p) for p in options.patterns or ["*"])]
    source = source_of(results.root)
    commit = source[0] or sys.exit("release: some files differ from the commit; see 'git status'")
    if options.due:
        lock = results.folder / "lock"  # a second queue would disturb the checks that run alone
        try:
            with locked(lock, waits=False) as is_free:
                if not is_free:
                    print(f"waiting for another run, which has locked {lock}", flush=True)
            with locked(lock):
                run(due_of(chosen, known, results, options.due), results, source, options.minutes)
        except (OSError, xml.etree.ElementTree.ParseError) as error:
            sys.exit(f"release: cannot continue: {error}. Check that {results.folder} is writable and has free disk "
                     "space, or set CBTEST_CACHE to another folder")
    print(f"\ncommit {commit}")
    return report(chosen, results, not options.due)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:], list(all_checks()), Results(CACHE / "checks", ROOT)))
