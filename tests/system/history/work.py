#!/usr/bin/env python3
"""`coolbeans work` runs a command for each job, keeps the job while it runs, and leaves no process behind."""

import contextlib
import os
import pathlib
import pty
import select
import signal
import socket
import subprocess
import time

from cbtest import testing
from cbtest.beanstalk import parse_address
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.testing import check, equal, until
from history import keep

# Notes its process, and that of a grandchild in another session, and then waits for the test.
WAITS = "setsid sleep 600 & echo $$ $! >>started; while [ ! -e go ]; do sleep 0.05; done; kill $!"


@contextlib.contextmanager
def cluster(options, name):
    with Cluster(options, name, nodes=1) as c, c.client() as client:
        client.use("t")
        yield c, client


def working(c, script, *flags, address=None, **how):
    """`script` is a text for sh, or the path of a program."""
    tool = c.tool.using("--proxy", address or c.listen)
    tool.cwd = c.dir
    command = ["sh", "-c", script] if isinstance(script, str) else [script]
    return tool.running("work", "t", *flags, "--", *command, **how)


def starts(c, count):
    """Returns the process ids of that many runs of WAITS."""
    def read():
        lines = (c.dir / "started").read_text().splitlines() if (c.dir / "started").exists() else []
        return len(lines) >= count and lines

    lines = until(f"{count} commands", 30, read)
    equal(len(lines), count, "commands")
    return [int(pid) for line in lines for pid in line.split()]


def runs(pid):
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return ") Z " not in pathlib.Path(f"/proc/{pid}/stat").read_text()


def wait_until_gone(pids):
    until("the end of the command's processes", 30, lambda: not any(map(runs, pids)))


def children(pid):
    lists = pathlib.Path(f"/proc/{pid}/task").glob("*/children")
    return [int(child) for path in lists for child in path.read_text().split()]


def names(pid):
    """Returns what `killall` and `pkill -f` take for the name of its program."""
    return b" ".join(pathlib.Path(f"/proc/{pid}/{file}").read_bytes().split(b"\0")[0] for file in ("comm", "cmdline"))


def error_of(c, job):
    return c.tool.json("show", job, c.via_proxy).get("error")


def count(client, state):
    return client.stats_tube("t")[f"current-jobs-{state}"]


def it_deletes_retries_and_buries(options):
    script = 'cat >job-$COOLBEANS_JOB_TUBE-$COOLBEANS_JOB_ID; echo "Error $COOLBEANS_JOB_ATTEMPT" >&2; echo noise >&2'
    with cluster(options, "work") as (c, client):
        keep(c, "unused", "keep=1s")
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
        with working(c, "echo the database is down; exit 1", "--tries", 1):
            job = client.put(b"x")
            until("the reason", 30, lambda: error_of(c, job) == "exit status 1: the database is down")


def it_keeps_its_job_through_restarts(options):
    with Cluster(options, "restarts", nodes=1, proxies=2) as c, c.client("p2") as client:
        client.use("t")
        short, long = client.put(b"x", ttr=4), client.put(b"y", ttr=60)
        with working(c, WAITS, "--parallel", 3) as process:
            pids = starts(c, 2)
            until("more than its TTR", 30, lambda: client.stats_job(short)["age"] >= 5)
            equal(client.stats_job(short)["timeouts"], 0, "timeouts")
            c.tool("delete", short, "--force", c.via_nodes)
            until("one command", 30, lambda: sum(map(bool, map(runs, pids))) == 2)
            c.kill("p1")
            c.start("p1")
            until("it has the job again", 30, lambda: client.stats_job(long)["reserves"] == 2)
            process.terminate()
            client.put(b"after the signal", delay=1)
            (c.dir / "go").touch()
            equal(process.wait(30), 0, "the exit status")
            wait_until_gone(starts(c, 2))
        equal(client.stats()["cmd-delete"], 1, "deleted jobs")


def it_stops_a_command_at_its_ttr(options):
    with cluster(options, "silence") as (c, client):
        job = client.put(b"x", ttr=4)
        with working(c, f"trap '' TERM; {WAITS}") as process:
            pids = starts(c, 1)
            process.send_signal(signal.SIGSTOP)  # its connection stays open, and no touch is confirmed
            wait_until_gone(pids)
            until("a ready job", 30, lambda: count(client, "ready") == 1)
            process.send_signal(signal.SIGCONT)
            starts(c, 2)
            equal(client.stats_job(job)["releases"], 0, "releases")


def a_delete_does_not_wait_for_a_touch(options):
    def relay_until(word):
        """Returns the worker's first bytes with that word, and does not pass them on."""
        while ready := select.select([worker, server], [], [], 30)[0]:
            data = ready[0].recv(4096)
            check(data, "a connection has closed")
            if ready[0] is worker and word in data:
                return data
            (server if ready[0] is worker else worker).sendall(data)
        raise testing.Failure(f"the worker did not send {word}")

    with cluster(options, "stall") as (c, client), socket.create_server(("127.0.0.1", 0)) as relay:
        client.put(b"x", ttr=15)
        second = client.put(b"y", ttr=15)
        with (working(c, WAITS, "--tries", 3, address=f"127.0.0.1:{relay.getsockname()[1]}"),
              relay.accept()[0] as worker, socket.create_connection(parse_address(c.listen)) as server):
            touch = relay_until(b"touch")
            (c.dir / "go").touch()
            server.sendall(touch + relay_until(b"delete"))
            equal(relay_until(b"delete"), b"delete %d\r\n" % second, "the next delete")
            starts(c, 2)
            equal([count(client, state) for state in ("ready", "reserved")], [0, 1], "jobs")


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
            for pid in [*children(process.pid), process.pid]:
                if b"coolbeans" in names(pid):
                    os.kill(pid, signal.SIGKILL)
            wait_until_gone(pids)
        until("a ready job", 30, lambda: count(client, "ready") == 1)


def a_failure_ends_its_helpers(options):
    with cluster(options, "helpers") as (c, client):
        job = client.put(b"x")
        # The helper writes only after the command has exited, as tee can.
        helper = "(while kill -0 $$; do sleep 0.01; done; touch flushed) &"
        with working(c, f"setsid sleep 600 & echo $! >>started; {helper} exit 1", "--tries", 1):
            until("a buried job", 30, lambda: count(client, "buried") == 1)
            check(not runs(*starts(c, 1)), "a process has outlived its attempt")
        check((c.dir / "flushed").exists(), "a helper had no time to flush")
        client.kick(1)
        (c.dir / "program").write_text("trap 'touch clean; exit' TERM; touch ready; while :; do sleep 0.05; done")
        with working(c, "setsid -w sh program; touch next"):
            until("the program", 30, (c.dir / "ready").exists)
            c.tool("delete", job, "--force", c.via_nodes)
            c.kill("p1")  # it notices the loss when it reconnects
            c.start("p1")
            until("a wrapped program's clean-up", 30, (c.dir / "clean").exists)
        check(not (c.dir / "next").exists(), "the stopped shell went on")


def background_work_outlives_a_success(options):
    with cluster(options, "background") as (c, client):
        client.put(b"x")
        with working(c, "(while [ ! -e go ]; do sleep 0.05; done; echo out; echo err >&2) &") as process:
            until("a deleted job", 30, lambda: client.stats()["cmd-delete"] == 1)
            process.terminate()
            equal(process.wait(30), 0, "the exit status")
            (c.dir / "go").touch()
            equal(process.communicate(timeout=30), ("out\n", "err\n"), "the later output")


def failures_in_a_row_slow_it_down(options):
    with cluster(options, "streak") as (c, client):
        for body in [b"false"] * 7 + [b"true"] + [b"false"] * 5:
            client.put(body)
        with working(c, "cut -d' ' -f1 /proc/uptime >>times; $(cat)", "--tries", 1) as process:
            until("all failures", 60, lambda: count(client, "buried") == 12)
            process.terminate()
            equal(process.communicate(timeout=30)[1].count("in a row"), 2, "the messages for two streaks")
        times = [float(line) for line in (c.dir / "times").read_text().split()]
        check(times[7] - times[3] > 1.4, f"it did not wait 0.1 + 0.2 + 0.4 + 0.8 s: {times}")


def each_failing_job_causes_one_wait(options):
    with cluster(options, "waits") as (c, client):
        # With a wait after each try, or with the default limit, a round would take more than two minutes.
        for n_jobs, flags in (8, ["--tries", 3, "--failure-wait", "1h"]), (80, ["--tries", 1, "--failure-wait", 0]):
            before = count(client, "buried")
            for _ in range(n_jobs):
                client.put(b"x")
            with working(c, "false", *flags):
                until(f"buried jobs with {flags}", 60, lambda: count(client, "buried") == before + n_jobs)


def each_try_causes_a_wait_beside_another_worker(options):
    with cluster(options, "beside") as (c, client), c.client() as busy:
        busy.watch("t")
        for _ in range(4):
            client.put(b"x")
        with working(c, "cut -d' ' -f1 /proc/uptime >>times; false"):
            until("buried jobs", 60, lambda: count(client, "buried") == 4)
        times = [float(line) for line in (c.dir / "times").read_text().split()]
        check(times[-1] - times[7] > 1.4, f"it did not wait 0.1 + 0.2 + 0.4 + 0.8 s: {times}")


def a_status_buries_at_once(options):
    script = 'echo "bad input" >&2; eval "$(cat)"'
    with cluster(options, "rejects") as (c, client):
        def run(bodies, *flags):
            """Returns the jobs, and the number of streaks."""
            jobs = [client.put(body) for body in bodies]
            with working(c, script, "--bury-status", 65, *flags) as process:
                until("buried jobs", 60, lambda: all(client.stats_job(job)["buries"] for job in jobs))
                process.terminate()
                return jobs, process.communicate(timeout=30)[1].count("in a row")

        keep(c, "unused", "keep=1s")
        jobs, streaks = run([b"exit 65"] * 6, "--tries", 0)
        equal(([client.stats_job(job)["reserves"] for job in jobs], streaks), ([1] * 6, 0), "runs and streaks")
        until("the error text", 30, lambda: error_of(c, jobs[0]) == "exit status 65: bad input")
        equal(run([b"exit 1", b"exit 65"] * 4, "--tries", 1)[1], 1, "streaks with rejected jobs between failures")
        jobs, _ = run([b"exit 66", b"trap 'exit 65' TERM; sleep 600 & wait"], "--tries", 2, "--timeout", "500ms")
        equal([client.stats_job(job)["releases"] for job in jobs], [1, 1], "releases")
        for status in 0, 256:
            c.tool("work", "t", c.via_proxy, "--bury-status", status, "--", "true", code=2)


def a_command_that_cannot_start_uses_no_try(options):
    with cluster(options, "start") as (c, client):
        keep(c, "t", "max-attempts=1", "dead-letter=failed")
        job, program = client.put(b"x"), c.dir / "program"
        program.write_text("#!/bin/sh\r\n")
        program.chmod(0o755)
        for missing in program, c.dir / "missing":
            c.tool("work", "t", "--proxy", c.listen, "--", missing, code=1)
        equal(client.stats_job(job)["reserves"], 0, "reserves")
        program.write_text("touch ran")  # without #!
        with program.open("a"), working(c, program, "--tries", 1) as process:  # ETXTBSY, as during a deployment
            equal(process.wait(30), 1, "the exit status")
        with working(c, program, "--tries", 1):
            until("a run", 30, (c.dir / "ran").exists)


def a_job_that_kills_its_worker_is_buried(options):
    with cluster(options, "poison") as (c, client):
        keep(c, "unused", "keep=1s")
        job = client.put(b"x")
        for n in 1, 2:
            with working(c, WAITS, "--tries", 1):
                starts(c, n)
            with working(c, WAITS, "--tries", 1):
                until("a buried job", 30, lambda: count(client, "buried") == 1)
            starts(c, n)
            until("an error text", 30, lambda: error_of(c, job))
            client.kick(1)


def a_stop_lets_the_job_finish(options):
    stops = [signal.SIGTERM, signal.SIGINT, signal.SIGQUIT, signal.SIGHUP]
    defaults = ["env", "--default-signal"]
    as_process_1 = ["unshare", "--pid", "--fork", "--kill-child"]
    prefixes = [defaults]
    if subprocess.run([*as_process_1, "true"], capture_output=True, check=False).returncode == 0:
        prefixes.append([*as_process_1, *defaults])
    with cluster(options, "stops") as (c, client):
        for n, (prefix, number) in enumerate(((prefix, number) for prefix in prefixes for number in stops), 1):
            client.put(b"x")
            with working(c, WAITS, c.via_nodes, prefix=prefix) as process:  # --nodes starts gRPC's threads
                starts(c, n)
                os.kill(process.pid if prefix is defaults else children(process.pid)[0], number)
                (c.dir / "go").touch()
                equal(process.wait(30), 0, f"the exit status after {number.name}")
                equal(client.stats()["cmd-delete"], n, "deleted jobs")
            (c.dir / "go").unlink()


def only_a_later_stop_kills(options):
    with cluster(options, "second") as (c, client):
        client.put(b"x")
        with working(c, WAITS, prefix=["nohup"]) as process:
            pids, began = starts(c, 1), time.monotonic()
            process.terminate()
            # Without the rule for repeats, or with a handler for SIGHUP, it would die sooner or of that signal.
            until("its death", 30, lambda: process.send_signal(signal.SIGHUP) or process.terminate() or process.poll())
            check(time.monotonic() - began >= 1, "a repeat within a second has killed it")
            equal(process.returncode, -signal.SIGTERM, "the exit status")
            wait_until_gone(pids)


def a_command_can_signal(options):
    with cluster(options, "signals") as (c, client):
        for body in (b"kill 0", b"exec setsid false", b"sleep 600 & echo $! >>started; kill -9 $PPID; wait",
                     b"kill $PPID"):  # only the last one stops `work`
            client.put(body)
        with working(c, 'eval "$(cat)"', "--tries", 1) as process:
            equal(process.wait(30), 0, "the exit status")
        equal((count(client, "buried"), client.stats()["cmd-delete"]), (3, 1), "failed and finished jobs")
        wait_until_gone(starts(c, 1))


def a_prompt_fails(options):
    with cluster(options, "terminal") as (c, client):
        client.put(b"x")
        ours, terminal = pty.openpty()
        with working(c, "read answer </dev/tty", "--tries", 1, stdin=terminal, prefix=["setsid", "--ctty"]):
            until("a buried job", 30, lambda: count(client, "buried") == 1)
        os.close(ours)
        os.close(terminal)


if __name__ == "__main__":
    testing.main([it_deletes_retries_and_buries, it_keeps_its_job_through_restarts, it_stops_a_command_at_its_ttr,
                  a_delete_does_not_wait_for_a_touch, it_leaves_no_process, a_failure_ends_its_helpers,
                  background_work_outlives_a_success, failures_in_a_row_slow_it_down, each_failing_job_causes_one_wait,
                  each_try_causes_a_wait_beside_another_worker, a_status_buries_at_once,
                  a_command_that_cannot_start_uses_no_try, a_job_that_kills_its_worker_is_buried,
                  a_stop_lets_the_job_finish, only_a_later_stop_kills, a_command_can_signal, a_prompt_fails])
