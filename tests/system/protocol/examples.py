#!/usr/bin/env python3
"""The producers and workers in docs/examples work as described."""

import pathlib

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import ROOT, check, equal, until

MODULES = pathlib.Path(__file__).resolve().parent / "clients/node/node_modules"
EXAMPLES = {"php": "jobs.php", "ruby": "jobs.rb", "node": "jobs.js"}


def each_language(options):
    with Cluster(options, "examples", nodes=1) as c, c.client() as client:
        env = {"QUEUE": c.listen, "NODE_PATH": MODULES}
        client.use("emails")
        until("the policy is set", 60,
              lambda: c.tool("policy", "set", "emails", "backoff=1h", "keep=1h", c.via_nodes,
                             code=None).returncode == 0)
        for program, name in EXAMPLES.items():
            script = ROOT / "docs/examples" / name
            equal(c.spawn(f"{program}-put", program, script, "put", "hello", env=env).wait(60), 0, "the producer")
            deletes = client.stats()["cmd-delete"]
            c.spawn(program, program, script, "work", env=env)
            until(f"{name} finishes its job", 60, lambda: client.stats()["cmd-delete"] > deletes)
            equal(c.log(program), "sending hello\n", "the worker's output")
            failing = client.put(b"fail", pri=77)
            until(f"{name} releases a failed job", 60, lambda: client.stats_job(failing)["releases"] > 0)
            stats = client.stats_job(failing)
            check(stats["state"] == "delayed" and stats["time-left"] > 1800, f"the backoff does not apply: {stats}")
            equal(stats["pri"], 77, f"the priority after the release by {name}")
            check(f"job {failing} failed" in c.log(program), c.log(program))
            equal(c.tool.json("show", failing, c.via_proxy)["error"], "the mail server refused it", "the error text")
            c.kill(program)
            client.delete(failing)


if __name__ == "__main__":
    testing.main([each_language])
