#!/usr/bin/env python3
"""Laravel's `queue:work --tries=1` runs every job through leader kills, proxy restarts and an outage.

Laravel reads `reserves` as the number of attempts, and deletes a job without running it if that is above --tries.
A fault may therefore cost only a job that was in flight on a connection that closed: one for each worker.
"""

import collections
import itertools
import re
import time

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.service import Service
from cbtest.testing import ROOT, check, equal, say, until

APPLICATION = ROOT / "docs/examples/laravel.php"
# Two workers poll three tubes, and two wait in `reserve-with-timeout`.
WORKERS = {"polls1": 0, "polls2": 0, "waits1": 20, "waits2": 20}
BACKLOG = 150
DELAYED = 8
PATIENCE_S = 120


class Site:
    """Workers on one proxy, and a producer on another proxy, which no fault restarts."""

    def __init__(self, c):
        self.c, self.numbers, self.texts = c, itertools.count(), []
        c.add_proxy("workers")
        self.proxy = Service(c, "proxy", c.proxies["workers"])
        self.proxy.configure(nodes=c.addresses(), listen=self.proxy.address)
        self.proxy.start()
        self.php("producer", "put", "TEXT", address=c.listen).wait(PATIENCE_S)
        with c.client() as client:
            client.use("emails")
            job, self.payload = client.peek_state("ready")
            client.delete(job)
        self.supervise()

    def php(self, name, *arguments, address):
        env = {"QUEUE": address, "BLOCK_FOR": WORKERS.get(name, 0)}
        return self.c.spawn(name, "php", APPLICATION, *arguments, env=env)

    def supervise(self):
        """Starts the workers that do not run. Laravel exits after some connection errors, and expects a supervisor."""
        for name, blocks in WORKERS.items():
            if not self.c.is_alive(name):
                queues = "emails" if blocks else "high,emails,low"
                self.php(name, "queue:work", "--tries=1", "--sleep=0.05", f"--queue={queues}",
                         address=self.proxy.address)

    def stats(self):
        with self.c.client() as client:
            return client.stats()

    def put(self, count, delay=0):
        """Copies the payload that Laravel's producer made. It holds the length of the text, which is 4."""
        texts = [f"{next(self.numbers):04x}" for _ in range(count)]
        bodies = [self.payload.replace(b"TEXT", text.encode()) for text in texts]
        with self.c.client() as client:
            client.use("emails")
            for words, _ in client.pipelined(b"put 0 %d 90 %d\r\n%s" % (delay, len(body), body) for body in bodies):
                equal(words[0], "INSERTED", "the reply to a put")
        self.texts += texts

    def runs(self):
        return collections.Counter(re.findall(r"^sending (\w+)$", "".join(map(self.c.log, WORKERS)), re.M))

    def is_idle(self):
        self.supervise()
        stats = self.stats()
        jobs = sum(stats[f"current-jobs-{state}"] for state in ("ready", "reserved", "delayed", "buried"))
        return jobs == 0 and stats["current-waiting"] >= 2 and stats["current-workers"] >= len(WORKERS)

    def check(self, what, fault, busy, may_fail=0):
        """Causes the fault while the workers are busy or idle, and counts the jobs that they never ran."""
        until("idle workers", PATIENCE_S, self.is_idle, every=0.05)
        self.texts = []
        self.put(DELAYED, delay=1)
        if busy:
            self.put(BACKLOG)
            until("the workers are busy", PATIENCE_S, lambda: self.runs()[self.texts[DELAYED]], every=0.005)
        fault()
        until("the workers finish", PATIENCE_S, self.is_idle, every=0.05)
        runs = self.runs()
        failed = [text for text in self.texts if not runs[text]]
        total = len(self.texts)
        say(f"{what}, {'busy' if busy else 'idle'} workers: {total - len(failed)} of {total} jobs ran")
        check(len(failed) <= may_fail, f"{what}: Laravel deleted these jobs without running them: {failed}")
        check(max(runs.values()) == 1, f"{what}: a job ran twice")

    # ---- faults ----

    def kill_leader(self):
        self.c.wait_caught_up()
        leader = self.c.leader()
        self.c.kill(leader)
        self.c.leader()
        self.c.start(leader)

    def kill_proxy(self):
        self.c.kill("proxy")
        self.put(DELAYED)  # the cluster must not give these to the dead proxy's workers
        self.proxy.start()

    def outage(self, seconds):
        followers = self.c.followers()
        self.c.kill(*followers)
        time.sleep(seconds)  # the length of the fault, not a wait for a state
        self.c.start(*followers)
        self.c.leader(PATIENCE_S)


def faults(options):
    with Cluster(options, "laravel") as c:
        site = Site(c)
        for _ in range(3 if options.long else 1):
            site.check("leader killed", site.kill_leader, busy=True)
            site.check("proxy restarted", site.proxy.restart, busy=True)
        site.check("short outage", lambda: site.outage(2), busy=True)
        if options.long:
            site.check("leader killed", site.kill_leader, busy=False)
            site.check("proxy restarted", site.proxy.restart, busy=False)
            site.check("30 s outage", lambda: site.outage(30), busy=False)
            site.check("30 s outage", lambda: site.outage(30), busy=True, may_fail=len(WORKERS))
            site.check("proxy killed", site.kill_proxy, busy=False)
            site.check("proxy killed", site.kill_proxy, busy=True, may_fail=len(WORKERS))


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--long", action="store_true", help="add the faults that close connections: a few minutes")
    testing.main([faults], testing.parse(parser))
