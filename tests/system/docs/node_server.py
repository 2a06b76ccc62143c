#!/usr/bin/env python3
"""A Node.js server can rely on docs/examples/jobs.mjs. node_server.mjs has the cases that stop the proxy or fail."""
# runs: docs/applications/workers.md#put-from-a-server

import pathlib
import shutil
import signal

from cbtest import manual, testing
from cbtest.cluster import Cluster
from cbtest.testing import ROOT, equal, until

# The rest of the application. Its mails are sent only after SIGTERM, so that the signal finds them running.
APPLICATION = """
const users = Array.from({ length: 1000 }, (_, id) => ({ id }))
const stopped = new Promise(resolve => process.on('SIGTERM', () => setTimeout(resolve, 100)))
const sendEmail = user => stopped.then(() => console.log(user.id))
const listener = setTimeout(() => {}, 60_000) // keeps the process alive, as an HTTP server does
stopped.then(() => clearTimeout(listener))
"""


def start_node(c, name, source):
    shutil.copy(ROOT / "docs/examples/jobs.mjs", c.dir)
    (c.dir / f"{name}.mjs").write_text(source)
    return c.spawn(name, "node", c.dir / f"{name}.mjs", env={"QUEUE": c.listen, "PROXY_PID": c.pids()["p1"]})


def parallel_jobs_finish_at_sigterm(options):
    with Cluster(options, "server", nodes=1) as c, c.client() as client:
        def counts():
            stats = client.stats()
            return [stats[key] for key in ("current-jobs-ready", "current-jobs-reserved", "cmd-delete")]

        code = manual.block("docs/applications/workers.md#put-from-a-server").text
        server = start_node(c, "server", APPLICATION + code)
        until("ten jobs run", 60, lambda: counts() == [990, 10, 0])
        server.send_signal(signal.SIGTERM)
        equal(server.wait(60), 0, "the exit status")
        equal(counts(), [990, 0, 10], "ready, reserved and deleted jobs")
        equal(sorted(map(int, c.log("server").split())), list(range(10)), "the mails")


def tubes_errors_and_a_proxy_crash(options):
    with Cluster(options, "cases", nodes=1) as c:
        cases = start_node(c, "cases", pathlib.Path(__file__).with_suffix(".mjs").read_text())
        until("the request for a proxy", 60, lambda: c.lines("cases", "start the proxy") or not c.is_alive("cases"))
        c.kill("p1")
        c.start("p1")
        equal(cases.wait(60), 0, "the exit status")
        print(c.log("cases"))
        with c.client() as client:
            equal(client.stats_tube("default")["total-jobs"], 0, "jobs in the tube default")
            equal(client.stats_tube("choices")["current-jobs-buried"], 1, "jobs with a permanent error")


if __name__ == "__main__":
    testing.main([parallel_jobs_finish_at_sigterm, tubes_errors_and_a_proxy_crash, manual.check_all_run])
