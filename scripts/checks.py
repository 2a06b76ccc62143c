"""Runs the commands of scripts/release and scripts/hunt, each with a log, after the build that it needs."""

import contextlib
import dataclasses
import fcntl
import os
import pathlib
import re
import signal
import subprocess
import xml.etree.ElementTree
from collections.abc import Callable, Iterator

import summary

ROOT = pathlib.Path(__file__).resolve().parents[1]
PASSED, FAILED, SKIPPED, NOT_RUN = OUTCOMES = "passed", "failed", "skipped", "not run"
EXIT_SKIPPED = 77
CTEST_RESULT = re.compile(r" *\d+/\d+ Test +#\d+: (?P<test>\S+) [. *]*(?P<outcome>\w+).* (?P<seconds>[\d.]+) sec")


@dataclasses.dataclass(frozen=True)
class Check:
    name: str  # GROUP/NAME
    command: list[str]
    preset: str | None = None  # that it needs built
    reports: str | None = None  # a pattern for the JUnit files that it writes
    is_ctest_test: bool = False  # NAME is one test of the command, which runs those of the whole group side by side

    @property
    def group(self) -> str:
        return self.name.partition("/")[0]


def output_of(*command: str) -> str:
    return subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout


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


def execute(command: list[str], log: pathlib.Path, on_line: Callable[[str], None] | None = None) -> int:
    """Returns the exit status. An interruption stops the command with all its processes."""
    with log.open("a", buffering=1) as file:
        print("$", *command, file=file)
        with subprocess.Popen(command, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE if on_line else file,
                              stderr=file, errors="replace", process_group=0) as process:
            try:
                while on_line and process.stdout and (line := process.stdout.readline()):
                    file.write(line)
                    on_line(line)
                return process.wait()
            except (KeyboardInterrupt, SystemExit):
                os.killpg(process.pid, signal.SIGTERM)
                process.wait()
                raise


def build(preset: str, log: pathlib.Path) -> bool:
    with locked(ROOT / f"build/{preset}.lock"):
        return (execute(["cmake", "--preset", preset], log) == 0
                and execute(["cmake", "--build", "--preset", preset], log) == 0)


class Runner:
    def __init__(self) -> None:
        self.built: set[str] = set()
        for number in signal.SIGTERM, signal.SIGHUP:
            if signal.getsignal(number) != signal.SIG_IGN:  # as under nohup
                signal.signal(number, signal.default_int_handler)

    def prepare(self, check: Check, log: pathlib.Path) -> bool:
        log.parent.mkdir(parents=True, exist_ok=True)
        log.write_text("")
        if check.preset is not None and check.preset not in self.built:
            if not build(check.preset, log):
                return False
            self.built.add(check.preset)
        return True

    def run_tests(self, checks: list[Check], log: pathlib.Path, record: Callable[[Check, str, float], None]) -> None:
        """Records each outcome at once, because ctest writes no report if it is interrupted."""
        by_test = {check.name.partition("/")[2]: check for check in checks}

        def on_line(line: str) -> None:
            if (found := CTEST_RESULT.match(line)) and (check := by_test.pop(found["test"], None)):
                outcome = {"Passed": PASSED, "Skipped": SKIPPED}.get(found["outcome"], FAILED)
                record(check, outcome, float(found["seconds"]))

        if self.prepare(checks[0], log):
            execute([*checks[0].command, "-R", f"^({'|'.join(by_test)})$"], log, on_line)
        for check in by_test.values():
            record(check, FAILED, 0)

    def run(self, check: Check, log: pathlib.Path) -> str:
        """Returns the outcome."""
        if not self.prepare(check, log):
            return FAILED
        reports = [log.with_suffix(".xml")] if check.command[0] == "ctest" else []
        status = execute([*check.command, *(word for path in reports for word in ("--output-junit", str(path)))], log)
        if status != 0:
            return SKIPPED if status == EXIT_SKIPPED else FAILED
        # ctest and scripts/test exit with 0 after a skip.
        reports += ROOT.glob(check.reports) if check.reports else []
        cases = (case for path in reports for case in xml.etree.ElementTree.parse(path).iter("testcase"))
        return PASSED if all(summary.outcome(case) == PASSED for case in cases) else SKIPPED
