#!/usr/bin/env python3
"""A rolling upgrade from an earlier release under load: no job is lost or changed, no client sees an error, and only
the clients of a restarted proxy reconnect. One node is also downgraded, with an empty directory."""

import random
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import first_release
from lib import testing
from lib.checker import check as violations
from lib.cluster import free_port
from lib.beanstalk import Closed
from lib.load import Load
from lib.nodes import Nodes
from lib.testing import check, equal, say, until

PUT_MAX_S = 2
FOLLOWS_S = 30
PROXIES = 2
LEVEL = 2  # of the present programs
# commit: (folder of its build, its feature level, its exit status on a newer data directory)
RELEASES = {
    first_release.COMMIT: ("first-release", 1, 1),
    "4865a57": ("second-release", 2, 78),
}
DAY_S = 86400
PASSES = ("age", "time-left")  # of a job that nobody touches


class Mixed(Nodes):
    """Each daemon is of the earlier release until it is exchanged."""

    def __init__(self, options, name):
        folder, self.old_level, self.refusal_status = RELEASES[options.release]
        self.new, self.old = options.bin, first_release.programs(options.work.parent / folder, options.release)
        self.is_new, self.has_joined = set(), set()
        super().__init__(options, name, proxies=PROXIES)

    def spawn(self, name, program, *words):
        self.bin = self.new if name in self.is_new else self.old
        super().spawn(name, program, *words)

    def others(self, name):
        return ",".join(address for n, address in self.grpc.items() if n != name)

    def start(self, name):
        if name not in self.has_joined:
            super().start(name)
            return
        self.spawn(name, "coolbeans-node", "--name", name, "--data-dir", self.dir / name, "--join", self.others(name),
                   "--listen", self.grpc[name])

    def exchange_node(self, name):
        self.stop(name)
        self.is_new.add(name)
        self.start(name)
        self.wait_for(name)

    def exchange_proxy(self, i):
        name = f"p{i + 1}"
        self.stop(name)
        self.is_new.add(name)
        self.start_proxy(i)
        until(f"{name} listens", FOLLOWS_S, lambda: self.listens(i))

    def go_back(self, name):
        """The old program refuses the new one's files, so the node joins again."""
        self.stop(name)
        self.is_new.remove(name)
        self.start(name)
        equal(self.process[name].wait(FOLLOWS_S), self.refusal_status,
              "the exit status of the old program on the new one's directory")
        words = (self.dir / f"{name}.log").read_text().splitlines()[-1]
        check("run the newer coolbeans" in words, f"what it says: {words}")
        shutil.rmtree(self.dir / name)
        self.has_joined.add(name)
        self.start(name)
        subprocess.run([self.new / "coolbeans", "replace", name, f"{name}={self.grpc[name]}", "--nodes",
                        ",".join(self.grpc.values())], timeout=60, check=True)

    def too_old_to_join(self):
        self.grpc["n4"] = f"127.0.0.1:{free_port()}"
        self.has_joined.add("n4")
        self.start("n4")
        add = subprocess.run([self.new / "coolbeans", "add", f"n4={self.grpc['n4']}", "--nodes", self.others("n4")],
                             capture_output=True, text=True, timeout=60, check=False)
        check(add.returncode == 1 and "is too old for this cluster" in add.stderr, f"what 'coolbeans add' says: {add}")

    def listens(self, i):
        try:
            self.client(i).close()
            return True
        except Closed:
            return False

    def wait_for(self, name):
        """It has what the leader had when this was asked, so that the next one may go."""
        goal = self.status(self.leader())["applied"]
        until(f"{name} at entry {goal}", FOLLOWS_S, lambda: (s := self.status(name)) and s["applied"] >= goal)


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


class Loads:
    """One through each proxy, on the same tubes and with one history."""

    def __init__(self, c, seed):
        # Enough consumers to keep up: a backlog would be drained job by job at the end.
        self.each = [Load(f"127.0.0.1:{port}", seed + i, producers=3, consumers=9) for i, port in enumerate(c.ports)]
        for other in self.each[1:]:
            other.history, other.conns, other.tokens = self.each[0].history, self.each[0].conns, self.each[0].tokens

    def __enter__(self):
        for load in self.each:
            load.__enter__()
        return self

    def __exit__(self, *error):
        for load in self.each:
            load.__exit__(*error)

    def closed(self):
        return [load.closed for load in self.each]

    def work_on(self):
        for load in self.each:
            load.wait_acked(50)

    def longest_put(self):
        return max(e.end - e.start for e in self.each[0].history.events if e.op == "put" and e.result == "ok")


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
        waits_through(c, len(c.is_new) % PROXIES, lambda: c.exchange_node(name))
        equal(load.closed(), closed, f"connections that ended while {name} was exchanged")
    else:
        i, leads = int(name[1:]) - 1, False
        c.exchange_proxy(i)
        kept.proxy_is_exchanged(i)
        equal([n for k, n in enumerate(load.closed()) if k != i], [n for k, n in enumerate(closed) if k != i],
              f"connections of other proxies that ended while {name} was exchanged")
    load.work_on()
    kept.compare()
    say(f"{name}{', the leader,' if leads else ''} is exchanged after {time.monotonic() - began:.1f} s; "
        f"the longest put took {load.longest_put():.3f} s")


def upgrade(options):
    with Mixed(options, "upgrade") as c:
        kept = Kept(c)
        rng = random.Random(options.seed)
        order = c.names + [f"p{i + 1}" for i in range(PROXIES)]
        rng.shuffle(order)
        with Loads(c, options.seed) as load:
            load.work_on()
            first = rng.choice(c.names)
            exchange(c, kept, load, first)
            c.go_back(first)
            say(f"{first} is back")
            for name in order:
                exchange(c, kept, load, name)
            for name in c.names:  # every thousand entries
                until(f"{name} has compared its state", 30, lambda: c.counter(name, "digests_same"))
                equal(c.counter(name, "digests_differ"), 0, f"other states that {name} saw")
            for name in c.names:
                until(f"{name} writes what all can read now", 10, lambda: c.status(name)["level"] == LEVEL)
        if c.old_level < LEVEL:
            c.too_old_to_join()
        check(load.longest_put() < PUT_MAX_S, f"a put took {load.longest_put():.3f} s")
        kept.delete()
        found = violations(load.each[0].drain())
        check(not found, "\n".join(found))


if __name__ == "__main__":
    first_release.skip_without()
    parser = testing.parser(__doc__)
    parser.add_argument("--release", choices=RELEASES, default=first_release.COMMIT, help="the commit to upgrade from")
    testing.main([upgrade], testing.parse(parser))
