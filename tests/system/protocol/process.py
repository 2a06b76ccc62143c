#!/usr/bin/env python3
"""What the process decides, against Debian's beanstalkd: draining after SIGUSR1 (items 27, 112), -z 0 (item 33),
-v (item 110). The same bytes go to both, the answers must be the same."""

import os
import signal
import subprocess

from cbtest import testing
from cbtest.beanstalk import Client
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until

JOB = b"put 5 0 600 2\r\nab\r\n"


def ask(address, text):
    """Everything that is answered to these bytes and the end of input."""
    with Client(address) as client:
        return client.finish(text)


def both_servers(c, *words):
    """{process: address}, beanstalkd first."""
    with c.beanstalkd("theirs", *words, binlog=False) as client:
        return {"theirs": client.address, "p1": c.listen}


def value_of(stats, key):
    return [line for line in stats.split(b"\n") if line.startswith(key)]


def same(servers, text, what):
    answers = [ask(address, text) for address in servers.values()]
    equal(answers[1], answers[0], f"{what}: coolbeans, against beanstalkd")
    return answers[0]


def draining(options):
    with Cluster(options, "draining", nodes=1) as c:
        both = both_servers(c)
        same(both, JOB, "before")
        for name, s in both.items():
            c.signal(name, signal.SIGUSR1)
            until("draining shows", 10, lambda s=s: value_of(ask(s, b"stats\r\n"), b"draining:") == [b"draining: true"])
        check(b"DRAINING" in same(both, JOB, "a put"), "a put is not answered DRAINING")
        same(both, b"put 5 0 600 2\r\nabcd\r\n", "a put without its CRLF")
        same(both, b"put 5 0 600 70000\r\n" + bytes(70000) + b"\r\n" + JOB, "a put that is too big")
        same(both, b"reserve\r\nrelease 1 3 0\r\nreserve\r\nbury 1 9\r\nkick 7\r\npeek-ready\r\ndelete 1\r\n",
             "the rest goes on")


def no_bodies(options):
    with Cluster(options, "no_bodies", nodes=1, proxy_args=("-z", 0)) as c:
        both = both_servers(c, "-z", 0)
        same(both, b"put 0 0 60 0\r\n\r\nput 0 0 60 1\r\nx\r\nreserve\r\ndelete 1\r\n", "-z 0")
        lines = [value_of(ask(s, b"stats\r\n"), b"max-job-size:") for s in both.values()]
        equal(lines, [[b"max-job-size: 0"]] * 2, "max-job-size")


def version(options):
    run = subprocess.run([options.bin / "coolbeans-proxy", "-v"], capture_output=True, text=True, check=True)
    check(run.stdout.startswith("coolbeans"), f"-v printed {run.stdout!r}")


if __name__ == "__main__":
    os.environ.pop("LISTEN_FDS", None)
    testing.main([draining, no_bodies, version])
