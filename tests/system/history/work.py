#!/usr/bin/env python3
"""`coolbeans work` runs a command for each job, keeps the job while it runs, and leaves no process behind."""

import contextlib
import pathlib

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.testing import check, equal, until
from history import keep

# Notes its process, and that of a grandchild, and then waits for the test.
WAITS = "sleep 600 & echo $$ $! >>started; while [ ! -e go ]; do sleep 0.05; done; kill $!"


@contextlib.contextmanager
def working(c, script, *flags, address=None):
    tool = c.tool.using("--proxy", address or c.listen)
    tool.cwd = c.dir
    with tool.running("work", "t", *flags, "--", "sh", "-c", script) as process:
        yield process


def starts(c, count):
    """Returns the process ids of that many runs of WAITS."""
    def read():
        lines = (c.dir / "started").read_text().splitlines() if (c.dir / "started").exists() else []
        return len(lines) >= count and lines

    lines = until(f"{count} commands", 30, read)
    equal(len(lines), count, "commands")
    return [int(pid) for line in lines for pid in line.split()]


def wait_until_gone(pids):
    def runs(pid):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            return ") Z " not in pathlib.Path(f"/proc/{pid}/stat").read_text()

    until("the end of the command's processes", 30, lambda: not any(map(runs, pids)))


def count(client, state):
    return client.stats_tube("t")[f"current-jobs-{state}"]


def it_deletes_retries_and_buries(options):
    script = 'cat >job-$COOLBEANS_JOB_TUBE-$COOLBEANS_JOB_ID; echo "Error $COOLBEANS_JOB_ATTEMPT" >&2; echo noise >&2'
    with Cluster(options, "work", nodes=1) as c, c.client() as client:
        keep(c, "unused", "keep=1s")
        client.use("t")
        body = b"$(touch pwned)\0\xff" * 3000
        good, bad = client.put(body), client.put(b"bad")
        with working(c, f"{script}; [ $COOLBEANS_JOB_ID = {good} ] || exit 3", "--parallel", 2):
            for round_, reserves in enumerate([3, 6], 1):
                until("a buried job", 30, lambda: client.stats_job(bad)["buries"] == round_)
                equal(client.stats_job(bad)["reserves"], reserves, "attempts")
                equal(c.tool.json("show", bad, c.via_proxy)["error"],
                      f"exit status 3: Error {reserves}\nError {reserves}\nnoise", "the error text")
                client.kick(1)
        equal((c.dir / f"job-t-{good}").read_bytes(), body, "the command's input")
        equal(client.stats_tube("t")["cmd-delete"], 1, "deleted jobs")
        untouched = client.put(b"x", pri=0)
        c.tool("work", "t", "--proxy", c.listen, "--", c.dir / "missing", code=1)
        equal(client.stats_job(untouched)["reserves"], 0, "the tries that a missing command has used")


def it_keeps_its_job_through_restarts(options):
    with Cluster(options, "restarts", nodes=1, proxies=2) as c, c.client("p2") as client:
        client.use("t")
        short, long = client.put(b"x", ttr=2), client.put(b"y", ttr=60)
        with working(c, WAITS, "--parallel", 3) as process:
            starts(c, 2)
            until("more than its TTR", 30, lambda: client.stats_job(short)["age"] >= 4)
            equal(client.stats_job(short)["timeouts"], 0, "timeouts")
            c.tool("delete", short, "--force", c.via_nodes)
            until("one command", 30, lambda: "no longer" in process.stderr.readline())
            c.kill("p1")
            c.start("p1")
            until("it has the job again", 30, lambda: client.stats_job(long)["reserves"] == 2)
            process.terminate()
            client.put(b"after the signal", delay=1)
            (c.dir / "go").touch()
            equal(process.wait(30), 0, "the exit status")
            wait_until_gone(starts(c, 2))
        equal(client.stats()["cmd-delete"], 1, "deleted jobs")


def it_leaves_no_process(options):
    with Cluster(options, "kills", nodes=1, start=False) as c:
        address = free_address()
        client = c.beanstalkd("beanstalkd", address=address)
        client.use("t")
        client.put(b"x")
        with working(c, f"trap '' TERM; {WAITS}", "--timeout", "200ms", "--tries", 1, address=address):
            until("a buried job", 30, lambda: count(client, "buried") == 1)
            wait_until_gone(starts(c, 1))
        equal(client.stats()["current-jobs-delayed"], 0, "error texts that beanstalkd has as jobs")
        client.kick(1)
        with working(c, WAITS, address=address) as process:
            pids = starts(c, 2)
            process.kill()
            wait_until_gone(pids)
        until("a ready job", 30, lambda: count(client, "ready") == 1)


def it_survives_its_surroundings(options):
    with Cluster(options, "surroundings", nodes=1) as c, c.client() as client:
        client.use("t")
        job = client.put(b"x", ttr=2)
        with working(c, "yes >&2", "--timeout", "3s", "--tries", 1):  # nobody reads its standard error
            until("a buried job", 30, lambda: count(client, "buried") == 1)
        equal(client.stats_job(job)["timeouts"], 0, "timeouts while the log was full")
        client.kick(1)
        with working(c, "sleep 600 & echo $! >>started; exit 1", "--tries", 1):
            wait_until_gone(starts(c, 1))
            until("a buried job", 30, lambda: count(client, "buried") == 1)
        client.kick(1)
        (c.dir / "program").write_text("trap 'sleep 0.2; touch clean; exit' TERM; while :; do sleep 0.05; done")
        with working(c, "sh program; true", "--timeout", "1s", "--tries", 1):
            until("a buried job", 30, lambda: client.stats_job(job)["buries"] == 3)
        check((c.dir / "clean").exists(), "a wrapped program had no time to clean up")


if __name__ == "__main__":
    testing.main([it_deletes_retries_and_buries, it_keeps_its_job_through_restarts, it_leaves_no_process,
                  it_survives_its_surroundings])
