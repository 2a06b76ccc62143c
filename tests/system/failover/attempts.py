#!/usr/bin/env python3
"""A failed or stopped proxy does not use up a job's attempts, which frameworks read from `reserves`."""

import signal

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import equal, until


def waiting_workers(c, observer, count):
    workers = [c.client("p1") for _ in range(count)]
    for worker in workers:
        worker.send(b"reserve\r\n")
    until("waiting workers", 30, lambda: observer.stats()["current-waiting"] == count)
    return workers


def lost_proxy(options, number):
    with Cluster(options, "lost", "--session-timeout", "120s", nodes=1, proxies=2) as c, c.client("p2") as client:
        workers = waiting_workers(c, client, 4)
        client.use("probe")
        client.put(b"opens the session of p2")
        applied = c.status("n1")["applied"]
        c.signal("p1", number)
        until("the entry that detaches p1", 30, lambda: c.status("n1")["applied"] > applied)
        client.use("default")
        jobs = [client.put(b"job") for _ in workers]
        equal([client.reserve(0)[0] for _ in jobs], jobs, "the jobs of the live worker")
        equal({client.stats_job(job)["reserves"] for job in jobs}, {1}, "their attempts")
        if number == signal.SIGSTOP:
            c.signal("p1", signal.SIGCONT)
            job = client.put(b"job")
            until("a worker of p1 gets a job again", 30, lambda: client.stats_job(job)["state"] == "reserved")


def killed_proxy(options):
    lost_proxy(options, signal.SIGKILL)


def frozen_proxy(options):
    lost_proxy(options, signal.SIGSTOP)


def stopped_proxy(options):
    """The job of the first connection passes through the others while the proxy closes them."""
    with Cluster(options, "stopped", nodes=1, proxies=2) as c, c.client("p2") as client, c.client("p1") as holder:
        job = client.put(b"job")
        holder.reserve()
        workers = waiting_workers(c, client, 4)
        c.stop("p1")
        until("the job is ready", 30, lambda: client.stats_job(job)["state"] == "ready")
        equal(client.stats_job(job)["reserves"], 1, f"its attempts after {len(workers)} workers were closed")


if __name__ == "__main__":
    testing.main([killed_proxy, frozen_proxy, stopped_proxy])
