#!/usr/bin/env python3
"""A rolling upgrade from the last release under load, with policies. Their results stay those of the old release until
the last node is upgraded, and their stored state stays in force afterwards. Old proxies work with the new nodes, and
hand their clients over to the new proxy. A release with the same feature level also takes them back."""

import itertools
import random

from upgrade import LEVEL, Kept, restart_upgraded

from cbtest import releases, testing
from cbtest.checker import check as violations
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.load import Loads
from cbtest.service import Service
from cbtest.testing import check, equal, say, until

POLICIES = {
    "load-*": ["dedup-window=1h", "resend-window=1h", "unique=body", "max-attempts=1000"],
    "once": ["dedup-window=1h"],
    "sync": ["unique=json:user"],
    "mail": ["max-attempts=2", "dead-letter=failed"],
    "handed": ["resend-window=1h"],
    "ledger": ["group=json:user", "ordered=yes"],
}


class Policies:
    """State that each stage of the upgrade adds, and that every later stage must honor."""

    def __init__(self, c):
        self.c, self.numbers = c, itertools.count()
        self.remembered, self.waiting, self.failed_once = {}, {}, []
        self.blocked = None  # a buried job, and the next of its ordered group

    def put(self, tube, body, then=None):
        with self.c.client() as client:
            client.use(tube)
            job = client.put(body)
            if then:
                client.reserve_job(job)
                getattr(client, then)(job)
            return job

    def add(self):
        body = b'{"user":%d}' % next(self.numbers)
        self.remembered[body] = self.put("once", body, "delete")
        self.waiting[body] = self.put("sync", body)
        self.failed_once.append(self.put("mail", body, "release"))
        self.blocked = self.put("ledger", body, "bury"), self.put("ledger", body)

    def check_order(self, client):
        client.watch_only(["ledger"])
        client.ask("reserve-with-timeout 0", "TIMED_OUT")
        client.kick_job(self.blocked[0])
        for job in self.blocked:
            equal(client.reserve(PATIENCE_S)[0], job, "the next job of the ordered group")
            client.delete(job)

    def check(self):
        equal({body: self.put("once", body) for body in self.remembered}, self.remembered, "ids from dedup-window")
        equal({body: self.put("sync", body) for body in self.waiting}, self.waiting, "ids from unique")
        with self.c.client() as client:
            for job in self.failed_once:
                client.reserve_job(job)
                client.release(job)
                equal(client.stats_job(job)["tube"], "failed", "the job's tube after its second attempt")
            if self.blocked:
                self.check_order(client)
        self.failed_once, self.blocked = [], None
        body = b"buried %d" % next(self.numbers)
        check(self.put("once", body, "bury") != self.put("once", body), "a bury has not ended the window")


def levels(c):
    return {until(f"the status of {name}", PATIENCE_S, lambda name=name: c.status(name))["level"] for name in c.names}


def check_equal_states(c, seconds=60):
    for name in c.names:
        until(f"{name} has compared its state", seconds, lambda name=name: c.counter(name, "digests_same"))
        equal(c.counter(name, "digests_differ"), 0, f"other states that {name} saw")


def the_level_waits(c, old_level, old_names):
    """A new node leads, and must not raise the feature level beside an old member."""
    c.tool("transfer-leader", min(set(c.names) - old_names), "--force", c.via_nodes)
    equal(levels(c), {old_level}, "the feature levels")


def roll_back(c, name, old):
    c.stop(name)
    c.bins[name] = old
    c.start(name)


def hand_over(c, proxy, programs):
    """Replaces the proxy while its clients hold a job, wait for one, and send a put."""
    with c.client("p2") as holder, c.client("p2") as waiter, c.client("p2") as producer:
        holder.use("handed")
        held = holder.put(b"held")
        holder.reserve_job(held)
        waiter.watch_only(["handed"])
        waiter.send(b"reserve\r\n")
        producer.use("handed")
        producer.send(b"put 0 0 60 5\r\nhe")
        until("the worker waits", PATIENCE_S, lambda: holder.stats_tube("handed")["current-waiting"] == 1)
        proxy.program = programs / "coolbeans-proxy"
        proxy.restart()
        producer.send(b"llo\r\n")
        job = int(producer.reply(r"INSERTED (\d+)")[1])
        equal(waiter.job_reply("RESERVED", ()), (job, b"hello"), "the job that the worker waited for")
        waiter.delete(job)
        holder.delete(held)


def start(c, old, old_level):
    """Starts the old release. Returns the proxy p2, which has a descriptor store."""
    c.bins = dict.fromkeys([*c.names, "p1"], old)
    c.start_all()
    c.add_proxy("p2")
    proxy = Service(c, "proxy", c.proxies["p2"])
    proxy.program = old / "coolbeans-proxy"
    proxy.configure(nodes=c.addresses(), listen=proxy.address)
    proxy.start()
    until(f"feature level {old_level}", PATIENCE_S, lambda: levels(c) == {old_level})
    for pattern, keys in POLICIES.items():
        c.tool("policy", "set", pattern, *keys, c.via_nodes)
    return proxy


def upgrade_nodes(c, old, old_level, order, load, policies):
    def stage(what):
        load.work_on()
        policies.check()
        policies.add()
        say(what)

    stage("all nodes run the old release")
    restart_upgraded(c, order[0])
    stage(f"{order[0]} is upgraded")
    roll_back(c, order[0], old)
    c.wait_caught_up(order[0])
    stage(f"{order[0]} is rolled back with its directory")
    for name in order[:-1]:
        restart_upgraded(c, name)
        the_level_waits(c, old_level, set(c.names) & set(c.bins))
        stage(f"{name} is upgraded")
    check_equal_states(c)  # both releases have applied the same entries
    equal(levels(c), {old_level}, "the feature levels before the last node")
    restart_upgraded(c, order[-1])
    until(f"feature level {LEVEL}", PATIENCE_S, lambda: levels(c) == {LEVEL})


@releases.needs(releases.LAST)
def upgrade(options):
    old, old_level = releases.programs(options, releases.LAST), releases.TABLE[releases.LAST].level
    with Cluster(options, "with-policies", start=False) as c:
        proxy = start(c, old, old_level)
        kept, policies = Kept(c), Policies(c)
        with Loads(c, options.seed) as load:
            order = random.Random(options.seed).sample(c.names, len(c.names))
            upgrade_nodes(c, old, old_level, order, load, policies)
            load.work_on()
            policies.check()
            say(f"old proxies work at feature level {LEVEL}")
            for programs in [c.bin, old, c.bin] if old_level == LEVEL else [c.bin]:
                hand_over(c, proxy, programs)
                load.work_on()
            kept.compare()
            equal(load.closed(), [0, 0], "connections that closed")
        kept.delete()
        for tube in "once", "sync", "failed":
            c.tool("clear", tube, "--yes", c.via_nodes)
        found = violations(load.each[0].drain())
        check(not found, "\n".join(found))

        name = c.followers()[0]
        roll_back(c, name, old)
        if old_level == LEVEL:
            c.wait_caught_up(name)
        else:
            check(c.process[name].wait(PATIENCE_S) > 0 and c.lines(name, "fatal", f"feature level {LEVEL}"),
                  f"the old release did not refuse a directory of feature level {LEVEL}")


if __name__ == "__main__":
    testing.main([upgrade])
