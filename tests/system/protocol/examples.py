#!/usr/bin/env python3
"""The producers and workers in docs/examples work as described. other_languages.py does the same for Python and Go."""

import fcntl
import os
import select
import signal

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import ROOT, check, equal, until

EXAMPLES = ROOT / "docs/examples"


class Example:
    def __init__(self, c, client, program, env):
        self.c, self.client, self.program, self.env = c, client, program, {**env, "QUEUE": c.listen}

    def start(self, name, *words, **how):
        return self.c.spawn(name, *self.program, *words, env=self.env, **how)

    def put(self, body, *delay):
        equal(self.start(body, "put", body, *delay).wait(60), 0, "the producer's exit status")
        return int(self.c.log(body).split()[1])

    def puts_with_a_priority_and_a_delay(self):
        stats = self.client.stats_job(self.put("reminder", 3600))
        equal([stats[key] for key in ("state", "pri", "delay", "ttr")], ["delayed", 100, 3600, 60], "the reminder")

    def finishes_its_job_at_sigterm(self):
        """The job prints more than a pipe holds, so it cannot end before the test reads its output."""
        reader, writer = os.pipe()
        recipients = ["x" * fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)] * 3
        job, following = (self.client.put(body.encode()) for body in (",".join(recipients), "following"))
        worker = self.start("stopped", "work", stdout=writer)
        os.close(writer)
        check(select.select([reader], [], [], 60)[0], "the job does not begin")
        worker.send_signal(signal.SIGTERM)
        with open(reader, encoding="utf-8") as output:
            check(output.read() == "".join(f"sending {to}\n" for to in recipients), "not exactly one job was run")
        equal(worker.wait(60), 0, "the worker's exit status")
        stats = self.client.stats()
        equal((stats["cmd-touch"], stats["cmd-delete"]), (len(recipients), 1), f"touches and deletes of job {job}")
        equal(self.client.stats_job(following)["reserves"], 0, "reservations of the following job")
        self.client.delete(following)

    def reports_a_failure_and_stops_when_idle(self):
        worker, failing = self.start("failing", "work"), self.client.put(b"fail", pri=77)
        until("a release", 60, lambda: self.client.stats_job(failing)["releases"] > 0)
        stats = self.client.stats_job(failing)
        check(stats["state"] == "delayed" and stats["time-left"] > 1800, f"the backoff does not apply: {stats}")
        equal(stats["pri"], 77, "the priority after the release")
        equal(self.c.log("failing"), f"job {failing} failed: the mail server refused it\n", "the worker's output")
        check("the mail server refused it" in self.c.tool.json("show", failing, self.c.via_proxy)["error"], "no text")
        worker.send_signal(signal.SIGTERM)
        equal(worker.wait(60), 0, "the idle worker's exit status")


def check_example(options, *program, **env):
    with Cluster(options, "example", nodes=1) as c, c.client() as client:
        client.use("emails")
        until("the policy is set", 60,
              lambda: c.tool("policy", "set", "emails", "backoff=1h", "keep=1h", c.via_nodes,
                             code=None).returncode == 0)
        example = Example(c, client, program, env)
        example.puts_with_a_priority_and_a_delay()
        example.finishes_its_job_at_sigterm()
        example.reports_a_failure_and_stops_when_idle()


def php(options):
    check_example(options, "php", EXAMPLES / "jobs.php")


def ruby(options):
    check_example(options, "ruby", EXAMPLES / "jobs.rb")


def node(options):
    check_example(options, "node", EXAMPLES / "jobs.mjs")


if __name__ == "__main__":
    testing.main([php, ruby, node])
