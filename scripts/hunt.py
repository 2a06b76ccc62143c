"""Chooses the steps of a hunt, and keeps their results. scripts/hunt runs this, and explains it."""

import argparse
import collections
import contextlib
import dataclasses
import json
import os
import pathlib
import sys
import time
from collections.abc import Callable, Iterator

from checks import PASSED, ROOT, Check, Runner, locked, output_of

SEEDS, FUZZ_SECONDS, CHAOS_SECONDS = 250, 60, 60  # of one step
BROKEN_SECONDS = 10  # a step that fails sooner would fill the hunt with copies of one finding


@dataclasses.dataclass(frozen=True)
class Step:
    check: Check
    amount: int = 1
    unit: str = "found"
    repeats: bool = False  # otherwise once is enough for a source


@dataclasses.dataclass(frozen=True)
class Result:
    name: str
    source: str
    outcome: str
    seconds: float


def all_steps() -> Iterator[Step]:
    yield Step(Check("seeds/new", ["scripts/sim", "--count", str(SEEDS)]), SEEDS, "seeds", True)
    yield Step(Check("chaos/mixed", ["scripts/chaos", "run", "mixed", "--seconds", str(CHAOS_SECONDS)]),
               CHAOS_SECONDS, "s", True)
    for name in sorted(source.stem for source in ROOT.glob("tests/fuzz/fuzz_*.c")):
        command = ["scripts/fuzz_one", f"build/fuzz/fuzz/{name}", str(FUZZ_SECONDS), "build/hunt/fuzz"]
        yield Step(Check(f"fuzz/{name}", command, "fuzz"), FUZZ_SECONDS, "s", True)
    for rig in "sim", "chaos":
        for line in output_of(f"scripts/{rig}", "mutants", "--list").splitlines():
            name = line.split()[0]
            # No check can find a needless mutant. The other kinds show that the product passes without a mutant.
            if " needless: " not in line:
                yield Step(Check(f"{rig}-mutants/{name}", [f"scripts/{rig}", "mutants", "--sane", "0", name]))


def current_source() -> str:
    """Identifies the tracked files of the product, also if they differ from the commit."""
    commit = output_of("git", "stash", "create").strip() or "HEAD"
    return "-".join(tree[:10] for tree in output_of("git", "rev-parse", f"{commit}:src", f"{commit}:proto").split())


class Hunt:
    def __init__(self, folder: pathlib.Path, read_source: Callable[[], str], steps: list[Step]) -> None:
        self.folder, self.read_source, self.steps = folder, read_source, steps
        self.source = read_source()
        self.ledger, self.findings = folder / "results.jsonl", folder / "findings"
        self.findings.mkdir(parents=True, exist_ok=True)
        self.ledger.touch()
        self.runner = Runner()
        self.seconds: dict[str, float] = collections.defaultdict(float)  # of each kind, in this hunt
        self.failed: set[str] = set()  # steps that this hunt does not try again

    def passes(self, source: str | None) -> collections.Counter[str]:
        """Counts the passes of each step with that source, or with any."""
        results = (Result(**json.loads(line)) for line in self.ledger.read_text().splitlines())
        return collections.Counter(r.name for r in results if r.outcome == PASSED and source in (None, r.source))

    def due(self, kinds: list[str]) -> list[Step]:
        """Returns the steps that can run next, best first: the kind with the least time, and its rarest step."""
        passes = self.passes(self.source)
        steps = [step for step in self.steps if step.check.group in kinds and step.check.name not in self.failed
                 and (step.repeats or not passes[step.check.name])]
        return sorted(steps, key=lambda step: (self.seconds[step.check.group], passes[step.check.name]))

    def run_one(self, step: Step) -> None:
        check = step.check
        log, began = self.folder / f"logs/{check.name}.log", time.monotonic()
        result = Result(check.name, self.source, self.runner.run(check, log), time.monotonic() - began)
        if self.read_source() != self.source:
            sys.exit(f"hunt: the source changed during {check.name}, so its result does not count")
        self.seconds[check.group] += result.seconds
        with self.ledger.open("a") as ledger:
            print(json.dumps(dataclasses.asdict(result)), file=ledger)
        if result.outcome != PASSED:
            if not step.repeats or result.seconds < BROKEN_SECONDS:
                self.failed.add(check.name)
            log.rename(self.findings / f"{time.strftime('%Y%m%d-%H%M%S')}-{check.name.replace('/', '-')}.log")
        print(f"{time.strftime('%H:%M')} {check.name}: {result.outcome}", flush=True)

    def run_next(self, kinds: list[str]) -> bool:
        """Returns false if no step is due. Hunts that run at once take different kinds, or different fuzzers."""
        steps = self.due(kinds)
        for step in steps:
            lock = step.check.name if step.check.group == "fuzz" else step.check.group
            with locked(self.folder / f"locks/{lock}", waits=False) as has_lock:
                if has_lock and step in self.due(kinds):
                    self.run_one(step)
                    return True
        time.sleep(1 if steps else 0)  # until another hunt has finished its step
        return bool(steps)

    def report(self) -> bool:
        """Returns true if no finding is open."""
        here, ever = self.passes(self.source), self.passes(None)
        print(f"\nsource {self.source}")
        for step in self.steps:
            if step.repeats:
                name = step.check.name
                print(f"{name:28} {step.amount * here[name]:7} {step.unit:5} passed; "
                      f"{step.amount * ever[name]} with any source")
        for kind in dict.fromkeys(step.check.group for step in self.steps if not step.repeats):
            found = [here[step.check.name] > 0 for step in self.steps if step.check.group == kind]
            print(f"{kind:28} {sum(found):7} found, {found.count(False)} to go")
        findings = sorted(self.findings.iterdir())
        print(f"{len(findings)} open findings", *map(os.path.relpath, findings), sep="\n")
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
    sys.exit(main(sys.argv[1:], Hunt(ROOT / "build/hunt", current_source, list(all_steps()))))
