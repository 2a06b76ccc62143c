#!/usr/bin/env python3
"""`use`, `watch`, `ignore` and a close write no log entry of their own, and clients cannot tell."""

import contextlib

from cbtest import testing
from cbtest.beanstalk import Client
from cbtest.cluster import Cluster
from cbtest.service import Service
from cbtest.testing import check, equal, until
from cbtest.web_clients import entries, poll, start_backburner, start_symfony, web_request

REPEATS = 30
# Each one fails unless the tube exists.
OBSERVERS = {
    "stats-tube": lambda client, tube: client.stats_tube(tube),
    "list-tubes": lambda client, tube: check(tube in client.list_tubes(), f"list-tubes lacks {tube}"),
    "pause-tube": lambda client, tube: client.pause_tube(tube, 0),
}


def entries_of(c, action):
    """Counts again after an election, which a loaded machine can cause and which adds entries."""
    for _ in range(5):
        term, before = c.status(c.leader())["term"], entries(c)
        for _ in range(REPEATS):
            action()
        count = entries(c) - before
        if c.status(c.leader())["term"] == term:
            return count
    raise testing.Failure("there was an election during each attempt")


def log_entries(options):
    with Cluster(options, "entries") as c, c.client() as worker, c.client() as observer:
        until("feature level 3", 30, lambda: c.status(c.leader())["level"] >= 3)
        observer.delete(observer.put(b"the session is open"))
        worker.watch_only(["low"])
        equal(entries_of(c, lambda: poll(worker, ["high", "default", "low"])), 0, "entries for polling empty tubes")
        equal(entries_of(c, lambda: web_request(c.listen, "high", b"job")), REPEATS, "entries for web requests")
        until("the producers are gone", 30, lambda: observer.stats_tube("high")["current-using"] == 0)
        equal(observer.stats()["current-connections"], 2, "connections")
        worker.watch("high")
        equal(worker.reserve(0)[1], b"job", "the job in a tube that was polled")


def idle_frameworks(options):
    """Laravel always has an unlogged change of tubes, which no other worker or probe may force into the log."""
    with Cluster(options, "frameworks") as c, c.client() as laravel, c.client() as waiting:
        until("feature level 3", 30, lambda: c.status(c.leader())["level"] >= 3)
        start_backburner(waiting, ["mail"])
        waiting.send(b"reserve\r\n")
        until("Backburner waits", 30, lambda: laravel.stats()["current-waiting"] == 1)

        def idle():
            poll(laravel, ["high", "low"])
            with c.client() as symfony, c.client() as backburner, c.client() as probe:
                start_symfony(symfony, "async")
                start_backburner(backburner, ["mail", "reports"])
                equal(probe.list_tube_used(), "default", "the probe's reply")

        equal(entries_of(c, idle), 0, "entries for idle workers")


@contextlib.contextmanager
def two_proxies(options):
    """Yields the cluster, a proxy that can restart with handover, and a client of another proxy."""
    with Cluster(options, "tubes") as c, c.client() as observer:
        c.add_proxy("restarts")
        proxy = Service(c, "proxy", c.proxies["restarts"])
        proxy.configure(nodes=c.addresses(), listen=proxy.address)
        proxy.start()
        observer.stats()
        yield c, proxy, observer


def failover(c):
    leader = c.leader()
    c.wait_caught_up()
    c.kill(leader)
    c.leader()
    c.start(leader)


def wait_for_repeated_tubes(proxy):
    """A new leader learns of unlogged tubes when their proxy attaches, before any later request of that proxy."""
    with Client(proxy.address) as client:
        client.delete(client.put(b"x"))


def check_tubes_survive(proxy, observer, event, before_observing=lambda: None):
    """Each observer gets new tubes and its own event, because the first read makes the leader log all tubes."""
    for name, observe in OBSERVERS.items():
        used, watched = f"used.{name}", f"watched.{name}"
        with Client(proxy.address) as producer, Client(proxy.address) as worker:
            producer.use(used)
            worker.watch_only([watched])
            event()
            before_observing()
            observe(observer, used)
            observe(observer, watched)
            equal(observer.stats_tube(used)["current-using"], 1, "users")
            equal(observer.stats_tube(watched)["current-watching"], 1, "watchers")
            equal(observer.stats_job(producer.put(b"x"))["tube"], used, "the tube of the next put")
        until(f"{watched} ends with its client", 30, lambda watched=watched: watched not in observer.list_tubes())
    with Client(proxy.address) as producer, Client(proxy.address) as worker:
        observer.put(b"in the ignored tube", pri=0)
        producer.use("unobserved")
        worker.watch_only(["unobserved"])
        event()
        job = producer.put(b"x")
        equal(worker.reserve(0), (job, b"x"), "the next reserve, with no read before it")
        equal(producer.list_tube_used(), "unobserved", "list-tube-used")
        equal(worker.list_tubes_watched(), ["unobserved"], "list-tubes-watched")


def through_another_proxy(options):
    with two_proxies(options) as (_, proxy, observer):
        check_tubes_survive(proxy, observer, lambda: None)


def after_a_failover(options):
    with two_proxies(options) as (c, proxy, observer):
        check_tubes_survive(proxy, observer, lambda: failover(c), lambda: wait_for_repeated_tubes(proxy))


def after_a_handover(options):
    with two_proxies(options) as (_, proxy, observer):
        check_tubes_survive(proxy, observer, proxy.restart)


def many_watched_tubes(options):
    """The proxy keeps a copy of at most 16 watched tubes. beanstalkd is the reference for the order."""
    with two_proxies(options) as (c, proxy, observer), Client(proxy.address) as worker:
        reference = c.beanstalkd("reference", binlog=False)

        def on_both(command, numbers):
            for line in [*(f"{command} t{i}" for i in numbers), "list-tubes-watched", "list-tube-used"]:
                equal(*(list(client.pipelined([line.encode()])) for client in (worker, reference)), line)

        def check_reserves(ignored, watched):
            for tube in ignored, watched:
                observer.use(tube)
                job = observer.put(b"x")
            equal(worker.reserve(0), (job, b"x"), f"the job in {watched}")
            worker.delete(job)

        on_both("use", [99])
        on_both("watch", range(15))
        on_both("watch", [14, 15, 16])
        check_reserves("t50", "t16")
        on_both("watch", range(40))
        failover(c)
        proxy.restart()
        equal([observer.stats_tube(f"t{i}")["current-watching"] for i in range(40)], [1] * 40, "watchers")
        check_reserves("t51", "t39")
        on_both("ignore", range(1, 38))
        on_both("watch", [60])
        failover(c)
        check_reserves("t2", "t60")
        equal(observer.stats_job(worker.put(b"x"))["tube"], "t99", "the tube of the next put")


if __name__ == "__main__":
    testing.main([log_entries, idle_frameworks, through_another_proxy, after_a_failover, after_a_handover,
                  many_watched_tubes])
