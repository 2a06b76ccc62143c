#!/usr/bin/env python3
"""Compares coolbeans with other queues on this host, in one run. Only the ratios are meaningful.

    tests/run tests/bench/peers.py [--rounds 5] [--seconds 3] [--tmpfs] [--peers valkey,waitaof] [LOAD...]

    puts          64 producers
    lone          one producer
    cycles        64 producers, and 64 workers that reserve and delete
    few           4 producers and 4 workers
    8k, 65k       8 producers and 8 workers, with bodies of 8,000 and 65,000 bytes
    alone         one client that puts, reserves and deletes in turn
    deep          4 producers and 4 workers, each 100 commands deep (only beanstalkd and memory)
    even          64 + 64 clients in an open loop, at 70 % of the cycles of Valkey or Redis

The default is all loads. Each server starts once, with its files in --work, and the rounds alternate between the
servers. A cell has the median of the rounds and their range. The ratio in parentheses is coolbeans divided by the peer.
CPU is the time of all of a queue's servers for each job. In a cycle, producers wait while 1,000 jobs are not deleted.
The proxy runs without io_uring, as under the packaged unit. No queue uses TLS.

A reply means:

    coolbeans     three nodes and a proxy: a majority has the job on disk
    valkey        three servers, lists: the primary has it on disk (appendfsync always), a replica in memory (WAIT 1)
    waitaof       the same servers with WAITAOF 1 1: the primary and a replica have it on disk (not in "alone")
    redis         as valkey
    nats          three servers, a JetStream work queue: a majority has it in memory
    rabbitmq      three servers, a quorum queue: a majority has it on disk (not in the load "alone")
    etcd          three servers, keys: a majority has it on disk (only in the load "puts")
    beanstalkd    one server with -b -f0: it has the job on disk
    memory        one beanstalkd without -b: it has the job in memory

README.md in this folder explains how to install the peers. A missing peer is reported and left out.
"""

import json
import pathlib
import shutil
import socket
import statistics
import subprocess
import time
import typing

import rounds
from cbtest import generator
from cbtest.ports import free_port
from cbtest.testing import check, say, until

CYCLES = rounds.cycle(64)
LOADS = {  # the arguments of `coolbeans bench`
    "puts": ["put", "-P", 64],
    "lone": ["put", "-P", 1],
    "cycles": CYCLES,
    "few": rounds.cycle(4),
    "8k": [*rounds.cycle(8), "--body", 8000],
    "65k": [*rounds.cycle(8), "--body", 65000],
    "alone": ["cycle", "--alone"],
    "deep": [*rounds.cycle(4), "--pipeline", 100, "--batch", 100],
    "even": CYCLES,
}
COLUMNS = ["jobs/s", "put p50 ms", "put p99 ms", "delete p99 ms", "CPU us"]
EVEN_COLUMNS = [f"{command} {quantile} ms" for command in ("put", "delivery", "delete") for quantile in ("p99", "p99.9")]


class Target(typing.NamedTuple):
    """Servers of one kind that run."""

    address: str  # where the load goes
    pids: list
    load: str | None  # the program that speaks to them; None: coolbeans bench
    words: tuple = ()  # that it needs


def free_ports(count):
    return [free_port() for _ in range(count)]


def answer(port, question):
    """All that a server says until it closes."""
    with socket.create_connection(("127.0.0.1", port), timeout=30) as s:
        s.sendall(question)
        return b"".join(iter(lambda: s.recv(65536), b""))


class Peer:
    """Servers of one kind. They end with the cluster."""

    program, install, load = None, None, None

    def __init__(self, cluster, name, **how):
        self.cluster, self.name, self.folder = cluster, name, cluster.dir / name
        self.processes, self.address = [], None
        self.folder.mkdir()
        self.begin(**how)

    def start(self, *words):
        self.processes.append(self.cluster.spawn(f"{self.name}-{len(self.processes)}", *words))

    def target(self):
        return Target(self.address, [p.pid for p in self.processes], self.load)

    def is_up(self, port):
        check(all(p.poll() is None for p in self.processes), f"{self.program} has ended")
        try:
            socket.create_connection(("127.0.0.1", port), timeout=5).close()
            return True
        except ConnectionRefusedError:
            return False


class Beanstalkd(Peer):
    program, install = "beanstalkd", "apt install beanstalkd"

    def begin(self, *words):
        port = free_port()
        self.address = f"127.0.0.1:{port}"
        self.start("beanstalkd", "-l", "127.0.0.1", "-p", port, *(words or ("-b", self.folder, "-f0")))
        until("beanstalkd", 10, lambda: self.is_up(port))


class Memory(Beanstalkd):
    def begin(self, *_):
        super().begin("-z", 65535)


class Redis(Peer):
    program, install, load = "redis-server", "apt install redis-server", "redis_load"

    def begin(self, replicas=2, reach=str):
        """`reach` returns the address under which the replicas reach the primary's."""
        ports = free_ports(1 + replicas)
        primary = reach(f"127.0.0.1:{ports[0]}").replace(":", " ")
        for port in ports:
            folder = self.folder / str(port)
            folder.mkdir()
            follows = ["--replicaof", primary] if port != ports[0] else ["--repl-diskless-sync-delay", "0"]
            self.start(self.program, "--port", port, "--bind", "127.0.0.1", "--dir", folder, "--save", "", "--appendonly", "yes",
                       "--appendfsync", "always", *follows)
            until(self.program, 10, lambda port=port: self.is_up(port))
        self.address = f"127.0.0.1:{ports[0]}"
        until("the replicas", 60, lambda: self.replicas(ports[0]) == replicas)

    def replicas(self, port):
        return answer(port, b"INFO replication\r\nQUIT\r\n").count(b"state=online")


class Valkey(Redis):
    program, install = "valkey-server", "see tests/bench/README.md"


class Nats(Peer):
    program, install, load = "nats-server", "apt install nats-server", "nats_load"
    STREAM = "coolbeans-bench-peer"
    SETTINGS = """server_name: n%d
listen: "127.0.0.1:%d"
ping_interval: "1h"
jetstream { store_dir: "%s" }
cluster { name: peers, listen: "127.0.0.1:%d", routes: [%s] }
"""

    def begin(self):
        ports = free_ports(6)
        routes = ", ".join(f'"nats://127.0.0.1:{port}"' for port in ports[3:])
        for i in range(3):
            settings = self.folder / f"n{i}.conf"
            settings.write_text(self.SETTINGS % (i, ports[i], self.folder / f"n{i}", ports[3 + i], routes))
            self.start("nats-server", "-c", settings)
            until("nats-server", 10, lambda i=i: self.is_up(ports[i]))
        self.address = f"127.0.0.1:{ports[0]}"
        stream = {"name": self.STREAM, "subjects": [self.STREAM], "retention": "workqueue", "storage": "file", "num_replicas": 3}
        consumer = {"durable_name": "w", "ack_policy": "explicit", "ack_wait": 600 * 10**9, "max_ack_pending": -1}
        until("a stream", 60, lambda: self.asked(f"STREAM.CREATE.{self.STREAM}", stream), every=1)
        until("its consumer", 60, lambda: self.asked(f"CONSUMER.DURABLE.CREATE.{self.STREAM}.w", {"stream_name": self.STREAM, "config": consumer}), every=1)
        until("a consumer led where the load connects", 120, self.is_led_here)

    def is_led_here(self):
        """Another server drops requests of a connection that it has not heard of yet."""
        if b'"leader":"n0"' in self.ask(f"CONSUMER.INFO.{self.STREAM}.w"):
            return True
        self.ask(f"CONSUMER.LEADER.STEPDOWN.{self.STREAM}.w")
        time.sleep(1)  # an election
        return False

    def asked(self, subject, settings):
        """False when it was refused, or nobody answers yet."""
        answer = self.ask(subject, json.dumps(settings).encode())
        return answer != b"" and b'"error"' not in answer

    def ask(self, subject, text=b""):
        """The answer of JetStream; empty when none comes."""
        host, port = self.address.split(":")
        with socket.create_connection((host, int(port)), timeout=5) as s, s.makefile("rb") as lines:
            s.sendall(b'CONNECT {"verbose":false}\r\nSUB answer 1\r\nPUB $JS.API.%s answer %d\r\n%s\r\n' % (subject.encode(), len(text), text))
            try:
                while not lines.readline().startswith(b"MSG "):
                    pass
                return lines.readline()
            except TimeoutError:
                return b""

    def target(self):
        return super().target()._replace(words=("--tube", self.STREAM))


class Rabbit(Peer):
    program, install, load = "/usr/lib/rabbitmq/bin/rabbitmq-server", "apt install rabbitmq-server", "rabbit_load"
    QUEUE = "coolbeans-bench-peer"
    SETTINGS = """listeners.tcp.1 = 127.0.0.1:%d
default_user = bench
default_pass = bench
cluster_formation.peer_discovery_backend = classic_config
cluster_formation.classic_config.nodes.1 = n0@localhost
"""
    DECLARE = """{new, Q} = rabbit_amqqueue:declare(rabbit_misc:r(<<"/">>, queue, <<"%s">>), true, false,
    [{<<"x-queue-type">>, longstr, <<"quorum">>}], none, <<"bench">>), length(maps:get(nodes, amqqueue:get_type_state(Q)))."""

    def begin(self):
        mapper, tool, *ports = free_ports(8)
        self.start("epmd", "-address", "127.0.0.1", "-port", mapper)
        until("epmd", 10, lambda: self.is_up(mapper))
        env = ["env", f"HOME={self.folder}", f"ERL_EPMD_PORT={mapper}", "ERL_EPMD_ADDRESS=127.0.0.1",
               "ERL_FLAGS=-kernel inet_dist_use_interface {127,0,0,1}"]
        for i in range(3):
            settings = self.folder / f"n{i}.conf"
            settings.write_text(self.SETTINGS % ports[i])
            own = {"NODENAME": f"n{i}@localhost", "CONFIG_FILE": settings, "DIST_PORT": ports[3 + i], "MNESIA_BASE": self.folder,
                   "LOG_BASE": self.folder, "ENABLED_PLUGINS_FILE": self.folder / "plugins",
                   "ALLOW_INPUT": 1, "SERVER_ADDITIONAL_ERL_ARGS": "-noinput"}  # so the script becomes the server, not its parent
            self.start(*env, *(f"RABBITMQ_{key}={value}" for key, value in own.items()), self.program)
            until("rabbitmq-server", 180, lambda i=i: self.is_up(ports[i]), every=0.5)
        self.address = f"127.0.0.1:{ports[0]}"
        said = subprocess.run([*env, f"RABBITMQ_CTL_DIST_PORT_MIN={tool}", f"RABBITMQ_CTL_DIST_PORT_MAX={tool}",
                               pathlib.Path(self.program).with_name("rabbitmqctl"), "-n", "n0@localhost", "eval", self.DECLARE % self.QUEUE],
                              capture_output=True, text=True, check=False)
        check(said.stdout.strip() == "3", f"no queue with three members: {said.stdout}{said.stderr}")

    def target(self):
        return super().target()._replace(words=("--tube", self.QUEUE))


class Etcd(Peer):
    program, install, load = "etcd", "apt install etcd-server", "etcd_load"

    def begin(self):
        ports = free_ports(6)
        urls = [f"http://127.0.0.1:{port}" for port in ports]
        for i in range(3):
            self.start("etcd", "--name", f"n{i}", "--data-dir", self.folder / f"n{i}", "--listen-client-urls", urls[i],
                       "--advertise-client-urls", urls[i], "--listen-peer-urls", urls[3 + i], "--initial-advertise-peer-urls", urls[3 + i],
                       "--initial-cluster", ",".join(f"n{k}={urls[3 + k]}" for k in range(3)))
        self.address = until("a leader", 60, lambda: next((f"127.0.0.1:{port}" for port in ports[:3] if self.leads(port)), None))

    def leads(self, port):
        return self.is_up(port) and b"\netcd_server_is_leader 1" in answer(port, b"GET /metrics HTTP/1.0\r\n\r\n")

    def target(self):
        return super().target()._replace(words=("--keep",))


PEERS = {"valkey": Valkey, "waitaof": Valkey, "redis": Redis, "nats": Nats, "rabbitmq": Rabbit, "etcd": Etcd,
         "beanstalkd": Beanstalkd, "memory": Memory}


def measure(options, target, words):
    figures = rounds.load(options, target.address, *words, *target.words, "--server", ",".join(map(str, target.pids)),
                          program=target.load)
    return {**rounds.columns(figures), "CPU us": generator.cpu_us(figures, rounds.last_command(figures))}


def takes_part(name, load):
    if load == "deep":
        return name in ("coolbeans", "beanstalkd", "memory")
    if load == "even":
        return name in ("coolbeans", "valkey", "waitaof", "redis")
    # RabbitMQ may push a message before it confirms the publish. A lone client's WAITAOF waits up to a second.
    if load in ("alone", "lone") and name in ("rabbitmq", "waitaof"):
        return False
    return name != "etcd" or load == "puts"


def compare(options, targets, load):
    words = LOADS[load]
    targets = {name: target for name, target in targets.items() if takes_part(name, load)}
    if load == "even":
        pacer = targets.get("valkey") or targets.get("redis")
        if not pacer:
            say("even is left out: it takes its rate from Valkey or Redis")
            return
        words = [*words, "--rate", round(0.7 * statistics.median(measure(options, pacer, words)["jobs/s"] for _ in range(3)))]
        rounds.header("load", "queue", *EVEN_COLUMNS)
    results = rounds.alternate(options, targets, lambda target: measure(options, target, words))
    for name in targets:
        against = None if name == "coolbeans" else ("coolbeans", name)
        rounds.row(load, name, *(rounds.cell(results, name, key, against) for key in (EVEN_COLUMNS if load == "even" else COLUMNS)))


def present(options):
    """Returns the requested peers that are installed."""
    names = options.peers.split(",")
    check(set(names) <= set(PEERS), f"--peers takes some of {','.join(PEERS)}")
    for name in names:
        if not shutil.which(PEERS[name].program):
            say(f"{name} is left out: {PEERS[name].program} is missing; {PEERS[name].install}")
    return [name for name in names if shutil.which(PEERS[name].program)]


def build_loads(options, names):
    if loads := {"waitaof_load" if name == "waitaof" else PEERS[name].load for name in names} - {None}:
        rounds.build(options, *loads)


def start_peers(c, names):
    """Returns the targets of the cluster and of these peers."""
    targets, started = {"coolbeans": Target(c.listen, list(c.pids().values()), None)}, {}
    for name in names:
        kind = PEERS[name]
        started[kind] = started.get(kind) or kind(c, name).target()
        targets[name] = started[kind]._replace(load="waitaof_load") if name == "waitaof" else started[kind]
    return targets


def main():
    p = rounds.parser(__doc__)
    p.add_argument("--peers", default=",".join(PEERS))
    p.add_argument("--other", type=pathlib.Path, action="append", default=[], help="the programs of another build")
    options = rounds.parse(p)
    check(set(options.tests) <= set(LOADS), f"the loads are {', '.join(LOADS)}")
    names = present(options)
    build_loads(options, names)
    with rounds.PackagedCluster(options, "peers") as c:
        targets = start_peers(c, names)
        for build in options.other:
            other = c.cleanup.enter_context(rounds.PackagedCluster(options, "other", start=False))
            other.bin = build.resolve()
            targets[str(build)] = Target(other.start_all().listen, list(other.pids().values()), None)
        rounds.header("load", "queue", *COLUMNS)
        for load in sorted(options.tests or LOADS, key=lambda load: load == "even"):  # it has a table of its own
            compare(options, targets, load)


if __name__ == "__main__":
    main()
