"""Keeps each result of a check under a key, which is a hash of its commands, inputs and settings."""

import dataclasses
import functools
import hashlib
import json
import math
import os
import pathlib
import re

from checks import FAILED, NOT_RUN, PASSED, Check, output_of, with_needs

# These make a test do less, or run it on something else than the clone.
VARIABLES = ("SEED", "ROUNDS", "COMMITS", "CBTEST_AIMS", "CBTEST_CRDS", "CBTEST_STATES", "CBTEST_PACKAGES",
             "CBTEST_LARAVEL", "CBTEST_PHP")
# A preset keeps the options of an earlier call of cmake. Paths are left out, because they differ between clones.
CMAKE_OPTION = re.compile(r"^(?:CB_\w+:(?:BOOL|STRING)|CMAKE_C_COMPILER:\w+|CMAKE_\w+_FLAGS\w*:STRING)=.*", re.M)


@dataclasses.dataclass(frozen=True)
class Result:
    outcome: str = NOT_RUN
    seconds: int = 0
    failures: int = 0  # with this key


def read_result(path: pathlib.Path) -> Result:
    """Returns an empty result for a missing file, and for one that a crash of the host has truncated."""
    try:
        return Result(**json.loads(path.read_text()))
    except (FileNotFoundError, ValueError):
        return Result()


def settings_of(root: pathlib.Path) -> list[str]:
    """Returns the options of the release build, and the variables that change what a test does."""
    cache = root / "build/release/CMakeCache.txt"
    options = CMAKE_OPTION.findall(cache.read_text()) if cache.exists() else []
    options = [re.sub(r":\w+=", "=", option, count=1) for option in options]  # cmake can change an option's type
    options = [option.replace(str(root), "") for option in options]  # the compiler is a link in the clone
    return [*sorted(options), *(f"{name}={os.environ[name]}" for name in VARIABLES if name in os.environ)]


def frozen_commit(root: pathlib.Path) -> str | None:
    """Returns None if a file differs from the commit."""
    if output_of("git", "status", "--porcelain", "--untracked-files=normal", root=root):
        return None
    return output_of("git", "rev-parse", "HEAD", root=root).strip()


def source_of(root: pathlib.Path) -> tuple[str | None, str]:
    """Differs after a change of a file or of the commit, even if a second checkout has undone that."""
    return frozen_commit(root), output_of("git", "reflog", "--format=%H", root=root)


class Results:
    """The files FOLDER/GROUP/NAME/KEY.json. The keys are those of the commit in the clone `root`."""

    def __init__(self, folder: pathlib.Path, root: pathlib.Path) -> None:
        self.folder, self.root, self.settings = folder, root, settings_of(root)
        self.listing = functools.cache(lambda inputs: output_of("git", "ls-files", "--stage", "--", *inputs, root=root))

    def file(self, check: Check, suffix: str) -> pathlib.Path:
        commands = [step.command for step in with_needs([check])]
        key = hashlib.sha256(f"{commands}\n{self.settings}\n{self.listing(check.inputs)}".encode()).hexdigest()[:16]
        return self.folder / check.name / f"{key}.{suffix}"

    def get(self, check: Check) -> Result:
        return read_result(self.file(check, "json"))

    def add(self, check: Check, outcome: str, seconds: float) -> pathlib.Path:
        """Returns the path at which the check's log is kept."""
        result = Result(outcome, round(seconds), self.get(check).failures + (outcome == FAILED))
        log = self.file(check, "log")
        if outcome == FAILED:  # after a retry, this is the only trace of a flaky test
            log = log.replace(self.file(check, f"failure-{result.failures}.log"))
        self.file(check, "new").parent.mkdir(parents=True, exist_ok=True)
        self.file(check, "new").write_text(json.dumps(dataclasses.asdict(result)))
        self.file(check, "new").replace(self.file(check, "json"))
        return log

    def history(self, check: Check) -> list[pathlib.Path]:
        """Returns its results with any key, the newest first."""
        return sorted((self.folder / check.name).glob("*.json"), key=lambda path: -path.stat().st_mtime)

    def last_run(self, check: Check) -> float:
        return next((path.stat().st_mtime for path in self.history(check)), -math.inf)

    def cost(self, check: Check) -> float:
        """Returns the seconds of its last result that is no failure or skip, or else the table's estimate."""
        results = map(read_result, self.history(check))
        return next((result.seconds for result in results if result.outcome in (PASSED, NOT_RUN)), check.seconds)
