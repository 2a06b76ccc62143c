#!/usr/bin/env python3
"""The README's first commands work against `coolbeans dev`, which scripts/run starts."""
# runs: README.md#run-it

import shell
from cbtest import manual, testing
from cbtest.beanstalk import connect
from cbtest.cluster import Cluster
from cbtest.testing import check, equal


def first_steps(options):
    with Cluster(options, "readme", nodes=0, proxies=0) as c:
        c.tool("dev", "--detach")
        printed = ""
        for command in manual.block("README.md#run-it").text.splitlines():
            code, output = shell.run(c, command.replace("build/release/bin/", ""))
            equal(code, 0, f"exit status of {command}, which printed {output}")
            printed += output
        check("RESERVED 1 5" in printed and "http://127.0.0.1:" in printed, printed)
        with connect("127.0.0.1:11300") as client:
            equal(client.reserve(30), (1, b"hello"), "the job after the leader was killed")
        c.tool("dev", "stop")


if __name__ == "__main__":
    shell.isolate()
    testing.main([first_steps, manual.check_all_run])
