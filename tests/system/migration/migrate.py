#!/usr/bin/env python3
"""A proxy with --migrate-from in front of Debian's beanstalkd: what clients see, and what kills do to their jobs."""

import collections
import pathlib
import random
import re
import socket
import time

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.testing import check, equal, say, until

OLD = 10 ** 12
WORKERS = {"ruby": "worker.rb", "php": "worker.php"}


def start_old(rig, address):
    """Returns a client of the beanstalkd that the proxy migrates from."""
    rig.args["p1"] = ["--migrate-from", address]
    return rig.beanstalkd("old", "-s", 1000000, address=address)


def clients_see_one_queue(options):
    with Cluster(options, "migrate", nodes=1, start=False) as rig:
        old = start_old(rig, free_address())
        c = rig.start_all().client()
        for client in (old, c):
            client.use("mail")
            client.watch_only(["mail"])
        held, waiting = old.put(b"held"), OLD + old.put(b"\0old\r\n")
        old.reserve()
        new = c.put(b"n" * 60000, pri=0)
        equal((new, c.stats_tube("mail")["current-jobs-ready"], c.stats()["current-jobs-reserved"]), (1, 2, 1), "id and counts")
        equal([c.peek_state("ready"), c.reserve()], 2 * [(waiting, b"\0old\r\n")], "the first job")
        equal(c.reserve(), (new, b"n" * 60000), "the second")
        c.ask("reserve-with-timeout 1", "TIMED_OUT")
        c.touch(waiting)
        c.release(waiting, pri=5, delay=900)
        c.bury(new)
        equal(c.kick(9), 1, "kicked while one is buried")
        equal([c.stats_job(waiting)[key] for key in ("id", "state", "pri", "reserves")], [waiting, "delayed", 5, 1], "stats-job")
        equal(c.kick(9), 1, "kicked while none is")
        c.pause_tube("mail", 900)
        c.ask("reserve-with-timeout 0", "TIMED_OUT")

        old.use("late")
        equal(c.list_tubes(), ["default", "mail", "late"], "tubes")
        c.watch("late")
        c.send(b"reserve\r\n")
        with rig.client() as other:
            until("that the worker waits", 30, lambda: other.stats()["current-waiting"])
            other.send(b"reserve\r\n")
            other.sock.shutdown(socket.SHUT_WR)
            equal(other.line(), "TIMED_OUT", "the answer to one that has hung up")
        late = OLD + old.put(b"late")
        equal(c.job_reply("RESERVED", ()), (late, b"late"), "a job that came to the old server")

        until("migrate.left", 30, lambda: "migrate.left" in rig.log("p1"))
        for job in (late, waiting):
            c.delete(job)
        old.delete(held)
        until("migrate.empty", 30, lambda: "migrate.empty" in rig.log("p1").rpartition("migrate.left")[2])
        rig.kill("old")
        c.use("late")
        equal(c.put(b""), c.reserve()[0], "a job without the old server")
        rig.stop("p1")

        rig.args["p1"] = ["--migrate-from", rig.listen]
        rig.start("p1")
        until("that the proxy knows itself", 30, lambda: "it is not a beanstalkd" in rig.log("p1"))


def steps(rig, word):
    """{body: [(when the worker asked for it, when it took that step)]}"""
    found = collections.defaultdict(list)
    for body, asked, then in re.findall(rf"^{word} (\S+) (\d+) (\d+)\n", "\n".join(map(rig.log, WORKERS)), re.M):
        found[body].append((int(asked), int(then)))
    return found


def kills_lose_and_double_nothing(options):
    rng, put, kills = random.Random(options.seed), set(), []
    with Cluster(options, "migrate-kills", start=False) as rig:
        old = start_old(rig, free_address())
        rig.start_all()
        for language, script in WORKERS.items():
            rig.spawn(language, language, pathlib.Path(__file__).with_name(script), rig.listen.rpartition(":")[2])
        for turn in range(options.kills):
            # Beaneater sleeps for a second before it reconnects, and could otherwise miss every turn.
            until("both workers", 60, lambda old=old: old.stats()["current-workers"] == len(WORKERS))
            with rig.client() as c:
                for side, client in (("new", c), ("old", old)):
                    bodies = [f"{side}-{turn}-{i}" for i in range(20)]
                    client.use("work")
                    replies = client.pipelined(f"put 0 0 600 {len(body)}\r\n{body}".encode() for body in bodies)
                    equal({words[0] for words, _ in replies}, {"INSERTED"}, "replies")
                    put.update(bodies)
                    if side == "new":
                        victim = ("p1", "old", rig.leader(), "p1", "old", rng.choice(rig.names))[turn % 6]
            left = rng.randrange(5, 25)
            until("work", 60, lambda: len(steps(rig, "got")) >= len(put) - left, every=0.002)
            began = time.monotonic_ns()
            rig.kill(victim)
            kills.append((victim, began, time.monotonic_ns()))
            if victim == "old":
                old = start_old(rig, old.address)
            else:
                rig.start(victim)
        with rig.client() as c:
            until("two empty servers", 60, lambda: not any(
                n for server in (c, old) for key, n in server.stats().items() if key.startswith("current-jobs")))
        until("that no job is lost", 10, lambda: steps(rig, "got").keys() == put)

        got, again = steps(rig, "got"), 0
        for body, deletes in steps(rig, "done").items():
            check(len(deletes) == 1 and max(got[body])[0] < deletes[0][1], f"{body} came back after its delete")
        # beanstalkd alone also hands a job out again when the server that its worker talks to dies.
        for body, times in got.items():
            servers = ("p1", "old") if body.startswith("old") else ("p1",)
            first, last = min(times)[0], max(then for _, then in times)
            deaths = sum(who in servers and first < gone and began < last for who, began, gone in kills)
            check(len(times) - 1 <= deaths, f"{body} was handed out {len(times)} times around {deaths} deaths")
            again += len(times) - 1
        check(all("done old" in rig.log(language) for language in WORKERS), "a library finished no old job")
        say(f"{len(kills)} kills, {len(put)} jobs, none lost; {again} handed out again since their server died while they were reserved")


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--kills", type=int, default=12)
    testing.main([clients_see_one_queue, kills_lose_and_double_nothing], testing.parse(parser))
