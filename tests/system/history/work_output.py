#!/usr/bin/env python3
"""`coolbeans work` deletes a job only after it has written its standard output. Standard error fails no job."""

import os
import resource
import signal

from cbtest import testing
from cbtest.testing import check, equal, until
from history import keep
from work import cluster, count, error_of, starts, wait_until_gone, working

PIPE_FILLER = 2_000_000  # more than a pipe holds
FLOOD_BYTES = 40_000_000  # more than `work` buffers
# Writes as many bytes as the body specifies.
WRITES = "echo $$ >>started; head -c $(cat) /dev/zero"


def redirected(how):
    return "sh", "-c", f'exec "$0" "$@" {how}'


def deleted(client):
    return client.stats()["cmd-delete"]


def a_slow_reader_loses_nothing(options):
    with cluster(options, "slow") as (c, client):
        sizes = [PIPE_FILLER, FLOOD_BYTES]
        jobs = [client.put(b"%d" % size, ttr=5) for size in sizes]
        with working(c, f"{WRITES}; echo >>ended", "--parallel", 3, "--timeout", "5s") as process:
            starts(c, 2)
            client.put(b"0")
            until("the end of a job without output", 30, lambda: deleted(client) == 1)
            process.terminate()
            age = client.stats_job(jobs[0])["age"]
            until("more than the TTR and the timeout", 30, lambda: client.stats_job(jobs[0])["age"] > age + 6)
            equal(count(client, "reserved"), 2, "reserved jobs")
            check(len((c.dir / "ended").read_text()) < 3, "the whole flood is buffered")
            equal(len(process.communicate(timeout=60)[0]), sum(sizes), "the bytes of output")
            equal((process.returncode, deleted(client)), (0, 3), "the exit status and the deleted jobs")


def a_second_stop_does_not_wait_for_the_reader(options):
    with cluster(options, "second") as (c, client), working(c, WRITES) as process:
        client.put(b"%d" % PIPE_FILLER)
        wait_until_gone(starts(c, 1))
        equal(until("its death", 30, lambda: process.terminate() or process.poll()), -signal.SIGTERM, "the exit status")
        until("a ready job", 30, lambda: count(client, "ready") == 1)


def a_write_resumes_where_it_failed(options):
    bodies = [b"".join(b"%d " % n for n in range(200)), b"second"]
    limited = "prlimit", "--fsize=1000:", *redirected(">saved")
    with cluster(options, "resume") as (c, client):
        with working(c, "echo $$ >>started; sed p", "--parallel", 2, prefix=limited) as process:
            until("two reserves", 30, lambda: client.stats()["current-waiting"] == 2)
            first = client.put(bodies[0] + b"\n")
            check("standard output" in process.stderr.readline(), "the error is not logged")
            second = client.put(bodies[1] + b"\n")
            until("the other slot's job is back", 30, lambda: client.stats_job(second)["kicks"] == 1)
            equal([client.stats_job(job)["state"] for job in (first, second)], ["reserved", "ready"], "the states")
            resource.prlimit(process.pid, resource.RLIMIT_FSIZE, resource.getrlimit(resource.RLIMIT_FSIZE))
            until("two deleted jobs", 30, lambda: deleted(client) == 2)
            process.terminate()
            equal(process.wait(30), 0, "the exit status")
        starts(c, 2)
        equal((c.dir / "saved").read_bytes(), b"".join((body + b"\n") * 2 for body in bodies), "the output")


def dropped_output_fails_one_attempt(options):
    with cluster(options, "dropped") as (c, client):
        keep(c, "unused", "keep=1s")
        for size in 1, FLOOD_BYTES:  # the second command is still running at the error
            for how in ">/dev/full", "2>&1":
                with working(c, WRITES, prefix=redirected(how)) as process:
                    process.stdout.close()
                    job, other = client.put(b"%d" % size), client.put(b"1")
                    if how == ">/dev/full":
                        check(process.stderr.readline(), "the error is not logged")
                        process.terminate()
                    equal(process.wait(30), 1, f"the exit status with {how}")
                equal((client.stats_job(job)["releases"], client.stats_job(other)["reserves"]), (1, 0), "the attempts")
                until("the reason", 30, lambda: "standard output" in (error_of(c, job) or ""))
                client.delete(job)
                client.delete(other)


def a_file_is_synced_before_the_delete(options):
    failing = "strace", "-fqq", "-o/dev/null", "-etrace=fdatasync", "-einject=fdatasync:error=EIO:when=2"
    with cluster(options, "sync") as (c, client):
        with working(c, "cat", prefix=(*failing, *redirected(">saved"))) as process:
            client.put(b"synced")
            job = client.put(b"not synced")
            equal(process.wait(30), 1, "the exit status")
        equal((deleted(client), client.stats_job(job)["releases"]), (1, 1), "the deleted jobs and failed attempts")


def a_background_writer_keeps_no_job(options):
    # prlimit stops the writer if the test fails. Unlike timeout, it has no child that an early signal could miss.
    script = "echo result; prlimit --cpu=60 yes & echo $! >>started"
    with cluster(options, "writer") as (c, client), working(c, script, prefix=redirected(">/dev/null")):
        client.put(b"x")
        until("a deleted job", 30, lambda: deleted(client) == 1)
        [writer] = starts(c, 1)
        os.kill(writer, signal.SIGKILL)
        wait_until_gone([writer])


def a_log_fails_no_job(options):
    with cluster(options, "log") as (c, client):
        for n, log in enumerate(["read", "closed", "blocked"], 1):
            with working(c, f"{WRITES} >&2", "--tries", 1) as process:
                if log == "closed":
                    process.stdout.close()
                    process.stderr.close()
                client.put(b"%d" % FLOOD_BYTES)
                if log == "read":
                    equal(len(process.stderr.read(FLOOD_BYTES)), FLOOD_BYTES, "the output")
                until(f"a deleted job with a {log} log", 30, lambda: deleted(client) == n)
                process.terminate()
                equal(process.wait(30), 0, "the exit status")


def lines_stay_whole_in_a_shared_pipe(options):
    n, lines = 2000, ["o" * 199, "e" * 199]
    script = f"for i in $(seq {n}); do echo {lines[0]}; echo {lines[1]} >&2; done; echo $$ >>started"
    with cluster(options, "lines") as (c, client), working(c, script, prefix=redirected("2>&1")) as process:
        client.put(b"x")
        starts(c, 1)  # both writers now wait for the pipe
        process.terminate()
        output = process.stdout.read().splitlines()
        equal([output.count(line) for line in lines], [n] * 2, "the whole lines")


if __name__ == "__main__":
    testing.main([a_slow_reader_loses_nothing, a_second_stop_does_not_wait_for_the_reader,
                  a_write_resumes_where_it_failed, dropped_output_fails_one_attempt, a_background_writer_keeps_no_job,
                  a_log_fails_no_job, lines_stay_whole_in_a_shared_pipe, a_file_is_synced_before_the_delete])
