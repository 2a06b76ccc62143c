#!/usr/bin/env python3
"""Pipelined reserves share log entries, behave as if sent one by one, and count only jobs that left the proxy."""

import contextlib
import pathlib
import signal
import socket
import struct

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say, until
from cbtest.web_clients import entries

DEPTH = 100
RESERVES = b"reserve\r\n" * DEPTH
LARGE = 256 * 1024


def put(client, count, size=10):
    """Returns [(id, body)]. The bodies differ."""
    bodies = [(b"%d " % i).ljust(size, b"x") for i in range(count)]
    replies = client.pipelined(b"put 0 0 600 %d\r\n%s" % (size, body) for body in bodies)
    return [(int(words[1]), body) for (words, _), body in zip(replies, bodies, strict=True)]


def check_receives(worker, jobs):
    for job, body in jobs:
        got = worker.job_reply("RESERVED", ())
        equal(got[0], job, "the next job")
        check(got[1] == body, f"job {job} has another body")


def reserves_of(client, jobs):
    return [client.stats_job(job)["reserves"] for job, _ in jobs]


def wait_until_ready(client, jobs):
    until("the worker's connection is closed", 30, lambda: client.stats()["current-connections"] == 1)
    until("all jobs are ready", 30, lambda: client.stats()["current-jobs-ready"] == len(jobs))


def enough_jobs(options):
    with Cluster(options, "enough") as c, c.client() as producer, c.client() as worker:
        until("feature level 3", 30, lambda: c.status(c.leader())["level"] >= 3)
        jobs = put(producer, DEPTH + 1)
        before = entries(c)
        worker.send(RESERVES)
        check_receives(worker, jobs[:DEPTH])
        count = entries(c) - before
        check(count <= 10, f"{DEPTH} reserves made {count} log entries")
        equal(reserves_of(producer, jobs), [1] * DEPTH + [0], "reserves")
        equal(producer.stats()["cmd-reserve"], DEPTH, "cmd-reserve")


def fewer_jobs_than_reserves(options):
    with Cluster(options, "fewer") as c, c.client() as producer, c.client() as worker:
        jobs = put(producer, 30)
        worker.send(b"reserve-with-timeout 0\r\n" * DEPTH)
        check_receives(worker, jobs)
        for _ in range(DEPTH - 30):
            worker.reply("TIMED_OUT")
        jobs = put(producer, 30)
        worker.send(RESERVES + b"delete %d\r\n" % jobs[0][0])
        check_receives(worker, jobs)
        for count in 1, 9, 60:
            until("the worker waits", 30, lambda: producer.stats()["current-waiting"] == 1)
            equal(producer.stats_job(jobs[0][0])["state"], "reserved", "the job whose delete is behind a reserve")
            jobs += put(producer, count)
            check_receives(worker, jobs[-count:])
        worker.reply("DELETED")
        equal(reserves_of(producer, jobs[1:]), [1] * (DEPTH - 1), "reserves")
        stats = producer.stats()
        equal([stats["cmd-reserve"], stats["cmd-reserve-with-timeout"]], [DEPTH, DEPTH], "the counts of commands")


def large_jobs(options):
    with Cluster(options, "large", nodes=1, proxy_args=["-z", LARGE]) as c:
        with c.client() as producer, c.client() as worker:
            jobs = put(producer, 10) + put(producer, 60, LARGE) + put(producer, 30)
            worker.send(RESERVES)
            check_receives(worker, jobs)
            equal(reserves_of(producer, jobs), [1] * DEPTH, "reserves")


def close_while_waiting(options):
    with Cluster(options, "waiting", nodes=1) as c, c.client() as producer:
        jobs = put(producer, 30)
        with c.client() as worker:
            worker.send(RESERVES)
            check_receives(worker, jobs)
        wait_until_ready(producer, jobs)
        jobs += put(producer, 70)
        wait_until_ready(producer, jobs)
        equal(reserves_of(producer, jobs), [1] * 30 + [0] * 70, "reserves")


def server_socket(client):
    """Returns the name that /proc/PID/fd has for the server's end of the connection."""
    link = f":{client.sock.getpeername()[1]:04X} 0100007F:{client.sock.getsockname()[1]:04X} "
    row = next(line.split() for line in pathlib.Path("/proc/self/net/tcp").read_text().splitlines() if link in line)
    return f"socket:[{row[9]}]"


def open_files(pid):
    names = []
    for fd in pathlib.Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):  # closed meanwhile
            names.append(fd.readlink().name)
    return names


def close_before_the_commit(options):
    """The followers are frozen, so the jobs are granted after the proxy has seen the connection reset."""
    with Cluster(options, "commit") as c, c.client() as producer, c.client() as worker:
        jobs = put(producer, DEPTH)
        worker.stats()
        leader, followers, proxy, name_of_socket = c.leader(), c.followers(), c.pids()["p1"], server_socket(worker)
        check(name_of_socket in open_files(proxy), "the proxy does not have the worker's socket")
        before = c.counter(leader, "proposer_requests")
        for name in followers:
            c.signal(name, signal.SIGSTOP)
        worker.send(RESERVES)
        until("the leader has the reserves, or has stepped down", 30,
              lambda: (s := c.status(leader)) and (s["counters"]["proposer_requests"] > before or not s["serving"]))
        worker.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        worker.close()
        until("the proxy closes its socket", 30, lambda: name_of_socket not in open_files(proxy))
        for name in followers:
            c.signal(name, signal.SIGCONT)
        wait_until_ready(producer, jobs)
        equal(reserves_of(producer, jobs), [0] * DEPTH, "reserves")


def close_without_reading(options):
    """The proxy cannot know the fate of a job that it wrote to the socket. No other job may count."""
    with Cluster(options, "unread", nodes=1, proxy_args=["-z", LARGE]) as c, c.client() as producer:
        jobs = put(producer, DEPTH, LARGE)
        with c.client() as worker:
            worker.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
            worker.send(RESERVES)
            check_receives(worker, jobs[:2])
        wait_until_ready(producer, jobs)
        counts = reserves_of(producer, jobs)
        send_buffer = int(pathlib.Path("/proc/sys/net/ipv4/tcp_wmem").read_text().split()[2])
        say(f"{sum(counts)} jobs count as reserved")
        check(2 <= sum(counts) <= 2 + send_buffer // LARGE + 2, f"more jobs count than the sockets hold: {counts}")
        equal(counts, [1] * sum(counts) + [0] * (DEPTH - sum(counts)), "reserves")


if __name__ == "__main__":
    testing.main([enough_jobs, fewer_jobs_than_reserves, large_jobs, close_while_waiting, close_before_the_commit,
                  close_without_reading])
