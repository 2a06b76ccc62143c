"""Runs an operation once for each of its file calls, with a kill or an EIO there (file_faults.c)."""

import collections
import contextlib
import errno
import mmap
import os
import re
import shutil
import struct
import subprocess

from cbtest.testing import ROOT, Failure, check, equal, say

Point = collections.namedtuple("Point", "call nth fault")
# These follow `struct control`.
CALLS_MAX, NAME_SIZE = 30000, 160
HEAD = struct.Struct(f"7i512s{NAME_SIZE}s")
Head = collections.namedtuple("Head", "is_on nth kills seen has_fired n_calls first_pid root target")
# A call that occurs more often is sampled.
REPEATS_MAX = 8


def copy(source, target):
    subprocess.run(["cp", "-a", "--sparse=always", source, target], check=True)


def contents(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def is_kill(point):
    return point is not None and point.fault == "kill"


def sample(count):
    """Returns the occurrences to try: all, or the first, the last and some between them."""
    if count <= REPEATS_MAX:
        return range(1, count + 1)
    return sorted({1, 2, 3, count // 3, 2 * count // 3, count})


class Sweep:
    """The tool, and processes with the environment `env`, get faults in the folder `dir`.

    Each trial starts with the same contents. The variable POINTS selects points by a regular expression.
    """

    def __init__(self, cluster):
        self.tool, self.dir, self.saved = cluster.tool, cluster.dir / "swept", cluster.dir / "saved"
        self.dir.mkdir()
        self.root, self.wrong = self.dir, []
        libraries = [build / "tests/file_faults.so" for build in (cluster.bin.parent, ROOT / "build/release")]
        library = next((path for path in libraries if path.exists()), None)
        check(library, f"{libraries[0]} is missing; build the tests")
        with (cluster.dir / "control").open("w+b") as file:
            file.truncate(HEAD.size + CALLS_MAX * NAME_SIZE)
            self.control = mmap.mmap(file.fileno(), 0)
        self.env = {"LD_PRELOAD": str(library), "FILE_FAULTS": file.name, "LC_ALL": "C"}
        self.tool.env.update(self.env)  # its checks run outside `fault`, and save the time of their syncs

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        self.control.close()
        check(kind or not self.wrong, f"{len(self.wrong)} wrong results, such as: {self.wrong[:1]}")

    def head(self):
        return Head(*HEAD.unpack_from(self.control))

    @contextlib.contextmanager
    def fault(self, point):
        """Records the calls during the block, and injects the fault unless `point` is None."""
        call, nth, fault = point or ("", 0, "")
        HEAD.pack_into(self.control, 0, 1, nth, fault == "kill", 0, 0, 0, 0, bytes(self.root), call.encode())
        try:
            yield
        finally:
            self.control[:4] = bytes(4)

    def points(self):
        count = self.head().n_calls
        check(0 < count <= CALLS_MAX, f"{count} file calls were recorded")
        starts = range(HEAD.size, HEAD.size + count * NAME_SIZE, NAME_SIZE)
        calls = collections.Counter(self.control[at:at + NAME_SIZE].split(b"\0")[0].decode() for at in starts)
        return [Point(call, nth, fault) for call, count in calls.items() for nth in sample(count)
                for fault in (("EIO", "kill") if call.startswith("c") else ("EIO",))]

    def reset(self):
        shutil.rmtree(self.dir)
        copy(self.saved, self.dir)

    def each(self, name, trial):
        """Calls trial(point) for each point. It must use `fault` once, and fail a check if the result is wrong.

        Leaves the folder as a run without a fault does.
        """
        shutil.rmtree(self.saved, ignore_errors=True)
        copy(self.dir, self.saved)
        trial(None)
        points = [p for p in self.points() if re.search(os.environ.get("POINTS", ""), f"{name}: {p}")]
        fired, known = 0, len(self.wrong)
        for point in points:
            self.reset()
            try:
                trial(point)
            except (Failure, OSError) as failure:
                self.wrong.append(f"{name}: {point}: {str(failure).replace(str(self.dir), '.')[:500]}")
                say("WRONG " + self.wrong[-1])
            fired += self.head().has_fired
        say(f"{name}: {len(points)} points, {fired} reached, {len(self.wrong) - known} wrong")
        check(fired >= 0.8 * len(points), "too few faults were injected")
        self.reset()
        trial(None)

    def program(self, name, run, is_done, is_intact=lambda: None):
        """Sweeps run(), which returns a CompletedProcess. The last two arguments fail a check, or return.

        is_done     the result is complete
        is_intact   what existed before is still there; called after a run that has failed
        """
        def trial(point):
            with self.fault(point):
                done = run()
            check(point or done.returncode == 0, f"it fails without a fault: {done.stderr}")
            if done.returncode != 0:
                is_intact()
                # A command may refuse to repeat a run that had failed after its last change.
                again = run()
                with explained(f"after a second run with status {again.returncode} ({again.stderr[-200:]})"):
                    is_done()
                check(is_kill(point) or os.strerror(errno.EIO) in done.stderr,
                      f"status {done.returncode} without the cause: {done.stderr[-300:]}")
            else:
                with explained("after status 0"):
                    is_done()
        self.each(name, trial)

    def command(self, name, words, is_done, is_intact=lambda: None, **env):
        """Sweeps a command of the tool. `words` is a list, or a function that returns one."""
        def run():
            return self.tool.using(**env)(*(words() if callable(words) else words), code=None)
        self.program(name, run, is_done, is_intact)

    def refusal(self, name, words):
        """Sweeps a command that must fail, and change no file."""
        before = contents(self.dir)

        def trial(point):
            with self.fault(point):
                done = self.tool(*words, code=None)
            after = contents(self.dir)
            equal([path for path in before if after.get(path) != before[path]], [], "the changed files")
            check(done.returncode != 0, "status 0")
        self.each(name, trial)


@contextlib.contextmanager
def explained(when):
    try:
        yield
    except Failure as failure:
        raise Failure(f"{when}: {failure}") from None
