#!/usr/bin/env python3
"""Sends bursts through 100 proxies to three nodes of 256 MiB that are three quarters full. Needs root for cgroups."""

import concurrent.futures
import signal
import time

from cbtest import releases, testing
from cbtest.measure import Peaks
from cbtest.testing import check, equal, say, until
from workload import MIB, delete_many, put_many, small_cluster, wait_healthy

PROXIES, FROZEN = 100, 50
BURST_BYTES = 4 * MIB  # of each proxy; together more than a node's limit
SIZES = 8000, 60_000, 4 * MIB
PATIENCE_S = 300
NODE_FLAGS = "--election-ms", 2000  # on a shared host the proxies can starve the nodes into elections
PROXY_FLAGS = "-z", 4 * MIB


def start_each(work, clients):
    pool = concurrent.futures.ThreadPoolExecutor(len(clients))
    futures = [pool.submit(work, client) for client in clients]
    pool.shutdown(wait=False)
    return futures


def results(futures):
    return [future.result() for future in futures]


def start_a_burst(c, clients, size):
    """Returns the futures of the producers, once a quarter of their jobs have arrived."""
    count, leader = BURST_BYTES // size, c.leader()
    goal = c.counter(leader, "jobs") + count * PROXIES // 4
    futures = start_each(lambda client: put_many(client, count, size), clients)
    until("a quarter of the burst", PATIENCE_S, lambda: c.counter(leader, "jobs") >= goal, every=0.1)
    check(c.is_alive(leader), "the leader has exited")
    return futures


def put_through_a_failover(c, clients, size):
    leader = c.leader()
    futures = start_a_burst(c, clients, size)
    c.kill(leader)
    c.start(leader)
    ids = [job for batch in results(futures) for job in batch]
    equal(len(set(ids)), BURST_BYTES // size * PROXIES, "accepted puts")
    return ids


def reserve_with_frozen_proxies(c, clients, size):
    """Every worker gets its jobs at the same moment, when half of the proxies have just stopped reading."""
    count, frozen = BURST_BYTES // size, list(c.proxies)[-FROZEN:]

    def receive(client):
        jobs = (client.job_reply("RESERVED", ()) for _ in range(count))
        return [job for job, body in jobs if body == bytes(size)]

    clients[0].pause_tube("burst", 3600)
    for client in clients:
        client.send(b"reserve\r\n" * count)
    with c.client() as observer:
        until("waiting workers", 60, lambda: observer.stats_tube("burst")["current-waiting"] == PROXIES)
        for name in frozen:
            c.signal(name, signal.SIGSTOP)
        observer.pause_tube("burst", 0)
    futures = start_each(receive, clients)
    time.sleep(3)  # long enough to fill every buffer, and too short for the sessions to expire
    for name in frozen:
        c.signal(name, signal.SIGCONT)
    batches = dict(zip(clients, results(futures)))
    results(start_each(lambda client: delete_many(client, batches[client]), clients))
    return [job for batch in batches.values() for job in batch]


def fill_three_quarters(c):
    leader = c.leader()
    with c.client() as client:
        while c.counter(leader, "memory_free_bytes") > c.counter(leader, "memory_budget_bytes") // 4:
            equal(len(put_many(client, 5000, 100)), 5000, "accepted puts")


def bursts(c, sizes):
    """A proxy whose session is not renewed closes its clients, which fails the test."""
    fill_three_quarters(c)
    clients = [c.client(name, PATIENCE_S) for name in c.proxies]
    for client in clients:
        client.use("burst")
        client.watch_only(["burst"])
    for size in sizes:
        with Peaks(c) as putting:
            ids = put_through_a_failover(c, clients, size)
            wait_healthy(c, PATIENCE_S)
        with Peaks(c) as reserving:
            check(sorted(reserve_with_frozen_proxies(c, clients, size)) == sorted(ids), "jobs are missing or corrupt")
        say(f"{size} bytes: at most {putting.most() // MIB} MiB for puts, {reserving.most() // MIB} MiB for reserves")


def fleet(options, name, **how):
    return small_cluster(options, name, *NODE_FLAGS, proxies=PROXIES, proxy_args=PROXY_FLAGS, **how)


def a_follower_restarts_in_each_burst(options):
    """One leader takes every burst, so whatever it keeps from them adds up. It also copies its state meanwhile."""
    with fleet(options, "follower") as c:
        fill_three_quarters(c)
        clients = [c.client(name, PATIENCE_S) for name in c.proxies]
        before, ids = c.counter(c.leader(), "jobs"), set()
        for _ in range(3):
            leader, follower = c.leader(), c.followers()[0]
            futures = start_a_burst(c, clients, 4 * MIB)
            c.kill(follower)
            c.start(follower)
            ids.update(job for batch in results(futures) for job in batch)
            check(c.is_alive(leader), "the leader has exited")
        equal(len(ids), 3 * PROXIES, "accepted puts")
        equal(c.counter(wait_healthy(c, PATIENCE_S), "jobs") - before, len(ids), "new jobs")


def without_tls(options):
    with fleet(options, "plain") as c:
        bursts(c, SIZES)


def with_tls(options):
    with fleet(options, "tls", tls=True) as c:
        bursts(c, SIZES)


@releases.needs(releases.LAST)
def released_proxies(options):
    programs = releases.programs(options, releases.LAST)
    with fleet(options, "released", bins={f"p{i + 1}": programs for i in range(PROXIES)}) as c:
        bursts(c, SIZES)


if __name__ == "__main__":
    testing.main([a_follower_restarts_in_each_burst, without_tls, with_tls,
                  released_proxies])
