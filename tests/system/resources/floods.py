#!/usr/bin/env python3
"""Floods three nodes of 256 MiB with everything that clients can grow. Needs root for cgroups."""

import itertools
import multiprocessing

from cbtest import testing
from cbtest.beanstalk import connect
from cbtest.testing import check, equal, say, until
from workload import MIB, delete_many, drain, put_many, small_cluster, wait_healthy

SMALL_JOBS = 350_000
PROXIES = 4
CLIENTS_PER_PROXY = 15_000  # within a limit of 20,000 descriptors


def serves_a_new_worker(c):
    with c.client() as worker:
        worker.use("work")
        worker.watch_only(["work"])
        drain(worker, until("a put", 30, lambda: put_many(worker, 1, 100)), 100)


def put_each(client, command_of, numbers):
    """Pipelines a `use` and a put for each number. Returns the ids, and stops after a batch with a refusal."""
    ids, numbers = [], iter(numbers)
    while batch := list(itertools.islice(numbers, 1000)):
        client.send(b"".join(map(command_of, batch)))
        replies = [client.reply(r"USING .*") and client.reply(r"INSERTED (\d+)|OUT_OF_MEMORY")[1] for _ in batch]
        ids += [int(job) for job in replies if job]
        if not all(replies):
            break
    return ids


def watch_until_refused(client, prefix):
    for start in itertools.count(0, 1000):
        client.send(b"".join(b"watch %s%d\r\n" % (prefix, n) for n in range(start, start + 1000)))
        if not all([client.reply(r"WATCHING (\d+)|OUT_OF_MEMORY")[1] for _ in range(1000)]):
            return start


def remember_puts(c, count):
    c.tool("policy", "set", "once", "dedup-window=1h", c.via_nodes)
    with c.client() as client:
        for start in range(0, count, 10_000):
            ids = put_each(client, lambda n: b"use once\r\nput 0 0 60 9\r\n%09d\r\n" % n, range(start, start + 10_000))
            equal(len(ids), 10_000, "puts accepted by an empty queue")
            delete_many(client, ids)


def make_room(c, client, ids):
    """Deletes jobs until puts resume, 6 MiB below the limit. The last put can have added a table of 16 MiB, and a
    delete frees 190 bytes, so 120,000 must be enough."""
    def has_room():
        return not c.status(c.leader())["problem"]

    until("a full cluster", 30, lambda: not has_room())
    fewest = max(len(ids) - 120_000, 0)
    while len(ids) > fewest and not has_room():
        delete_many(client, ids[-5000:])
        del ids[-5000:]
    until("room", 30, has_room)


def fetch_state(c, client, ids):
    """Replaces jobs while a follower is down, so that it must load a full state over its own."""
    follower = c.followers()[0]
    c.stop(follower)
    for _ in range(60):
        delete_many(client, ids[-10_000:])
        ids[-10_000:] = put_many(client, len(ids[-10_000:]), 100)
    c.start(follower)
    wait_healthy(c, 180)
    check(c.lines(follower, "install.done"), "the follower has fetched the state")


def jobs(options):
    """Large bodies are evicted to disk, so --max-bytes ends their floods."""
    with small_cluster(options, "jobs", "--max-bytes", "1g", proxy_args=("-z", 4 * MIB)) as c:
        for size in (100, 60000, 4 * MIB):
            client = c.client()
            ids = put_many(client, 10 ** 9, size)
            say(f"{size} bytes: refused after {len(ids)} jobs")
            check(size > 100 or len(ids) >= SMALL_JOBS, "too few small jobs fit")
            drain(client, ids[:5000], size)
            delete_many(client, ids[5000:])
            serves_a_new_worker(c)


def jobs_while_a_member_is_offline(options):
    """The log that the leader keeps for that member must yield its memory to the jobs."""
    with small_cluster(options, "offline") as c:
        follower = c.followers()[0]
        c.wait_caught_up()
        c.stop(follower)
        check(len(put_many(c.client(), SMALL_JOBS, 100)) == SMALL_JOBS, "too few small jobs fit")
        check(c.counter(c.leader(), "replica_snapshots_extended") > 0, "the log was never extended")
        c.start(follower)
        c.wait_caught_up(seconds=180)


def state_transfer(options):
    with small_cluster(options, "transfer") as c:
        client = c.client()
        ids = put_many(client, 10 ** 9, 100)
        make_room(c, client, ids)
        fetch_state(c, client, ids)
        say(f"a member has fetched {len(ids)} jobs")
        equal(int(client.stats()["current-jobs-ready"]), len(ids), "jobs")


def tubes(options):
    with small_cluster(options, "tubes") as c:
        client = c.client()
        ids = put_each(client, job_for_user, itertools.count())
        say(f"refused after {len(ids)} tubes")
        delete_many(client, ids)
        serves_a_new_worker(c)


def watches(options):
    with small_cluster(options, "watches") as c:
        clients = [c.client() for _ in range(3)]
        say(f"refused after {[watch_until_refused(client, b'w%d-' % i) for i, client in enumerate(clients)]} watches")
        serves_a_new_worker(c)
        c.kill(leader := c.leader())
        c.start(leader)
        serves_a_new_worker(c)


def hold_connections(address, name, accepted, done):
    """Runs in a process of its own, for its descriptors."""
    held = []
    while len(held) < CLIENTS_PER_PROXY:
        batch = [connect(address, 120) for _ in range(500)]
        for i, client in enumerate(batch, len(held)):
            client.send(b"use %s-%d\r\nstats-tube default\r\n" % (name.encode(), i))
        good = [client for client in batch if client.reply(r"(USING) .*|OUT_OF_MEMORY")[1]]
        held += good
        if len(good) < len(batch):
            break
    accepted.put(len(held))
    done.wait()


def connections(options):
    with small_cluster(options, "connections", proxies=PROXIES) as c:
        worker = c.client()
        ids = put_many(worker, 1000, 100)
        context = multiprocessing.get_context("spawn")
        accepted, done = context.Queue(), context.Event()
        holders = [context.Process(target=hold_connections, args=(address, name, accepted, done), daemon=True)
                   for name, address in c.proxies.items()]
        for holder in holders:
            holder.start()
        total = sum(accepted.get(timeout=300) for _ in holders)
        say(f"refused after {total} connections")
        check(total < PROXIES * CLIENTS_PER_PROXY, "no connection was refused")
        drain(worker, ids, 100)
        done.set()
        for holder in holders:
            holder.join()
        until("accepted clients", 60, lambda: c.counter(c.leader(), "clients_refused") == 0)
        serves_a_new_worker(c)


def fail_all(client, ids):
    for start in range(0, len(ids), 1000):
        batch = ids[start:start + 1000]
        client.send(b"reserve\r\n" * len(batch))
        client.send(b"".join(b"release %d 0 0\r\n" % client.job_reply("RESERVED", ())[0] for _ in batch))
        for _ in batch:
            client.reply("RELEASED")


def job_for_user(n):
    return b"use user-%d\r\nput 0 0 60 1\r\n\0\r\n" % n


def redrive(options):
    """Dead letters share one tube, and need far more memory in the tubes that they came from."""
    with small_cluster(options, "redrive") as c:
        c.tool("policy", "set", "user-*", "expire=1s", "dead-letter=failed", c.via_nodes)
        client, ids = c.client(), []
        for start in range(0, 160_000, 10_000):
            ids += put_each(client, job_for_user, range(start, start + 10_000))
            until("dead letters", 60, lambda: int(client.stats()["current-tubes"]) <= 3)
        c.tool("policy", "unset", "user-*", c.via_nodes)
        c.tool("redrive", "failed", c.via_nodes, code=1)
        c.tool("redrive", "failed", "--to", "user-0", c.via_nodes)
        delete_many(client, ids)


def failing_jobs(options):
    """Jobs fill what the watches leave, and then grow. Deleting every second one makes room."""
    with small_cluster(options, "failing") as c:
        c.tool("policy", "set", "default", "backoff=1h", c.via_nodes)
        watcher, client = c.client(), c.client()
        watch_until_refused(watcher, b"w")
        ids = put_many(client, 10 ** 9, 100)
        fail_all(client, ids)
        delete_many(c.client(), ids[::2])
        serves_a_new_worker(c)


def watches_that_close(options):
    """No quota limits connections with few watches. Their tubes get rates, and then they all close."""
    with small_cluster(options, "close") as c:
        c.tool("policy", "set", "user-*", "rate=10/h", c.via_nodes)
        client, watchers = c.client(), []
        delete_many(client, put_many(client, 1, 1))
        while not c.counter(c.leader(), "clients_refused"):
            first = 200 * len(watchers)
            watchers.append(c.client())
            watchers[-1].send(b"".join(b"watch user-%d\r\n" % n for n in range(first, first + 200)))
            if not all(watchers[-1].reply(r"WATCHING (\d+)|OUT_OF_MEMORY")[1] for _ in range(200)):
                break
        for i, watcher in enumerate(watchers[:-1]):
            ids = put_each(client, job_for_user, range(200 * i, 200 * i + 200))
            equal(len(ids), 200, "puts accepted by an empty queue")
            drain(watcher, ids, 1)
        for watcher in watchers:
            watcher.close()
        until("accepted clients", 10, lambda: c.counter(c.leader(), "clients_refused") == 0)


def everything(options):
    """Remembered puts, then watches, then jobs, and a member that fetches all of it."""
    with small_cluster(options, "everything") as c:
        remember_puts(c, 400_000)
        say(f"{c.counter(c.leader(), 'remembered_puts')} puts are remembered")
        watcher, client = c.client(), c.client()
        say(f"refused after {watch_until_refused(watcher, b'w')} watches")
        ids = put_many(client, 10 ** 9, 100)
        say(f"refused after {len(ids)} jobs")
        make_room(c, client, ids)
        fetch_state(c, client, ids)
        delete_many(client, ids)
        serves_a_new_worker(c)


if __name__ == "__main__":
    testing.main([jobs, jobs_while_a_member_is_offline,
                  state_transfer, tubes, watches, connections, redrive, failing_jobs, watches_that_close,
                  everything])
