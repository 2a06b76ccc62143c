#!/usr/bin/env python3
"""The Python and Go examples pass the checks of examples.py, leave a dead letter, and outlive the leader.

Debian 12 has neither library. Set CBTEST_GREENSTALK to a directory that contains the module greenstalk, and
CBTEST_GO_EXAMPLE to your build of docs/examples/jobs.go.
"""
# runs: README.md#use-it:1,2
# runs: docs/applications/groups.md#honor-retry-after:2

import http.server
import json
import os
import shlex
import sys
import threading

from cbtest import ROOT, manual, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until
from examples import check_example


def needs(variable):
    return os.environ.get(variable) or testing.skip(f"{variable} is not set")


def set_policy(c, *words):
    until("the policy", 60, lambda: c.tool(*words, c.via_nodes, code=None).returncode == 0)


def check_failed(c, job, tube, error):
    shown = c.tool.text("jobs", "--failed", c.via_nodes)
    check(error in shown and shown.splitlines()[1].split()[:3] == [str(job), tube, "3"], shown)


def try_example(options, *program, **env):
    check_example(options, *program, **env)
    with Cluster(options, "failover") as c, c.client() as client:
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
        until("a dead letter", 60, lambda: client.stats_job(failing)["tube"] == "failed")
        check_failed(c, failing, "failed", "the mail server refused it")
        equal(client.stats_job(failing)["pri"], 77, "the priority after the releases")
        until("both jobs are deleted", 60, lambda: client.stats()["cmd-delete"] == 2)
        equal((worker.poll(), c.lines("worker", "sending")), (None, ["sending before", "sending after"]), "the worker")


def start_program(c, block, env):
    host, port = c.listen.split(":")
    c.spawn("worker", sys.executable, "-c", block.text.replace("127.0.0.1", host).replace("11300", port), env=env)


class Tenant(http.server.BaseHTTPRequestHandler):
    """Replies to /STATUS/RETRY-AFTER with those two values."""

    def do_POST(self):
        _, status, retry_after = self.path.split("/")
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(int(status))
        self.send_header("Retry-After", retry_after)
        self.end_headers()


def check_retry_after(options, env):
    tenants = http.server.HTTPServer(("127.0.0.1", 0), Tenant)
    threading.Thread(target=tenants.serve_forever, daemon=True).start()
    with Cluster(options, "retry-after", nodes=1) as c, c.client() as client:
        def put(host, path):
            body = {"host": host, "url": f"http://127.0.0.1:{tenants.server_port}/{path}"}
            return client.put(json.dumps(body).encode())

        set_policy(c, "policy", "set", "webhooks", "group=json:host", "group-backoff=15m", "backoff=1h")
        client.use("webhooks")
        limited, held = put("a", "429/600"), put("a", "200/0")
        dated, broken, _ = put("b", "429/Tomorrow"), put("c", "500/0"), put("c", "200/0")
        start_program(c, manual.block("docs/applications/groups.md#honor-retry-after", 2), {**env, "no_proxy": "*"})
        until("the job behind another failure runs", 60, lambda: client.stats()["cmd-delete"] == 1)
        equal([client.stats_job(job)["delay"] for job in (limited, dated)], [600, 60], "the delays after a 429")
        check(client.stats_job(broken)["time-left"] > 1800, "the backoff does not apply to another failure")
        equal(client.stats_job(held)["reserves"], 0, "reservations of the limited tenant's other job")


def python(options):
    env = {"PYTHONPATH": needs("CBTEST_GREENSTALK")}
    try_example(options, sys.executable, ROOT / "docs/examples/jobs.py", **env)
    check_retry_after(options, env)
    with Cluster(options, "readme", nodes=1) as c, c.client() as client:
        set_policy(c, *shlex.split(manual.block("README.md#use-it", 1).text)[1:])
        start_program(c, manual.block("README.md#use-it", 2), env)
        until("the job", 60, lambda: client.stats()["total-jobs"] == 1)
        until("a buried job", 60, lambda: client.stats_job(1)["state"] == "buried")
        check_failed(c, 1, "mail", "KeyError")
    manual.check_all_run()


def go(options):
    try_example(options, needs("CBTEST_GO_EXAMPLE"))


if __name__ == "__main__":
    testing.main([python, go])
