#!/usr/bin/env python3
"""The last job of a batch runs once and last: through failures, a failover, restores, a redrive and a clear.

--long uses a batch of 100,000 jobs. --make writes the stored backup, with the programs in --bin.
"""

import concurrent.futures
import pathlib
import random
import threading
import time

from cbtest import releases, testing
from cbtest.beanstalk import Refused
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.testing import check, equal, say, until

STORED = pathlib.Path(__file__).with_name("format-9.backup")
STORED_ROWS = 3000  # enough for a restore of many entries
KEYS = ["group=json:batch", "group-last=json:last"]
LAST = b'{"batch":"a","last":true}'


def row(number):
    return b'{"batch":"a","row":%d}' % number


def put_rows(client, n):
    list(client.pipelined(b"put 9 0 600 %d\r\n%s" % (len(body), body) for body in map(row, range(n))))


def set_batches(c, *more):
    c.tool("policy", "set", "default", *KEYS, *more, c.via_nodes)


def start_waiting(worker, client):
    worker.send(b"reserve\r\n")
    until("the worker waits", PATIENCE_S, lambda: int(client.stats()["current-waiting"]) == 1)


def work(c, ends, last_starts, is_over, seed):
    """Fails a tenth of the runs. Records when each row ends, and when the last job starts."""
    rng = random.Random(seed)
    with c.client(timeout=120) as worker:
        while not is_over.is_set():
            try:
                job, body = worker.reserve(1)
            except Refused:
                continue
            if body == LAST:
                last_starts.append(time.monotonic())
            elif rng.random() < 0.1:
                worker.release(job, pri=9)
                continue
            else:
                ends.append(time.monotonic())
            worker.delete(job)


def the_last_job_starts_once_and_last(options):
    rows = 100_000 if options.long else 1000
    ends, last_starts, is_over = [], [], threading.Event()
    with Cluster(options, "batch") as c, c.client() as client, concurrent.futures.ThreadPoolExecutor(10) as pool:
        set_batches(c)
        put_rows(client, rows - 1)
        straggler = client.reserve_job(client.put(row(rows), ttr=3600))[0]  # the batch outlasts the failover
        client.put(LAST, pri=0)
        workers = [pool.submit(work, c, ends, last_starts, is_over, seed) for seed in range(10)]
        try:
            until("a third of the batch", 600, lambda: len(ends) >= rows // 3)
            c.kill(c.leader())
            client.release(straggler, pri=9)
            until("the last job", 1200, lambda: last_starts)
            until("an empty tube", PATIENCE_S, lambda: "groups" not in c.tool.json("tubes", c.via_nodes)["tubes"][0])
        finally:
            is_over.set()
        for worker in workers:
            worker.result()
    equal((len(ends), len(last_starts)), (rows, 1), "the finished rows, and the starts of the last job")
    gap = last_starts[0] - max(ends)
    say(f"the last job started {gap * 1000:.0f} ms after the end of the last other job")
    check(0 < gap < (1 if options.long else PATIENCE_S), f"the last job started after {gap} s")


def the_tool_shows_what_it_waits_for(options):
    with Cluster(options, "batch-shown", nodes=1) as c, c.client() as client:
        tool = c.tool.using(c.via_nodes)
        set_batches(c, "max-wait=1s")
        job, last = client.put(row(0), delay=3600), client.put(LAST)
        until("an old last job", PATIENCE_S, lambda: client.stats_job(last)["age"] >= 3)
        tube = tool.json("tubes")["tubes"][0]
        equal([tube["ready"], tube["groups"]["held_last_jobs"], tube["oldest_ready_ms"], tube["diagnosis"]],
              [1, 1, 0, None], "a tube with a held last job")
        shown = tool.json("show", last)
        equal([shown["last"], shown["group_status"]["batch_left"]], [True, 1], "the last job")
        check("1 other job" in shown["wait_reason"], f"the reason is {shown['wait_reason']}")
        check("BATCH LEFT" in tool.text("policy", "show", "default"), "the list lacks the jobs that are left")
        tool.refuses("batch", "move", job, "--to=other", "--yes")
        client.bury(client.reserve_job(job)[0])
        equal(tool.json("tubes")["tubes"][0]["diagnosis"]["state"], "blocked", "a batch with a buried job")
        equal(tool.json("show", last)["group_status"]["blocker"]["id"], job, "the job that blocks it")
        for key in "ordered=yes", "unique=body":
            tool.refuses("group-last", "policy", "set", "*", key)
        tool.refuses("without group", "policy", "unset", "default", "group")
        tool.refuses("without group", "policy", "set", "other", "group-last=json:last")
        tool("policy", "set", "default", "unique=none", "ordered=no")
        tool("policy", "set", "*", "unique=body")


def clear_and_redrive_do_not_start_it(options):
    with Cluster(options, "batch-clear", nodes=1) as c, c.client() as client, c.client() as worker:
        set_batches(c, "max-attempts=1", "dead-letter=failed")
        for route in c.via_proxy, c.via_nodes:
            last, job = client.put(LAST), client.put(row(0))
            for failing in last, job:
                client.release(client.reserve_job(failing)[0])
            start_waiting(worker, client)
            c.tool("redrive", "failed", route)
            equal(worker.job_reply("RESERVED", ())[0], job, "the first job after the redrive")
            client.put(LAST)
            worker.bury(job)
            start_waiting(worker, client)
            c.tool("clear", "default", "--yes", route)
            later = client.put(b"x")
            equal(worker.job_reply("RESERVED", ())[0], later, "the first job after the clear")
            worker.delete(later)


def make_backup(options, path):
    """The last job has the lowest id and the most urgent priority."""
    with Cluster(options, "batch-source", nodes=1) as c, c.client() as client:
        set_batches(c)
        client.put(LAST, pri=0)
        put_rows(client, STORED_ROWS)
        c.tool("backup", path, "--overwrite", c.via_nodes)
    equal(path.read_bytes()[8], 9, "the format")


def check_held(client):
    equal(client.stats_tube("default")["current-jobs-ready"], STORED_ROWS + 1, "the restored jobs")
    check(client.reserve(0)[1] != LAST, "the last job ran first")


def the_stored_backup_restores_beside_a_worker(options):
    with Cluster(options, "batch-online", nodes=1) as c, c.client() as client, c.client() as worker:
        start_waiting(worker, client)
        c.tool("restore", STORED, c.via_nodes)
        job, body = worker.job_reply("RESERVED", ())
        check(body != LAST, "the last job ran during the restore")
        worker.release(job)
        check_held(client)
        client.put(LAST, pri=0)
        check(client.reserve(0)[1] != LAST, "the key is lost")


def a_new_backup_restores_into_a_directory(options):
    with Cluster(options, "batch-offline", nodes=1, start=False) as c:
        make_backup(options, c.dir / "backup")
        c.found("restore", c.dir / "backup")
        with c.client() as client:
            check_held(client)


@releases.needs("0.9.0")
def an_older_member_refuses(options):
    with Cluster(options, "batch-old", nodes=1, start=False) as c:
        c.bins["n1"] = releases.programs(options, "0.9.0")
        with c.start_all().client() as client:
            c.tool.refuses("upgrade", "policy", "set", "default", *KEYS, c.via_nodes)
            c.tool.refuses("upgrade", "restore", STORED, c.via_nodes)
            c.tool.refuses("upgrade", "restore", STORED, "--no-policies", c.via_nodes)
            equal(client.stats()["total-jobs"], 0, "the jobs after a refused restore")


if __name__ == "__main__":
    p = testing.parser(__doc__)
    p.add_argument("--long", action="store_true")
    p.add_argument("--make", action="store_true")
    chosen = testing.parse(p)
    if chosen.make:
        make_backup(chosen, STORED)
    else:
        testing.main([the_last_job_starts_once_and_last] if chosen.long else [
            the_last_job_starts_once_and_last, the_tool_shows_what_it_waits_for, clear_and_redrive_do_not_start_it,
            the_stored_backup_restores_beside_a_worker, a_new_backup_restores_into_a_directory,
            an_older_member_refuses], chosen)
