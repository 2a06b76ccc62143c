#!/usr/bin/env python3
"""Measures this build as it is deployed: with many proxies, TLS and distant nodes.

    tests/run tests/bench/deployed.py [--rounds 5] [--seconds 3] [--commit COMMIT | --other BIN] [--scale 1] [TABLE...]

    fleet      the leader's CPU time for a cycle of 50 producers and 50 workers, with 1 and 50 proxies
    threads    how 4 I/O threads share the work of 50 proxies with TLS (this build only)
    sessions   4 active proxies, alone and among 1,000 sessions
    distance   a delayed network between the nodes and a slow fsync; the data is on tmpfs, and the limit 1 GiB
    single     one proxy without TLS: throughput, and the latency of a lone client
    one_host   `coolbeans serve` beside a beanstalkd with a binlog, by default and with -f0 (this build only)
    start      the CPU time in which a node loads 5,000,000 jobs; needs 3 GiB of memory and 4 GB of disk space
    rolling    state transfers in a rolling restart with 1,000,000 jobs under load (one run)
    valkey     peers.py with Valkey (this build only)

The default is all tables. A cell has the median of the rounds and their range. The ratio in parentheses is this build
divided by the other one within each round. Proxies run without io_uring, as under the packaged unit.
"""

import contextlib
import copy
import pathlib
import subprocess
import sys
import time

import rounds
import versus
from cbtest import generator, serve
from cbtest.bundles import FleetBundles
from cbtest.distance import start_far_apart
from cbtest.ports import free_port
from cbtest.slow_disks import slow_down_syncs
from cbtest.testing import check, equal, until

HERE = pathlib.Path(__file__).resolve().parent
OLD, NEW = versus.OLD, versus.NEW
PATIENCE_S = 1800
LOOP, LEADER = "event loop, us per cycle", "leader, us per cycle"
PER_CORE, PROXIES = "cycles/s for a core of the leader", "proxies, % of the daemons' CPU time"


def cluster(options, build, *node_args, work=None, **how):
    own = copy.copy(options)
    own.work = work or options.work
    own.work.mkdir(exist_ok=True)
    # On a shared host the proxies can starve the nodes into elections.
    c = rounds.PackagedCluster(own, "deployed", "--election-ms", 2000, *node_args, **how)
    c.bin = build
    return c


def compare(options, label, measure, keys, subjects=None):
    subjects = subjects or options.builds
    results = rounds.alternate(options, subjects, measure)
    for name in subjects:
        against = (NEW, OLD) if name == NEW and OLD in subjects else None
        rounds.row(label, name, *(rounds.cell(results, name, key, against) for key in keys))


def thread_seconds(pid):
    """Returns {(thread id, name): CPU seconds}."""
    seconds = {}
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has exited
            name = (task / "comm").read_text().strip()
            seconds[int(task.name), name] = int((task / "schedstat").read_text().split()[0]) / 1e9
    return seconds


def leader_cost(options, c, clients):
    def run():
        # Without --keep, the generator's clean-up would count as the leader's work.
        return rounds.load(options, ",".join(c.proxies.values()), *rounds.cycle(clients), "--keep")

    def cpu_by_daemon():
        return {name: rounds.cpu_seconds(pid) for name, pid in c.pids().items()}

    run()  # a new cluster is still creating its log files
    leader = c.leader()
    pid = c.pids()[leader]
    with c.client() as observer:
        deleted, before, began = observer.stats()["cmd-delete"], thread_seconds(pid), cpu_by_daemon()
        figures = rounds.columns(run())
        spent = {name: seconds - began[name] for name, seconds in cpu_by_daemon().items()}
        used = {thread: seconds - before.get(thread, 0) for thread, seconds in thread_seconds(pid).items()}
        cycles = observer.stats()["cmd-delete"] - deleted
    equal(c.leader(), leader, "the leader after the round")
    loop = sum(seconds for (thread, _), seconds in used.items() if thread == pid)
    if io := [seconds for (_, name), seconds in used.items() if name.startswith("rpc-")]:
        figures["busiest I/O thread, %"] = 100 * max(io) / max(sum(io), 1e-9)
    return {**figures, LOOP: 1e6 * loop / cycles, LEADER: 1e6 * spent[leader] / cycles,
            PER_CORE: cycles / spent[leader],
            PROXIES: 100 * sum(spent[name] for name in c.proxies) / sum(spent.values())}


def fleet_cost(options, build, proxies, tls, *node_args):
    with cluster(options, build, *node_args, proxies=proxies, start=False) as c:
        if tls:
            c.use_tls(FleetBundles(c))
        return leader_cost(options, c.start_all(), 50)


def fleet(options):
    keys = [LOOP, LEADER, PER_CORE, PROXIES, "jobs/s", "put p99 ms"]
    rounds.header("proxies", "build", *keys)
    for proxies, tls in (50, True), (50, False), (1, True), (1, False):
        compare(options, f"{proxies}, {'with' if tls else 'without'} TLS",
                lambda build, how=(proxies, tls): fleet_cost(options, build, *how), keys)


def threads(options):
    keys = [LOOP, LEADER, "busiest I/O thread, %"]
    rounds.header("I/O threads", "build", *keys)
    compare(options, 4, lambda build: fleet_cost(options, build, 50, True, "--io-threads", 4), keys, {NEW: options.bin})


def sessions(options):
    active, idle = 4, 996
    keys = ["alone, leader's us per cycle", "among 1,000", "among 1,000 / alone"]

    def measure(build):
        with cluster(options, build, proxies=active) as c:
            alone = leader_cost(options, c, active)[LEADER]
            c.spawn("idle", sys.executable, HERE / "idle_sessions.py", c.grpc[c.leader()], idle)
            until("the idle sessions", 120, lambda: len(c.lines("idle", "attached")) == idle or not c.is_alive("idle"))
            among = leader_cost(options, c, active)[LEADER]
            check(c.is_alive("idle"), "an idle session has failed")
        return dict(zip(keys, [alone, among, among / alone]))

    rounds.header("active sessions", "build", *keys)
    compare(options, active, measure, keys)


def distance(options):
    keys = ["lone put, p50 ms", "at 500 puts/s, p50 ms", "at 500 puts/s / lone", "pipelined 1 KB cycles/s"]

    def measure(build, round_trip_ms, fsync_ms):
        with cluster(options, build, "--memory-limit", "1g", work=rounds.TMPFS, start=False) as c:
            slow_down_syncs(c, options.bin, fsync_ms / 1000)
            start_far_apart(c, round_trip_ms / 1000)
            lone, among = (rounds.columns(rounds.load(options, c.listen, "put", *load, "--keep"))
                           for load in (["-P", 1], ["-P", 64, "--rate", 500]))
            # Jobs move in large batches here, so a short run would not reach a steady rate.
            deep = rounds.columns(generator.run(
                options.bin, c.listen, *rounds.cycle(32, backlog=8000), "--pipeline", 100, "--batch", 100,
                "--body", 1000, "--warm-up", "5s", "--time", f"{round(2000 * options.seconds)}ms", "--keep"))
        lone, among = lone["put p50 ms"], among["put p50 ms"]
        return dict(zip(keys, [lone, among, among / lone, deep["jobs/s"]]))

    rounds.header("round trip + fsync", "build", *keys)
    for delays in (10, 2), (40, 8):
        compare(options, "%d + %d ms" % delays, lambda build, delays=delays: measure(build, *delays), keys)


def single(options):
    keys = ["jobs/s", "put p50 ms", "put p99 ms", "CPU us"]
    loads = {"64 + 64": rounds.cycle(64), "4 + 4": rounds.cycle(4), "1": ["cycle", "--alone"]}

    def measure(c, load):
        figures = rounds.load(options, c.listen, *load, "--server", ",".join(map(str, c.pids().values())))
        return {**rounds.columns(figures), "CPU us": generator.cpu_us(figures, "delete")}

    rounds.header("clients of one proxy", "build", *keys)
    with contextlib.ExitStack() as stack:
        clusters = {name: stack.enter_context(cluster(options, build)) for name, build in options.builds.items()}
        for label, load in loads.items():
            compare(options, label, lambda c, load=load: measure(c, load), keys, clusters)


def one_host(options):
    loads = {"one producer": ["-P", 1], "one producer, 100 puts in flight": ["-P", 1, "--pipeline", 100],
             "64 producers": ["-P", 64]}

    def measure(start_server, load):
        """Starts a new server, so that no round inherits a backlog."""
        with serve.rig(options, "serve") as c:
            return rounds.columns(rounds.load(options, start_server(c), "put", *load, "--keep"))

    def beanstalkd(c, *args):
        address = f"127.0.0.1:{free_port()}"
        c.beanstalkd("beanstalkd", *args, address=address).close()
        return address

    servers = {"serve": lambda c: serve.start(c, "serve", "-l", "127.0.0.1", "-p", free_port(), "-b", c.dir / "data"),
               "beanstalkd": lambda c: beanstalkd(c, "-f", 50), "beanstalkd -f0": lambda c: beanstalkd(c, "-f0")}
    rounds.header("puts/s (serve / this server)", *servers)
    for label, load in loads.items():
        results = rounds.alternate(options, servers, lambda server, load=load: measure(server, load))
        rounds.row(label, *(rounds.cell(results, name, "jobs/s", None if name == "serve" else ("serve", name))
                            for name in servers))


def fill(options, c, jobs):
    generator.run(options.bin, c.listen, "put", "-P", 8, "--pipeline", 500, "--jobs", jobs, "--keep",
                  timeout=PATIENCE_S)


def start(options):
    jobs, keys = round(5_000_000 * options.scale), ["CPU s until it serves", "wall s"]

    def measure(c):
        began = time.monotonic()
        c.start("n1")
        c.leader(PATIENCE_S)
        figures = [rounds.cpu_seconds(c.pids()["n1"]), time.monotonic() - began]
        equal(c.counter("n1", "jobs"), jobs, "jobs")
        c.stop_all()
        return dict(zip(keys, figures))

    with contextlib.ExitStack() as stack:
        stopped = {}
        for name, build in options.builds.items():
            stopped[name] = stack.enter_context(cluster(options, build, nodes=1))
            fill(options, stopped[name], jobs)
            stopped[name].stop_all()
        rounds.header("jobs", "build", *keys)
        compare(options, f"{jobs:,}", measure, keys, stopped)


def restart(c, name):
    """Returns the node's state transfers, and the seconds until it was healthy again."""
    began = time.monotonic()
    c.stop(name)
    c.start(name)
    c.wait_caught_up(name, seconds=PATIENCE_S)
    until("a healthy cluster", PATIENCE_S, lambda: c.report()["survives"] >= 1, every=0.2)
    return c.counter(name, "replica_installs"), time.monotonic() - began


def rolling(options):
    jobs = round(1_000_000 * options.scale)
    rounds.header("jobs", "build", "state transfers in 3 restarts", "longest time until healthy, s")
    for label, build in options.builds.items():
        with cluster(options, build) as c:
            fill(options, c, jobs)
            c.wait_caught_up(seconds=PATIENCE_S)
            c.spawn("load", *generator.command(options.bin, c.listen, *rounds.cycle(16), "--time", "24h"))
            transfers, seconds = zip(*(restart(c, name) for name in [*c.followers(), c.leader()]))
            check(c.is_alive("load"), "the load has failed")
            c.kill("load")
        rounds.row(f"{jobs:,}", label, sum(transfers), rounds.number(max(seconds)))


def valkey(options):
    shared = [f"--{name}={getattr(options, name)}" for name in ("bin", "work", "rounds", "seconds")]
    subprocess.run([sys.executable, HERE / "peers.py", *shared, "--peers=valkey,waitaof",
                    "cycles", "few", "65k", "alone", "even"], check=True)


def main():
    tables = {table.__name__: table
              for table in (fleet, threads, sessions, distance, single, one_host, start, rolling, valkey)}
    p = rounds.parser(__doc__)
    versus.add_options(p)
    p.add_argument("--scale", type=float, default=1, help="multiplies the jobs of `start` and `rolling`")
    options = rounds.parse(p)
    check(set(options.tests) <= set(tables), f"the tables are {', '.join(tables)}")
    options.builds = versus.chosen_builds(options)
    for name in options.tests or tables:
        tables[name](options)


if __name__ == "__main__":
    main()
