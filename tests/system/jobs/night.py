"""Stages a bad night on a faster clock: a broken deployment, a slow database, a killed leader and an outage."""

import contextlib
import itertools
import json
import mmap
import pathlib
import time
from collections.abc import Iterator

from cbtest import dashboard
from cbtest.beanstalk import Client, Refused
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.testing import check, say, until

SECRET = "0123456789abcdef"
HEADERS = {"User": "alice", "X-Coolbeans-Secret": SECRET}
MAIL, ORDERS = "mail;$(x)", "orders"
ERROR = "TemplateError: <img src=x> is not defined"
STEP_S = 2  # the interval of the dashboard's probes
SLOW_RUN_S = 5


class Clock:
    """The time of the daemons and the dashboard that start afterwards. It begins `behind_s` before the real time."""

    def __init__(self, c: Cluster, library: pathlib.Path, behind_s: int) -> None:
        check(library.exists(), f"{library} is missing; build the tests")
        (path := c.dir / "clock").write_bytes(bytes(16))
        with path.open("r+b") as file:
            self.added_ns = memoryview(mmap.mmap(file.fileno(), 0)).cast("q")
        self.added_ns[1] = -behind_s * 10**9
        for name in *c.names, *c.proxies, "dashboard":
            c.prefix[name] = ["env", f"LD_PRELOAD={library}", f"FAST_CLOCK={path}",
                              "ASAN_OPTIONS=verify_asan_link_order=0"]

    def now(self) -> float:
        return time.time() + self.added_ns[1] / 1e9

    def advance(self, seconds: float) -> None:
        for i in 0, 1:
            self.added_ns[i] += round(seconds * 1e9)


def fail(client: Client, job: int, text: str) -> None:
    client.use("coolbeans.errors")
    client.put(f"error {job} {text}".encode())
    client.bury(job)


class Night:
    """Starts the cluster and a shared dashboard. `times` gets the times at which each incident began and ended."""

    def __init__(self, c: Cluster, clock: Clock, mail: str = MAIL) -> None:
        self.c, self.clock, self.mail, self.numbers = c, clock, mail, itertools.count(1000)
        self.times: dict[str, tuple[float, float]] = {}
        self.failed: dict[str, list[int]] = {"older": [], "deployed": [], "later": []}
        self.is_broken = self.is_slow = False
        self.killed, self.stopped = "", []  # the leader, and the nodes of the outage
        self.running: tuple[int, float] | None = None  # an order, and when it was reserved
        c.start_all()
        c.tool("policy", "set", "*", "keep=24h", c.via_nodes)
        (c.dir / "secret").write_text(SECRET)
        self.address = free_address()
        dashboard.start(c, "--listen", self.address, "--user-header=User", "--secret-file", c.dir / "secret",
                        "--admins=alice")
        self.visitor = dashboard.Visitor(self.address, HEADERS)

    def events(self, *kinds: str) -> list[dict]:
        return [event for event in self.visitor.get("events")["events"] if event["kind"] in kinds]

    def wait(self, seconds: float) -> Iterator[None]:
        """Advances the clock in steps, and yields before each."""
        end = self.clock.now() + seconds
        while (began := self.clock.now()) < end:
            yield
            self.clock.advance(max(0, began + STEP_S - self.clock.now()))
            self.events()  # wakes the dashboard, whose sleep is real

    def send_mail(self, client: Client, error: str = "", when: str = "") -> None:
        client.use(self.mail)
        job, _ = client.reserve_job(client.put(json.dumps({"customer": next(self.numbers)}).encode()))
        if error:
            fail(client, job, error)
            self.failed[when].append(job)
        else:
            client.delete(job)

    def run_orders(self, client: Client) -> None:
        client.use(ORDERS)
        client.put(json.dumps({"order": next(self.numbers)}).encode(), ttr=600)
        with contextlib.suppress(Refused):  # the tube is empty
            while True:
                job, since = self.running = self.running or (client.reserve(0)[0], self.clock.now())
                if self.is_slow and self.clock.now() < since + SLOW_RUN_S:
                    return
                client.delete(job)
                self.running = None

    def work(self, client: Client, seconds: float) -> None:
        client.watch_only([ORDERS])
        for step, _ in enumerate(self.wait(seconds)):
            self.run_orders(client)
            self.send_mail(client, ERROR if self.is_broken and step % 3 != 1 else "", "deployed")

    @contextlib.contextmanager
    def incident(self, name: str) -> Iterator[None]:
        say(name)
        began = self.clock.now()
        yield
        self.times[name] = began, self.clock.now()

    def await_leader(self) -> None:
        self.c.leader()
        until("the dashboard reaches the leader", 60, lambda: self.visitor.status("GET", "overview") == 200)

    def deploy(self, client: Client) -> None:
        with self.incident("deployment"):
            self.is_broken = True
            self.work(client, 180)
            self.is_broken = False

    def slow_down(self, client: Client) -> None:
        with self.incident("slow database"):
            self.is_slow = True
            self.work(client, 150)
            self.is_slow = False

    def kill_leader(self) -> None:
        with self.incident("killed leader"):
            self.c.kill(killed := self.c.leader())
            self.await_leader()
        self.killed = killed
        until("the dashboard finds it unhealthy", 60,
              lambda: list(self.wait(STEP_S)) and self.events("member"), every=0.5)
        self.c.start(killed)
        self.c.wait_caught_up()

    def lose_quorum(self) -> None:
        with self.incident("outage"):
            self.c.kill(*(stopped := [self.c.leader(), self.c.followers()[0]]))
            self.stopped = stopped
            last = next(filter(self.c.is_alive, self.c.names))
            until(f"{last} has no leader", 60, lambda: (s := self.c.status(last)) and not s["leader"])
            list(self.wait(20))
            self.c.start(*stopped)
            self.await_leader()

    def stage(self) -> None:
        with self.c.client() as client:
            self.work(client, 30)
            for _ in range(3):
                self.send_mail(client, "SMTPError: 550 no such mailbox", "older")
            self.work(client, 40)
            self.deploy(client)
            self.slow_down(client)
            self.send_mail(client, "SMTPError: 552 mailbox is full", "later")
            self.work(client, 10)
            self.kill_leader()
            self.work(client, 70)  # the cluster's events of one minute can merge
        self.lose_quorum()
        with self.c.client() as client:
            self.work(client, 10)
