#!/usr/bin/env python3
"""`coolbeans migrate start` and `finish` on Debian's beanstalkd: each job arrives once, whatever interrupts them."""

import collections
import contextlib
import random
import re
import select
import shutil
import signal
import socket
import time

from cbtest import testing
from cbtest.background import Background
from cbtest.beanstalk import Refused, connect, parse_address
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.testing import check, equal, say, until
from cbtest.tool import Tool

OFFSET = 10 ** 12
DAY = 86400
STATES = "ready", "reserved", "delayed", "buried"
FIELDS = "id tube state pri delay ttr reserves timeouts releases buries kicks".split()


@contextlib.contextmanager
def migration(options, *node_args, binlog=False, nodes=1):
    """Yields a cluster whose proxy p1 migrates and p2 does not, and a client of beanstalkd."""
    with Cluster(options, "finish", *node_args, nodes=nodes, proxies=2, start=False) as rig:
        rig.old = free_address()
        rig.args["p1"] = ["--migrate-from", rig.old]
        old = rig.beanstalkd("old", address=rig.old, binlog=binlog)
        rig.start_all()
        rig.tool = rig.tool.using(rig.via_nodes)
        rig.client("p1").stats()  # the leader now has the proxy's profile
        until("feature level 3", 60, lambda: rig.client("p2").ask("coolbeans-source 1", ".*")[0] == "NOT_FOUND")
        yield rig, old


def finish(rig, *more, address=None, **how):
    return rig.tool.json("migrate", "finish", address or rig.old, "--quiet", "0s", *more, **how)


def count(client):
    stats = client.stats()
    return sum(stats[f"current-jobs-{state}"] for state in STATES)


def put_many(client, tube, n, delay=0):
    client.use(tube)
    return [int(words[1]) for words, _ in client.pipelined(b"put 5 %d 60 1\r\nx" % delay for _ in range(n))]


def bury_all(client, ids):
    list(client.pipelined(line for i in ids for line in (b"reserve-job %d" % i, b"bury %d 7" % i)))
    return ids


def facts(client, ids):
    """Returns the stats that must survive a move, for each job."""
    replies = client.pipelined(b"stats-job %d" % i for i in ids)
    jobs = [dict(line.split(": ") for line in body.decode().splitlines()[1:]) if body else {} for _, body in replies]
    return [[job.get(key, "").strip('"') for key in FIELDS] for job in jobs]


def same_jobs(client, ids, wanted):
    equal([(got, job) for got, job in zip(facts(client, ids), wanted) if got != job][:3], [], "jobs that differ")


class Tap(Background):
    """Stands between the tool and beanstalkd. It calls `at_delete` before the first delete, and then
    disconnects unless that returns True. It has beanstalkd's port, which identifies the migration."""

    def __init__(self, address, at_delete=lambda: False):
        super().__init__()
        self.target, self.at_delete, self.peers = parse_address(address), at_delete, {}
        self.address = f"127.0.0.2:{self.target[1]}"
        self.listener = socket.create_server(parse_address(self.address))

    def step(self):
        for ready in select.select([self.listener, *self.peers], [], [], 0.05)[0]:
            if ready is self.listener:
                tool, server = ready.accept()[0], socket.create_connection(self.target)
                self.peers |= {tool: server, server: tool}
            elif ready in self.peers and not self.forward(ready):
                other = self.peers.pop(ready)
                self.peers.pop(other).close()
                other.close()

    def forward(self, source):
        data = source.recv(65536)
        if data.startswith(b"delete ") and self.at_delete:
            hook, self.at_delete = self.at_delete, None
            if not hook():
                return False
        self.peers[source].sendall(data)
        return bool(data)

    def stop(self):
        super().stop()
        for s in self.listener, *self.peers:
            s.close()


class LostReply(Tap):
    """Stands between the tool and a node. After passing on the first load of the body "resent", it calls
    `at_load` and disconnects."""

    def __init__(self, address, at_load):
        super().__init__(address, None)
        self.at_load = at_load

    def forward(self, source):
        data = source.recv(65536)
        self.peers[source].sendall(data)
        if b"resent" in data and self.at_load:
            hook, self.at_load = self.at_load, None
            hook()
            return False
        return bool(data)


class OtherHost(Tap):
    """Shows beanstalkd under a random host name, as if it were another one with the same port."""

    def __init__(self, address):
        super().__init__(address, None)
        self.name = random.randbytes(100).hex().encode()

    def forward(self, source):
        data = source.recv(65536)
        self.peers[source].sendall(re.sub(rb"(?<=\nhostname: ).*", lambda name: self.name[:len(name[0])], data))
        return bool(data)


def interrupt(rig):
    """Leaves the first batch on both servers."""
    with Tap(rig.old) as tap:
        rig.tool.refuses("run this command again", "migrate", "finish", tap.address)


def jobs_keep_ids_states_and_counters(options):
    with migration(options) as (rig, old), rig.client("p1") as c, rig.client("p2") as plain:
        ready, delayed = put_many(old, "mail", 300), put_many(old, "reminders", 300, 90 * DAY)
        buried = put_many(old, "failed", 20)
        random.Random(options.seed).shuffle(buried)
        bury_all(old, buried)
        old.release(old.reserve_job(ready[0])[0], pri=3, delay=DAY)
        old.kick_job(ready[0])
        binary = old.put(bytes(range(256)) * 200, ttr=7)
        old.pause_tube("mail", DAY)
        rig.tool.refuses("is a coolbeans proxy", "migrate", "start", rig.listen)
        rig.tool.refuses("is a coolbeans proxy", "migrate", "finish", rig.proxies["p2"])
        other = rig.beanstalkd("other", binlog=False).address
        rig.tool.refuses("is not migrating from", "migrate", "finish", other)
        rig.tool.refuses("raise --ids-below", "migrate", "start", rig.old, "--ids-below", 600)
        started = rig.tool.json("migrate", "start", rig.old)
        equal(rig.tool.json("migrate", "start", rig.old), started, "a second start")
        equal((started["ids_from"], started["has_binlog"]), (1, False), "the start")
        equal(c.put(b"new"), started["ids_below"], "the cluster's first id")

        c.use("failed")
        equal(c.peek_state("buried")[0], buried[0], "the id of a job on beanstalkd")
        c.delete(delayed.pop())
        c.delete(OFFSET + delayed.pop())
        ids = ready + delayed + buried + [binary]
        before, due = facts(old, ids), time.monotonic() + old.stats_job(delayed[0])["time-left"]
        report = finish(rig)
        equal([report[key] for key in ("moved", "pauses", "new_ids", "can_disable")], [len(ids), 1, [], True], "report")
        equal((count(old), count(plain), finish(rig)["moved"]), (0, len(ids) + 1, 0), "jobs left, arrived, moved again")
        same_jobs(plain, ids, before)
        late_s = plain.stats_job(delayed[0])["time-left"] + 1 + time.monotonic() - due
        check(0 <= late_s < 10, f"a delayed job is due {late_s} s later")
        equal(plain.peek(binary)[1], bytes(range(256)) * 200, "a body")
        check(DAY - 300 < plain.stats_tube("mail")["pause-time-left"] <= DAY + 2, "the pause")
        equal(old.stats_tube("default")["pause-time-left"], 0, "a pause on beanstalkd afterwards")

        c.delete(delayed.pop())
        equal(c.stats_job(OFFSET + delayed[0])["id"], OFFSET + delayed[0], "the offset form of a moved job")
        plain.use("failed")
        equal([(plain.peek_state("buried")[0], plain.kick(1))[0] for _ in buried], buried, "the kick order")


def a_late_start_renumbers_only_what_collides(options):
    with migration(options, binlog=True) as (rig, old), rig.client("p2") as plain:
        until("the proxy's probe", 30, lambda: "migrate.empty" in rig.log("p1"))
        ids = put_many(old, "mail", 4, DAY)
        put_many(plain, "other", ids[1])
        rig.kill("old")
        old = rig.beanstalkd("old", address=rig.old)
        new_ids = dict(finish(rig)["new_ids"])
        equal(list(new_ids), ids[:2], "renumbered jobs")
        equal({plain.stats_job(new_ids.get(i, i))["tube"] for i in ids}, {"mail"}, "their tube")


def ctrl_c_loses_no_new_id(options):
    with migration(options) as (rig, old), rig.client("p2") as plain:
        ids = bury_all(old, put_many(old, "mail", 4))
        put_many(plain, "other", ids[-1])

        def freeze_node():
            rig.signal("n1", signal.SIGSTOP)
            return True

        def load_unnoticed(run):
            """Lets the tool send a job, and then lets the node load it while the tool is frozen."""
            freeze_node()
            run.send_signal(signal.SIGCONT)
            time.sleep(0.2)
            run.send_signal(signal.SIGSTOP)
            rig.signal("n1", signal.SIGCONT)
            time.sleep(0.2)
            return plain.stats()["current-jobs-buried"] >= 2

        with Tap(rig.old, freeze_node) as tap, rig.tool.running("migrate", "finish", tap.address) as run:
            until("the first job's move", 30, lambda: count(old) == len(ids) - 1)
            until("the second job's arrival", 30, lambda: load_unnoticed(run))
            run.send_signal(signal.SIGINT)
            run.send_signal(signal.SIGCONT)
            printed = run.communicate(timeout=60)[0]
            equal(run.returncode, -signal.SIGINT, "how the command ended")
        printed += rig.tool("migrate", "finish", rig.old, "--quiet", "0s").stdout
        equal([int(i) for i in re.findall(r"^job (\d+) ", printed, re.M)], ids, "the jobs with a line")


def an_interrupted_batch_is_not_doubled(options):
    with migration(options, binlog=True) as (rig, old), rig.client("p1") as worker, rig.client("p2") as plain:
        until("the proxy's probe", 30, lambda: "migrate.empty" in rig.log("p1"))
        rig.tool("migrate", "start", rig.old)
        ids = put_many(old, "default", 10)
        interrupt(rig)
        equal((count(old), count(plain)), (10, 10), "jobs on both servers")
        worker.pause_tube("default", 0)
        equal(worker.stats_tube("default")["pause"], 0, "the pause that clients see")
        for _ in ids:
            worker.delete(worker.reserve(0)[0])
        for client in worker, old:
            client.ask("reserve-with-timeout 0", "TIMED_OUT")
        rig.kill("old")
        old = rig.beanstalkd("old", address=rig.old)
        equal((finish(rig)["moved"], count(old), count(plain)), (0, 0, 0), "jobs after a restart with the binlog")


def a_restarted_beanstalkd_keeps_its_new_jobs(options):
    with migration(options) as (rig, old), rig.client("p2") as plain:
        ids = put_many(old, "mail", 10, DAY)
        interrupt(rig)
        rig.kill("old")
        old = rig.beanstalkd("old", address=rig.old, binlog=False)
        equal(put_many(old, "mail", 10, DAY), ids, "the ids after a restart")
        equal((finish(rig)["moved"], count(plain)), (10, 20), "moved and arrived")


def a_job_that_is_cancelled_meanwhile_stays_deleted(options):
    with migration(options) as (rig, old), rig.client("p2") as plain:
        ids = put_many(old, "mail", 3, DAY)
        with Tap(rig.old, lambda: old.delete(ids[1]) or True) as tap:
            finish(rig, address=tap.address)
        equal([job[0] for job in facts(plain, ids)], [str(ids[0]), "", str(ids[2])], "the jobs")


def a_cancelled_job_of_a_resent_load_is_deleted_or_named(options):
    with migration(options) as (rig, old), rig.client("p2") as plain:
        def finish_and_cancel(ids, code):
            total = count(old) + count(plain)

            def cancel():
                until("the load", 30, lambda: count(plain) == total)
                for i in ids:
                    old.delete(i)

            with LostReply(rig.via_nodes.split("=")[1], cancel) as tap:
                done = Tool(options)("migrate", "finish", rig.old, "--quiet", "0s", "--nodes", tap.address,
                                     "--proxy", rig.proxies["p2"], code=code)
            return [int(i) for i in re.findall(r"a client deleted job (\d+) of tube default", done.stderr)]

        own = plain.put(b"own", delay=DAY)
        rig.tool("migrate", "start", rig.old)
        ids = [old.put(b"resent", delay=DAY) for _ in range(3)]
        equal(finish_and_cancel([own, ids[2]], 1), [own], "the named jobs")
        equal([job[0] for job in facts(plain, ids)], [str(own), str(ids[1]), ""], "the jobs")
        equal(finish_and_cancel([old.put(b"resent", delay=DAY)], 0), [], "the named jobs if all keep their ids")
        equal(count(plain), 3, "jobs")

        rig.kill("old")
        old = rig.beanstalkd("old", address=rig.old, binlog=False)
        equal([old.put(b"resent again", delay=DAY) for _ in range(2)], ids[:2], "the ids after a restart")
        equal((finish_and_cancel([ids[1]], 1), plain.peek(ids[1])[1]), ([ids[1]], b"resent"), "a reused id")


def another_beanstalkd_with_the_same_port_is_refused(options):
    with migration(options) as (rig, _):
        def is_refused():
            with OtherHost(rig.old) as tap:
                done = rig.tool("migrate", "finish", tap.address, "--quiet", "0s", code=None)
            return done.returncode == 1 and "is not migrating from" in done.stderr

        until("a refusal, once the proxy has reported its beanstalkd", 30, is_refused, every=0.5)
        rig.kill("old")
        rig.beanstalkd("old", address=rig.old, binlog=False).put(b"x", delay=DAY)
        equal(finish(rig)["moved"], 1, "jobs of the proxy's beanstalkd after its restart")


def a_draining_beanstalkd_can_be_emptied(options):
    with migration(options, binlog=True) as (rig, old), rig.client("p2") as plain:
        job = old.put(b"x", delay=DAY)
        rig.signal("old", signal.SIGUSR1)
        until("drain mode", 30, lambda: old.stats()["draining"] == "true")
        rig.tool.refuses("--ids-below N", "migrate", "finish", rig.old)
        rig.tool("migrate", "start", rig.old, "--ids-below", 1000)
        equal((finish(rig)["moved"], plain.peek(job)[1], plain.put(b"new")), (1, b"x", 1000), "the jobs")


def a_full_cluster_loses_nothing(options):
    with migration(options, "--max-jobs", 7) as (rig, old), rig.client("p2") as plain:
        ids = put_many(old, "mail", 10, DAY)
        old.pause_tube("mail", DAY)
        for _ in range(2):
            rig.tool.refuses("the cluster is full", "migrate", "finish", rig.old)
            equal((count(old), count(plain)), (3, 7), "jobs left and arrived")
        for i in ids[:7]:
            plain.delete(i)
        equal((finish(rig)["moved"], count(old), count(plain)), (3, 0, 3), "moved, left and arrived")


def beanstalkd_is_needed_while_it_is_used(options):
    with migration(options) as (rig, old), rig.client("p2") as plain:
        job = old.put(b"x")
        old.reserve()
        rig.tool.refuses("workers have reserved 1", "migrate", "finish", rig.old, "--timeout", "2s")
        with rig.tool.running("migrate", "finish", rig.old) as tool:
            until("the wait for the worker", 30, lambda: "have reserved" in tool.stderr.readline())
            tool.terminate()
            check(tool.wait(30) != 0 and "stay paused" in tool.stderr.read(), "a silent interruption")
        with rig.tool.running("migrate", "finish", rig.old, "--quiet", "1h") as tool:
            until("the wait for the worker", 30, lambda: "have reserved" in tool.stderr.readline())
            old.release(job, delay=DAY)
            until("the wait for producers", 30, lambda: "no job arrives" in tool.stderr.readline())
            old.put(b"from cron")
            check(tool.wait(60) == 1 and "still receives jobs" in tool.stderr.read(), "a producer went unnoticed")
        equal((count(old), count(plain), plain.stats_job(job)["state"]), (0, 2, "delayed"), "the jobs")
        until("a quiet time that only the proxy can know", 60, lambda: finish(rig)["quiet_s"] >= 3, every=0.5)


def overdue_jobs_need_a_confirmation(options):
    with migration(options) as (rig, old), rig.client("p2") as plain:
        rig.tool("policy", "set", "push", "expire=1s")
        rig.tool("policy", "set", "mail", "expire=1h")
        first = put_many(old, "push", 1) + put_many(old, "mail", 600) + put_many(old, "push", 2)
        put_many(old, "push", 1, DAY)
        until("the jobs are old", 30, lambda: old.stats_job(first[-1])["age"] >= 1)
        errors = rig.tool.refuses("--yes", "migrate", "finish", rig.old, "--quiet", "0s").stderr
        equal(re.findall(r"(\d+) (?:will be deleted|job)", errors), ["3"], "the numbers in the warnings")
        equal((count(old), old.stats_tube("push")["pause"], plain.put(b"")), (604, 0, 1), "jobs, pause and next id")
        equal(finish(rig, "--yes")["moved"], 604, "moved")
        put_many(old, "mail", 1)
        equal(finish(rig)["moved"], 1, "moved without a prompt")


def exported_jobs_do_not_come_back_twice(options):
    with migration(options) as (rig, _):
        rig.args["p2"] = ["-z", 1000000]
        rig.stop("p1", "p2")  # p1 would probe each new beanstalkd
        rig.start("p2")
        plain = rig.client("p2")
        rig.tool("policy", "set", "mail", "expire=1h")
        for binlog in "before any migration", "after a migration":
            ids = put_many(plain, "mail", 3)
            size = rig.tool.text("export", binlog).split()[-1]
            equal(size, "1000002", "the advised -z")
            rig.kill("old")
            shutil.rmtree(rig.dir / "old")
            (rig.dir / binlog).rename(rig.dir / "old")
            old = rig.beanstalkd("old", address=rig.old)
            for job in ids[:1] if binlog == "before any migration" else ids:  # then only the record shows the export
                old.delete(job)
            if binlog == "after a migration":
                put_many(old, "mail", 2)
            rig.tool.refuses("coolbeans clear", "migrate", "start", rig.old)
            rig.tool("migrate", "finish", rig.old, "--quiet", "0s", code=1)
            equal((count(old), count(plain)), (2, 3), f"jobs after the refusals {binlog}")
            rig.tool("clear", "mail", "--yes", "--proxy", rig.proxies["p2"])
            rig.tool("migrate", "start", rig.old)
            plain.put(b"new")
            rig.tool("migrate", "start", rig.old)
            if binlog == "before any migration":
                far, = put_many(old, "mail", 1)  # its id is out of reach for the check of `expire`
                rig.tool.refuses("up to 1 job", "migrate", "finish", rig.old, "--quiet", "0s")
                old.delete(far)
            finish(rig)
            equal((count(old), count(plain)), (0, 3), f"jobs {binlog}")
            rig.tool("clear", "mail", "--yes", "--proxy", rig.proxies["p2"])


def two_beanstalkds_merge_into_one_cluster(options):
    with Cluster(options, "merge", nodes=1) as c:
        for name in "first", "second":
            with c.beanstalkd(name) as old:
                old.put(name.encode())
                c.tool("migrate", "start", old.address, c.via_nodes)
                c.tool("migrate", "finish", old.address, "--quiet", "0s", c.via_nodes)
            c.tool("export", f"{name}.export", c.via_nodes)  # unrelated to the next beanstalkd
        equal(count(c.client()), 2, "jobs")


class Worker(Background):
    def __init__(self, client):
        super().__init__()
        self.client, self.done = client, []

    def step(self):
        with contextlib.suppress(Refused):
            job = self.client.reserve(1)[0]
            self.done.append(job)
            self.client.delete(job)


def kills_and_parallel_runs_lose_and_double_nothing(options):
    rng = random.Random(options.seed)
    with migration(options, nodes=3) as (rig, old), rig.client("p2") as plain, contextlib.ExitStack() as workers:
        rig.tool("migrate", "start", rig.old)
        kept = put_many(old, "default", options.jobs, 90 * DAY) + bury_all(old, put_many(old, "default", 50))
        ready, before = put_many(old, "default", options.jobs), facts(old, kept)
        running = [workers.enter_context(Worker(client)) for client in (rig.client("p1"), rig.client("p1"), old)]
        command, kills = ("migrate", "finish", rig.old, "--quiet", "0s"), 0
        watcher = connect(rig.old)
        while (left := count(watcher)) > 0:
            goal = left - rng.randrange(1, left // 3 + 20)
            with rig.tool.running(*command) as a, rig.tool.running(*command) as b:
                if kills == 2:
                    rig.kill(leader := rig.leader())
                    rig.start(leader)
                until("progress", 60, lambda: count(watcher) <= goal or None not in (a.poll(), b.poll()), every=0.001)
            kills += 1
        finish(rig)
        while (left := count(plain)) > len(kept):
            until("progress of the workers", 120, lambda: count(plain) <= max(left - 1000, len(kept)))
        workers.close()
        done = collections.Counter(job for worker in running for job in worker.done)
        equal((set(done) ^ set(ready), [job for job, n in done.items() if n > 1]), (set(), []), "lost and doubled")
        same_jobs(plain, kept, before)
        say(f"{kills} kills of two commands at once")


def speed(options):
    with migration(options, nodes=3) as (rig, old), rig.client("p2") as plain:
        for what, flags in ("delayed", []), ("buried", ["--reorder-buried"]), ("buried", []):
            n = options.jobs // 20 if what == "buried" and not flags else options.jobs
            ids = put_many(old, "mail", n, 90 * DAY)
            bury_all(old, ids if what == "buried" else [])
            before, began = count(plain), time.monotonic()
            equal((finish(rig, *flags, timeout=900)["moved"], count(plain) - before), (n, n), "moved and arrived")
            say(f"{n} {what} jobs {flags}: {time.monotonic() - began:.1f} s")


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--jobs", type=int, default=600)
    chosen = testing.parse(parser)
    testing.main([jobs_keep_ids_states_and_counters, a_late_start_renumbers_only_what_collides,
                  an_interrupted_batch_is_not_doubled, a_restarted_beanstalkd_keeps_its_new_jobs,
                  a_job_that_is_cancelled_meanwhile_stays_deleted, a_full_cluster_loses_nothing,
                  a_cancelled_job_of_a_resent_load_is_deleted_or_named,
                  another_beanstalkd_with_the_same_port_is_refused,
                  a_draining_beanstalkd_can_be_emptied, ctrl_c_loses_no_new_id,
                  overdue_jobs_need_a_confirmation, exported_jobs_do_not_come_back_twice,
                  two_beanstalkds_merge_into_one_cluster,
                  beanstalkd_is_needed_while_it_is_used, kills_and_parallel_runs_lose_and_double_nothing,
                  *([speed] if "speed" in chosen.tests else [])], chosen)
