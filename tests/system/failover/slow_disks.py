#!/usr/bin/env python3
"""After the leader's crash, members with slow disks serve the first put within 3 s and ten syncs."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.slow_disks import make_slowable, slow
from cbtest.testing import check, equal, say


def fail_over(options, sync_s, slow_members):
    with make_slowable(Cluster(options, f"{sync_s}-{slow_members}")) as c, c.client(timeout=60) as client:
        client.put(b"before")
        c.wait_caught_up()
        leader = c.leader()
        for name in [n for n in c.names if n != leader][:slow_members]:
            slow(c, name, added_s=sync_s)
        client.put(b"with slow disks")
        c.kill(leader)
        began = time.monotonic()
        client.put(b"after")
        took = time.monotonic() - began
        say(f"{slow_members} with syncs of {sync_s} s: the first put took {took:.2f} s")
        check(took <= 3 + 10 * sync_s, f"the first put took {took:.2f} s")
        leader = c.leader()
        term = c.status(leader)["term"]
        client.put(b"again")
        if slow_members == 2:  # otherwise the faster member may take over
            equal(c.status(leader)["term"], term, "the term after another put")


def a_leader_is_elected(options):
    for sync_s in options.syncs:
        for slow_members in (1, 2):
            fail_over(options, sync_s, slow_members)


def leadership_is_transferred_under_load(options):
    with make_slowable(Cluster(options, "transfer")) as c, ThreadPoolExecutor(1) as pool:
        successor = next(n for n in c.names if n != c.leader())
        for name in c.names:
            slow(c, name, added_s=1)
        done = threading.Event()

        def load():
            with c.client(timeout=60) as client:
                while not done.is_set():
                    client.put(b"load")

        loading = pool.submit(load)
        try:
            time.sleep(3)  # until the leader has measured a slow write
            c.tool("transfer-leader", successor, c.via_nodes)
        finally:
            done.set()
        loading.result()


def a_start_needs_few_syncs(options):
    """Otherwise a restart during an outage would outlast the proxies' lease."""
    sync_s = min(options.syncs)
    with make_slowable(Cluster(options, "start", nodes=1)) as c:
        c.kill("n1")
        slow(c, "n1", added_s=sync_s)
        began = time.monotonic()
        c.start("n1")
        c.leader(120)
        took = time.monotonic() - began
        say(f"with syncs of {sync_s} s, the start took {took:.2f} s")
        check(took <= 3 + 15 * sync_s, f"the start took {took:.2f} s")


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--syncs", type=float, nargs="+", default=[0.4, 1, 2.5], help="in seconds")
    testing.main([a_leader_is_elected, leadership_is_transferred_under_load, a_start_needs_few_syncs],
                 testing.parse(parser))
