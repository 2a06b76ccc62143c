#!/usr/bin/env python3
"""A node that briefly has no free descriptors retries its background work and its accepts, and does not exit."""

import pathlib
import resource
import socket
import time
from concurrent.futures import ThreadPoolExecutor

from cbtest import testing
from cbtest.beanstalk import parse_address
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.testing import check, equal, until

POSTPONED = ("raft.file-postponed", "scrub.postponed", "space.no_ballast")
MEASURED_S = 1


def put_until_postponed(c, client):
    """Returns the number of puts. One of them may wait for a log file until the shortage ends."""
    count = 0
    while not c.lines("n1", POSTPONED[0]):
        client.put(bytes(60000))
        count += 1
    return count


def a_shortage_passes(options):
    with Cluster(options, "descriptors", "--scrub-period=0s", nodes=1) as c, c.client() as client, \
            ThreadPoolExecutor() as pool:
        client.stats()  # the proxy must attach while the node can still accept it
        pid = c.process["n1"].pid
        limit = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        next(c.dir.rglob("ballast")).unlink()
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (16, limit[1]))  # poll fails below its number of descriptors
        puts = pool.submit(put_until_postponed, c, client)
        until("each task has met the shortage", PATIENCE_S,
              lambda: not c.is_alive("n1") or all(c.lines("n1", event) for event in POSTPONED))
        check(c.is_alive("n1"), "the node has exited")
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limit)
        count = puts.result()
        ids = [client.put(bytes(60000)) for _ in range(300)]  # more than the files that exist can hold
        equal(int(client.stats()["current-jobs-ready"]), count + len(ids), "jobs")


def cpu_seconds(pid):
    """Returns the time that the event loop's thread has run or waited for a core."""
    return sum(map(int, pathlib.Path(f"/proc/{pid}/schedstat").read_text().split()[:2])) / 1e9


def connections_wait_for_descriptors(options):
    with Cluster(options, "accepts", nodes=1, http=True) as c, c.client() as client:
        client.put(b"before")
        pid = c.process["n1"].pid
        limit = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        check(limit[0] == limit[1], f"the node has not raised its limit of descriptors: {limit}")
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (16, limit[1]))
        host, grpc = parse_address(c.grpc["n1"])
        for port in (grpc, grpc + 1, grpc + 2):  # gRPC, Raft and HTTP
            c.cleanup.enter_context(socket.create_connection((host, port)))
            c.wait_for_line("n1", "link.accept", f":{port} ")
        before = cpu_seconds(pid)
        time.sleep(MEASURED_S)  # the period of a measurement
        busy = (cpu_seconds(pid) - before) / MEASURED_S
        check(busy < 0.8, f"the node's loop was busy for {busy:.0%} of the time")
        client.put(b"during")
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limit)
        until("the gRPC port replies", PATIENCE_S, lambda: c.status("n1"))
        equal(c.get("n1", "/metrics")[0], 200, "the HTTP port's reply")
        with socket.create_connection((host, grpc + 1), PATIENCE_S) as raft:
            raft.shutdown(socket.SHUT_WR)
            equal(raft.recv(1), b"", "the Raft port's reply to an empty connection")


def connections_leave_descriptors_for_the_log(options):
    limit = 160
    with Cluster(options, "reserve", nodes=1) as c, c.client() as client:
        client.put(b"before")
        resource.prlimit(c.process["n1"].pid, resource.RLIMIT_NOFILE, (limit, limit))
        for _ in range(limit):
            c.cleanup.enter_context(socket.create_connection(parse_address(c.grpc["n1"])))
        c.wait_for_line("n1", "link.accept")
        for _ in range(600):  # more than the files that exist can hold
            client.put(bytes(60000))
        equal(c.lines("n1", POSTPONED[0]), [], "log files that had to wait")


if __name__ == "__main__":
    testing.main([a_shortage_passes, connections_wait_for_descriptors, connections_leave_descriptors_for_the_log])
