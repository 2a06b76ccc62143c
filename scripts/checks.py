"""A check, and the queue in which scripts/release and scripts/hunt run checks side by side."""

import contextlib
import dataclasses
import fcntl
import math
import pathlib
import signal
import subprocess
import time
import xml.etree.ElementTree
from collections.abc import Callable, Iterable, Iterator

import summary

ROOT = pathlib.Path(__file__).resolve().parents[1]
PASSED, FAILED, SKIPPED, NOT_RUN = OUTCOMES = "passed", "failed", "skipped", "not run"
EXIT_SKIPPED = 77
SLOTS = 4  # Most tests wait for daemons, so it takes four to keep two cores busy. CI runs as many.
POLL_SECONDS = 0.05
CLEANUP_SECONDS = 30  # between SIGTERM and SIGKILL, in which a check unmounts its disks and stops its machines
# Stops the process group $1 when the standard input closes, as it also does when the queue is killed.
# It ignores zombies, which the first process of a container may never collect.
GUARD = r"""
read -r _
kill -TERM "-$1" || exit
deadline=$(($(date +%s) + $2))
while grep -qsE "\) [^Z] [0-9]+ $1 " /proc/[0-9]*/stat && [ "$(date +%s)" -lt $deadline ]; do sleep 0.05; done
kill -KILL "-$1"
"""

held_locks: set[int] = set()  # descriptors; the guards inherit them, so a killed queue's locks outlast its checks


@dataclasses.dataclass(frozen=True)
class Check:
    name: str  # GROUP/NAME
    command: tuple[str, ...]
    inputs: tuple[str, ...] = (".",)  # git pathspecs of the tracked files on which its result depends
    needs: tuple["Check", ...] = ()  # these prepare the clone, so they run first, whatever their last result was
    seconds: float = 0  # an estimate, until it has a result
    slots: int = 1  # with SLOTS it runs alone
    locks: frozenset[str] = frozenset()  # checks that share one never run together
    reports: str | None = None  # a pattern for the JUnit files that it writes

    @property
    def group(self) -> str:
        return self.name.partition("/")[0]


def output_of(*command: str, root: pathlib.Path = ROOT) -> str:
    return subprocess.run(command, cwd=root, stdout=subprocess.PIPE, text=True, check=True).stdout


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
        held_locks.add(file.fileno())
        try:
            yield has_lock
        finally:
            held_locks.remove(file.fileno())


@contextlib.contextmanager
def deferred_signals() -> Iterator[list[int]]:
    """Yields the signals so far, and raises KeyboardInterrupt after the block. Within it, that could lose a process."""
    received: list[int] = []
    before = {number: signal.signal(number, lambda number, _: received.append(number))
              for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
              if signal.getsignal(number) != signal.SIG_IGN}  # as under nohup
    try:
        yield received
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
    if received:
        raise KeyboardInterrupt


class Job:
    """A running check. Its processes have their own group, so that its guard can stop all of them."""

    def __init__(self, check: Check, log: pathlib.Path) -> None:
        self.check, self.began = check, time.monotonic()
        self.reports = [log.with_suffix(".xml")] if check.command[0] == "ctest" else []
        command = [*check.command, *(word for path in self.reports for word in ("--output-junit", str(path)))]
        log.parent.mkdir(parents=True, exist_ok=True)
        with log.open("w") as file:
            print("$", *command, file=file, flush=True)
            # With env, a missing program is a failed check.
            self.process = subprocess.Popen(["env", *command], cwd=ROOT, stdin=subprocess.DEVNULL, stdout=file,
                                            stderr=file, process_group=0)
        self.guard = subprocess.Popen(["sh", "-c", GUARD, "guard", str(self.process.pid), str(CLEANUP_SECONDS)],
                                      stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                      process_group=0, pass_fds=tuple(held_locks))

    def outcome(self) -> str:
        if self.process.returncode != 0:
            return SKIPPED if self.process.returncode == EXIT_SKIPPED else FAILED
        # ctest and scripts/test exit with 0 after a skip.
        reports = [*self.reports, *(ROOT.glob(self.check.reports) if self.check.reports else [])]
        cases = (case for path in reports for case in xml.etree.ElementTree.parse(path).iter("testcase"))
        return PASSED if all(summary.outcome(case) == PASSED for case in cases) else SKIPPED


def stop_all(jobs: list[Job]) -> None:
    for job in jobs:
        assert job.guard.stdin
        job.guard.stdin.close()
    for job in jobs:
        job.process.wait()
        job.guard.wait()


def with_needs(checks: Iterable[Check]) -> Iterator[Check]:
    for check in checks:
        yield from with_needs(check.needs)
        yield check


class Queue:
    """Calls `begin(check)` for the path of its log, and `end(check, outcome, seconds)` unless it was stopped."""

    def __init__(self, begin: Callable[[Check], pathlib.Path], end: Callable[[Check, str, float], None]) -> None:
        self.begin, self.end = begin, end
        self.passed: set[str] = set()

    def next(self, waiting: list[Check], running: list[Check]) -> Check | None:
        """Returns the check to start now."""
        free = SLOTS - sum(check.slots for check in running)
        for check in waiting:
            is_ready = all(need.name in self.passed for need in check.needs)
            is_locked = any(check.locks & other.locks for other in running)
            # To wait for an empty queue would waste the cores, so those that run alone mostly come last.
            if is_ready and not is_locked and not (running and check.slots == SLOTS):
                return check if check.slots <= free else None  # shorter ones must not keep taking its slots
        return None

    def run(self, checks: list[Check], cost: Callable[[Check], float] = lambda check: check.seconds,
            limit: float = math.inf) -> None:
        """Runs the checks after their needs, the longest first, for at most `limit` seconds."""
        deadline = time.monotonic() + limit
        checks = [check for check in checks if cost(check) < limit]
        needs = {need.name: need for check in checks for need in with_needs(check.needs)}
        chosen = {name: need for name, need in needs.items() if name not in self.passed}
        chosen |= {check.name: check for check in checks}
        waiting = sorted(chosen.values(), key=lambda check: (check.name not in needs, -cost(check)))
        jobs: list[Job] = []
        costs = {check.name: cost(check) for check in checks}
        with deferred_signals() as signals, contextlib.ExitStack() as stack:
            stack.callback(stop_all, jobs)
            while not signals and (left := deadline - time.monotonic()) > 0:
                waiting = [check for check in waiting if check.name in needs or costs[check.name] < left]
                if check := self.next(waiting, [job.check for job in jobs]):
                    waiting.remove(check)
                    jobs.append(Job(check, self.begin(check)))
                elif job := next((job for job in jobs if job.process.poll() is not None), None):
                    jobs.remove(job)
                    stop_all([job])  # a process that it has left would disturb the next checks
                    if (outcome := job.outcome()) == PASSED:
                        self.passed.add(job.check.name)
                    self.end(job.check, outcome, time.monotonic() - job.began)
                elif jobs:
                    time.sleep(POLL_SECONDS)
                else:
                    return
