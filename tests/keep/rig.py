"""What the tests of this folder share: the tool, a beanstalkd of their own, jobs in every state, and their comparison."""

import itertools
import pathlib
import random
import shutil
import socket
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tests/e2e"), str(ROOT / "docs")]
sys.dont_write_bytecode = True

from lib.beanstalk import Client, Closed
from lib.cluster import free_port
from lib.nodes import Nodes
from lib.testing import check, equal, until

TUBES = ["default", "mail", "a+b/c;(d)"]
SETTINGS = ("tube", "state", "pri", "ttr", "body")
EVERYTHING = SETTINGS + ("delay", "reserves", "timeouts", "releases", "buries", "kicks")


class Rig(Nodes):
    """With count=0 and proxies=0 it is a folder for the processes that a test starts later."""

    def connects(self):
        return not self.ports or super().connects()

    def tool(self, *words, code=0, feed=b""):
        done = subprocess.run([self.bin / "coolbeans", *map(str, words)], input=feed, capture_output=True, timeout=90)
        equal(done.returncode, code, f"exit status of {words}, which said {done.stderr}")
        return done

    def refused(self, text, *words, code=1, feed=b""):
        done = self.tool(*words, code=code, feed=feed)
        check(text in done.stderr.decode(), f"{words} did not say '{text}': {done.stderr}")
        return done

    def nodes(self):
        return "--nodes=" + ",".join(self.grpc.values())

    def proxy(self):
        return f"--proxy=127.0.0.1:{self.ports[0]}"

    def log(self, name):
        return (self.dir / f"{name}.log").read_text()

    def found(self, *words, feed=b""):
        """Makes the first node by restore or import, and starts it with a proxy."""
        self.names, self.grpc, self.ports = ["n1"], {"n1": f"127.0.0.1:{free_port()}"}, [free_port()]
        done = self.tool(*words, "--data-dir", self.dir / "n1", "--as", f"n1={self.grpc['n1']}", feed=feed)
        self.start("n1")
        self.start_proxy(0)
        until("the proxy", 30, self.connects)
        return done

    def grow(self, *names):
        for name in names:
            address, leader = f"127.0.0.1:{free_port()}", self.grpc[self.leader(120)]
            self.spawn(name, "coolbeans-node", "--name", name, "--data-dir", self.dir / name, "--listen", address, "--join", leader)
            self.tool("add", f"{name}={address}", "--nodes", leader)
            self.names.append(name)
            self.grpc[name] = address

    def beanstalkd(self, name, *words, port=None):
        """A client of Debian's beanstalkd, whose binlog is in the folder `name`."""
        port = port or free_port()
        (self.dir / name).mkdir(exist_ok=True)
        self.spawn(name, shutil.which("beanstalkd"), "-l", "127.0.0.1", "-p", port, "-b", self.dir / name, *words)

        def connect():
            try:
                return Client(f"127.0.0.1:{port}")
            except Closed:
                return None
        return until("beanstalkd", 30, connect)


def pipelined(client, commands):
    """(words, body) of each reply."""
    commands = iter(commands)
    while batch := list(itertools.islice(commands, 250)):
        client.send(b"\r\n".join(batch) + b"\r\n")
        client.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)  # beanstalkd holds replies back for an ACK
        for _ in batch:
            words = client.line().split()
            yield words, client.body(int(words[-1])) if words[0] in ("OK", "FOUND", "RESERVED") else None


def populate(client, count, seed):
    """Leaves `count` jobs of every state in a new server, with gaps between their ids; the ids. The client holds the reserved ones."""
    rng = random.Random(seed)
    ids = range(1, count + count // 5 + 1)
    fates = [[], [b"reserve-job %d", b"bury %d 7"], [b"reserve-job %d", b"release %d 4294967295 9000"],
             [b"reserve-job %d", b"bury %d 0", b"kick-job %d"]]

    def commands():
        for job in ids:
            body = b"" if job == 2 else b"\0\r\n" + rng.randbytes(65532 if job == 3 else rng.randrange(200))
            yield b"use " + rng.choice(TUBES).encode()
            yield b"put %d %d %d %d\r\n%b" % (rng.getrandbits(32), rng.choice((0, 0, 5000)), rng.randrange(900, 9000), len(body), body)
        for job in rng.sample(ids, len(ids)):
            yield from (step % job for step in ([b"delete %d"] if job % 6 == 0 else rng.choice(fates)))
        # Few and last: beanstalkd goes through all that a client holds for each of its commands.
        yield from (b"reserve-job %d" % job for job in ids[:3000:6])
    said = {words[0] for words, _ in pipelined(client, commands())}
    equal(said, {"USING", "INSERTED", "RESERVED", "BURIED", "RELEASED", "KICKED", "DELETED"}, "replies")
    return ids


def read_jobs(client, ids):
    """{id: its stats and body}. A reserved job counts as ready, which it is once its worker is gone."""
    replies = pipelined(client, (command % job for job in ids for command in (b"stats-job %d", b"peek %d")))
    jobs = {}
    for job, (_, stats), (_, body) in zip(ids, replies, replies):
        if stats:
            lines = stats.decode().replace('"', "").replace("state: reserved", "state: ready").splitlines()[1:]
            jobs[job] = dict((line.split(": ") for line in lines), body=body)
    return jobs


def same_jobs(got, wanted, fields):
    equal(got.keys() ^ wanted.keys(), set(), "ids that only one side has")
    for job, was in wanted.items():
        equal([got[job][f] for f in fields], [was[f] for f in fields], f"{fields} of job {job}")
        if was["state"] == "delayed":
            check(-2 <= int(was["time-left"]) - int(got[job]["time-left"]) < 300, f"job {job} is due at another time")
        else:
            equal(got[job]["delay"], was["delay"], f"delay of job {job}")


def first_buried(client):
    found = []
    for tube in TUBES:
        client.use(tube)
        found.append(client.peek_state("buried"))
    return found
