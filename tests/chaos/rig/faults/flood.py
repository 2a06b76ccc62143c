"""Jobs of 0 to 4 MiB fill small disks, and a second fault hits the full cluster.

Checks that a full cluster can be drained and then accepts puts, while the disks stay as small as they were. It blocks
until the cluster is full, so it cannot be part of a mixed schedule."""

import random
import time

from cbtest.beanstalk import Client, Closed, Refused
from cbtest.testing import Failure, check, until
from rig.faults import disk_stall, kill, kill_all, maintenance
from rig.faults.base import Base
from rig.health import LIMIT_S

MIB = 1 << 20
JOB_MAX = 4 * MIB
MIXED_SIZES = (0, 1, 100, 2100, 4097, 65535, MIB, JOB_MAX)
TINY_MAX = 100
BATCH_JOBS = 500
BATCH_RESERVES = 8  # each takes a commit of its own, so the rest of a batch is only deleted
FILL_S, REPLY_S, RECOVER_S = 300, 60, 60
TUBE = "flood"
COMPANIONS = (kill.Fault, kill_all.Fault, disk_stall.Hung, *maintenance.FAULTS)


class Flood(Base):
    NAME = "flood"
    DISKS = ("full", "slow")
    HITS_ALL = BLOCKS = True
    PROXY_WORDS = ("-z", JOB_MAX)

    def draw_sizes(self, rng):
        return MIXED_SIZES

    def draw(self, rng):
        self.sizes = self.draw_sizes(rng)
        self.free_mib = rng.choice((80, 96, 128))
        self.companion = rng.choice(COMPANIONS)(rng, seconds=self.seconds)
        self.rng = random.Random(self.pick)
        self.batches = []  # (size, ids)

    def details(self):
        return (f"{sum(len(ids) for _, ids in self.batches)} jobs of {min(self.sizes)} to {max(self.sizes)} bytes "
                f"in {self.free_mib} MiB, with {self.companion}")

    def connect(self, rig):
        client = Client(rig.listen()[0], REPLY_S)
        client.use(TUBE)
        client.watch_only([TUBE])
        return client

    def put(self, client, size, count):
        """Returns the ids of the accepted jobs."""
        client.send(b"put 0 0 600 %d\r\n%s\r\n" % (size, self.body[:size]) * count)
        replies = [client.reply(r"INSERTED (\d+)|OUT_OF_MEMORY")[1] for _ in range(count)]
        return [int(job) for job in replies if job]

    def fill(self, rig, client):
        """Continues until puts have been refused for long enough that the status must say so."""
        began = accepted = time.monotonic()
        while time.monotonic() - accepted < LIMIT_S + 2:
            check(time.monotonic() - began < FILL_S, f"{self}: the cluster did not become full")
            rig.watch()
            size = self.rng.choice(self.sizes)
            if ids := self.put(client, size, min(BATCH_JOBS, 2 * JOB_MAX // max(size, 1))):
                self.batches.append((size, ids))
                accepted = time.monotonic()
            else:
                time.sleep(0.2)
        check(self.batches, f"{self}: no put was accepted")

    def drain(self, client, size, ids):
        reserved = ids[:BATCH_RESERVES]
        client.send(b"reserve-with-timeout 0\r\n" * len(reserved))
        for job in reserved:
            check(client.job_reply("RESERVED", ("TIMED_OUT", "OUT_OF_MEMORY")) == (job, self.body[:size]),
                  f"{self}: job {job} is missing or changed")
        client.send(b"".join(b"delete %d\r\n" % job for job in ids))
        for _ in ids:
            client.reply("DELETED", ("NOT_FOUND", "OUT_OF_MEMORY"))

    def harm(self, rig):
        self.body = self.rng.randbytes(max(self.sizes))
        if max(self.sizes) <= TINY_MAX:  # millions of these would fit into the unused pages of earlier floods
            rig.compact()
        for disk in rig.disks.values():
            disk.fill(self.free_mib * MIB)
        try:
            with self.connect(rig) as client:
                self.fill(rig, client)
        except (Closed, TimeoutError) as error:
            raise Failure(f"{self}: a put was neither accepted nor refused: {error!r}") from error
        self.companion.start(rig)

    def mend(self, rig):
        self.companion.undo(rig)
        # One member may stay unhealthy until the disks are emptied: it needs space for two states if
        # it is behind the log, and it can fill its disk if its database has fewer unused pages.
        rig.leader(RECOVER_S)
        try:
            with self.connect(rig) as client:
                for size, ids in self.batches:
                    rig.watch()
                    self.drain(client, size, ids)
                size = max(self.sizes)
                ids = until("an accepted put after the full cluster was drained", RECOVER_S,
                            lambda: self.put(client, size, 1), every=0.2)
                self.drain(client, size, ids)
        except (Closed, Refused, TimeoutError) as error:
            raise Failure(f"{self}: the full cluster could not be drained: {error!r}") from error
        for disk in rig.disks.values():
            disk.empty()


class OneSize(Flood):
    NAME = "flood-one-size"

    def draw_sizes(self, rng):
        return (rng.choice(MIXED_SIZES),)


FAULTS = [Flood, OneSize]
