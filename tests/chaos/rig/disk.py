"""The disk of a node: a folder; or a small file system of its own that can get full; on it, where asked, lossfs, which
forgets what was not synced.

    full   loop-mounted ext4
    loss   lossfs
    slow   a preloaded library delays writes
"""

import os

from cbtest import small_disks
from cbtest.testing import check, until
from rig.shell import run

SIZE_MIB = 512


class Disk(small_disks.Disk):
    """Only a disk of the kind "full" has the inherited methods' file system."""

    def __init__(self, rig, name, kinds):
        self.rig, self.name, self.kinds = rig, name, kinds
        self.speed = rig.dir / f"{name}.speed"
        self.speed.write_bytes(bytes(2))
        self.slowdowns = {}
        if "full" in kinds:
            super().__init__(rig.dir, name, SIZE_MIB)
            rig.cluster.cleanup.enter_context(self)
        else:
            self.base = rig.dir / name
            self.base.mkdir()
        self.data = rig.dir / f"{name}.data" if "loss" in kinds else self.base / "data"
        if "loss" in kinds:
            (self.base / "data").mkdir()
            self.data.mkdir()
            rig.cluster.cleanup.callback(run, "umount", "-l", self.data, check=False)
            self.mount_lossfs()

    # ---- slow ----

    def slow_down(self, fault, log, database):
        """Sets the fault's factors for the duration of writes. Where faults overlap, the largest applies."""
        self.slowdowns[fault] = (log, database)
        with self.speed.open("r+b") as f:  # the node has it mapped
            f.write(bytes(map(max, zip(*self.slowdowns.values()))))

    def libraries(self):
        """Returns the libraries that a program on this disk must preload."""
        if "slow" not in self.kinds:
            return []
        path = self.rig.bin.parent / "tests/slow_disk.so"
        check(path.exists(), f"{path} is not built")
        return [str(path)]

    # ---- loss ----

    def mount_lossfs(self):
        self.lossfs = self.rig.cluster.spawn(f"{self.name}.lossfs", self.rig.options.tools / "lossfs",
                                             self.base / "data", self.data)
        until(f"lossfs of {self.name}", 10, lambda: os.path.ismount(self.data))

    def lose(self, number):
        """The power fails: what was not synced is gone, when `number` is the number of SIGUSR1 (torn) all but half
        of its sectors. The node must have ended before."""
        self.lossfs.send_signal(number)
        self.lossfs.wait(30)
        run("umount", "-l", self.data)
        self.mount_lossfs()
