"""The two sides of a comparison: Debian's beanstalkd, and a coolbeans cluster."""

import contextlib

from cbtest.beanstalk import Client, Refused
from cbtest.cluster import Cluster
from cbtest.testing import until


class Server:
    """A running server. `kind` says whose expectations hold for it; `another` starts a fresh one of that kind."""

    def __init__(self, kind, control, another=None):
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
