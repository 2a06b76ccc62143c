#!/usr/bin/env python3
"""Members whose disks go back in time stop without harm, and the tool follows the others."""

import concurrent.futures
import os
import re
import shlex
import shutil

from cbtest import testing
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.ports import free_address
from cbtest.repairs import copy_disk
from cbtest.slow_disks import HUNG, make_slowable, slow
from cbtest.testing import equal, until

FOR_GOOD, NO_LEADER = 78, 3


def wait_until_histories_are_compared(c, *names):
    until("histories are compared", PATIENCE_S,
          lambda: all((c.status(name) or {}).get("level", 0) >= 6 for name in names))


def take_snapshots(c, *names):
    wait_until_histories_are_compared(c, *names)
    c.stop(*names)
    for name in names:
        copy_disk(c.data[name], c.dir / f"{name}.snapshot")
    c.start(*names)
    c.leader()


def reset(c, *names):
    c.kill(*names)
    for name in names:
        shutil.rmtree(c.data[name])
        copy_disk(c.dir / f"{name}.snapshot", c.data[name])


def exit_status(c, name):
    return c.process[name].wait(PATIENCE_S)


def the_first_member_returns_to_before_the_growth(options):
    with Cluster(options, "grown", nodes=1) as c:
        take_snapshots(c, "n1")
        c.grow("n2", "n3")
        job = c.client().put(b"acknowledged")
        c.wait_caught_up("n2", "n3")
        c.stop("p1", "n2", "n3")
        reset(c, "n1")
        c.start("n1")
        c.leader()

        c.start("n3")
        until("n1 waits", PATIENCE_S, lambda: c.tool("status", c.via_nodes, code=None).returncode == NO_LEADER)
        c.kill("n3")
        c.tool.refuses("no leader", "transfer-leader", "n1", "--timeout=2s", c.via_nodes)

        c.start("n2", "n3", "p1")
        equal(exit_status(c, "n1"), FOR_GOOD, "the exit status")
        equal(c.client().peek(job), (job, b"acknowledged"), "the majority's job")

        # With its old options, the emptied node starts a cluster of its own, under its old id.
        c.tool("set-aside", "n1", "--data-dir", c.data["n1"])
        c.start("n1")
        until("n1 replies", PATIENCE_S, lambda: c.status("n1"))
        c.tool.refuses("not waiting", "replace", "n1", c.members("n1"), "--nodes", c.addresses("n2"))


def an_old_copy_stays_down(options):
    with Cluster(options, "copy", "--election-ms=2000") as c:
        name = c.followers()[0]
        take_snapshots(c, name)
        c.client().put(b"job")
        c.wait_caught_up(name)
        until("the leader knows that", PATIENCE_S, lambda: c.tool.json("status", c.via_nodes, code=None)["survives"])
        reset(c, name)
        c.start(name)
        equal(exit_status(c, name), FOR_GOOD, "the exit status")
        c.kill(*c.names)
        c.start(name)
        equal(exit_status(c, name), FOR_GOOD, "the exit status without that leader")


def the_tool_ignores_a_retired_host(options):
    with Cluster(options, "retired", nodes=1, proxies=0) as c:
        take_snapshots(c, "n1")
        c.grow("n2")
        c.tool("remove", "n1", "--force", c.via_nodes)
        reset(c, "n1")
        for _ in range(c.status("n2")["term"]):
            c.kill("n1")
            c.start("n1")
            until("n1 leads a new term", PATIENCE_S, lambda: (c.status("n1") or {}).get("serving"))
        equal(c.tool.json("status", c.via_nodes)["leader"], "n2", "the leader")


def a_host_from_before_its_replacement_is_admitted_as_advised(options):
    with Cluster(options, "advice", nodes=5, proxies=0) as c:
        def start_empty():
            c.tool("set-aside", "n1", "--data-dir", c.data["n1"])
            c.start("n1")

        take_snapshots(c, "n1")
        c.stop("n1")
        start_empty()
        c.tool("replace", "n1", c.members("n1"), c.via_nodes)
        c.stop("n5")
        reset(c, "n1")
        c.start("n1")
        equal(exit_status(c, "n1"), FOR_GOOD, "the exit status")
        advised = re.findall("'coolbeans ([^']*)'", c.lines("n1", "fatal")[-1])[-1]
        start_empty()
        c.tool(*shlex.split(advised))
        c.wait_caught_up("n1")


def replace_waits_for_an_empty_node_to_find_the_cluster(options):
    with Cluster(options, "finding", proxies=0) as c, concurrent.futures.ThreadPoolExecutor(1) as pool:
        c.stop("n1")
        c.tool("set-aside", "n1", "--data-dir", c.data["n1"])
        c.leader()
        c.start_node("n1", "--cluster", f"{c.members('n1')},n2={free_address()},n3={free_address()}")
        until("n1 replies", PATIENCE_S, lambda: c.status("n1"))
        replaced = pool.submit(c.tool, "replace", "n1", c.members("n1"), c.via_nodes)
        concurrent.futures.wait([replaced], timeout=0.5)  # a refusal would come at once
        c.kill("n1")
        c.start("n1")
        replaced.result()
        c.wait_caught_up("n1")


def outrun_the_log(c):
    with c.client() as client:
        for _ in range(2300):
            client.delete(client.put(b"job"))


def crash_at_the_end_of_a_transfer(c, name):
    """Leaves the member with the leader's state and its old log. Returns the index of that state."""
    log, old_log = c.data[name] / "raft", c.dir / "raft.old"
    slow(make_slowable(c, name), name, database=HUNG)
    c.start(name)
    c.wait_for_line(name, "install.fetch")
    copy_disk(log, old_log)
    slow(c, name, log=HUNG)
    loaded = c.wait_for_line(name, "install.loaded")
    c.kill(name)
    del c.prefix[name]
    shutil.rmtree(log)
    copy_disk(old_log, log)
    return loaded.split("index=")[1]


def a_fetched_state_outlives_a_reset_of_the_others(options):
    with Cluster(options, "fetched") as c:
        wait_until_histories_are_compared(c, "n3")
        c.stop("n3")
        outrun_the_log(c)
        # A leader keeps its log for a member that is down, so each of the two has to follow once.
        c.tool("transfer-leader", *(set(c.followers()) - {"n3"}), "--force", c.via_nodes)
        outrun_the_log(c)
        take_snapshots(c, "n1", "n2")
        c.client().put(b"only on n3")
        c.tool("backup", c.dir / "flush", c.via_nodes)  # the leader supplies only what it has stored
        fetched = crash_at_the_end_of_a_transfer(c, "n3")

        # Unless a vote is split, they use that job's term a second time.
        c.kill("p1")
        reset(c, "n1", "n2")
        c.start("n1", "n2", "p1")
        with c.client() as client:
            for _ in range(50):
                client.delete(client.put(b"after the reset"))
        c.start("n3")
        equal(exit_status(c, "n3"), FOR_GOOD, "the exit status")
        equal(c.lines("n3", "node.stopped")[-1].split("applied=")[1], fetched, "the last entry that n3 has applied")
        c.tool("backup", c.dir / "backup", "--data-dir", c.data["n3"])
        c.tool("restore", c.dir / "backup", "--tube", "default", c.via_nodes)
        equal(c.client().reserve(5)[1], b"only on n3", "the restored job")


def a_backup_outlives_a_reset(options):
    with Cluster(options, "backup", nodes=1) as c:
        file = c.dir / "backup"
        take_snapshots(c, "n1")
        with c.client() as client:
            for _ in range(50):
                client.put(b"job")
        c.tool("backup", file, c.via_nodes)
        os.utime(file, (0, 0))
        reset(c, "n1")
        c.start("n1")
        c.tool.refuses("--overwrite", "backup", file, c.via_nodes)
        equal(c.tool.json("verify", file)["jobs"], 50, "jobs in the backup")


if __name__ == "__main__":
    testing.main([the_first_member_returns_to_before_the_growth, an_old_copy_stays_down,
                  the_tool_ignores_a_retired_host, a_backup_outlives_a_reset,
                  a_host_from_before_its_replacement_is_admitted_as_advised,
                  replace_waits_for_an_empty_node_to_find_the_cluster,
                  a_fetched_state_outlives_a_reset_of_the_others])
