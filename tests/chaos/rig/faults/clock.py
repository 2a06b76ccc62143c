"""The wall clock of a node steps, and steps back (libfaketime's file). Its monotonic clocks are real: they are what the
product may rely on.

Drawn without those that end nodes: after a majority was down two wall clocks that were put forward are believed
(docs/reference/guarantees.md, "Not promised"). The simulator mixes them, and knows when that was so.
"""

from cbtest.clocks import fake_clock
from rig.faults.base import Base


def clock_file(rig, name):
    return rig.dir / f"{name}.clock"


def environment(rig, name):
    """Of a node whose wall clock can be set. The library looks at the file each time."""
    clock_file(rig, name).write_text("+0\n")
    return {**fake_clock(file=clock_file(rig, name)), "DONT_FAKE_MONOTONIC": "1"}


class Fault(Base):
    NAME = "clock"
    WEIGHT = 4
    CLOCKS = True
    SPANS = True
    LOW, HIGH = 5.0, 30.0

    def draw(self, rng):
        self.step = rng.choice((-3600, -60, -2, 2, 60, 3600))

    def details(self):
        return f"a step of {self.step:+} s"

    def harm(self, rig):
        clock_file(rig, self.target).write_text(f"{self.step:+}\n")

    def mend(self, rig):
        clock_file(rig, self.target).write_text("+0\n")
