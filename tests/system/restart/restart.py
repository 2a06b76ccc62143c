#!/usr/bin/env python3
"""A proxy's restart keeps its clients, whatever they are doing; a stop with --drain-timeout lets them finish."""

import os
import concurrent.futures
import itertools
import random
import resource
import signal
import threading
import time

from cbtest import testing
from cbtest.beanstalk import Client, Closed
from cbtest.ports import free_address
from cbtest.service import PATIENCE_S, services
from cbtest.testing import check, equal, say, until


def is_refused(address):
    try:
        Client(address).close()
    except Closed:
        return True
    return False


def whatever_they_do(options):
    with services(options) as (_, proxy):
        proxy.reload(max_job_size=4 << 20)
        holder, waiter, halfway, too_big, slow, leaver = (Client(proxy.address) for _ in range(6))
        held = holder.put(b"held")
        holder.reserve()
        waiter.watch_only(["later"])
        waiter.send(b"reserve\r\nlist-tube-used\r\n")
        halfway.use("later")
        halfway.send(b"put 0 0 60 5\r\nhe")
        too_big.send(b"put 0 0 60 5000000\r\nxx")
        body = random.Random(options.seed).randbytes(4 << 20)
        large = slow.put(body, delay=600)
        slow.send(b"peek %d\r\n" % large * 4)  # more than its socket takes
        leaver.send(b"peek %d\r\nquit\r\n" % large)
        until("all are under way", PATIENCE_S, lambda: [holder.stats()[f"current-{k}"] for k in ("waiting", "connections")] == [1, 5])
        proxy.end()
        newcomer = Client(proxy.address)
        proxy.start()
        proxy.restart()
        equal(newcomer.stats()["current-connections"], 6, "connections")
        holder.touch(held)
        halfway.send(b"llo\r\n")
        job = int(halfway.reply(r"INSERTED (\d+)")[1])
        equal(waiter.job_reply("RESERVED", ()), (job, b"hello"), "the job that was waited for")
        waiter.reply("USING default")
        too_big.send(b"x" * 4999998 + b"\r\n")
        too_big.reply("JOB_TOO_BIG")
        for client in [slow] * 4 + [leaver]:
            check(client.job_reply("FOUND", ()) == (large, body), "another body")
        check(leaver.is_closed(), "open after quit")
        holder.close()
        equal(newcomer.reserve(PATIENCE_S)[0], held, "the job of a client that has gone")


def under_load(options):
    """Each worker has a tube of its own, so it knows which job must come next."""
    stop, done = threading.Event(), [0] * 6

    def work(address, i):
        longest = 0
        with Client(address) as client:
            client.use(f"t{i}")
            client.watch_only([f"t{i}"])
            for n in itertools.takewhile(lambda _: not stop.is_set(), itertools.count(1)):
                began = time.monotonic()
                job = client.put(b"%d" % n)
                equal(client.reserve(0 if i % 2 else None), (job, b"%d" % n), "the next job")
                client.delete(job)
                done[i], longest = n, max(longest, time.monotonic() - began)
        return longest

    with services(options) as (_, proxy), concurrent.futures.ThreadPoolExecutor(len(done)) as pool:
        idle = [Client(proxy.address) for _ in range(options.idle)]
        workers = [pool.submit(work, proxy.address, i) for i in range(len(done))]
        try:
            for _ in range(options.restarts):
                goal = sum(done) + 20
                until("progress", PATIENCE_S, lambda: sum(done) > goal or any(w.done() for w in workers))
                proxy.restart()
        finally:
            stop.set()
        longest = max(w.result() for w in workers)
        for client in idle:
            client.ask("list-tube-used", "USING default")
        equal(idle[0].stats()["total-jobs"], sum(done), "jobs")
        say(f"{options.restarts} restarts with {len(idle)} idle clients, {sum(done)} jobs; the longest took {longest * 1000:.0f} ms")


def other_listeners(options):
    with services(options) as (_, proxy):
        second, path = free_address(), "unix:/proc/self/cwd/proxy.sock"  # short, wherever the tests run
        proxy.configure(listen=[proxy.address, second, path])
        proxy.restart()
        clients = stays, goes, local = Client(proxy.address), Client(second), Client(path.replace("self", str(proxy.process.pid)))
        for client in clients:
            client.use("kept")
        proxy.configure(listen=[proxy.address, path])
        late = [os.dup(fd) for _, fd in proxy.store]  # as a store that is slow to close them
        proxy.restart()
        check(goes.is_closed() and is_refused(second), "the port that was given up is in use")
        for fd in late:
            os.close(fd)
        for client in (stays, local):
            client.ask("list-tube-used", "USING kept")
        proxy.configure(name="another")
        proxy.restart()
        check(stays.is_closed(), "a proxy of another name has kept a client")


def a_failing_state_file(options):
    """A directory in a file's place makes its reads and writes fail, even for root."""
    with services(options) as (_, proxy):
        state = proxy.dir / "proxy/proxy.state"

        def keeps_a_job(change):
            with Client(proxy.address) as client:
                job = client.put(b"held")
                client.reserve()
                proxy.end()
                change()
                proxy.start()
                proxy.restart()
                client.delete(job)

        def block():
            state.unlink()
            state.mkdir()

        keeps_a_job(block)
        proxy.end(signal.SIGTERM)
        proxy.start()
        keeps_a_job(state.rmdir)


def a_crash_after_a_restart(options):
    with services(options) as (_, proxy), Client(proxy.address) as client:
        job = client.put(b"held")
        client.reserve()
        proxy.restart()
        proxy.process.kill()
        proxy.process.wait()
        check(client.is_closed(), "the store keeps a connection that nobody serves")
        newcomer = Client(proxy.address)
        proxy.start()
        equal(newcomer.reserve(20)[0], job, "the job, before the lease is over")


def begin_without_a_leader(node, proxy):
    """A client whose put is unanswered when the restart begins."""
    client = Client(proxy.address)
    client.use("kept")
    node.process.kill()
    node.process.wait()
    client.send(b"nonsense\r\nput 0 0 60 1\r\nx\r\n")
    client.reply("UNKNOWN_COMMAND")
    proxy.tell(signal.SIGUSR2, "proxy.stops")
    return client


def the_leader_comes_back(options):
    with services(options) as (node, proxy), begin_without_a_leader(node, proxy) as client:
        node.start()
        proxy.wait()
        proxy.start()
        client.reply(r"INSERTED \d+")
        equal(client.stats_tube("kept")["current-jobs-ready"], 1, "jobs")


def the_leader_stays_away(options):
    with services(options) as (node, proxy), begin_without_a_leader(node, proxy) as client:
        proxy.wait()
        check(client.is_closed(), "an answer to a put whose outcome is unknown")
        check("proxy.handover_failed" in proxy.log.read_text(), "the log does not tell")


def a_stop_drains(options):
    with services(options) as (_, proxy), Client(proxy.address) as idle, Client(proxy.address) as worker:
        proxy.reload(drain_timeout="10m")
        job = idle.put(b"job")
        worker.reserve()
        proxy.tell(signal.SIGTERM, "proxy.stops")
        check(idle.is_closed(), "an idle client stays")
        until("new clients are refused", PATIENCE_S, lambda: is_refused(proxy.address))
        worker.delete(job)
        proxy.wait()

        proxy.configure(drain_timeout="100ms")
        proxy.start()
        with Client(proxy.address) as stubborn:
            stubborn.put(b"job")
            stubborn.reserve()
            proxy.tell(signal.SIGTERM, "proxy.drain_over")
            proxy.wait()


def a_stop_waits_only_for_held_jobs(options):
    with services(options) as (_, proxy), Client(proxy.address) as busy, Client(proxy.address) as forgetful:
        proxy.reload(drain_timeout="10m")
        jobs = [busy.put(b"job") and busy.reserve()[0] for _ in range(6)]
        forgetful.put(b"job", ttr=1)
        forgetful.reserve()
        waiter = Client(proxy.address)
        waiter.watch_only(["empty"])
        waiter.send(b"reserve\r\n")
        until("the worker waits", PATIENCE_S, lambda: busy.stats()["current-waiting"])
        proxy.restart()  # which hands over only four of the six ids
        proxy.tell(signal.SIGTERM, "proxy.stops")
        check(waiter.is_closed(), "a worker that only waits stays")
        busy.use("more")
        busy.watch_only(["more"])
        busy.put(b"job")
        busy.ask("reserve", "TIMED_OUT")
        check(forgetful.is_closed(), "a client whose job has expired stays")
        for job in jobs:
            busy.delete(job)
        proxy.wait()


parser = testing.parser(__doc__)
parser.add_argument("--restarts", type=int, default=8)
parser.add_argument("--idle", type=int, default=300, help="clients that only stay connected")
parser.add_argument("--long", action="store_true", help="also wait until a restart gives up")
OPTIONS = testing.parse(parser)
resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
testing.main([whatever_they_do, under_load, other_listeners, a_crash_after_a_restart, the_leader_comes_back, a_stop_drains,
              a_stop_waits_only_for_held_jobs, a_failing_state_file]
             + [the_leader_stays_away] * OPTIONS.long, OPTIONS)
