"""The part `streams` of flood.py: a lone put beside producers that do not wait for their replies."""

import argparse
import concurrent.futures
import contextlib
import pathlib
import select
import shutil
import socket
import statistics
import time

import peers
import rounds
from cbtest.beanstalk import parse_address
from cbtest.slow_disks import slow_down_syncs
from cbtest.testing import check

LOADS = {"a stream of 1 KB": (1, 1000), "eight streams of 1 KB": (8, 1000), "a stream of 60 KB": (1, 60_000)}
SYNC_S, WARM_UP_S = 0.002, 0.5
PUT, PUSH = b"put 0 0 60 %d\r\n%s\r\n", b"*3\r\n$5\r\nLPUSH\r\n$1\r\nq\r\n$%d\r\n%s\r\n"


@contextlib.contextmanager
def server(options, subject):
    """Yields the address of an empty queue, and the form of its put."""
    is_build = isinstance(subject, pathlib.Path)
    rounds.TMPFS.mkdir(exist_ok=True)
    in_memory = argparse.Namespace(**{**vars(options), "work": rounds.TMPFS})
    with rounds.PackagedCluster(in_memory, "streams", start=False) as c:
        slow_down_syncs(c, options.bin, SYNC_S, [*c.names, "peer-0"])
        if is_build:
            c.bin = subject
            yield c.start_all().listen, PUT
        elif subject is peers.Valkey:
            yield subject(c, "peer", replicas=0).address, PUSH
        else:
            c.env["peer-0"]["SLOW_DISK_FSYNC"] = 1
            yield subject(c, "peer").address, PUT


def stream(address, put, count, seconds):
    """Sends puts on `count` connections. Returns the replies a second after the warm-up."""
    block = memoryview(put * (1 + 65536 // len(put)))
    sent = {socket.create_connection(parse_address(address)): 0 for _ in range(count)}
    replies, began = 0, time.monotonic() + WARM_UP_S
    while time.monotonic() < began + seconds:
        readable, writable, _ = select.select(sent, sent, [], 0.1)
        for s in writable:
            sent[s] = (sent[s] + s.send(block[sent[s]:], socket.MSG_DONTWAIT)) % len(block)
        for s in readable:
            text = s.recv(1 << 20)
            check(text and b"_" not in text and b"-" not in text, f"a stream got {text[:100]}")
            replies += text.count(b"\n") if time.monotonic() > began else 0
    return replies / seconds


def median_ms(lone, put, seconds):
    times, end = [], time.monotonic() + seconds
    while (began := time.monotonic()) < end:
        lone.sendall(put)
        check(lone.recv(100).startswith((b"INSERTED", b":")), "the lone put has failed")
        times.append(1000 * (time.monotonic() - began))
    return statistics.median(times)


def measure(options, subject, count, size):
    with concurrent.futures.ProcessPoolExecutor(1) as pool:
        with server(options, subject) as (address, form), socket.create_connection(parse_address(address)) as lone:
            put = form % (1, b"x")
            alone = median_ms(lone, put, WARM_UP_S)
            rate = pool.submit(stream, address, form % (size, bytes(size)), count, options.seconds)
            median_ms(lone, put, WARM_UP_S)
            beside = median_ms(lone, put, options.seconds)
            return {"ms": beside, "times": beside / alone, "rate": rate.result()}


def compare(options, builds):
    subjects = builds | {kind.program: kind for kind in (peers.Beanstalkd, peers.Valkey) if shutil.which(kind.program)}
    rounds.header("beside", "queue", "lone put p50 ms", "times its time alone", "the streams' puts/s")
    for load, shape in LOADS.items():
        results = rounds.alternate(options, subjects, lambda subject, shape=shape: measure(options, subject, *shape))
        for name in subjects:
            against = list(builds) if len(builds) == 2 and name == next(iter(builds)) else None
            rounds.row(load, name, rounds.cell(results, name, "ms"), rounds.cell(results, name, "times"),
                       rounds.cell(results, name, "rate", against))
