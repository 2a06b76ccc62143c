#!/usr/bin/env python3
"""A proxy with --migrate-from: ids, pauses, fairness, idle workers, and stops and restarts of either server."""

import contextlib
import signal

from cbtest import testing
from cbtest.beanstalk import connect
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.service import services
from cbtest.testing import check, equal, until

OFFSET = 10 ** 12
DAY = 86400


@contextlib.contextmanager
def migration(options, *proxy_args):
    with Cluster(options, "relay", nodes=1, start=False) as rig:
        old = rig.beanstalkd("old", address=free_address(), binlog=False)
        rig.args["p1"] = ["--migrate-from", old.address, *proxy_args]
        yield rig.start_all(), old


def await_jobs_seen(rig, part=""):
    until("the proxy's poll", 30, lambda: rig.lines("p1", "migrate.left", part))


def an_ambiguous_id_changes_no_job(options):
    with migration(options) as (rig, old), rig.client() as c, rig.client() as worker:
        reminder = [old.put(b"reminder", delay=DAY) for _ in range(40)][0]
        await_jobs_seen(rig)
        payments = [c.put(b"payment") for _ in range(30)]
        for verb in "delete", "reserve-job", "kick-job":
            c.ask(f"{verb} {reminder}", "INTERNAL_ERROR")
        rig.wait_for_line("p1", "migrate.ambiguous_id", "migrate start")
        for job, reply in [(reminder, "INTERNAL_ERROR"), (OFFSET + reminder, "INTERNAL_ERROR"),
                           (OFFSET + 99, "NOT_FOUND"), (payments[-1], "MOVED")]:
            c.ask(f"coolbeans-move {job} - 0", reply)
        c.delete(payments.pop())
        rig.tool("delete", payments.pop(), rig.via_proxy)
        for job in [worker.reserve(0)[0] for _ in payments]:  # more than a relay remembers
            worker.delete(job)
        c.delete(OFFSET + reminder)
        rig.tool("delete", OFFSET + reminder + 1, rig.via_proxy)
        equal([c.stats()[f"current-jobs-{state}"] for state in ("ready", "delayed")], [0, 38], "the jobs")


def pauses_apply_to_both_servers(options):
    with migration(options) as (rig, old):
        for tube in "before", "during":
            old.use(tube)
            old.put(b"old")
        old.pause_tube("before", DAY)
        rig.tool("pause", "during", "24h", rig.via_proxy)
        for tube in "before", "during":
            with rig.client() as c:
                c.use(tube)
                c.watch(tube)
                c.put(b"new")
                check(c.stats_tube(tube)["pause-time-left"] > DAY / 2, f"stats-tube shows no pause of {tube}")
                c.ask("reserve-with-timeout 0", "TIMED_OUT")
                c.pause_tube(tube, 0)
                equal([c.reserve(10)[1], c.reserve(10)[1]], [b"old", b"new"], "the jobs after the pause")


def kick_never_takes_delayed_jobs_by_mistake(options):
    with migration(options) as (rig, old), rig.client() as c:
        old.pause_tube("default", DAY)
        buried = old.put(b"buried", delay=DAY)
        rig.tool("bury", OFFSET + buried, rig.via_proxy)
        old.put(b"next month", delay=30 * DAY)
        c.put(b"next month", delay=30 * DAY)
        c.ask(f"delete-if {OFFSET + buried} ready", "NOT_FOUND")
        equal([c.ask("kick-if 5 buried", ".*")[0] for _ in range(2)], ["KICKED 1", "KICKED 0"], "two kicks")
        old.bury(old.reserve_job(buried)[0])
        rig.stop("p1")
        rig.start("p1")
        await_jobs_seen(rig, "delayed=1 buried=1")
        rig.kill("old")
        equal(rig.client().kick(5), 0, "kicked while the buried job is out of reach")


def a_failing_old_job_does_not_starve_the_cluster(options):
    with migration(options) as (rig, old):
        old.put(b"failing", pri=9999)
        rig.client().put(b"urgent", pri=0)
        bodies = []
        for _ in range(3):
            with rig.client() as worker:
                job, body = worker.reserve(10)
                bodies.append(body)
                worker.release(job, pri=9999)
        equal(bodies, [b"failing", b"failing", b"urgent"], "the order")


def a_worker_is_closed_when_its_old_job_is_gone(options):
    with migration(options) as (rig, old), rig.client() as worker, rig.client() as console:
        first = old.put(b"first")
        job = console.peek_state("ready")[0]
        equal(worker.reserve(10)[0], job, "the job")
        rig.kill("old")
        old = rig.beanstalkd("old", address=old.address, binlog=False)
        equal(old.put(b"other"), first, "the id after a restart")
        until("the proxy's poll", 30, lambda: rig.client().stats()["current-jobs-ready"] == 1)
        for client in worker, console:
            client.send(b"delete %d\r\n" % job)
            check(client.is_closed(), "a connection with an outdated id stayed open")
        equal(old.peek(first)[1], b"other", "the other job")


def puts_are_pipelined_and_stay_in_step(options):
    with migration(options, "-z", 100) as (rig, _), rig.client() as c:
        c.send(b"put 0 0 9 1 \r\nx\r\nput 0 0 9 300 \r\n" + b"x" * 300 + b"\r\nlist-tube-used\r\n")
        replies = [c.line() for _ in range(4)]
        equal(replies, ["BAD_FORMAT", "UNKNOWN_COMMAND", "JOB_TOO_BIG", "USING default"], "replies")
        before = rig.status("n1")["applied"]
        equal({words[0] for words, _ in c.pipelined([b"put 0 0 9 1\r\nx"] * 1000)}, {"INSERTED"}, "replies")
        entries = rig.status("n1")["applied"] - before
        check(entries < 250, f"1000 pipelined puts took {entries} log entries")
        for _ in range(20):
            with rig.client() as producer:
                producer.send(b"put 0 0 9 1\r\nx\r\n" * 20)
        until("the puts of producers that did not read", 30, lambda: c.stats()["current-jobs-ready"] == 1400)


def idle_workers_share_the_polling(options):
    with migration(options) as (rig, old), rig.client() as c:
        def polls():
            return old.stats()["cmd-reserve-with-timeout"]
        workers = [rig.client() for _ in range(200)]
        for worker in workers:
            worker.send(b"reserve\r\n")
        until("that all wait", 60, lambda: c.stats()["current-waiting"] > 190)
        before, began = polls(), old.stats()["uptime"]
        until("three seconds", 30, lambda: old.stats()["uptime"] >= began + 3)
        per_second = (polls() - before) / (old.stats()["uptime"] - began)
        check(per_second < 60, f"200 idle workers poll {per_second} times a second")
        old.put(b"late")
        until("that a worker gets the job", 30, lambda: old.stats()["current-jobs-reserved"] == 1)


def a_frozen_beanstalkd_delays_a_worker_once(options):
    with migration(options) as (rig, _), rig.client(timeout=9) as worker:
        worker.ask("reserve-with-timeout 0", "TIMED_OUT")
        rig.signal("old", signal.SIGSTOP)
        for _ in range(3):
            worker.ask("reserve-with-timeout 0", "TIMED_OUT")
        rig.wait_for_line("p1", "migrate.unreached")


def a_stop_waits_for_old_jobs(options):
    with migration(options, "--drain-timeout", "10m") as (rig, old), rig.client() as worker, rig.client() as idle:
        old.put(b"x")
        job = worker.reserve(10)[0]
        idle.send(b"reserve\r\n")
        until("that the other worker waits", 30, lambda: worker.stats()["current-waiting"])
        rig.signal("p1", signal.SIGTERM)
        check(idle.is_closed(), "a waiting worker got a reply")
        worker.delete(job)
        check(worker.is_closed(), "a drained worker got a reply")
        equal(rig.process["p1"].wait(30), 0, "exit status")


def a_stop_waits_only_for_held_jobs(options):
    with migration(options, "--drain-timeout", "10m") as (rig, old), rig.client() as busy, rig.client() as forgetful:
        jobs = [busy.put(b"x") and busy.reserve(10)[0] for _ in range(20)]
        old.put(b"x", ttr=1)
        forgetful.reserve(10)
        rig.signal("p1", signal.SIGTERM)
        check(forgetful.is_closed(), "a worker whose job has expired got a reply")
        for job in jobs:
            busy.delete(job)
        equal(rig.process["p1"].wait(30), 0, "exit status")


def restarts_keep_jobs_and_draining(options):
    with services(options) as (_, proxy), connect(proxy.address) as worker, connect(proxy.address) as idle:
        old = proxy.cluster.beanstalkd("old", binlog=False)
        job = idle.put(b"x")
        worker.reserve(10)
        proxy.tell(signal.SIGUSR1, "proxy.drains")
        proxy.configure(migrate_from=old.address)
        proxy.restart()
        check(idle.is_closed(), "a client without a relay got a reply")
        worker.delete(job)
        check(worker.is_closed(), "a client without a relay got a reply")
        for _ in range(2):  # after a handover, and after a restart that closes the clients
            with connect(proxy.address) as c:
                c.ask("put 0 0 9 1\r\nx", "DRAINING")
            proxy.restart()
        proxy.end(signal.SIGTERM)
        proxy.start()
        connect(proxy.address).put(b"x")


if __name__ == "__main__":
    testing.main([an_ambiguous_id_changes_no_job, pauses_apply_to_both_servers,
                  kick_never_takes_delayed_jobs_by_mistake, a_failing_old_job_does_not_starve_the_cluster,
                  a_worker_is_closed_when_its_old_job_is_gone, puts_are_pipelined_and_stay_in_step,
                  idle_workers_share_the_polling, a_frozen_beanstalkd_delays_a_worker_once,
                  a_stop_waits_for_old_jobs, a_stop_waits_only_for_held_jobs, restarts_keep_jobs_and_draining])
