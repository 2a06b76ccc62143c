"""Entries for the commands that change schedules."""

from cbtest.testing import check, equal
from entry import Entry, take_all

RARELY = "--every=30000d"


class ChangesSchedules(Entry):
    failover = (0, 4)
    existing = []  # more flags of the schedule that exists before the command; None: there is none

    def __init__(self, c, way):
        super().__init__(c, way)
        self.words = [self.name, c.via_nodes]
        if self.existing is not None:
            c.tool("schedule", "set", *self.words, "x", RARELY, "--tube", self.name, *self.existing)

    def schedules(self):
        return {s["name"]: s for s in self.c.tool.json("schedule", "list", self.c.via_nodes)["schedules"]}


class Set(ChangesSchedules):
    """Two runs at once set different schedules, and must not undo each other."""

    command, existing = "schedule set", None

    def arguments(self, nth):
        return [f"{self.name}-{nth if self.way == 'at once' else 0}", "x", RARELY, "--tube=t", self.c.via_nodes]

    def verify(self, results):
        equal({self.arguments(nth)[0] for nth in range(len(results))} - set(self.schedules()), set(), "missing")


class Pause(ChangesSchedules):
    command = "schedule pause"

    def verify(self, results):
        equal(self.schedules()[self.name]["paused"], not self.existing, "paused")


class Resume(Pause):
    command, existing = "schedule resume", ["--paused"]


class Remove(ChangesSchedules):
    command = "schedule remove"

    def verify(self, results):
        check(self.name not in self.schedules(), "it is still there")


class Run(ChangesSchedules):
    """A run that succeeds puts one job, and a refused one none. A killed run can still win against the next one."""

    command, repeated = "schedule run", (0, 1)

    def verify(self, results):
        jobs, codes = len(take_all(self.c, self.name)["ready"]), [result.code for result in results]
        check(max(1, codes.count(0)) <= jobs <= len(codes) - codes.count(1), f"{jobs} jobs after {codes}")


class Apply(ChangesSchedules):
    command = "schedule apply"

    def __init__(self, c, way):
        super().__init__(c, way)
        self.wanted = {f"{self.name}-{i}" for i in range(500)}
        file = c.dir / f"{self.name}.txt"
        file.write_text("".join(f"{name} {RARELY} --tube t x\n" for name in self.wanted))
        self.words = [file, "--yes", c.via_nodes]

    def verify(self, results):
        equal(set(self.schedules()), self.wanted, "the schedules")


ENTRIES = [Set, Pause, Resume, Remove, Run, Apply]
