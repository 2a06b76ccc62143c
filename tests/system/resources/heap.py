#!/usr/bin/env python3
"""Tubes, groups, connections and proxies that are used once leave nothing on any daemon's heap.

The measure is the allocator's bytes in use. Resident memory is too noisy to show a few bytes for each tube.
"""

import contextlib
import random
import re
import sys

from cbtest import dashboard, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say, until

DAEMONS = "n1", "n2", "n3", "p1", "dashboard"
CONNECTIONS, TUBES_EACH = 32, 16
ROUND_TUBES = CONNECTIONS * TUBES_EACH
# A proxy's tables of recent tubes start again after this many, so they are equally large at both measurements.
TUBES = 16384
# A node counts the runs of at most this many pairs of host and tube. That table must be full at the first measurement.
HOST_ROWS = 4096
WARM_UP_ROUNDS = HOST_ROWS // ROUND_TUBES + 1
# Half of the smallest allocation for each tube. Buffers that keep their largest size vary by half of that.
GROWTH_MAX = 16 * TUBES
# A node keeps its last 2,048 to 3,072 log entries in memory.
LOG_ENTRIES = 3072
HISTORY_CACHE = 2 << 20

GROUPS = "group=json:group", "group-concurrency=1", "group-rate=9/s", "group-backoff=1s"
# No resend-window: it remembers each put for ten minutes.
POLICIES = {
    "lasting": GROUPS,
    "grouped.*": (*GROUPS, "ordered=yes"),
    "unique.*": ("unique=body", "dedup-window=1s", "rate=9/s"),
    "failing.*": ("max-attempts=1", "dead-letter=dead", "keep=1s"),
    "archive": ("keep=1h",),
}
# For each kind of tube, a worker's command for its reserved job, and the reply.
ENDINGS = {
    "buried": (b"bury %d 0", "BURIED"),
    "grouped": (b"release %d 0 60", "RELEASED"),
    "unique": (b"touch %d", "TOUCHED"),
    "failing": (b"release %d 0 0", "RELEASED"),
}


def start(c):
    """Starts the daemons with heap_in_use.so, and returns the dashboard's URL."""
    library = c.bin.parent / "tests/heap_in_use.so"
    check(library.exists(), f"{library} is missing; build the tests")
    for name in DAEMONS:
        (c.dir / f"{name}.heap").write_bytes(bytes(8))
        c.prefix[name] = ["env", f"LD_PRELOAD={library}", f"HEAP_IN_USE={c.dir}/{name}.heap",
                          "GLIBC_TUNABLES=glibc.malloc.tcache_count=0"]  # cached blocks would count as in use
    c.start_all()
    for pattern, keys in POLICIES.items():
        c.tool("policy", "set", pattern, *keys, "--yes", c.via_nodes)
    # Not a shared dashboard: its graphs keep up to 20,000 tubes for a day.
    c.spawn("dashboard", "coolbeans", "dashboard", c.via_nodes, env={"COOLBEANS_IDENTITY": "none"})
    return until("the dashboard's URL", 60, lambda: re.search(r"(http://\S+)\s", c.log("dashboard")))[1]


def fill_history_cache(c):
    bodies = [random.randbytes(512).hex() for _ in range(2 * HISTORY_CACHE // 1024)]
    with c.client(timeout=120) as client:
        for at in range(0, len(bodies), 256):
            [jobs] = exchange([client], [puts("archive", bodies[at:at + 256])])
            exchange([client], [[(b"delete %d" % job, "DELETED") for job in jobs]])


def exchange(clients, scripts):
    """Runs a list of (command, expected reply) on each client, all at once. Returns the ids of each client's puts."""
    for client, script in zip(clients, scripts):
        client.send(b"".join(command + b"\r\n" for command, _ in script))
    ids = [[] for _ in clients]
    for client, script, own in zip(clients, scripts, ids):
        for command, expected in script:
            words = client.line().split()
            equal(words[0], expected, f"the reply to {command}")
            if expected == "RESERVED":
                client.body(int(words[2]))
            elif expected == "INSERTED":
                own.append(int(words[1]))
    return ids


def puts(tube, groups):
    bodies = [b'{"group":"%s"}' % group.encode() for group in groups]
    return [(b"use " + tube.encode(), "USING"),
            *((b"put 0 0 120 %d\r\n%s" % (len(body), body), "INSERTED") for body in bodies)]


def run(tube, job):
    command, reply = ENDINGS[tube.split(".")[0]]
    return [(b"watch " + tube.encode(), "WATCHING"), (b"reserve", "RESERVED"), (command % job, reply),
            (b"ignore " + tube.encode(), "WATCHING")]


def observe(c, url, tubes):
    """Makes the nodes diagnose the tubes, for the metrics and for the dashboard."""
    for name in *c.names, "p1":
        equal(c.get(name, "/metrics")[0], 200, f"the status of {name}'s metrics")
    for tube in tubes:
        for route in "overview", "jobs", "failures", "workers", "groups", "policy":
            dashboard.call(url, "GET", route, tube=tube)


def use_a_proxy_once(c, number):
    name = f"once{number}"
    c.add_proxy(name)
    c.start(name)
    with c.client(name) as client:
        client.use(name)
        client.delete(client.put(b"job"))
        if number % 2 == 0:
            c.kill(name)  # its session must expire
    if c.is_alive(name):
        c.stop(name)


def mixed_round(c, url, number):
    kinds = list(ENDINGS)
    tubes = [[f"{kinds[i % len(kinds)]}.{number:03}.{k:02}.{i:02}" for i in range(TUBES_EACH)]
             for k in range(CONNECTIONS)]
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(c.client(timeout=120)) for _ in tubes]
        jobs = exchange(clients, [[step for tube in own for step in puts(tube, [tube])] for own in tubes])
        exchange(clients, [[step for pair in zip(*own) for step in run(*pair)] for own in zip(tubes, jobs)])
        grouped = exchange(clients, [puts("lasting", own) for own in tubes])
        observe(c, url, [tubes[0][number % len(kinds)]])
        exchange(clients, [[(b"delete %d" % job, "DELETED") for job in own] for own in jobs])
        exchange(clients, [[(b"reserve-job %d" % job, "RESERVED") for job in own] for own in grouped])
        exchange(clients, [[(b"delete %d" % job, "DELETED") for job in own] for own in grouped])
    use_a_proxy_once(c, number)


def heaps_at_rest(c, url, client):
    """Returns each daemon's smallest heap, while one client replaces the nodes' logs with equal, small entries."""
    until("the end of the tubes and sessions that were used once", 120, every=0.2,
          condition=lambda: sorted(client.list_tubes()) == ["default", "lasting"])
    # LMDB keeps the pages of its largest commit until it is reopened.
    c.tool("compact", c.via_nodes, "--timeout", "120s", timeout=400)
    smallest = {}
    for _ in range(LOG_ENTRIES // 2):
        client.delete(client.put(b""))
        # Timing decides how long the dashboard's last list of tubes is, and how many spare read buffers remain from it.
        # These requests replace the list, and use up the buffers.
        dashboard.call(url, "GET", "overview")
        for name in DAEMONS:
            size = int.from_bytes((c.dir / f"{name}.heap").read_bytes(), sys.byteorder)
            check(size > 0 and c.is_alive(name), f"{name} reports no heap")
            smallest[name] = min(size, smallest.get(name, size))
    say(f"bytes in use: {smallest}")
    return smallest


def no_heap_grows(options):
    with Cluster(options, "heap", "--session-timeout", "10s", http=True, start=False) as c:
        url = start(c)
        fill_history_cache(c)
        with c.client() as client:
            client.watch("lasting")  # so that the end of the tube does not clean up after its groups
            for number in range(WARM_UP_ROUNDS):
                mixed_round(c, url, number)
            before = heaps_at_rest(c, url, client)
            for number in range(TUBES // ROUND_TUBES):
                mixed_round(c, url, WARM_UP_ROUNDS + number)
            after = heaps_at_rest(c, url, client)
        growth = {name: after[name] - before[name] for name in DAEMONS}
        say(f"growth in bytes after {TUBES} tubes: {growth}")
        equal([name for name in DAEMONS if growth[name] > GROWTH_MAX], [], "the daemons whose heap has grown")


if __name__ == "__main__":
    testing.main([no_heap_grows])
