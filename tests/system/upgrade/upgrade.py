#!/usr/bin/env python3
"""A rolling upgrade from the last release under load: no job is lost or changed, no client sees an error, and only
the clients of a restarted proxy reconnect. One node is also downgraded, with an empty directory."""

import random
import shutil
import time
from concurrent.futures import ThreadPoolExecutor

from cbtest import releases, testing
from cbtest.checker import check as violations
from cbtest.load import Loads
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say, until

PUT_MAX_S = 2
PROXIES = 2
LEVEL = 11  # of the present programs
DAY_S = 86400
PASSES = ("age", "time-left")  # of a job that nobody touches


def restart_upgraded(c, name):
    c.stop(name)
    del c.bins[name]
    c.start(name)
    if name in c.names:
        c.wait_caught_up(name)


def go_back(c, name, old):
    """As the manual has it: the node joins again with an empty directory."""
    c.stop(name)
    c.bins[name] = old
    shutil.rmtree(c.data[name])
    c.joiners.add(name)
    c.start(name)
    c.tool("replace", name, c.members(name), c.via_nodes)


def too_old_to_join(c, old):
    members = c.via_nodes
    c.add_node("n4")
    c.bins["n4"] = old
    c.start("n4")
    c.tool.refuses("is too old for this cluster", "add", c.members("n4"), members)


class Kept:
    """Jobs in every state that nobody touches while daemons are exchanged."""

    def __init__(self, c):
        self.c = c
        with c.client() as client:
            self.ids = [job for make in (self.ready, self.delayed, self.buried, self.tried, self.paused) for job in make(client)]
        self.holders = [c.client(i) for i in range(PROXIES)]
        self.held = [self.hold(holder) for holder in self.holders]
        self.ids += self.held
        self.seen = self.look()

    @staticmethod
    def ready(client):
        client.use("ready")
        return [client.put(b"ready %d " % i + bytes(range(256)), pri=i % 7) for i in range(50)] + \
               [client.put(b"", pri=0, ttr=1), client.put(bytes(65535), pri=2 ** 32 - 1, ttr=DAY_S)]

    @staticmethod
    def delayed(client):
        client.use("delayed")
        return [client.put(b"delayed %d" % i, delay=DAY_S + i) for i in range(20)]

    @staticmethod
    def buried(client):
        client.use("buried")
        jobs = [client.put(b"buried %d" % i) for i in range(20)]
        for job in jobs:
            client.reserve_job(job)
            client.bury(job, pri=job % 5)
        return jobs

    @staticmethod
    def tried(client):
        client.use("tried")
        job = client.put(b"tried")
        for pri in range(3):
            client.reserve_job(job)
            client.release(job, pri)
        return [job]

    @staticmethod
    def paused(client):
        client.use("paused")
        job = client.put(b"paused")
        client.pause_tube("paused", DAY_S)
        return [job]

    @staticmethod
    def hold(client):
        client.use("held")
        job = client.put(b"held", ttr=DAY_S)
        client.reserve_job(job)
        return job

    def look(self):
        """{id: all that a client can see of it and that stays}"""
        def read(job):
            with self.c.client() as client:
                return client.peek(job)[1], {k: v for k, v in client.stats_job(job).items() if k not in PASSES}
        with ThreadPoolExecutor(16) as pool:  # each read waits for a quorum
            return dict(zip(self.ids, pool.map(read, self.ids)))

    def compare(self):
        seen = self.look()
        for job in self.ids:
            equal(seen[job], self.seen[job], f"job {job}")

    def proxy_is_exchanged(self, i):
        """What its client held is ready again, and else as it was."""
        self.seen[self.held[i]][1]["state"] = "ready"
        with self.c.client() as client:
            until("the job that it held is ready", 10, lambda: client.stats_job(self.held[i])["state"] == "ready")

    def delete(self):
        with self.c.client() as client:
            for holder, job in zip(self.holders, self.held):
                holder.close()
                until("the job that it held is ready", 10, lambda: client.stats_job(job)["state"] == "ready")
            for job in self.ids:
                client.delete(job)


def waits_through(c, proxy, exchange):
    """A worker that waits while it happens gets the next job."""
    with c.client(proxy) as worker, c.client(proxy) as other:
        worker.watch_only(["waited"])
        worker.send(b"reserve\r\n")
        other.use("waited")
        until("it waits", 10, lambda: "waited" in other.list_tubes() and other.stats_tube("waited")["current-waiting"] == 1)
        exchange()
        job = other.put(b"at last")
        equal(worker.job_reply("RESERVED", ()), (job, b"at last"), "what the one that waited got")
        worker.delete(job)


def exchange(c, kept, load, name):
    closed = load.closed()
    began = time.monotonic()
    if name in c.names:
        leads = name == c.leader()
        waits_through(c, len(c.bins) % PROXIES, lambda: restart_upgraded(c, name))
        equal(load.closed(), closed, f"connections that ended while {name} was exchanged")
    else:
        i, leads = int(name[1:]) - 1, False
        restart_upgraded(c, name)
        kept.proxy_is_exchanged(i)
        equal([n for k, n in enumerate(load.closed()) if k != i], [n for k, n in enumerate(closed) if k != i],
              f"connections of other proxies that ended while {name} was exchanged")
    load.work_on()
    kept.compare()
    say(f"{name}{', the leader,' if leads else ''} is exchanged after {time.monotonic() - began:.1f} s; "
        f"the longest put took {load.longest_put():.3f} s")


@releases.needs(releases.LAST)
def upgrade(options):
    old, old_level = releases.programs(options, releases.LAST), releases.TABLE[releases.LAST].level
    with Cluster(options, "upgrade", proxies=PROXIES, start=False) as c:
        c.bins = dict.fromkeys([*c.names, *c.proxies], old)
        kept = Kept(c.start_all())
        rng = random.Random(options.seed)
        order = c.names + [f"p{i + 1}" for i in range(PROXIES)]
        rng.shuffle(order)
        with Loads(c, options.seed) as load:
            load.work_on()
            first = rng.choice(c.names)
            exchange(c, kept, load, first)
            go_back(c, first, old)
            say(f"{first} is back")
            for name in order:
                exchange(c, kept, load, name)
            for name in c.names:  # every thousand entries
                until(f"{name} has compared its state", 30, lambda: c.counter(name, "digests_same"))
                equal(c.counter(name, "digests_differ"), 0, f"other states that {name} saw")
            for name in c.names:
                until(f"{name} writes what all can read now", 10, lambda: c.status(name)["level"] == LEVEL)
        if old_level < LEVEL:
            too_old_to_join(c, old)
        check(load.longest_put() < PUT_MAX_S, f"a put took {load.longest_put():.3f} s")
        kept.delete()
        found = violations(load.each[0].drain())
        check(not found, "\n".join(found))


if __name__ == "__main__":
    testing.main([upgrade])
