#!/usr/bin/env python3
"""On three nodes of 256 MiB, one capped namespace floods everything in turn, and its neighbor keeps working.

Needs root for cgroups.
"""

import contextlib
import itertools
import multiprocessing

from cbtest import testing
from cbtest.beanstalk import connect
from cbtest.ports import free_address
from cbtest.testing import check, equal, say, until
from floods import CLIENTS_PER_PROXY, PROXIES, hold_connections, job_for_user, put_each, watch_until_refused
from workload import delete_many, drain, put_many, small_cluster

MAX_JOBS = 40_000
REMEMBERED_MAX = 250_000


def order(n):
    return b"use orders\r\nput 0 0 60 9\r\n%09d\r\n" % n


def usage(c):
    return c.tool.json("namespace", "list", "--namespace=blog", c.via_nodes)["namespaces"][0]


def wait_until_refused(c, is_refused):
    until("the leader's decision", 60, lambda: c.counter(c.leader(), "namespaces_refused") == is_refused)


@contextlib.contextmanager
def jobs(c, addresses):
    with connect(addresses[0]) as blog:
        ids = put_many(blog, 10 ** 9, 60000)
        yield
        delete_many(blog, ids)


@contextlib.contextmanager
def tubes(c, addresses):
    with connect(addresses[0]) as blog:
        ids = put_each(blog, job_for_user, itertools.count())
        equal(len(ids), MAX_JOBS, "accepted puts")
        yield
        delete_many(blog, ids)


@contextlib.contextmanager
def watches_of_one_connection(c, addresses):
    with connect(addresses[0]) as blog:
        watch_until_refused(blog, b"w")
        yield


@contextlib.contextmanager
def watches_of_many_connections(c, addresses):
    with contextlib.ExitStack() as stack:
        for first in itertools.count(0, 200):
            blog = stack.enter_context(connect(addresses[0]))
            blog.send(b"".join(b"watch user-%d\r\n" % n for n in range(first, first + 200)))
            if not all(blog.reply(r"WATCHING (\d+)|OUT_OF_MEMORY")[1] for _ in range(200)):
                break
        yield
    wait_until_refused(c, False)


@contextlib.contextmanager
def connections(c, addresses):
    context = multiprocessing.get_context("spawn")
    accepted, done = context.Queue(), context.Event()
    holders = [context.Process(target=hold_connections, args=(address, f"p{i}", accepted, done), daemon=True)
               for i, address in enumerate(addresses)]
    for holder in holders:
        holder.start()
    check(sum(accepted.get(timeout=300) for _ in holders) < PROXIES * CLIENTS_PER_PROXY, "no connection was refused")
    yield
    done.set()
    for holder in holders:
        holder.join()
    wait_until_refused(c, False)


@contextlib.contextmanager
def remembered_puts(c, addresses):
    """Each tube remembers fewer puts than the neighbor's."""
    c.tool("policy", "set", "blog/*", "dedup-window=1h", c.via_nodes)
    with connect(addresses[0]) as blog:
        for start in range(0, REMEMBERED_MAX + 50_000, 10_000):
            delete_many(blog, put_each(blog, lambda n: b"use %d\r\nput 0 0 60 9\r\n%09d\r\n" % (n // 500, n),
                                       range(start, start + 10_000)))
    check(usage(c)["remembered_puts"] < REMEMBERED_MAX, "no put was forgotten")
    yield


def the_neighbor_keeps_working(options):
    with small_cluster(options, "neighbor") as c:
        shop, *addresses = (free_address() for _ in range(1 + PROXIES))
        for i, address in enumerate([shop, *addresses]):
            c.add_proxy(f"listener{i}", f"--namespace={'blog' if i else 'shop'}={address}")
            c.start(f"listener{i}")
        c.tool("namespace", "set", "blog", f"max-jobs={MAX_JOBS}", "max-bytes=64m", c.via_nodes, "--timeout=30s")
        c.tool("policy", "set", "shop/orders", "dedup-window=1h", c.via_nodes)
        with connect(shop) as client:
            orders = put_each(client, order, range(1000))
        for flood in jobs, tubes, watches_of_one_connection, watches_of_many_connections, connections, remembered_puts:
            with flood(c, addresses), contextlib.ExitStack() as stack:
                say(f"{flood.__name__}: {usage(c)}")
                for n in range(20):
                    client = stack.enter_context(connect(shop))
                    client.use(f"work-{n}")
                    client.watch_only([f"work-{i}" for i in range(20)])
                    equal(len(ids := put_many(client, 100, 100)), 100, "the neighbor's accepted puts")
                    drain(client, ids, 100)
                equal(put_each(client, order, range(1000)), orders, "the ids of the neighbor's resent puts")


if __name__ == "__main__":
    testing.main([the_neighbor_keeps_working])
