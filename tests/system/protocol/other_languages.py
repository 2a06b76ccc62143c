#!/usr/bin/env python3
"""The Python and Go examples retry a job, leave a dead letter with its error, and outlive the leader.

Debian 12 has neither library. Set CBTEST_GREENSTALK to a directory that contains the module greenstalk, and
CBTEST_GO_EXAMPLE to your build of docs/examples/jobs.go.
"""
# runs: README.md#use-it:1,2

import os
import shlex
import sys

from cbtest import ROOT, manual, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until


def needs(variable):
    return os.environ.get(variable) or testing.skip(f"{variable} is not set")


def set_policy(c, *words):
    until("the policy", 60, lambda: c.tool(*words, c.via_nodes, code=None).returncode == 0)


def check_dead_letter(c, client, job, error):
    until("a dead letter", 60, lambda: client.stats_job(job)["tube"] == "failed")
    shown = c.tool.text("jobs", "--failed", c.via_nodes)
    check(error in shown and shown.splitlines()[1].split()[:3] == [str(job), "failed", "3"], shown)


def try_example(options, *program, **env):
    with Cluster(options, "example") as c, c.client() as client:
        def put(text):
            equal(c.spawn(text, *program, "put", text, env=env).wait(60), 0, "the producer's exit status")
            return int(c.log(text).split()[1])

        env["QUEUE"] = c.listen
        set_policy(c, "policy", "set", "emails", "max-attempts=3", "backoff=1s", "dead-letter=failed")
        worker = c.spawn("worker", *program, "work", env=env)
        put("before")
        client.use("emails")
        failing = client.put(b"fail", pri=77)
        until("a failed attempt", 60, lambda: client.stats_job(failing)["releases"] > 0)
        c.kill(c.leader())
        put("after")
        check_dead_letter(c, client, failing, "the mail server refused it")
        equal(client.stats_job(failing)["pri"], 77, "the priority after the releases")
        until("both jobs are deleted", 60, lambda: client.stats()["cmd-delete"] == 2)
        equal((worker.poll(), c.log("worker")), (None, "sending before\nsending after\n"), "the worker")


def python(options):
    env = {"PYTHONPATH": needs("CBTEST_GREENSTALK")}
    try_example(options, sys.executable, ROOT / "docs/examples/jobs.py", **env)
    with Cluster(options, "readme", nodes=1) as c, c.client() as client:
        set_policy(c, *shlex.split(manual.block("README.md#use-it", 1).text)[1:])
        host, port = c.listen.split(":")
        code = manual.block("README.md#use-it", 2).text.replace("127.0.0.1", host).replace("11300", port)
        c.spawn("worker", sys.executable, "-c", code, env=env)
        until("the job", 60, lambda: client.stats()["total-jobs"] == 1)
        check_dead_letter(c, client, 1, "KeyError")
    manual.check_all_run()


def go(options):
    try_example(options, needs("CBTEST_GO_EXAMPLE"))


if __name__ == "__main__":
    testing.main([python, go])
