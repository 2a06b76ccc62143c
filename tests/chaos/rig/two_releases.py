"""A cluster whose daemons are a mix of the last release and this build. Its members compare their digests, so it shows
that both compute the same results and records from the same log."""

import contextlib
import pathlib
import random

from cbtest import releases
from cbtest.testing import check, equal, say, until
from rig.features import Features

COMPARE_S = 30


class TwoReleases:
    """Construct it before the daemons start. One member runs each program, and the seed decides on the third."""

    def __init__(self, rig, options):
        self.rig = rig
        self.old = (options.old_bin or releases.programs(options, releases.LAST)).resolve()
        check(self.old != rig.bin, f"--old-bin and --bin are the same folder, {self.old}")
        rng = random.Random(f"releases {options.seed}")
        names = rng.sample(sorted(rig.nodes), len(rig.nodes))
        self.leaders = names[0], names[-1]  # an old member and a new one
        rig.cluster.bins.update(dict.fromkeys([*names[:rng.randint(1, 2)], "p1"], self.old))
        self.features = Features(rig, options.seed)

    @contextlib.contextmanager
    def in_use(self):
        """Every feature acts before the block under a leader of one release, and after it under the other."""
        first, last = random.Random(f"leaders {self.rig.options.seed}").sample(self.leaders, 2)
        self.check_programs()
        try:
            with self.features:
                self.use_features_under(first)
                yield
                self.check_logs()
                self.rig.wait_whole()
                self.use_features_under(last)
            self.check_programs()
            self.compare_digests()
        finally:
            self.check_logs()  # a difference is the cause of whatever else has failed

    def check_logs(self):
        reports = self.rig.reports()
        check(not reports, "\n".join(reports[:10]))

    def check_programs(self):
        for daemon in self.rig.daemons():
            folder = pathlib.Path(f"/proc/{daemon.process.pid}/exe").resolve().parent
            equal(folder, self.rig.cluster.bins.get(daemon.name, self.rig.bin), f"the program of {daemon.name}")
        say(f"{', '.join(sorted(self.rig.cluster.bins))} run {self.old}, the others {self.rig.bin}")

    def use_features_under(self, name):
        def leads():
            self.rig.watch()
            c.tool("transfer-leader", name, c.via_nodes, code=None)
            return self.rig.leader() == name

        c = self.rig.cluster
        until(f"{name} leads", 60, leads, every=0.5)
        self.features.wait_for_each(self.check_logs)
        say(f"every feature has acted since {name}, of the {'old' if name in c.bins else 'new'} release, became leader")

    def compare_digests(self):
        """A digest covers all earlier entries, and one member has only the other release to compare with."""
        c = self.rig.cluster
        self.rig.wait_whole()
        for name, before in {name: c.counter(name, "digests_same") for name in c.names}.items():
            until(f"{name} finds an equal digest", COMPARE_S,
                  lambda name=name, before=before: c.counter(name, "digests_same") > before)
            equal(c.counter(name, "digests_differ"), 0, f"different digests that {name} saw")
        say("all members have compared their digests")
