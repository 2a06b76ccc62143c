#!/usr/bin/env python3
"""A rolling upgrade from 0.3.0 under load, with policies. Their results stay those of 0.3.0 until the last node is
upgraded, and their stored state stays in force afterwards. Proxies of 0.3.0 work with the new nodes, and hand their
clients over to the new proxy."""

import itertools
import random

from upgrade import LEVEL, Kept, restart_upgraded

from cbtest import releases, testing
from cbtest.checker import check as violations
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.load import Loads
from cbtest.service import Service
from cbtest.testing import check, equal, say, until

OLD_LEVEL = 5
POLICIES = {
    "load-*": ["dedup-window=1h", "unique=body", "max-attempts=1000"],
    "once": ["dedup-window=1h"],
    "sync": ["unique=json:user"],
    "mail": ["max-attempts=2", "dead-letter=failed"],
}


class Policies:
    """State that each stage of the upgrade adds, and that every later stage must honor."""

    def __init__(self, c):
        self.c, self.numbers = c, itertools.count()
        self.remembered, self.waiting, self.failed_once = {}, {}, []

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

    def check(self, level):
        equal({body: self.put("once", body) for body in self.remembered}, self.remembered, "ids from dedup-window")
        equal({body: self.put("sync", body) for body in self.waiting}, self.waiting, "ids from unique")
        with self.c.client() as client:
            for job in self.failed_once:
                client.reserve_job(job)
                client.release(job)
                equal(client.stats_job(job)["tube"], "failed", "the job's tube after its second attempt")
        self.failed_once = []
        body = b"buried %d" % next(self.numbers)
        equal(self.put("once", body, "bury") != self.put("once", body), level > OLD_LEVEL, "a bury ends the window")


def levels(c):
    return {until(f"the status of {name}", PATIENCE_S, lambda name=name: c.status(name))["level"] for name in c.names}


def the_level_waits(c, old_names):
    """The leader is a new node, which knows every member's release when it names the old ones."""
    def names_them():
        error = c.tool.refuses(f"needs feature level {LEVEL}", "policy", "set", "t", "resend-window=1m",
                               c.via_nodes).stderr
        return {name for name in c.names if name in error.rpartition("upgrade ")[2]} == old_names
    c.tool("transfer-leader", min(set(c.names) - old_names), "--force", c.via_nodes)
    until(f"policy set names {old_names}", PATIENCE_S, names_them)
    equal(levels(c), {OLD_LEVEL}, "the feature levels")


def roll_back(c, name, old):
    c.stop(name)
    c.bins[name] = old
    c.start(name)


def hand_over(c, proxy):
    """Replaces the old proxy while its clients hold a job, wait for one, and send a put."""
    with c.client("p2") as holder, c.client("p2") as waiter, c.client("p2") as producer:
        holder.use("handed")
        held = holder.put(b"held")
        holder.reserve_job(held)
        waiter.watch_only(["handed"])
        waiter.send(b"reserve\r\n")
        producer.use("handed")
        producer.send(b"put 0 0 60 5\r\nhe")
        until("the worker waits", PATIENCE_S, lambda: holder.stats_tube("handed")["current-waiting"] == 1)
        proxy.program = c.bin / "coolbeans-proxy"
        proxy.restart()
        producer.send(b"llo\r\n")
        job = int(producer.reply(r"INSERTED (\d+)")[1])
        equal(waiter.job_reply("RESERVED", ()), (job, b"hello"), "the job that the worker waited for")
        waiter.delete(job)
        holder.delete(held)


def start(c, old):
    """Starts release 0.3.0. Returns the proxy p2, which has a descriptor store."""
    c.bins = dict.fromkeys([*c.names, "p1"], old)
    c.start_all()
    c.add_proxy("p2")
    proxy = Service(c, "proxy", c.proxies["p2"])
    proxy.program = old / "coolbeans-proxy"
    proxy.configure(nodes=c.addresses(), listen=proxy.address)
    proxy.start()
    until(f"feature level {OLD_LEVEL}", PATIENCE_S, lambda: levels(c) == {OLD_LEVEL})
    for pattern, keys in POLICIES.items():
        c.tool("policy", "set", pattern, *keys, c.via_nodes)
    return proxy


def upgrade_nodes(c, old, order, load, policies):
    def stage(what):
        load.work_on()
        policies.check(OLD_LEVEL)
        policies.add()
        say(what)

    stage("all nodes run 0.3.0")
    restart_upgraded(c, order[0])
    stage(f"{order[0]} is upgraded")
    roll_back(c, order[0], old)
    c.wait_caught_up(order[0])
    stage(f"{order[0]} is rolled back with its directory")
    for name in order[:-1]:
        restart_upgraded(c, name)
        the_level_waits(c, set(c.names) & set(c.bins))
        stage(f"{name} is upgraded")
    for name in c.names:  # both releases have applied the same entries
        until(f"{name} has compared its state", 60, lambda name=name: c.counter(name, "digests_same"))
        equal(c.counter(name, "digests_differ"), 0, f"other states that {name} saw")
    equal(levels(c), {OLD_LEVEL}, "the feature levels before the last node")
    restart_upgraded(c, order[-1])
    until(f"feature level {LEVEL}", PATIENCE_S, lambda: levels(c) == {LEVEL})


def upgrade(options):
    old = releases.programs(options, releases.THIRD)
    with Cluster(options, "with-policies", start=False) as c:
        proxy = start(c, old)
        kept, policies = Kept(c), Policies(c)
        with Loads(c, options.seed) as load:
            upgrade_nodes(c, old, random.Random(options.seed).sample(c.names, len(c.names)), load, policies)
            for pattern in "load-*", "handed":
                c.tool("policy", "set", pattern, "resend-window=1h", c.via_nodes)
            load.work_on()
            policies.check(LEVEL)
            say(f"proxies of 0.3.0 work at feature level {LEVEL}")
            hand_over(c, proxy)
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
        check(c.process[name].wait(PATIENCE_S) > 0 and c.lines(name, "fatal", f"feature level {LEVEL}"),
              f"0.3.0 did not refuse a directory of feature level {LEVEL}")


if __name__ == "__main__":
    releases.skip_without(releases.THIRD)
    testing.main([upgrade])
