"""Chooses the steps of a hunt, and keeps their results. scripts/hunt runs this, and explains it."""

import argparse
import collections
import contextlib
import dataclasses
import functools
import json
import pathlib
import sys
import time
from collections.abc import Callable, Iterator

from cbtest import CACHE

from check_results import Results, frozen_commit
from check_table import build, long_tests
from checks import FAILED, PASSED, ROOT, Check, Queue, locked, output_of

SEEDS = 1000  # of one step; enough for the simulator to check that it has reached each counter
FUZZ_SECONDS, CHAOS_SECONDS = 60, 60  # of one step
# Jobs a second. The faults matter here, and the load is most of the CPU time. An earlier release is not optimised.
CHAOS_RATE, CHAOS_RATES = 1200, {"two-releases": 300}
BROKEN_SECONDS = 10  # a step that fails sooner would fill the hunt with copies of one finding


@dataclasses.dataclass(frozen=True)
class Step:
    check: Check
    repeats: bool = False  # otherwise once is enough for a source
    amount: int = 0  # of the unit, if the totals show it
    unit: str = ""
    last_run: Callable[[], float] | None = None  # if it also runs outside the hunt


@dataclasses.dataclass(frozen=True)
class Result:
    name: str
    source: str
    outcome: str
    seconds: float
    ended: float


def all_steps() -> Iterator[Step]:
    yield Step(Check("seeds/new", ("scripts/sim", "--count", str(SEEDS))), True, SEEDS, "seeds")
    for line in output_of("tests/run", "tests/chaos/run.py", "--list").splitlines():
        name = line.split()[0]
        length = f"--seconds={CHAOS_SECONDS}", f"--rate={CHAOS_RATES.get(name, CHAOS_RATE)}"
        yield Step(Check(f"chaos/{name}", ("scripts/chaos", "run", name, *length)), True)
    results = Results(CACHE / "checks", ROOT)
    for test in long_tests():
        if results.get(test).outcome != FAILED:  # only a person may retry it
            yield Step(Check(test.name, ("scripts/release", "--again", test.name)), True,
                       last_run=functools.partial(results.last_run, test))
    for name in sorted(source.stem for source in ROOT.glob("tests/fuzz/fuzz_*.c")):
        command = "scripts/fuzz_one", f"build/fuzz/fuzz/{name}", str(FUZZ_SECONDS), "build/hunt/fuzz"
        yield Step(Check(f"fuzz/{name}", command, needs=(build("fuzz", is_idle=False),)), True, FUZZ_SECONDS, "s")
    for rig in "sim", "chaos":
        for line in output_of(f"scripts/{rig}", "mutants", "--list").splitlines():
            name = line.split()[0]
            # No check can find a needless mutant. The other kinds show that the product passes without a mutant.
            if " needless: " not in line:
                yield Step(Check(f"{rig}-mutants/{name}", (f"scripts/{rig}", "mutants", "--sane", "0", name)))


def current_source() -> str:
    """Identifies the tracked files of the product, also if they differ from the commit."""
    commit = output_of("git", "stash", "create").strip() or "HEAD"
    return "-".join(tree[:10] for tree in output_of("git", "rev-parse", f"{commit}:src", f"{commit}:proto").split())


class Hunt:
    def __init__(self, folder: pathlib.Path, read_source: Callable[[], str], is_committed: Callable[[], object],
                 steps: list[Step]) -> None:
        self.folder, self.read_source, self.is_committed, self.steps = folder, read_source, is_committed, steps
        self.source = read_source()
        self.ledger, self.findings = folder / "results.jsonl", folder / "findings"
        self.findings.mkdir(parents=True, exist_ok=True)
        self.ledger.touch()
        self.queue = Queue(self.log, self.record)
        self.seconds: dict[str, float] = collections.defaultdict(float)  # of each kind, in this hunt
        self.failed: set[str] = set()  # steps that this hunt does not try again

    def results(self) -> Iterator[Result]:
        for line in self.ledger.read_text().splitlines():
            with contextlib.suppress(ValueError):  # a full disk or a crash has truncated it
                yield Result(**json.loads(line))

    def passes(self, source: str | None) -> collections.Counter[str]:
        """Counts the passes of each step with that source, or with any."""
        passed = (result for result in self.results() if result.outcome == PASSED)
        return collections.Counter(result.name for result in passed if source in (None, result.source))

    def due(self, kinds: list[str]) -> list[Step]:
        """Returns the steps that can run next, best first.

        That is the kind with the least time, its steps without a pass for this source, and their oldest result.
        """
        def order(step: Step) -> tuple[float, bool, float]:
            ended = max(last_runs.get(step.check.name, 0), step.last_run() if step.last_run else 0)
            return self.seconds[step.check.group], passes[step.check.name] > 0, ended

        passes, last_runs = self.passes(self.source), {result.name: result.ended for result in self.results()}
        if "long" in kinds and not self.is_committed():  # scripts/release would refuse
            kinds = [kind for kind in kinds if kind != "long"]
        steps = [step for step in self.steps if step.check.group in kinds and step.check.name not in self.failed
                 and (step.repeats or not passes[step.check.name])]
        return sorted(steps, key=order)

    def log(self, check: Check) -> pathlib.Path:
        return self.folder / f"logs/{check.name}.log"

    def record(self, check: Check, outcome: str, seconds: float) -> None:
        result = Result(check.name, self.source, outcome, seconds, time.time())
        if self.read_source() != self.source or (check.group == "long" and not self.is_committed()):
            sys.exit(f"hunt: the source changed during {check.name}, so its result does not count")
        self.seconds[check.group] += result.seconds
        if result.outcome != PASSED:
            # A failed build stops all steps that need it.
            self.failed |= {step.check.name for step in self.steps if check in step.check.needs
                            or step.check == check and (not step.repeats or seconds < BROKEN_SECONDS)}
        if outcome == FAILED:  # before the ledger, which a full disk would refuse
            name = f"{time.strftime('%Y%m%d-%H%M%S')}-{check.name.replace('/', '-')}.log"
            self.log(check).rename(self.findings / name)
        with self.ledger.open("a") as ledger:
            ledger.write(f"\n{json.dumps(dataclasses.asdict(result))}")  # the last line may be truncated
        print(f"{time.strftime('%H:%M')} {check.name}: {result.outcome}", flush=True)

    def run_next(self, kinds: list[str]) -> bool:
        """Returns false if no step is due. Hunts that run at once take different kinds, or different fuzzers."""
        steps = self.due(kinds)
        for step in steps:
            lock = step.check.name if step.check.group == "fuzz" else step.check.group
            with locked(self.folder / f"locks/{lock}", waits=False) as has_lock:
                if has_lock and step in self.due(kinds):
                    self.queue.run([step.check])
                    return True
        time.sleep(1 if steps else 0)  # until another hunt has finished its step
        return bool(steps)

    def report(self) -> bool:
        """Returns true if no finding is open."""
        here, ever = self.passes(self.source), self.passes(None)
        print(f"\nsource {self.source}")
        for step in self.steps:
            if step.unit:
                name = step.check.name
                print(f"{name:28} {step.amount * here[name]:7} {step.unit:5} passed; "
                      f"{step.amount * ever[name]} with any source")
        for kind in dict.fromkeys(step.check.group for step in self.steps if not step.unit):
            found = [here[step.check.name] > 0 for step in self.steps if step.check.group == kind]
            print(f"{kind:28} {sum(found):7} passed, {found.count(False)} to go")
        findings = sorted(self.findings.iterdir())
        print(f"{len(findings)} open findings", *findings, sep="\n")
        return not findings


def main(arguments: list[str], hunt: Hunt) -> int:
    kinds = list(dict.fromkeys(step.check.group for step in hunt.steps))
    parser = argparse.ArgumentParser(prog="scripts/hunt", add_help=False)
    parser.add_argument("minutes", type=float)
    parser.add_argument("kinds", nargs="*", metavar="KIND")
    options = parser.parse_args(arguments)
    if not set(options.kinds) <= set(kinds):
        parser.error(f"the kinds are {', '.join(kinds)}")
    end = time.monotonic() + 60 * options.minutes
    with contextlib.suppress(KeyboardInterrupt):
        while time.monotonic() < end and hunt.run_next(options.kinds or kinds):
            pass
    return 0 if hunt.report() else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:], Hunt(CACHE / "hunt", current_source, lambda: frozen_commit(ROOT), list(all_steps()))))
