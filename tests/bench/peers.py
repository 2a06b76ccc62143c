#!/usr/bin/env python3
"""Other queues beside this one, on this machine, in one run: only the ratios count.

    tests/run tests/bench/peers.py --bin build/release/bin [--rounds 5] [--seconds 3] [--peers redis,beanstalkd] [LOAD...]

    puts          64 clients that put
    cycles        64 that put, 64 that reserve and delete
    alone         one client that does all three in turn
    8k, 65k       8 + 8 clients with bodies of 8,000 and 65,000 bytes
    even          64 + 64 clients in an open loop, at 70 % of the cycles that Redis can do

All of them when no LOAD is given. A ratio is the figure of coolbeans divided by the peer's. CPU time is that of all its servers for
each job; in a closed loop clients put about two jobs for each that is deleted. All servers run the whole time, each with folders of its own in
--work, on one disk, and are loaded in turns. What a peer promises when it has answered:

    coolbeans     three nodes and a proxy: a majority has it on disk
    redis         three servers, lists: the first has it on disk (appendfsync always), a second one has received it (WAIT 1)
    nats          three servers, a JetStream work queue: a majority has it in memory, on disk it is within two minutes
    rabbitmq      three servers, a quorum queue: a majority has it on disk (not in the load "alone")
    etcd          three servers, keys: a majority has it on disk (only in the load "puts")
    beanstalkd    one server, -b -f0: it has it on disk; nobody else has it
    memory        one beanstalkd without -b: nobody will have it after its end

`scripts/setup --bench` installs the peers; one that is missing is named, and left out.
"""

import json
import pathlib
import shutil
import socket
import statistics
import subprocess
import time
import typing

from cbtest import generator, testing
from cbtest.cluster import Cluster
from cbtest.ports import free_port
from cbtest.testing import check, say, until

CYCLES = ["cycle", "-P", 64, "-C", 64]
LOADS = {  # the words of the load, and the commands that are shown
    "puts": (["put", "-P", 64], ["put"]),
    "cycles": (CYCLES, ["delete"]),
    "alone": (["cycle", "--alone"], ["put"]),
    "8k": (["cycle", "-P", 8, "-C", 8, "--body", 8000], ["delete"]),
    "65k": (["cycle", "-P", 8, "-C", 8, "--body", 65000], ["delete"]),
    "even": (CYCLES, ["put", "delivery", "delete"]),
}
COLUMNS = {"rate": "a second", "p50_us": "p50 us", "p99_us": "p99 us", "p99_9_us": "p99.9 us", "cpu_us": "CPU us"}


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

    program, package, load = None, None, None

    def __init__(self, cluster, name):
        self.cluster, self.name, self.folder = cluster, name, cluster.dir / name
        self.processes, self.address = [], None
        self.folder.mkdir()
        self.begin()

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
    program, package = "beanstalkd", "beanstalkd"

    def begin(self, *words):
        port = free_port()
        self.address = f"127.0.0.1:{port}"
        self.start("beanstalkd", "-l", "127.0.0.1", "-p", port, *(words or ("-b", self.folder, "-f0")))
        until("beanstalkd", 10, lambda: self.is_up(port))


class Memory(Beanstalkd):
    def begin(self, *_):
        super().begin("-z", 65535)


class Redis(Peer):
    program, package, load = "redis-server", "redis-server", "redis_load"

    def begin(self):
        ports = free_ports(3)
        for port in ports:
            folder = self.folder / str(port)
            folder.mkdir()
            follows = ["--replicaof", f"127.0.0.1 {ports[0]}"] if port != ports[0] else ["--repl-diskless-sync-delay", "0"]
            self.start("redis-server", "--port", port, "--bind", "127.0.0.1", "--dir", folder, "--save", "", "--appendonly", "yes",
                       "--appendfsync", "always", *follows)
            until("redis-server", 10, lambda port=port: self.is_up(port))
        self.address = f"127.0.0.1:{ports[0]}"
        until("both replicas", 60, lambda: self.replicas(ports[0]) == 2)

    def replicas(self, port):
        return answer(port, b"INFO replication\r\nQUIT\r\n").count(b"state=online")


class Nats(Peer):
    program, package, load = "nats-server", "nats-server", "nats_load"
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
    program, package, load = "/usr/lib/rabbitmq/bin/rabbitmq-server", "rabbitmq-server", "rabbit_load"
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
    program, package, load = "etcd", "etcd-server", "etcd_load"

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


PEERS = {"redis": Redis, "nats": Nats, "rabbitmq": Rabbit, "etcd": Etcd, "beanstalkd": Beanstalkd, "memory": Memory}


def measure(options, target, words, seconds):
    """The COLUMNS of each command."""
    figures = generator.run(options.bin, target.address, *words, *target.words, "-t", seconds, "--warm-up", "300ms",
                            "--server", ",".join(map(str, target.pids)), program=target.load, timeout=seconds + 600)
    return {name: {**row, "cpu_us": generator.cpu_us(figures, name)} for name, row in figures["commands"].items()}


def show(title, command, rounds):
    """Prints a line for each queue; a ratio is the median of those within a round."""
    print(f"\n{title:16}", *(f"{head:>9} ratio" for head in COLUMNS.values()))
    for name in rounds[0]:
        cells = []
        for key in COLUMNS:
            pairs = [(r["coolbeans"][command][key], r[name][command][key]) for r in rounds]
            ratio = statistics.median(ours / max(theirs, 1e-9) for ours, theirs in pairs)
            cells.append(f"{statistics.median(theirs for _, theirs in pairs):9.0f} {ratio:5.2f}")
        print(f"{name:16}", *cells, flush=True)


def compare(options, targets, load):
    words, commands = LOADS[load]
    if load != "puts":
        targets = {name: target for name, target in targets.items() if name != "etcd"}
    if load == "alone":  # RabbitMQ may push a message to a consumer before it confirms the publish
        targets = {name: target for name, target in targets.items() if name != "rabbitmq"}
    if load == "even":
        if "redis" not in targets:
            say("even is left out: it takes its rate from Redis")
            return
        targets = {name: targets[name] for name in ("coolbeans", "redis")}
        most = statistics.median(measure(options, targets["redis"], words, 2)["delete"]["rate"] for _ in range(3))
        words = [*words, "--rate", round(0.7 * most)]
    rounds = []
    for number in range(options.rounds):
        names = list(targets)
        names = names[number % len(names):] + names[:number % len(names)]  # nobody is always the first
        rounds.append({name: measure(options, targets[name], words, options.seconds) for name in names})
    for command in commands:
        show(f"{load}, {command}", command, rounds)


def present(options):
    """The peers that were asked for and are there."""
    names = options.peers.split(",")
    check(set(names) <= set(PEERS), f"--peers takes some of {','.join(PEERS)}")
    for name in names:
        if not shutil.which(PEERS[name].program):
            say(f"{name} is left out: {PEERS[name].program} is missing; apt install {PEERS[name].package}")
    return [name for name in names if shutil.which(PEERS[name].program)]


def main():
    p = testing.parser(__doc__)
    p.add_argument("--rounds", type=int, default=5)
    p.add_argument("--seconds", type=int, default=3)
    p.add_argument("--peers", default=",".join(PEERS))
    options = testing.parse(p)
    testing.end_by_sigterm()
    check(set(options.tests) <= set(LOADS), f"there are the loads {', '.join(LOADS)}")
    names = present(options)
    with Cluster(options, "peers") as c:
        targets = {"coolbeans": Target(c.listen, list(c.pids().values()), None)}
        for name in names:
            targets[name] = PEERS[name](c, name).target()
        for load in options.tests or LOADS:
            compare(options, targets, load)


if __name__ == "__main__":
    main()
