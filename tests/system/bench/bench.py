#!/usr/bin/env python3
"""`coolbeans bench` reports a server's delays, errors and CPU time, and removes its own jobs and no others."""

import json
import os
import signal
import socket
import subprocess
import tempfile
import threading
import time

from cbtest import generator, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until


DELAY_S, STALL_S = 0.02, 0.5


class Mock:
    """Answers the puts of one connection at a time, each after DELAY_S; put number `stalls_at` after STALL_S."""

    def __init__(self, stalls_at=-1, refuses=False, path=None):
        family = socket.AF_UNIX if path else socket.AF_INET
        self.listener = socket.create_server(path or ("127.0.0.1", 0), family=family)
        self.address = f"unix:{path}" if path else f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.puts, self.stalls_at, self.refuses = 0, stalls_at, refuses
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            with self.listener.accept()[0] as client, client.makefile("rb") as lines:
                for line in lines:
                    client.sendall(self.answer(line.split(), lines))

    def answer(self, words, lines):
        if words[0] == b"put":
            lines.read(int(words[4]) + 2)
            self.puts += 1
            time.sleep(STALL_S if self.puts == self.stalls_at else DELAY_S)
            return b"OUT_OF_MEMORY\r\n" if self.refuses else b"INSERTED %d\r\n" % self.puts
        return b"USING %s\r\n" % words[1]


def delays_of_a_known_server(options):
    """With --keep: the mock has nothing to be removed."""
    closed = generator.run(options.bin, Mock().address, "put", "--producers", 1, "--jobs", 20, "--keep")
    put = closed["commands"]["put"]
    equal((put["count"], closed["errors"]), (20, 0), "puts, errors")
    check(put["p50_us"] >= 0.99 * DELAY_S * 1e6, f"{put}: none was faster than the server")
    check(put["rate"] <= 1 / DELAY_S, f"{put}: nor were all")

    # 20 a second: of 40 that were due, 10 were due while the server stood still, so that a quarter had to wait for it.
    opened = generator.run(options.bin, Mock(stalls_at=5).address, "put", "--producers", 1, "--jobs", 40,
                           "--rate", 20, "--keep")
    put = opened["commands"]["put"]
    equal(put["count"], 40, "puts")
    check(put["max_us"] >= 0.99 * STALL_S * 1e6, f"{put}: the one that stalled")
    check(put["p90_us"] >= 0.5 * STALL_S * 1e6, f"{put}: those that were due meanwhile waited too")


def errors_are_counted(options):
    with tempfile.TemporaryDirectory() as folder:
        mock = Mock(refuses=True, path=f'{folder}/needs "\\ escapes')
        words = generator.command(options.bin, mock.address, "put", "--producers", 1, "--jobs", 3, "--keep", "--json")
        done = subprocess.run(words, capture_output=True, text=True, timeout=30, check=False)
    report = json.loads(done.stdout)
    equal((done.returncode, report["address"], report["replies"]), (1, mock.address, {"put OUT_OF_MEMORY": 3}),
          "exit status, address, replies")


class LateCloser(Mock):
    """Has no jobs, but keeps the tube for LOOKS `stats-tube` commands after each `watch`, like a distant proxy."""

    LOOKS = 3

    def __init__(self):
        self.looks_left = 0
        super().__init__()

    def serve(self):
        while True:
            threading.Thread(target=self.talk, args=[self.listener.accept()[0]], daemon=True).start()

    def talk(self, client):
        with client, client.makefile("rb") as lines:
            for line in lines:
                client.sendall(self.answer(line.split(), lines))

    def answer(self, words, lines):
        if words[0] in (b"watch", b"ignore"):
            self.looks_left = self.LOOKS
            return b"WATCHING 1\r\n"
        if words[0] == b"stats-tube":
            self.looks_left -= 1
            return b"OK 4\r\n---\n\r\n" if self.looks_left >= 0 else b"NOT_FOUND\r\n"
        return b"TIMED_OUT\r\n" if words[0] == b"reserve-with-timeout" else super().answer(words, lines)


def cleaning_waits_for_its_own_connections_to_close(options):
    figures = generator.run(options.bin, LateCloser().address, "put", "--producers", 1, "--jobs", 1)
    equal(figures["errors"], 0, "errors")


def waiting_costs_nothing(binaries, address):
    """Not on a terminal, where nothing wakes it each second."""
    before = os.times()
    generator.run(binaries, address, "wait", "-C", 3, "--time", 3, "--warm-up", 0)
    after = os.times()
    used = after.children_user + after.children_system - before.children_user - before.children_system
    check(used < 0.3, f"{used:.2f} s of CPU time for 3 s without anything to do")


def a_cluster_is_left_as_it_was(options):
    with Cluster(options, "bench", nodes=1) as c:
        run_loads(options, c)


def run_loads(options, c):
    node, address, client = c.process["n1"], c.listen, c.client()
    job = client.put(b"mine")

    waiting_costs_nothing(options.bin, address)
    figures = generator.run(options.bin, address, "cycle", "-P", 8, "-C", 5, "--tubes", 7, "--jobs", 300,
                            "--server", node.pid)
    equal({n: r["count"] for n, r in figures["commands"].items()},
          dict.fromkeys(("put", "reserve", "delete", "delivery"), 300), "commands")
    equal(len(figures["servers"]), 1, "processes whose time was taken")
    equal(client.list_tubes(), ["default"], "tubes")

    kept = "coolbeans-bench-kept"
    generator.run(options.bin, address, "put", "--jobs", 100, "--pipeline", 10, "--tube", kept, "--keep")
    equal(client.stats_tube(kept)["current-jobs-ready"], 100, "jobs that are kept")
    generator.run(options.bin, address, "consume", "--jobs", 10, "-C", 2, "--tube", kept)
    equal(client.list_tubes(), ["default"], "tubes")

    with c.tool.running("bench", "put", "-a", address, "-t", "1h", "--warm-up", 0, "--json") as load:
        until("jobs", 30, lambda: client.stats()["current-jobs-ready"] > 100)
        os.kill(load.pid, signal.SIGINT)
        figures = json.loads(load.communicate(timeout=60)[0])
    check(load.returncode == 0 and figures["commands"]["put"]["count"] > 0,
          f"the figures so far: {figures['commands']}")
    equal(client.list_tubes(), ["default"], "tubes")
    equal(client.peek(job), (job, b"mine"), "the job that was there before")


testing.main([delays_of_a_known_server, errors_are_counted, cleaning_waits_for_its_own_connections_to_close,
              a_cluster_is_left_as_it_was])
