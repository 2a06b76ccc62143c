#!/usr/bin/env python3
"""chaos_relay delays what it is told to, loses and changes nothing, and keeps the order unless told."""

import contextlib
import ctypes
import hashlib
import os
import select
import socket
import threading
import time

from cbtest import lab
from cbtest.testing import until
from rig.relay import Relay

PORT, PROBE_PORT, LENGTH = 7000, 7001, 16 << 20
DATA = hashlib.shake_256(b"relay").digest(LENGTH)
QUIET_S, LOST_S = 0.2, 5
libc = ctypes.CDLL(None, use_errno=True)


def in_thread(act):
    """Runs it in a thread of its own; a function that waits for what it returns."""
    done = []
    thread = threading.Thread(target=lambda: done.append(act()), daemon=True)
    thread.start()

    def wait():
        thread.join(30)
        assert done, "a thread failed, or does not end"
        return done[0]
    return wait


class Pair:
    """Two hosts, h1 with the relay in its link."""

    def __init__(self, net):
        self.program = net.bin.parent / "chaos/chaos_relay"
        self.hosts = {"h1": net.host(11), "h2": net.host(12)}

    def socket(self, host, kind):
        """A thread may be on another host than its process, and a socket stays where it was made."""
        def make():
            with open(f"/proc/{self.hosts[host].first.pid}/ns/net") as space:
                assert libc.setns(space.fileno(), 0) == 0, os.strerror(ctypes.get_errno())
            return socket.socket(socket.AF_INET, kind)
        return in_thread(make)()

    @contextlib.contextmanager
    def relay(self, *words):
        between = Relay(self.program, self.hosts["h1"], words)
        between.begin()
        try:
            self.await_link()
            yield
        finally:
            between.end()
        self.await_link()

    def await_link(self):
        """The tests count every packet, so they begin only when the new link has carried one."""
        with self.socket("h1", socket.SOCK_DGRAM) as near, self.socket("h2", socket.SOCK_DGRAM) as far:
            far.bind((self.hosts["h2"].address, PROBE_PORT))

            def passes():
                near.sendto(b"x", far.getsockname())
                return select.select([far], [], [], QUIET_S)[0]
            until("a packet through the link", LOST_S, passes)

    def ask(self, count):
        """That many packets at once: seconds until the first was there, their numbers in their order. A while after the
        last of them for those that come twice."""
        with self.socket("h1", socket.SOCK_DGRAM) as near, self.socket("h2", socket.SOCK_DGRAM) as far:
            far.bind((self.hosts["h2"].address, PORT))
            near.connect(far.getsockname())
            begin, first, got = time.monotonic(), None, []
            for i in range(count):
                near.send(b"%d" % i)
            with contextlib.suppress(TimeoutError):
                while True:
                    far.settimeout(QUIET_S if len(got) >= count else LOST_S)
                    got.append(int(far.recv(100)))
                    first = first or time.monotonic() - begin
        return first, got

    def carry(self):
        """One stream of all the data: seconds."""
        with self.socket("h1", socket.SOCK_STREAM) as near, self.socket("h2", socket.SOCK_STREAM) as server:
            server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # the last stream may still be closing
            server.bind((self.hosts["h2"].address, PORT))
            server.listen()

            def take():
                far, _ = server.accept()
                with far:
                    whole = hashlib.sha256()
                    while piece := far.recv(1 << 16):
                        whole.update(piece)
                return whole.digest()
            wait, begin = in_thread(take), time.monotonic()
            near.connect(server.getsockname())
            near.sendall(DATA)
            near.shutdown(socket.SHUT_WR)
            assert wait() == hashlib.sha256(DATA).digest(), "other bytes came"
        return time.monotonic() - begin


def the_relay(net):
    pair = Pair(net)
    everything = list(range(100))
    plain, numbers = pair.ask(100)
    assert numbers == everything, numbers
    for words, least in (["--delay=0"], 0), (["--delay=40000"], 0.04), (["--delay=10000", "--jitter=30000"], 0.01):
        with pair.relay(*words):
            first, numbers = pair.ask(100)
        print(f"{' '.join(words)}: {first * 1e3:.1f} ms, {plain * 1e3:.1f} without it")
        assert first >= least and numbers == everything, (words, first, numbers)
    with pair.relay("--delay=1000", "--jitter=20000", "--overtake=30", "--seed=1"):
        _, numbers = pair.ask(100)
    assert sorted(numbers) == everything and numbers != everything, numbers
    with pair.relay("--delay=1000", "--twice=20", "--seed=1"):
        _, numbers = pair.ask(100)
    assert sorted(set(numbers)) == everything and len(numbers) > 110, numbers
    with pair.relay("--delay=2000", "--jitter=1000"):
        print(f"{LENGTH / pair.carry() / 1e6:.0f} MB/s through it")
    print(f"{LENGTH / pair.carry() / 1e6:.0f} MB/s without it")
    assert pair.ask(100)[1] == everything  # it left nothing behind


lab.main([the_relay])
