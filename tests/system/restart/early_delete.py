#!/usr/bin/env python3
"""With --early-delete a job runs again only if its proxy fails. A restart, a stop and a failover repeat none."""

import re
import signal

from cbtest import testing
from cbtest.beanstalk import Client
from cbtest.cluster import Cluster
from cbtest.service import Service
from cbtest.testing import check, equal, until


def signal_nodes(c, number):
    for name in filter(c.is_alive, c.names):
        c.signal(name, number)


def delete_while_frozen(c, worker):
    """Returns the job of an acknowledged delete that no node has logged."""
    def attempt():
        worker.put(b"x")
        job, _ = worker.reserve()
        signal_nodes(c, signal.SIGSTOP)
        worker.send(b"delete %d\r\n" % job)
        if worker.receive(2):
            return worker.reply("DELETED") and job
        signal_nodes(c, signal.SIGCONT)  # a busy host has let the proxy notice the silence first
        return not worker.reply("DELETED")

    return until("an early DELETED", 30, attempt)


def count_jobs(c):
    with c.client() as observer:
        stats = observer.stats()
    return stats["current-jobs-ready"] + stats["current-jobs-reserved"]


def acknowledged_deletes_survive(options):
    with Cluster(options, "early", "--election-ms", 1000) as c:
        c.add_proxy("workers")
        proxy = Service(c, "proxy", c.proxies["workers"])
        proxy.configure(nodes=c.addresses(), listen=proxy.address, early_delete="yes")
        proxy.start()
        with Client(proxy.address) as worker:
            leader = c.leader()
            delete_while_frozen(c, worker)
            c.kill(leader)
            signal_nodes(c, signal.SIGCONT)
            equal(worker.stats()["current-jobs-reserved"], 0, "the jobs that the worker sees after a failover")
            c.start(leader)
            until("all nodes run", 30, lambda: c.status(leader))
            for number in signal.SIGUSR2, signal.SIGTERM:
                delete_while_frozen(c, worker)
                proxy.process.send_signal(number)
                signal_nodes(c, signal.SIGCONT)
                proxy.wait()
                equal(count_jobs(c), 0, f"the jobs after {number.name}")
                proxy.start()


def an_unconfirmed_delete_is_logged(options):
    with Cluster(options, "early-lost", nodes=1, proxy_args=("--early-delete",)) as c:
        job = delete_while_frozen(c, c.client())
        c.kill("n1")
        c.stop("p1")
        check(re.search(rf"proxy.delete_in_doubt .*job={job}\b", c.log("p1")), "the log does not name the job")


if __name__ == "__main__":
    testing.main([acknowledged_deletes_survive, an_unconfirmed_delete_is_logged])
