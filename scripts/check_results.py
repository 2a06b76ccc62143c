"""Keeps each result of a check under a key, which is a hash of the check's command and inputs."""

import dataclasses
import functools
import hashlib
import json
import math
import pathlib

from checks import FAILED, NOT_RUN, PASSED, Check, output_of


@dataclasses.dataclass(frozen=True)
class Result:
    outcome: str = NOT_RUN
    seconds: int = 0
    failures: int = 0  # with this key


def frozen_commit(root: pathlib.Path) -> str | None:
    """Returns None if a file differs from the commit."""
    if output_of("git", "status", "--porcelain", root=root):
        return None
    return output_of("git", "rev-parse", "HEAD", root=root).strip()


class Results:
    """The files FOLDER/GROUP/NAME/KEY.json. The keys are those of the commit in the clone `root`."""

    def __init__(self, folder: pathlib.Path, root: pathlib.Path) -> None:
        self.folder, self.root = folder, root
        self.listing = functools.cache(lambda inputs: output_of("git", "ls-files", "--stage", "--", *inputs, root=root))

    def file(self, check: Check, suffix: str) -> pathlib.Path:
        key = hashlib.sha256(f"{check.command}\n{self.listing(check.inputs)}".encode()).hexdigest()[:16]
        return self.folder / check.name / f"{key}.{suffix}"

    def get(self, check: Check) -> Result:
        path = self.file(check, "json")
        return Result(**json.loads(path.read_text())) if path.exists() else Result()

    def add(self, check: Check, outcome: str, seconds: float) -> pathlib.Path:
        """Returns the path at which the check's log is kept."""
        result = Result(outcome, round(seconds), self.get(check).failures + (outcome == FAILED))
        log = self.file(check, "log")
        if outcome == FAILED:  # after a retry, this is the only trace of a flaky test
            log = log.replace(self.file(check, f"failure-{result.failures}.log"))
        self.file(check, "new").write_text(json.dumps(dataclasses.asdict(result)))
        self.file(check, "new").replace(self.file(check, "json"))
        return log

    def history(self, check: Check) -> list[pathlib.Path]:
        """Returns its results with any key, the newest first."""
        return sorted((self.folder / check.name).glob("*.json"), key=lambda path: -path.stat().st_mtime)

    def last_run(self, check: Check) -> float:
        return next((path.stat().st_mtime for path in self.history(check)), -math.inf)

    def cost(self, check: Check) -> float:
        """Returns the seconds of its last pass, or else the table's estimate."""
        results = (Result(**json.loads(path.read_text())) for path in self.history(check))
        return next((result.seconds for result in results if result.outcome == PASSED), check.seconds)
