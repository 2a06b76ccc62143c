#!/usr/bin/env python3
"""Proves that policies work for unmodified pheanstalk and beaneater: a poison job is dead-lettered after exactly
max-attempts, and the cluster's own failures use up no attempt. resends.py uses the same client programs.

A client has one role. `work` deletes jobs until its tube is empty; `crash` does the same, but a poison job kills it;
`hold` reserves a job and waits; `produce` puts jobs, and resends them after errors, until its input is closed. After an
error or a timeout it connects to the next of its addresses.
"""

import pathlib
import signal
import subprocess

from cbtest import testing
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.testing import equal, say, until

HERE = pathlib.Path(__file__).resolve().parent / "clients"
LIBRARIES = {"pheanstalk": ["php", HERE / "pheanstalk.php"], "beaneater": ["ruby", HERE / "beaneater.rb"]}
ATTEMPTS = 3


def start(c, library, tube, role, *timeout_s, addresses=None):
    (c.dir / f"{library}.log").unlink(missing_ok=True)
    process = c.spawn(library, *LIBRARIES[library], addresses or c.listen, tube, role, *timeout_s,
                      stdin=subprocess.PIPE)
    c.cleanup.callback(process.stdin.close)
    return process


def printed(c, library, word):
    """Returns the fields of the client's lines that start with the word."""
    return [line.split()[1:] for line in c.log(library).splitlines() if line.startswith(word + " ")]


def run_worker(c, library, role):
    """Returns its exit status, and the id and `reserves` of each job that it got."""
    status = start(c, library, library, role).wait(PATIENCE_S)
    return status, [(int(job), int(reserves)) for job, reserves in printed(c, library, "got")]


def requeued(c, job):
    """Waits until no worker holds the job. Returns its tube, state, failed attempts and last failure."""
    with c.client() as client:
        until(f"the end of job {job}'s reservation", PATIENCE_S, lambda: client.stats_job(job)["state"] != "reserved")
    shown = c.tool.json("show", job, c.via_nodes, c.via_proxy)
    return shown["tube"], shown["state"], shown["attempts"], shown["last_failure"]


def put(c, tube, body):
    with c.client() as client:
        client.use(tube)
        return client.put(body, ttr=600)


def poison_job(options):
    with Cluster(options, "poison") as c:
        for library in LIBRARIES:
            c.tool("policy", "set", library, f"max-attempts={ATTEMPTS}", "dead-letter=failed", c.via_nodes)
            poison, healthy = put(c, library, b"poison"), put(c, library, b"healthy")
            for attempt in range(1, ATTEMPTS + 1):
                equal(run_worker(c, library, "crash"), (-signal.SIGKILL, [(poison, attempt)]), f"{library}'s run")
                tube = library if attempt < ATTEMPTS else "failed"
                equal(requeued(c, poison), (tube, "ready", attempt, "disconnect"), f"the job after attempt {attempt}")
            equal(run_worker(c, library, "crash"), (0, [(healthy, 1)]), f"{library}'s run without the poison job")
            c.tool("redrive", "failed", c.via_nodes)
            equal(run_worker(c, library, "work"), (0, [(poison, 1)]), f"{library}'s run after the redrive")
        equal(c.tool.json("tubes", "failed", c.via_nodes)["tubes"], [], "the dead-letter tube")


def outages_use_no_attempt(options):
    """With max-attempts=1, any attempt that counted would move the job. The last round shows that one does."""
    def kill_leader():
        leader = c.leader()
        c.kill(leader)
        with c.client() as client:
            equal({client.stats_job(job)["state"] for job in jobs.values()}, {"reserved"}, "states after the failover")
        c.start(leader)

    def stop_proxy():
        c.stop("p1")
        c.start("p1")

    def kill_proxy():
        c.kill("p1")
        c.start("p1")

    with Cluster(options, "outages") as c:
        for library in LIBRARIES:
            c.tool("policy", "set", library, "max-attempts=1", "dead-letter=failed", c.via_nodes)
        jobs = {library: put(c, library, b"slow") for library in LIBRARIES}
        for outage in kill_leader, stop_proxy, kill_proxy, None:
            for library in LIBRARIES:
                start(c, library, library, "hold")
            until("both reservations", PATIENCE_S, lambda: all(printed(c, library, "got") for library in LIBRARIES))
            if outage:
                say(outage.__name__)
                outage()
            c.kill(*LIBRARIES)
            for library, job in jobs.items():
                wanted = (library, "ready", 0, None) if outage else ("failed", "ready", 1, "disconnect")
                equal(requeued(c, job), wanted, f"{library}'s job")


if __name__ == "__main__":
    testing.main([poison_job, outages_use_no_attempt])
