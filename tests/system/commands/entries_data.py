"""Entries for the commands that save, load and migrate jobs."""

import shutil

from cbtest.beanstalk import connect
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.testing import equal
from entry import STATES, Entry, WithJobs, expect, fill, take_all


class Backup(WithJobs):
    command = "backup"

    def arguments(self, nth):
        return [self.name + ".backup", self.c.via_nodes]

    def verify(self, results):
        expect(self.c, self.name, **self.jobs)
        self.c.tool("restore", self.name + ".backup", "--tube", self.name, self.c.via_nodes)
        expect(self.c, self.name, **self.jobs)


class Export(WithJobs):
    command, repeated = "export", (0, 1)

    def arguments(self, nth):
        return [self.name, self.c.via_nodes]

    def verify(self, results):
        expect(self.c, self.name, **self.jobs)
        self.c.tool("import", self.name, "--tube", self.name, self.c.via_nodes)
        expect(self.c, self.name, **self.jobs)


class Restore(WithJobs):
    command, each = "restore", 600

    def __init__(self, c, way):
        super().__init__(c, way)
        c.tool("backup", self.name + ".backup", c.via_nodes)
        take_all(c, self.name)
        self.words = [self.name + ".backup", "--tube", self.name, c.via_nodes]

    def verify(self, results):
        expect(self.c, self.name, **self.jobs)


class FromBeanstalkd(Entry):
    """Starts with a beanstalkd that has jobs in every state."""

    each, binlog = 600, True

    def __init__(self, c, way):
        super().__init__(c, way)
        self.address = free_address()
        with c.beanstalkd(self.name, address=self.address, binlog=self.binlog) as old:
            self.jobs = fill(old, self.name, self.each, is_beanstalkd=True)

    def left_on_beanstalkd(self):
        with connect(self.address) as old:
            stats = old.stats()
        self.c.kill(self.name)
        return sum(stats[f"current-jobs-{state}"] for state in (*STATES, "reserved"))


class Import(FromBeanstalkd):
    command = "import"

    def __init__(self, c, way):
        super().__init__(c, way)
        c.kill(self.name)
        self.words = [self.name, "--add", c.via_nodes]

    def verify(self, results):
        expect(self.c, self.name, **self.jobs)


class MigrateStart(FromBeanstalkd):
    command, each, binlog = "migrate start", 20, False

    def arguments(self, nth):
        return [self.address, self.c.via_nodes]

    def verify(self, results):
        self.c.tool("migrate", "finish", self.address, "--quiet", "0s", self.c.via_nodes)
        equal(self.left_on_beanstalkd(), 0, "jobs left on beanstalkd")
        expect(self.c, self.name, **self.jobs)


class MigrateFinish(FromBeanstalkd):
    command, each, binlog = "migrate finish", 200, False

    def __init__(self, c, way):
        super().__init__(c, way)
        c.tool("migrate", "start", self.address, c.via_nodes)
        self.words = [self.address, "--quiet", "0s", c.via_nodes]

    def verify(self, results):
        equal(self.left_on_beanstalkd(), 0, "jobs left on beanstalkd")
        expect(self.c, self.name, **self.jobs)


class Founds(Entry):
    """Writes the data directory of a new cluster, beside the one that is under load."""

    repeated = (0, 1)

    def __init__(self, c, way):
        super().__init__(c, way)
        self.new = c.cleanup.enter_context(Cluster(c.options, "new", nodes=1, start=False))
        self.where = ["--data-dir", self.new.data["n1"], "--as", self.new.members("n1")]

    def verify(self, results):
        self.new.start_all()
        expect(self.new, self.tube, **self.jobs)
        self.new.kill(*self.new.process)


class RestoreOffline(Founds):
    command = "restore"

    def __init__(self, c, way):
        super().__init__(c, way)
        with c.client() as client:
            self.tube, self.jobs = self.name, fill(client, self.name, 100)
        c.tool("backup", self.name + ".backup", c.via_nodes)
        take_all(c, self.name)
        self.words = [self.name + ".backup", *self.where]


class Recover(Founds):
    """The directory is a copy of that of one of three members, all of which were killed."""

    command, tube, survivor, jobs = "recover", "survived", None, None

    def __init__(self, c, way):
        super().__init__(c, way)
        if Recover.survivor is None:
            lost = c.cleanup.enter_context(Cluster(c.options, "lost"))
            with lost.client() as client:
                Recover.jobs = fill(client, self.tube, 100)
            lost.wait_caught_up()
            lost.kill(*lost.process)
            Recover.survivor = lost.data["n1"]
        shutil.copytree(self.survivor, self.new.data["n1"])
        self.words = [*self.where, "--yes"]


class SetAside(Recover):
    command = "set-aside"

    def __init__(self, c, way):
        super().__init__(c, way)
        self.words = ["n1", "--data-dir", self.new.data["n1"]]

    def verify(self, results):
        aside, = (path for path in self.new.data["n1"].iterdir() if path.is_dir())
        saved = self.c.tool.json("backup", self.name + ".backup", "--data-dir", aside)
        equal(saved["jobs"], sum(map(len, self.jobs.values())), "jobs that were set aside")


ENTRIES = [Backup, Export, Restore, RestoreOffline, Import, MigrateStart, MigrateFinish, Recover, SetAside]
