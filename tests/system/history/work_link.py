#!/usr/bin/env python3
"""`coolbeans work` waits for no connection, name or reply in a way that delays its command or its stop."""

import contextlib
import pathlib
import select
import socket
import subprocess
import tempfile
import time

from cbtest import testing
from cbtest.dns_stub import DnsStub
from cbtest.testing import check, equal, until
from cbtest.tool import Tool

HANDSHAKE = {b"use": b"USING t", b"probe": b"BAD_FORMAT", b"watch": b"WATCHING 2", b"ignore": b"WATCHING 1"}


class Connection:
    """The side of a stand-in server."""

    def __init__(self, connection):
        self.socket, self.lines = connection, connection.makefile("rb", buffering=0)
        connection.settimeout(90)

    def expect(self, keyword, reply=None):
        """Answers the requests of a handshake until that command comes."""
        while (word := (self.lines.readline().split() or [b"a close"])[0]) != keyword:
            if word != b"put":
                check(word in HANDSHAKE, f"{word} instead of {keyword}")
                self.socket.sendall(HANDSHAKE[word] + b"\r\n")
        if reply:
            self.socket.sendall(reply + b"\r\n")

    def confirm(self, ttr=600):
        stats = b"---\nstate: reserved\nttr: %d\nreserves: 1\n" % ttr
        self.expect(b"stats-job", b"OK %d\r\n%s" % (len(stats), stats))

    def give_job(self, ttr=600):
        self.expect(b"reserve-with-timeout", b"RESERVED 1 1\r\nx")
        self.confirm(ttr)

    def is_silent(self):
        return not select.select([self.socket], [], [], 0)[0]


class Rig(contextlib.ExitStack):
    def __init__(self, options):
        super().__init__()
        self.dir = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.tool = Tool(options, cwd=self.dir)
        self.server = self.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.port = self.server.getsockname()[1]

    def work(self, script, *flags, address=None, **how):
        return self.enter_context(self.tool.running("work", "t", "--proxy", address or f"127.0.0.1:{self.port}", *flags,
                                                    "--", "sh", "-c", script, **how))

    def accept(self):
        self.server.settimeout(30)
        return Connection(self.enter_context(self.server.accept()[0]))

    def replace(self, path, text):
        """Only this script's mount namespace sees it."""
        file = self.dir / pathlib.Path(path).name
        file.write_text(text)
        subprocess.run(["mount", "--bind", file, path], check=True)
        self.callback(subprocess.run, ["umount", path], check=True)


def stops_at_once(process):
    began = time.monotonic()
    process.terminate()
    equal(process.wait(30), 0, "the exit status")
    testing.figure("stop_s", time.monotonic() - began)
    return time.monotonic() - began < 1


def in_some_round(what, options, play):
    """A loaded host can spoil a round, but a worker that blocks spoils all."""
    def one_round():
        with Rig(options) as rig:
            return play(rig)

    until(what, 60, one_round)


def output_is_read_while_the_server_is_silent(options):
    def play(rig):
        rig.work("touch started; until [ -e go ]; do sleep 0.01; done; head -c 1M /dev/zero; touch done; sleep 600")
        first = rig.accept()
        first.give_job()
        until("the command", 30, (rig.dir / "started").exists)
        first.socket.shutdown(socket.SHUT_RDWR)
        second = rig.accept()
        second.expect(b"use")
        (rig.dir / "go").touch()
        until("the end of its output", 30, (rig.dir / "done").exists)
        return second.is_silent()

    in_some_round("output within one request of the handshake", options, play)


def a_stop_does_not_wait_for_the_start(options):
    def with_silent_server(rig):
        process = rig.work("true")
        rig.accept()
        return stops_at_once(process)

    def with_silent_dns(rig):
        dns = rig.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        dns.bind(("127.0.0.2", 53))
        dns.settimeout(30)
        rig.replace("/etc/resolv.conf", "nameserver 127.0.0.2\n")
        process = rig.work("true", address=f"queue.test:{rig.port}")
        dns.recv(512)
        return stops_at_once(process)

    for play in with_silent_server, with_silent_dns:
        in_some_round(f"a quick stop {play.__name__}", options, play)


def a_stop_waits_for_a_slow_body(options):
    with Rig(options) as rig:
        process = rig.work("touch ran")
        c = rig.accept()
        c.expect(b"reserve-with-timeout", b"RESERVED 1 1000002\r\n")
        process.terminate()
        check(not select.select([c.socket], [], [], 1)[0], "it has closed the connection within a body")
        c.socket.sendall(bytes(1000000) + b"\r\n")
        c.confirm()
        c.expect(b"bury", b"BURIED")
        c.expect(b"kick-job", b"KICKED")
        equal(process.wait(30), 0, "the exit status")
        check(not (rig.dir / "ran").exists(), "a job has started after the stop")


def it_tries_each_address(options):
    with Rig(options) as rig:
        rig.replace("/etc/host.conf", "multi on\n")
        rig.replace("/etc/hosts", "".join(f"127.0.0.{n} queue.test\n" for n in (1, 2, 3)))
        # The first has a full queue, so it is silent. The second refuses.
        rig.server.listen(0)
        rig.enter_context(socket.create_connection(("127.0.0.1", rig.port)))
        rig.server = rig.enter_context(socket.create_server(("127.0.0.3", rig.port)))
        rig.work("true", address=f"queue.test:{rig.port}")
        c = rig.accept()
        c.give_job()
        c.expect(b"delete")


def it_follows_a_name(options):
    with Rig(options) as rig:
        dns = DnsStub("127.0.0.3")
        rig.replace("/etc/resolv.conf", "nameserver 127.0.0.3\n")
        dns.records["queue.test"] = "127.0.0.1"
        rig.work("true", address=f"queue.test:{rig.port}")
        first, old = rig.accept(), rig.server
        rig.server = rig.enter_context(socket.create_server(("127.0.0.2", rig.port)))
        dns.records["queue.test"] = "127.0.0.2"
        first.socket.shutdown(socket.SHUT_RDWR)
        rig.accept().expect(b"use")
        check(not select.select([old], [], [], 0)[0], "it has connected to the old address")


def it_waits_for_a_busy_unix_socket(options):
    with Rig(options) as rig:
        path = str(rig.dir / "socket")
        rig.server = rig.enter_context(socket.create_server(path, family=socket.AF_UNIX, backlog=0))
        rig.enter_context(socket.socket(socket.AF_UNIX)).connect(path)
        process = rig.work("true", address=f"unix:{path}")
        check(path in process.stderr.readline(), "no message for the full queue")
        rig.accept()
        c = rig.accept()
        c.give_job()
        c.expect(b"delete")


@testing.long
def a_limit_runs_from_its_request(options):
    with Rig(options) as rig:
        rig.work("until [ -e go ]; do sleep 0.01; done")
        c = rig.accept()
        c.give_job(ttr=15)
        c.expect(b"touch")
        (rig.dir / "go").touch()
        c.expect(b"delete")
        began = time.monotonic()
        check(not select.select([c.socket], [], [], 50)[0], "it has given up early")
        c.socket.sendall(b"TOUCHED\r\n")
        c.expect(b"a close")
        testing.figure("limit_s", time.monotonic() - began)
        check(55 < time.monotonic() - began < 80, "it did not give up after 60 s")


if __name__ == "__main__":
    testing.isolate()
    testing.main([output_is_read_while_the_server_is_silent, a_stop_does_not_wait_for_the_start,
                  a_stop_waits_for_a_slow_body, it_tries_each_address, it_follows_a_name,
                  it_waits_for_a_busy_unix_socket, a_limit_runs_from_its_request])
