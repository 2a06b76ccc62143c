#!/usr/bin/env python3
"""A three-node cluster comes up, answers every command, shows its members, loses one, and ends without a trace."""

import os
import select
import signal

from cbtest import dev, testing
from cbtest.beanstalk import Client, Refused
from cbtest.cluster import Cluster
from cbtest.testing import Failure, check, equal, until


def refused(word, call, *args):
    try:
        call(*args)
    except Refused as error:
        equal(error.word, word, call.__name__)
    else:
        raise Failure(f"{call.__name__}{args}: no {word}")


def one_job(c):
    c.use("smoke")
    equal(c.list_tube_used(), "smoke", "list-tube-used")
    equal(c.watch("smoke"), 2, "watch")
    equal(c.ignore("default"), 1, "ignore")
    refused("NOT_IGNORED", c.ignore, "smoke")
    equal(c.list_tubes_watched(), ["smoke"], "list-tubes-watched")
    body = b"hello \0\r\n end"
    job = c.put(body, pri=7, ttr=60)
    equal(c.peek(job), (job, body), "peek")
    equal(c.peek_state("ready"), (job, body), "peek-ready")
    equal(c.reserve(), (job, body), "reserve")
    c.touch(job)
    c.release(job, pri=3, delay=600)
    equal(c.peek_state("delayed"), (job, body), "peek-delayed")
    refused("TIMED_OUT", c.reserve, 0)
    equal(c.reserve_job(job), (job, body), "reserve-job")
    c.bury(job, 9)
    equal(c.peek_state("buried"), (job, body), "peek-buried")
    equal(c.kick(10), 1, "kick")
    equal(c.reserve(5), (job, body), "reserve-with-timeout")
    c.bury(job, 9)
    c.kick_job(job)
    stats = c.stats_job(job)
    equal([stats[k] for k in ("tube", "state", "pri", "ttr", "reserves", "releases", "buries", "kicks", "timeouts")],
          ["smoke", "ready", 9, 60, 3, 1, 2, 2, 0], "stats-job")
    return job


def every_command(c):
    job = one_job(c)
    c.pause_tube("smoke", 600)
    refused("TIMED_OUT", c.reserve, 0)
    stats = c.stats_tube("smoke")
    equal([stats[k] for k in ("pause", "cmd-pause-tube", "current-jobs-ready", "total-jobs", "current-using")],
          [600, 1, 1, 1, 1], "stats-tube")
    c.pause_tube("smoke", 0)
    c.delete(job)
    for call in (c.delete, c.peek, c.touch, c.release, c.bury, c.kick_job, c.reserve_job, c.stats_job):
        refused("NOT_FOUND", call, job)
    equal(c.list_tubes(), ["default", "smoke"], "list-tubes")
    stats = c.stats()
    equal([stats[k] for k in ("cmd-put", "cmd-bury", "cmd-kick", "total-jobs", "current-jobs-ready", "version")],
          [1, 3, 1, 1, 0, "1.13"], "stats")
    c.ask("put 0 0 0 70000\r\n" + "x" * 70000, "JOB_TOO_BIG")
    c.ask("nonsense", "UNKNOWN_COMMAND")
    c.ask("delete x", "BAD_FORMAT")
    c.send(b"put 0 0 1 3\r\nabcde")
    c.reply("EXPECTED_CRLF")


def half_close(address):
    """What is sent before the end of input is answered, then the connection ends."""
    with Client(address) as client:
        data = client.finish(b"use a\r\nreserve\r\nlist-tube-used\r\n")
    equal(data, b"USING a\r\nTIMED_OUT\r\nUSING a\r\n", "answers after half-close")


def table(c):
    rows = c.tool.text("status", c.via_nodes).splitlines()
    for name in c.names:
        check(any(name in row.split() for row in rows), f"no row for {name} in the table:\n" + "\n".join(rows))
    status = c.report()
    equal([status["survives"], sorted(m["name"] for m in status["members"] if m["alive"])], [1, c.names], "status")
    equal([m["name"] for m in status["members"] if m["role"] == "leader"], [status["leader"]], "the leader's row")


def smoke(options):
    with Cluster(options, "smoke") as c:
        with Client(c.listen) as client:
            every_command(client)
            client.quit()
        half_close(c.listen)
        c.wait_caught_up()
        table(c)
        c.stop_all()


def dev_commands(options):
    """kill, start, pause and resume do what they say, and are no error when it is already so."""
    with dev.dev_cluster(options, "dev") as c:
        def run(verb, who):
            c.tool("dev", verb, who, "--dir", c.dir)

        def status():
            return c.report("--dir", c.dir)

        def leader():
            return until("a leader", 10, lambda: status()["leader"])

        def wait_whole():
            until("a whole cluster", 30, lambda: status()["survives"] == 1, every=0.1)

        wait_whole()
        victim = leader()
        run("kill", "leader")
        run("kill", victim)
        check(not dev.is_running(c, victim), "the killed leader lives")
        until("a row of a dead member", 10, lambda: [m["name"] for m in status()["members"] if not m["alive"]] == [victim])
        check(leader() != victim, f"{victim} leads though it is dead")
        equal(status()["survives"], 0, "survives")
        run("start", victim)
        run("start", victim)
        wait_whole()
        follower = next(n for n in c.names if n != leader())
        run("pause", follower)
        with Client(c.listen) as client:
            client.put(b"while one is paused")
        run("resume", follower)
        run("resume", follower)
        wait_whole()
        proxy = os.pidfd_open(dev.daemons(c)["p1"]["pid"])
        signal.pidfd_send_signal(proxy, signal.SIGKILL)
        check(select.select([proxy], [], [], 5)[0], "the killed proxy lives")
        run("start", "p1")
        for restart in False, True:
            if restart:
                dev.stop(c)
                again = c.tool("dev", "--detach", "--dir", c.dir, "--listen", c.listen, "--nodes", 1)
                check("--nodes" in again.stderr and len(dev.daemons(c)) == 4, "--nodes was ignored without a warning")
            with Client(c.listen) as client:
                until("the job", 10, lambda: client.stats()["current-jobs-ready"] == 1)


if __name__ == "__main__":
    testing.main([smoke, dev_commands])
