#!/usr/bin/env python3
"""Without --tries, `coolbeans work` leaves failures to the tube's max-attempts, and never retries a job without end."""

import subprocess

from cbtest import releases, testing
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.testing import equal, until
from history import keep

FAILS = "exit 1"


def end_of(c, client, tube, *flags, address=None, script=FAILS):
    """Runs one failing job until it is buried or has left. Returns its tube, state and count of runs."""
    client.use(tube)
    job, runs = client.put(b"x"), c.dir / f"{tube}.runs"

    def has_ended():
        stats = client.stats_job(job)
        return (stats["state"] == "buried" or stats["tube"] != tube) and stats

    with c.tool.running("work", tube, "--proxy", address or c.listen, *flags, "--", "sh", "-c",
                        f"echo >>'{runs}'; {script}"):
        stats = until(f"the end of the job in {tube}", 60, has_ended)
    return stats["tube"], stats["state"], len(runs.read_text())


def the_policy_decides_if_it_counts_releases(options):
    with Cluster(options, "policy", nodes=1) as c, c.client() as client:
        keep(c, "mail*", "max-attempts=5", "dead-letter=failed")
        keep(c, "mail-polls", "count-releases=no")
        keep(c, "slow", "backoff=1s..1s")
        equal(end_of(c, client, "mail"), ("failed", "ready", 5), "the end under max-attempts")
        equal(end_of(c, client, "mail-own", "--tries=2"), ("mail-own", "buried", 2), "the end with --tries")
        for tube in "mail-polls", "slow", "plain":
            equal(end_of(c, client, tube), (tube, "buried", 3), f"the end in {tube}")
        with c.beanstalkd("plain-server") as plain:
            host, port = plain.sock.getpeername()
            equal(end_of(c, plain, "old", address=f"{host}:{port}"), ("old", "buried", 3), "the end on beanstalkd")


def a_dead_letter_gets_its_own_tries(options):
    with Cluster(options, "letters", nodes=1) as c, c.client() as client:
        keep(c, "to-chain", "max-attempts=3", "dead-letter=chain")
        keep(c, "chain", "max-attempts=2")
        keep(c, "to-slow", "max-attempts=3", "dead-letter=slow")
        for tube, wanted in ("chain", 2), ("slow", 3):
            client.use(f"to-{tube}")
            job, runs = client.put(b"x", ttr=1), c.dir / f"{tube}.runs"
            runs.touch()
            for _ in range(3):
                client.reserve_job(job)
                until("the end of the TTR", PATIENCE_S, lambda: client.stats_job(job)["state"] != "reserved")
            with c.tool.running("work", tube, c.via_proxy, "--", "sh", "-c", f"echo >>'{runs}'; {FAILS}"):
                until("the bury", PATIENCE_S, lambda: client.stats_job(job)["state"] == "buried")
            equal(len(runs.read_text()), wanted, f"the runs in {tube}")


def a_job_that_kills_worker_and_proxy_is_buried(options):
    """The policy counts no such run. A low max-attempts does not make a proxy's crash bury a job sooner."""
    with Cluster(options, "poison", nodes=1) as c:
        for limit, wanted in (4, 4), (1, 3):
            tube, runs = f"limit-{limit}", c.dir / f"{limit}.runs"
            keep(c, tube, f"max-attempts={limit}")
            runs.touch()
            with c.client() as client:
                client.use(tube)
                job = client.put(b"x")

            def is_buried():
                with c.client() as client:
                    return client.stats_job(job)["state"] == "buried"

            for before in range(wanted + 1):
                worker = c.spawn("work", "coolbeans", "work", tube, c.via_proxy, "--", "sh", "-c",
                                 f"echo >>'{runs}'; exec sleep 600")
                until("a run or a bury", 60, lambda: len(runs.read_text()) > before or is_buried())
                c.kill("p1")
                worker.kill()
                worker.wait()
                c.start("p1")
            equal((is_buried(), len(runs.read_text())), (True, wanted), f"the end under max-attempts={limit}")


@releases.needs("0.9.0")
def an_older_daemon_leaves_three_tries(options):
    for old in "n1", "p1":
        with Cluster(options, f"old-{old}", nodes=1, start=False) as c:
            c.bins[old] = releases.programs(options, "0.9.0")
            c.start_all()
            keep(c, "mail", "max-attempts=5", "dead-letter=failed")
            with c.client() as client:
                equal(end_of(c, client, "mail"), ("mail", "buried", 3), f"the end with an old {old}")


def commands_get_no_variables_of_grpc(options):
    with Cluster(options, "trace", nodes=1) as c, c.client() as client:
        def run(*flags):
            client.put(b"x")
            return subprocess.run([options.bin / "coolbeans", "work", "default", c.via_proxy, *flags, "--", "sh", "-c",
                                   "env | cut -d= -f1; kill $PPID"],
                                  capture_output=True, timeout=PATIENCE_S, check=True).stdout

        equal(run(c.via_nodes), run(), "the command's variables after the worker itself has used gRPC")


if __name__ == "__main__":
    testing.main([the_policy_decides_if_it_counts_releases, a_dead_letter_gets_its_own_tries,
                  a_job_that_kills_worker_and_proxy_is_buried, an_older_daemon_leaves_three_tries,
                  commands_get_no_variables_of_grpc])
