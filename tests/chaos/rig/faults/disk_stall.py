"""The log, the database or both are slow or hung, on one node or on all (tests/system/resources/slow_disk.c)."""

from rig.faults.base import Base

HUNG = 255
PARTS = ("log", "database")


class Slow(Base):
    NAME = "disk-slow"
    WEIGHT = 2
    DISKS = ("slow",)
    LOW, HIGH = 2.0, 15.0
    FACTORS = (3, 10, 50)
    CHOICES = (("log",), ("database",), PARTS)

    def draw(self, rng):
        self.parts, self.factor = rng.choice(self.CHOICES), rng.choice(self.FACTORS)

    def details(self):
        return " and ".join(self.parts) + ("" if self.factor == HUNG else f" {self.factor} times slower")

    def disks(self, rig):
        return rig.disks.values() if self.HITS_ALL else [rig.disks[self.target]]

    def harm(self, rig):
        for disk in self.disks(rig):
            disk.slow_down(self, *(self.factor if part in self.parts else 1 for part in PARTS))

    def mend(self, rig):
        for disk in self.disks(rig):
            disk.slow_down(self, 1, 1)


class Hung(Slow):
    NAME = "disk-hung"
    FACTORS = (HUNG,)


class AllSlow(Slow):
    NAME = "disks-slow"
    WEIGHT = 1
    HITS_ALL = True


class AllHung(AllSlow):
    NAME = "disks-hung"
    LOW = 7.0  # long enough for health.py to expect a problem
    FACTORS = (HUNG,)


class AllLogsHung(AllHung):
    """Always holds back puts. A hung database does so only once its backlog is large."""
    NAME = "logs-hung"
    CHOICES = (("log",),)


FAULTS = [Slow, Hung, AllSlow, AllHung, AllLogsHung]
