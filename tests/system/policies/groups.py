#!/usr/bin/env python3
"""Ordered groups keep their order through failovers, restores and stored data, as workers see it.

--make writes the stored data directory and the backup, with the programs in --bin.
"""

import collections
import concurrent.futures
import json
import lzma
import pathlib
import random
import subprocess
import time

from cbtest import testing
from cbtest.beanstalk import Refused
from cbtest.cluster import Cluster
from cbtest.testing import equal, until

ARCHIVE = pathlib.Path(__file__).with_name("groups.tar.xz")
BACKUP = pathlib.Path(__file__).with_name("groups.backup")
ORDER = {"late": [0, 1, 2, 3, 4], "retried": [0, 1]}
BURIED_JOB = 4


def body(account, step):
    return json.dumps({"account": account, "step": step}).encode()


def set_ordered(c, *more):
    c.tool.using(c.via_nodes)("policy", "set", "default", "group=json:account", "ordered=yes", *more)


def work(c, done, is_finished, fails=lambda: False):
    """Appends each step that succeeds to its account in `done`."""
    deadline = time.monotonic() + 120
    with c.client() as worker:
        while not is_finished() and time.monotonic() < deadline:
            try:
                job, text = worker.reserve(1)
            except Refused:
                continue
            if fails():
                worker.release(job, pri=9999)
            else:
                done[json.loads(text)["account"]].append(json.loads(text)["step"])
                worker.delete(job)


def count(done):
    return sum(map(len, list(done.values())))


def the_order_survives_failures_and_failovers(options):
    accounts, steps = 10, 60
    rng = random.Random(1)
    done = collections.defaultdict(list)
    with Cluster(options, "failover") as c, c.client() as client, concurrent.futures.ThreadPoolExecutor(4) as pool:
        set_ordered(c)
        workers = [pool.submit(work, c, done, lambda: count(done) >= accounts * steps, lambda: rng.random() < 0.3)
                   for _ in range(4)]
        for step in range(steps):
            puts = [body(account, step) for account in range(accounts)]
            list(client.pipelined(b"put %d 0 600 %d\r\n%s" % (steps - step, len(b), b) for b in puts))
            if step in (20, 40):
                leader = c.leader()
                c.kill(leader)
                c.start(leader)
        for worker in workers:
            worker.result()
    equal(done, {account: list(range(steps)) for account in range(accounts)}, "the steps of each account")


def start_waiting(worker, client):
    worker.send(b"reserve\r\n")
    until("the worker waits", 30, lambda: int(client.stats()["current-waiting"]) == 1)


def a_redrive_beside_a_worker_keeps_the_order(options):
    with Cluster(options, "redrive", nodes=1) as c, c.client() as client, c.client() as worker:
        set_ordered(c, "max-attempts=1", "dead-letter=failed")
        second = client.put(body("a", 1), delay=999)
        first = client.put(body("a", 0))
        client.kick_job(second)
        for _ in first, second:
            client.release(client.reserve(0)[0])
        start_waiting(worker, client)
        c.tool.using(c.via_proxy)("redrive", "failed")
        equal(worker.job_reply("RESERVED", ())[0], first, "the first job after the redrive")


def clear_hands_no_blocked_job_to_a_worker(options):
    with Cluster(options, "clear", nodes=1) as c, c.client() as client, c.client() as worker:
        set_ordered(c)
        for step in range(3):
            client.put(body("a", step))
        client.bury(client.reserve(0)[0])
        start_waiting(worker, client)
        c.tool.using(c.via_proxy)("clear", "default", "--yes")
        later = client.put(body("a", 3))
        equal(worker.job_reply("RESERVED", ())[0], later, "the first job after the clear")


def stored_node(options):
    c = Cluster(options, "stored", nodes=1)
    c.grpc["n1"] = "127.0.29.5:11301"  # a member is known by its address, and no other test has this one
    return c


def make(options):
    """Neither the ids nor the priorities have the order. The filler spreads a restore over many entries."""
    with stored_node(options) as c, c.client() as client:
        set_ordered(c)
        client.put(body("late", 4), delay=21)
        client.put(body("late", 3), delay=20)
        kicked = client.put(body("late", 1), delay=999)
        for account, fail in ("buried", client.bury), ("retried", lambda job: client.release(job, delay=20)):
            fail(client.reserve_job(client.put(body(account, 0)))[0])
            client.put(body(account, 1), pri=0)
        client.use("filler")
        list(client.pipelined([b"put 0 0 1 1\r\nx"] * 3000))
        client.use("default")
        client.put(body("late", 0))
        client.kick_job(kicked)
        client.put(body("late", 2), pri=0)
        BACKUP.unlink(missing_ok=True)
        c.tool.using(c.via_nodes)("backup", BACKUP)
        until("the delays end", 60, lambda: int(client.stats()["current-jobs-delayed"]) == 0)
        c.stop("n1")
        subprocess.run(["tar", "-cSJf", ARCHIVE, "--exclude=ballast", "--exclude=clock", "--sort=name", "--owner=0",
                        "--group=0", "-C", c.dir, "n1"], check=True)


def check_order(c):
    done = collections.defaultdict(list)
    work(c, done, lambda: count(done) >= count(ORDER))
    equal(done, ORDER, "the steps while a job is buried")
    with c.client() as client:
        client.kick_job(BURIED_JOB)
    work(c, done, lambda: len(done["buried"]) == 2)
    equal(done["buried"], [0, 1], "the steps after the kick")


def a_stored_node_keeps_the_order(options):
    c = stored_node(options)
    subprocess.run(["tar", "-x", "-C", c.dir], input=lzma.decompress(ARCHIVE.read_bytes()), check=True)
    with c:
        check_order(c)


def a_restore_beside_a_worker_keeps_the_order(options):
    with Cluster(options, "online", nodes=1) as c, concurrent.futures.ThreadPoolExecutor(1) as pool:
        set_ordered(c, "expire=20s")  # less than the jobs' age
        worker = pool.submit(check_order, c)
        c.tool.using(c.via_nodes)("restore", BACKUP, "--no-policies")
        worker.result()


def a_restore_into_a_directory_keeps_the_order(options):
    with Cluster(options, "offline", nodes=1, start=False) as c:
        c.found("restore", BACKUP)
        check_order(c)


if __name__ == "__main__":
    p = testing.parser(__doc__)
    p.add_argument("--make", action="store_true")
    chosen = testing.parse(p)
    testing.main([make] if chosen.make else [
        the_order_survives_failures_and_failovers, a_redrive_beside_a_worker_keeps_the_order,
        a_stored_node_keeps_the_order, a_restore_beside_a_worker_keeps_the_order,
        a_restore_into_a_directory_keeps_the_order, clear_hands_no_blocked_job_to_a_worker], chosen)
