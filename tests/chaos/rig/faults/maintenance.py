"""A member is backed up or compacted repeatedly while other faults occur. Those may make an attempt fail."""

import subprocess
import threading
from pathlib import Path

from rig.cluster import GRPC
from rig.faults.base import Base

PAUSE_S = 0.3


class Maintenance(Base):
    WEIGHT = 2
    LOW, HIGH = 3.0, 15.0
    SPANS = True

    def draw(self, rng):
        self.statuses = []

    def details(self):
        return f"{self.statuses.count(0)} of {len(self.statuses)} commands succeeded" if self.statuses else ""

    def command(self, rig):
        raise NotImplementedError

    def repeat(self, rig):
        with (rig.dir / f"{self.NAME}.log").open("ab") as log:
            while not self.over.is_set():
                with subprocess.Popen(self.command(rig), stdin=subprocess.DEVNULL,
                                      stdout=subprocess.DEVNULL, stderr=log) as process:
                    while not self.over.wait(PAUSE_S) and process.poll() is None:
                        pass
                    process.kill()
                self.statuses.append(process.returncode)

    def harm(self, rig):
        self.over = threading.Event()
        self.thread = threading.Thread(target=self.repeat, args=(rig,), daemon=True)
        self.thread.start()

    def mend(self, rig):
        self.over.set()
        self.thread.join()


class Backup(Maintenance):
    NAME = "backup"

    def command(self, rig):
        # The low rate keeps the member's read transaction open.
        return [rig.bin / "coolbeans", "backup", "--nodes", rig.grpc(), "--member", self.target, "--rate", "1m", "-"]


class Compaction(Maintenance):
    NAME = "compaction"

    def command(self, rig):
        return [Path(__file__).resolve().parents[2] / "compact.py", self.target, f"{rig.net.hosts[self.target]}:{GRPC}"]


FAULTS = [Backup, Compaction]
