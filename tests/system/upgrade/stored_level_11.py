#!/usr/bin/env python3
"""What feature level 11 stores, for stored.py and in a backup of format 9, and how it must behave later.

--make writes the stored backup, with the programs in --bin.
"""

import pathlib

from cbtest import testing
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.testing import check, equal, until

BACKUP = pathlib.Path(__file__).with_name("format-9.backup")
IDS, READY, BURIED = 3, 2, 1  # of the jobs that `fill` puts
LONGEST_PAUSE_S = 4294967295


def fill(c):
    for pattern, *keys in (["batch", "group=json:batch", "group-last=json:last"], ["kept", "keep=3660d"],
                           ["waits", "max-attempts=1", "count-releases=errors"]):
        c.tool("policy", "set", pattern, *keys, c.via_nodes)
    c.tool("pause", "window*", LONGEST_PAUSE_S, c.via_nodes)
    with c.client() as client:
        client.use("batch")
        client.bury(client.reserve_job(client.put(b'{"batch":"a"}'))[0])
        client.put(b'{"batch":"a","last":true}')
        client.use("kept")
        c.tool("move", client.put(b"moved"), "--to=not-kept", "--yes", c.via_nodes)


def check_timeout(client, tube):
    client.use(tube)
    client.watch_only([tube])
    client.ask("reserve-with-timeout 0", "TIMED_OUT")


def use(c):
    with c.client() as client:
        check_timeout(client, "batch")
        client.delete(client.peek_state("buried")[0])
        job, body = client.reserve(0)
        equal(body, b'{"batch":"a","last":true}', "the job after the rest of its batch")
        client.delete(job)
        client.use("window-1")
        job = client.put(b"x")
        check_timeout(client, "window-1")
        client.delete(job)
        client.use("waits")
        job = client.put(b"x")
        client.watch_only(["waits"])
        client.release(client.reserve(0)[0], delay=1)
        client.release(client.reserve(PATIENCE_S)[0])
        equal([client.stats_job(job)[key] for key in ("state", "attempts")], ["buried", 1], "a wait and a failure")
        client.delete(job)


def check_kept_in(c):
    """A backup does not have this field."""
    with c.client() as client:
        client.watch_only(["not-kept"])
        job = client.reserve(0)[0]
        client.delete(job)
    until("the moved job is in the history", PATIENCE_S,
          lambda: job in [j["id"] for j in c.tool.json("jobs", "--finished", c.via_nodes)["jobs"]])


def make(options):
    with Cluster(options, "level-11-source", nodes=1) as c:
        fill(c)
        c.tool("backup", BACKUP, "--overwrite", c.via_nodes)


def the_stored_backup_restores(options):
    check(BACKUP.read_bytes()[8] == 9, "it has another format")
    with Cluster(options, "level-11-online", nodes=1) as c:
        c.tool("restore", BACKUP, c.via_nodes)
        use(c)
    with Cluster(options, "level-11-offline", nodes=1, start=False) as c:
        c.found("restore", BACKUP)
        use(c)


if __name__ == "__main__":
    p = testing.parser(__doc__)
    p.add_argument("--make", action="store_true")
    chosen = testing.parse(p)
    testing.main([make] if chosen.make else [the_stored_backup_restores], chosen)
