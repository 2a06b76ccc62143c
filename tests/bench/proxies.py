#!/usr/bin/env python3
"""Measures what many proxies cost the leader.

    tests/run tests/bench/proxies.py [--rounds 5] [--seconds 3] [--proxies 1,8,200] [--clients 200] [--tmpfs]
                                     [--settle 360]

One cluster grows from each number of proxies to the next. The same producers and workers, --clients of each, are
spread over the proxies. The leader is idle while one worker on each proxy waits in `reserve`. A failover lasts from
the SIGKILL of the leader until a put through every proxy is acknowledged. The ratio in parentheses compares with the
first row.

gRPC probes the bandwidth of a new connection often, and slows down to every 10 s within about six minutes. The idle
leader is therefore measured twice: at once, and --settle seconds later (only for the largest number of proxies).

The proxies run at the lowest priority. On real hosts they take no CPU time from the nodes; here 200 of them would
starve the nodes into elections. Run this script only on an idle host.
"""

import contextlib
import statistics
import time

import rounds
from cbtest.testing import until

IDLE_S = 1
KEYS = ["jobs/s", "put p99 ms", "cpu"]


@contextlib.contextmanager
def client_on_each_proxy(c):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(c.client(name)) for name in c.proxies]


def put_through_all(clients):
    for client in clients:
        client.send(b"put 0 0 60 1\r\nx\r\n")
    for client in clients:
        client.reply(r"INSERTED \d+")


def idle_percent(options, c):
    with client_on_each_proxy(c) as workers, c.client() as observer:
        for worker in workers:
            worker.send(b"watch idle\r\nignore default\r\nreserve\r\n")
        until("all workers wait", 60, lambda: observer.stats()["current-waiting"] == len(workers))
        pid = c.pids()[c.leader()]
        before, began = rounds.cpu_seconds(pid), time.monotonic()
        time.sleep(IDLE_S * options.rounds)  # one long sample includes the infrequent timers
        return 100 * (rounds.cpu_seconds(pid) - before) / (time.monotonic() - began)


def cycles(options, c):
    figures = rounds.load(options, ",".join(c.proxies.values()), *rounds.cycle(options.clients),
                          "--server", c.pids()[c.leader()])
    deletes = figures["commands"]["delete"]["count"]
    leader = figures["servers"][0]
    return {**rounds.columns(figures), "cpu": 1000 * (leader["user_ms"] + leader["system_ms"]) / deletes}


def failover_seconds(c):
    with client_on_each_proxy(c) as clients:
        put_through_all(clients)
        c.wait_caught_up()
        leader = c.leader()
        began, _ = c.kill(leader)
        put_through_all(clients)
        seconds = time.monotonic() - began
    c.start(leader)
    c.wait_caught_up()
    return seconds


def grow(c, count):
    for i in range(len(c.proxies), count):
        c.add_proxy(f"p{i + 1}")
        c.prefix[f"p{i + 1}"] += ["nice", "-n", 19]
        c.start(f"p{i + 1}")


def main():
    p = rounds.parser(__doc__)
    p.add_argument("--proxies", type=lambda text: sorted(map(int, text.split(","))), default=[1, 8, 200])
    p.add_argument("--clients", type=int, default=200)
    p.add_argument("--settle", type=float, default=360)
    options = rounds.parse(p)
    with rounds.PackagedCluster(options, "proxies", proxies=0) as c:
        rounds.header("proxies", "idle leader, % of a core", "cycles/s", "put p99 ms",
                      "leader CPU per cycle, us", "failover s")
        first = None
        for count in options.proxies:
            grow(c, count)
            idle = rounds.number(idle_percent(options, c))
            if count == options.proxies[-1]:
                time.sleep(options.settle)  # gRPC does not tell when its probes have slowed down
                idle += f", then {rounds.number(idle_percent(options, c))}"
            loads = [cycles(options, c) for _ in range(options.rounds)]
            failovers = [failover_seconds(c) for _ in range(options.rounds)]
            cpu = statistics.median(r["cpu"] for r in loads)
            first = first or cpu
            *figures, cpu_text = (rounds.spread(r[key] for r in loads) for key in KEYS)
            rounds.row(count, idle, *figures, f"{cpu_text} ({cpu / first:.2f})", rounds.spread(failovers))


if __name__ == "__main__":
    main()
