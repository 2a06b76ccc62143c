"""A load whose history continues across power cuts, and can be rewound to the time of a crash state."""

import contextlib
import itertools
import socket

from cbtest import checker
from cbtest.beanstalk import Client, Closed, Refused
from cbtest.history import Event, History, make_body
from cbtest.load import TTR, TUBES, Load, Worker
from cbtest.testing import until

from guest import PATIENCE_S

SIZES = (300, 300, 5000, 60000)  # within a sector, across pages, and across many
BACKLOG_DELAY_S = 3600


def produce_backlog(w):
    """Puts jobs that stay until somebody kicks them."""
    w.client.use(w.random.choice(TUBES))
    while not w.load.stopping.is_set():
        token = f"{w.load.seed:08x}-{next(w.load.tokens)}"
        body = make_body(token, w.random.choice(SIZES))
        w.do("put", lambda: w.client.put(body, 0, BACKLOG_DELAY_S, TTR), token=token)
        w.load.acked += 1
        w.load.stopping.wait(w.load.pace)


class Traffic(Load):
    """Adds to `history`. Besides the clients of a Load, `backlog` clients put larger, delayed jobs."""

    def __init__(self, address, history, rng, producers=2, consumers=2, backlog=1, pace=0.02):
        super().__init__(address, rng.getrandbits(31), producers, consumers, pace)
        self.history, self.conns = history, itertools.count(1 + max((e.conn for e in history.events), default=0))
        self.workers += [Worker(self, len(self.workers) + i, produce_backlog) for i in range(backlog)]

    def wait_acked(self, more, seconds=PATIENCE_S):
        super().wait_acked(more, seconds)

    def hang_up(self):
        """A host without power closes no connection, so its clients would wait for their timeouts."""
        self.stopping.set()
        for worker in self.workers:
            with contextlib.suppress(OSError, AttributeError):  # it is between two connections, or before its first
                worker.client.sock.shutdown(socket.SHUT_RDWR)


def add_backlog(address, history, rng, count):
    with Traffic(address, history, rng, producers=0, consumers=0, backlog=8, pace=0) as load:
        load.wait_acked(count)


def wait_for_service(address):
    """Waits until the proxy has a leader."""
    def replies():
        with contextlib.suppress(Closed, TimeoutError), Client(address) as client:
            try:
                client.kick_job(0)
            except Refused:
                return True
    until(f"a cluster behind {address}", PATIENCE_S, replies, 0.2)


def violations(address, history, rng, seconds=PATIENCE_S):
    """Puts a job, whose id must be new, then takes all jobs out. Returns what the checker finds."""
    with Traffic(address, history, rng, producers=0, consumers=0) as load:
        load.wait_acked(1, seconds)
    return checker.check(load.drain(seconds))


def rewind(history, time):
    """Returns the history as the clients would have it if the power had failed at that time."""
    past = History()
    for e in history.events:
        if e.end <= time:
            past.add(e)
        elif e.start <= time:
            past.add(Event(e.op, e.conn, e.start, id=e.id, token=e.token))
    past.lost = {e.conn: min(time, history.lost.get(e.conn, time)) for e in past.events}
    return past


def acknowledged(history):
    return sum(e.op == "put" and e.result == "ok" for e in history.events)


def has_lost_jobs(found):
    return any(line.startswith("lost:") for line in found)
