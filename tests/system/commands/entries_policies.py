"""Entries for the commands that change policies and caps, and for redrive."""

from cbtest.testing import equal
from entry import Entry, WithJobs, expect


class ChangesPolicies(Entry):
    """Each run has its own key, so two runs at once must not undo each other."""

    failover = (0, 4)
    keys = ("max-jobs", "max-attempts")

    def policy(self, *words):
        return self.c.tool.json("policy", *words, self.c.via_nodes)

    def key(self, nth):
        return self.keys[nth if self.way == "at once" else 0]

    def values(self):
        return {p["pattern"]: p["values"] for p in self.policy("list")["policies"]}


class Set(ChangesPolicies):
    command = "policy set"

    def arguments(self, nth):
        return [self.name, f"{self.key(nth)}=7", self.c.via_nodes]

    def verify(self, results):
        equal(self.values()[self.name], {self.key(nth): "7" for nth in range(len(results))}, "the policy")


class Unset(ChangesPolicies):
    command = "policy unset"

    def __init__(self, c, way):
        super().__init__(c, way)
        self.policy("set", self.name, "rate=1/s", *(f"{key}=7" for key in self.keys))

    def arguments(self, nth):
        return [self.name, self.key(nth), self.c.via_nodes]

    def verify(self, results):
        removed = {self.key(nth) for nth in range(len(results))}
        equal(set(self.values()[self.name]), {"rate", *self.keys} - removed, "the keys that are left")


class Apply(ChangesPolicies):
    command = "policy apply"

    def __init__(self, c, way):
        super().__init__(c, way)
        self.wanted = {f"{self.name}-{i}": {"max-jobs": str(i + 1)} for i in range(500)}
        file = c.dir / f"{self.name}.txt"
        file.write_text("".join(f"{pattern} max-jobs={keys['max-jobs']}\n" for pattern, keys in self.wanted.items()))
        self.words = [file, c.via_nodes]

    def verify(self, results):
        equal(self.values(), self.wanted, "the policies")


class NamespaceSet(ChangesPolicies):
    command = "namespace set"
    keys = ("max-jobs", "max-bytes")

    def arguments(self, nth):
        return [self.name, f"{self.key(nth)}=7", self.c.via_nodes]

    def verify(self, results):
        row, = self.c.tool.json("namespace", "list", "--namespace", self.name, self.c.via_nodes)["namespaces"]
        equal({key for key in self.keys if row[key.replace("-", "_")] == 7},
              {self.key(nth) for nth in range(len(results))}, "the caps")


class Redrive(WithJobs):
    command, each = "redrive", 40

    def arguments(self, nth):
        return [self.name, "--rate", 200, self.c.via_nodes]

    def verify(self, results):
        jobs = self.c.tool.json("jobs", self.name, "--limit", 0, self.c.via_nodes)["jobs"]
        equal(sum(job["kicks"] for job in jobs), len(self.buried), "redrives")
        expect(self.c, self.name, ready=self.ready + self.buried, delayed=self.delayed)


class RedriveIds(Redrive):
    repeated, each = (0, 1), 10

    def arguments(self, nth):
        return [*(f"--id={job}" for job in self.jobs["buried"].values()), self.c.via_nodes]


ENTRIES = [Set, Unset, Apply, NamespaceSet, Redrive, RedriveIds]
