"""The two sides of a comparison: Debian's beanstalkd, and a coolbeans cluster."""

import contextlib
import threading

from cbtest.background import Background
from cbtest.beanstalk import Client, Refused
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.testing import check, until


class Server:
    """A running server. `kind` says whose expectations hold for it; `another` starts a fresh one of that kind.
    Within `undisturbed()`, no other client puts jobs."""

    def __init__(self, kind, control, another=None, name_max=200, undisturbed=contextlib.nullcontext):
        self.name_max, self.undisturbed = name_max, undisturbed
        self.kind, self.control, self.address, self.another = kind, control, control.address, another
        self.version = str(control.stats()["version"])
        self.names = (kind, f"{kind}-{self.version}")

    def connect(self):
        return Client(self.address)

    def stats(self):
        return self.control.stats()

    def clean(self):
        """Waits until only the control connection is left, then deletes every job."""
        until(f"the end of {self.kind}'s closed connections", 10,
              lambda: self.stats()["current-connections"] == 1, every=0.001)
        for tube in self.control.list_tubes():
            with contextlib.suppress(Refused):
                self.control.pause_tube(tube, 0)
            self.control.use(tube)
            for state in ("ready", "delayed", "buried"):
                with contextlib.suppress(Refused):
                    while True:
                        self.control.delete(self.control.peek_state(state)[0])
        self.control.use("default")


@contextlib.contextmanager
def beanstalkd(options):
    with Cluster(options, "beanstalkd", nodes=0, proxies=0) as c, c.beanstalkd("server", binlog=False) as control:
        yield Server("beanstalkd", control, lambda: beanstalkd(options))


@contextlib.contextmanager
def coolbeans(options):
    with Cluster(options, "coolbeans-differential") as c, c.client() as control:
        yield Server("coolbeans", control, lambda: coolbeans(options))


class Neighbor(Background):
    """Keeps connections, tubes and jobs of every state changing in another namespace."""

    def __init__(self, address):
        super().__init__()
        self.address, self.rounds, self.resumed, self.idle = address, 0, None, threading.Event()

    @contextlib.contextmanager
    def paused(self):
        self.idle.clear()
        self.resumed = threading.Event()
        try:
            check(self.idle.wait(30), f"the neighbor does not pause: {self.error}")
            yield
        finally:
            resumed, self.resumed = self.resumed, None
            resumed.set()

    def step(self):
        if resumed := self.resumed:
            self.idle.set()
            resumed.wait()
        tube = ("default", "a", "t", f"new-{self.rounds}")[self.rounds % 4]
        with Client(self.address) as client:
            client.use(tube)
            client.watch(tube)
            jobs = [client.put(b"foreign", pri=0, delay=delay) for delay in (0, 0, 0, 1000)]
            client.bury(client.reserve(0)[0])
            check(client.reserve(0) == (jobs[1], b"foreign"), "the neighbor got another job")
            for job in jobs:
                client.delete(job)
        self.rounds += 1


@contextlib.contextmanager
def namespace(options):
    shop, blog = free_address(), free_address()
    args = [f"--namespace=shop={shop}", f"--namespace=blog={blog}"]
    with Cluster(options, "coolbeans-namespace", proxy_args=args), Client(shop) as control, Neighbor(blog) as neighbor:
        until("the neighbor works", 30, lambda: neighbor.rounds or neighbor.error)
        yield Server("coolbeans", control, lambda: namespace(options), name_max=200 - len("shop/"),
                     undisturbed=neighbor.paused)
