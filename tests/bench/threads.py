#!/usr/bin/env python3
"""Measures the CPU time of the leader's threads for one job, beside another build.

    tests/run tests/bench/threads.py --other FOLDER [--tls] [--proxies 50] [--clients 50] [--io-threads 4] [--tmpfs]

--clients producers and as many workers are spread over the proxies; 0 means one producer alone. Times are in
microseconds, and the ratios in parentheses compare with the other build.
"""

import contextlib
import pathlib

import rounds
from cbtest import generator
from cbtest.cluster import Cluster

KEYS = ["jobs/s", "put p50 ms", "event loop", "leader", "proxies", "all daemons", "busiest I/O thread, %"]


def sample(c, leader):
    """Returns the CPU seconds of each daemon, of the leader's loop, and of its I/O threads and poller by their id."""
    pids = c.pids()
    seconds = {name: rounds.cpu_seconds(pid) for name, pid in pids.items()}
    for task in pathlib.Path(f"/proc/{pids[leader]}/task").iterdir():
        with contextlib.suppress(OSError):  # gRPC's timer threads come and go
            is_loop = int(task.name) == pids[leader]
            if is_loop or (task / "comm").read_text().startswith("rpc-"):
                seconds["loop" if is_loop else int(task.name)] = int((task / "schedstat").read_text().split()[0]) / 1e9
    return seconds


def measure(options, c):
    leader = c.leader()
    load = ["cycle", "-P", options.clients, "-C", options.clients] if options.clients else ["put", "-P", 1]
    before = sample(c, leader)
    figures = generator.run(options.bin, ",".join(c.proxies.values()), *load, "--keep", "--warm-up", "0ms",
                            "--time", f"{round(options.seconds * 1000)}ms")
    commands = sum(command["count"] for command in figures["commands"].values())
    jobs = commands / 3 if options.clients else commands  # producers run ahead of workers
    us = {key: (value - before.get(key, 0)) * 1e6 / jobs for key, value in sample(c, leader).items()}
    io = [value for key, value in us.items() if isinstance(key, int)]
    return {**rounds.columns(figures), "event loop": us["loop"], "leader": us[leader],
            "proxies": sum(us[name] for name in c.proxies), "all daemons": sum(us[name] for name in c.pids()),
            "busiest I/O thread, %": 100 * max(io) / sum(io) if io else 100}


def start(stack, options, programs, *node_args):
    c = stack.enter_context(Cluster(options, "threads", "--election-ms", 3000, *node_args, proxies=options.proxies,
                                    tls=options.tls, start=False))
    for i in range(len(c.names), options.proxies if options.tls else 0):
        c.tls.bundle(f"n{i + 1}").symlink_to(c.tls.bundle("n1"))  # further hosts use the first one's
    c.bin = programs.resolve()
    return c.start_all()


def main():
    p = rounds.parser(__doc__)
    p.add_argument("--other", type=pathlib.Path, required=True, help="the folder of the other build's programs")
    p.add_argument("--tls", action="store_true")
    p.add_argument("--proxies", type=int, default=50)
    p.add_argument("--clients", type=int, default=50)
    p.add_argument("--io-threads", type=int, default=0)
    options = rounds.parse(p)
    threads = ["--io-threads", options.io_threads] if options.io_threads else []
    with contextlib.ExitStack() as stack:
        clusters = {"other": start(stack, options, options.other),
                    "this": start(stack, options, options.bin, *threads)}
        results = rounds.alternate(options, clusters, lambda c: measure(options, c))
    rounds.header("build", *KEYS)
    rounds.row("other", *(rounds.cell(results, "other", key) for key in KEYS))
    rounds.row("this", *(rounds.cell(results, "this", key, ("this", "other")) for key in KEYS))


if __name__ == "__main__":
    main()
