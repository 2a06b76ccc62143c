#!/usr/bin/env python3
"""The quick start works as written, against `coolbeans dev`, which scripts/run starts."""
# runs: docs/start/quick-start.md

import re

import shell
from cbtest import manual, testing
from cbtest.beanstalk import connect
from cbtest.cluster import Cluster
from cbtest.testing import until


def first_steps(options):
    with Cluster(options, "quick-start", nodes=0, proxies=0) as c:
        def follow(section, number=1, lines=None, **how):
            return manual.follow(f"docs/start/quick-start.md#{section}", lambda script: shell.run(c, script, lines),
                                 number, **how)

        def stop_worker(counter, count):
            """The worker prints its line before it deletes or releases the job."""
            with connect("127.0.0.1:11300") as client:
                until(counter, 60, lambda: client.stats()[counter] == count)
            c.kill("foreground")

        c.tool("dev", "--detach")
        until("the newest feature level", 60, lambda: c.tool("policy", "unset", "x", code=None).returncode == 0)
        follow("put-a-job")
        killed = re.search(r"^kill (\w+)", follow("kill-the-leader", 1), re.M)[1]
        follow("kill-the-leader", 2, replace={"n3": killed})
        follow("run-a-worker")
        stop_worker("cmd-delete", 1)
        follow("let-a-job-fail", 1, lines=6)
        stop_worker("cmd-release", 3)
        follow("let-a-job-fail", 2)
        follow("open-the-dashboard")
        c.kill("foreground")
        until("three healthy members", 60, lambda: c.tool("status", "--survives", 1, code=None).returncode == 0)
        c.tool("dev", "stop")


if __name__ == "__main__":
    shell.isolate()
    testing.main([first_steps, manual.check_all_run])
