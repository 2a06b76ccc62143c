"""Clients and an operator that use every feature of the state machine beside chaos_load.

They exist to give members something to disagree about. A fault can change any reply, so they only count the effects
that they see, and `Features.wait_for_each` fails unless every count grows."""

import collections
import contextlib
import itertools
import json
import random
import socket
import struct
import subprocess
import time

from cbtest.background import Background
from cbtest.beanstalk import Client, Closed, Refused
from cbtest.testing import Failure, say, until

NAMESPACE, NAMESPACE_PORT = "f", 11310  # all tubes here begin with "f/"
BULK = 4500  # more jobs than one entry moves (CB_DUE_PER_ENTRY_MAX)
REPLY_S, TOOL_S, EFFECT_S = 15, 60, 120
INTERRUPTIONS = (Closed, Refused, TimeoutError, subprocess.TimeoutExpired)

# tube: (its policy, the actions that the cluster must count for it). Random clients use these tubes.
RANDOM = {
    "retry": ("max-attempts=2 backoff=1s..2s dead-letter=f/failed", "backed_off exhausted dead_lettered"),
    "unique": ("unique=json:key", "duplicate key_missing"),
    "dedup": ("dedup-window=3s", "resend"),
    "expire": ("expire=1s", "expired"),
    "rate": ("rate=2/2s max-jobs=50", "throttled"),
    "concurrency": ("concurrency=1 max-jobs=50", "throttled"),
    "max-jobs": ("max-jobs=2", "refused"),
    "max-bytes": ("max-bytes=100", "refused"),
    "turns": ("group=json:key group-concurrency=1 max-jobs=50", "group_missing"),
    "group-rate": ("group=json:key group-rate=1/2s max-jobs=50", "throttled"),
    "failed": ("expire=20s", ""),
    "all": ("max-attempts=3 count-releases=no backoff=1s dead-letter=f/failed unique=json:n on-duplicate=update "
            "dedup-window=1s resend-window=5s expire=4s rate=20/s concurrency=3 max-jobs=40 max-bytes=2k "
            "group=json:key ordered=yes group-rate=10/s group-backoff=1s", ""),
}
# The same, for the tubes of scripts.
SCRIPTED = {
    "resend": ("resend-window=10s", "resend"),
    "update": ("unique=json:key on-duplicate=update", "duplicate"),
    "groups": ("group=json:key group-concurrency=1", ""),
    "ordered": ("group=json:key ordered=yes", ""),
    "group-backoff": ("group=json:key group-backoff=2s", ""),
    "group-pause": ("group=json:key", ""),
    "redrive": ("max-attempts=1 dead-letter=f/redriven", "dead_lettered"),
    "edit": ("max-attempts=1", ""),
    "move": ("max-attempts=1 max-wait=1s", ""),
    "debounce": ("unique=json:key on-duplicate=update debounce=1h", "duplicate"),
    "prune": ("max-attempts=1", ""),
    "bulk-retry": ("max-attempts=5 count-releases=no", ""),
}
POLICIES = RANDOM | SCRIPTED
SCHEDULES = """\
often --every 1s --tube f/all '{"key": "s", "n": "{{uuid}}"}'
skips --every 1s --tube f/expire --overlap skip {{time}}
manual --cron '* * * * *' --tube f/expire {{time}}
"""


def body(key, n):
    return json.dumps({"key": key, "n": n}).encode()


def reset(client):
    client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    client.close()


def delete_all(client):
    """Deletes the jobs of the used tube that are not reserved."""
    for state in "buried", "delayed", "ready":
        with contextlib.suppress(Refused):
            while True:
                client.delete(client.peek_state(state)[0])


class Actor(Background):
    """Runs its scripts in turn. `seen` counts, by name, the runs that returned true."""

    SCRIPTS = ()
    PAUSE_S = 0.2

    def __init__(self, rig, seed):
        super().__init__()
        self.rig, self.rng = rig, random.Random(f"{type(self).__name__} {seed}")
        self.turns, self.numbers = itertools.cycle(self.SCRIPTS), itertools.count()
        self.seen = dict.fromkeys(self.SCRIPTS, 0)

    def step(self):
        name = next(self.turns)
        with contextlib.suppress(*INTERRUPTIONS):
            self.seen[name] += bool(getattr(self, name)())
        time.sleep(self.PAUSE_S)  # limits the load that this actor adds

    @contextlib.contextmanager
    def client(self, tube, in_namespace=None):
        """Yields a client of any proxy that uses and watches the tube. Half of them are in the namespace."""
        host, port = self.rng.choice(self.rig.listen()).split(":")
        in_namespace = self.rng.random() < 0.5 if in_namespace is None else in_namespace
        with Client(f"{host}:{NAMESPACE_PORT if in_namespace else port}", REPLY_S) as client:
            name = tube if in_namespace else f"{NAMESPACE}/{tube}"
            client.use(name)
            client.watch_only([name])
            yield client

    def tool(self, *words):
        """Returns true if the command succeeded."""
        done = self.rig.cluster.tool(*words, self.rig.cluster.via_nodes, code=None, timeout=TOOL_S)
        with (self.rig.dir / "features.log").open("a") as log:
            print(*words, f"exit {done.returncode}", done.output.rstrip(), file=log)
        return done.returncode == 0


class RandomClient(Actor):
    """Sends random commands to one tube, and then closes or resets the connection with the jobs that it holds."""

    SCRIPTS = ("visit",)
    PAUSE_S = 0.05

    def visit(self):
        tube, held = self.rng.choice(list(RANDOM)), []
        with self.client(tube) as client:
            for _ in range(self.rng.randrange(40)):
                with contextlib.suppress(Refused):
                    self.command(client, tube, held)
            if self.rng.random() < 0.3:
                reset(client)
        return True

    def command(self, client, tube, held):
        rng = self.rng
        luck = rng.random()
        if luck < 0.3:
            client.put(body(rng.choice([None, "a", "b", "c"]), rng.randrange(4)), pri=rng.randrange(3),
                       delay=rng.choice([0, 0, 0, 2]), ttr=rng.choice([2, 30]))
        elif luck < 0.6:
            if tube != "expire":  # its jobs must wait
                held.append(client.reserve(0)[0])
        elif luck < 0.65:
            client.kick(rng.randint(1, 5))
        elif held:
            end = rng.choice([client.delete, client.delete, client.release, client.release, client.bury, client.touch])
            end(held.pop(rng.randrange(len(held))))


class Application(Actor):
    """Shows the features for which a count of the policies is missing or ambiguous."""

    SCRIPTS = ("resend_window", "on_duplicate", "group_concurrency", "ordered", "group_backoff", "edit", "move",
               "debounce", "namespace")

    def resend_window(self):
        job = body("resent", next(self.numbers))
        with self.client("resend") as client:
            delete_all(client)
            first = client.put(job)
            reset(client)
        with self.client("resend") as client:
            return client.put(job) == first

    def on_duplicate(self):
        with self.client("update") as client:
            client.put(body("a", next(self.numbers)), delay=60)
            newer = body("a", next(self.numbers))
            client.put(newer)
            job, got = client.reserve(0)
            client.delete(job)
            return got == newer

    def group_concurrency(self):
        with self.client("groups") as client:
            delete_all(client)
            jobs = [client.put(body(key, n), pri=n) for n, key in enumerate("aab")]
            return [client.reserve(0)[0] for _ in range(2)] == [jobs[0], jobs[2]]

    def ordered(self):
        with self.client("ordered") as client:
            delete_all(client)
            jobs = [client.put(body(key, pri), pri=pri) for key, pri in (("a", 2), ("a", 1), ("b", 3))]
            client.bury(first := client.reserve(0)[0])
            return [first, client.reserve(0)[0]] == [jobs[0], jobs[2]]

    def group_backoff(self):
        closed = f"closed {next(self.numbers)}"
        with self.client("group-backoff") as client:
            delete_all(client)
            jobs = [client.put(body(key, n), pri=n) for n, key in enumerate([closed, closed, "open"])]
            client.release(client.reserve_job(jobs[0])[0], delay=60)
            return client.reserve(0)[0] == jobs[2]

    def edit(self):
        with self.client("edit") as client:
            delete_all(client)
            job = client.put(b"postponed", delay=60)
            client.release(client.reserve_job(job)[0], delay=120)
            return client.stats_job(job)["state"] == "delayed"  # a failed attempt would bury it

    def move(self):
        with self.client("move") as client:
            delete_all(client)
            job = client.put(b"advanced", delay=60)
            client.ask(f"coolbeans-move {job} 7 0", "MOVED")
            return client.reserve(0)[0] == job

    def debounce(self):
        with self.client("debounce") as client:
            delete_all(client)
            job = client.put(body("a", 0), delay=60)
            client.put(body("a", 1), delay=600)
            return client.stats_job(job)["time-left"] > 60

    def namespace(self):
        with self.client("default", True) as inside, self.client("default", False) as outside:
            job = inside.put(b"inside", delay=60)
            tube = outside.stats_job(job)["tube"]
            inside.kick_job(job)
            inside.reserve_job(job)
            inside.delete(job)
            return tube == f"{NAMESPACE}/default"


class Bulk(Actor):
    SCRIPTS = ("bulk_kick", "bulk_requeue")
    PAUSE_S = 3

    def __init__(self, rig, seed):
        super().__init__(rig, seed)
        self.tube = None

    def bulk_kick(self):
        self.tube = self.rng.choice(["bulk", "bulk-retry"])
        with self.client(self.tube, False) as client:
            self.tool("clear", f"{NAMESPACE}/{self.tube}", "--yes")
            collections.deque(client.pipelined([b"put 0 3600 600 4\r\nbulk"] * BULK), 0)
            return client.kick(2 * BULK) >= BULK

    def bulk_requeue(self):
        def ready():
            return observer.stats_tube(f"{NAMESPACE}/{self.tube}")["current-jobs-ready"]

        with self.client(self.tube, False) as observer:
            with self.client(self.tube) as worker:
                replies = worker.pipelined([b"reserve-with-timeout 0"] * BULK)
                held = sum(words[0] == "RESERVED" for words, _ in replies)
            with contextlib.suppress(Failure):
                return held == BULK and until("the requeue", REPLY_S, lambda: ready() >= BULK, every=0.1)
        return False


class Operator(Actor):
    SCRIPTS = ("redrive", "restore", "import_binlog", "change_policy", "run_schedule", "pause_group", "prune")
    PAUSE_S = 0.3

    def redrive(self):
        self.tool("redrive", f"{NAMESPACE}/failed")
        with self.client("redrive") as client:
            delete_all(client)
            job = client.put(b"fails")
            client.release(client.reserve_job(job)[0])
            return self.tool("redrive", f"{NAMESPACE}/redriven") and client.peek_state("ready")

    def load(self, command, source):
        """Loads the source once more. Returns true if the tube named after the command has a job then."""
        chosen = "--tube", f"{NAMESPACE}/{command}", "--tube", f"{NAMESPACE}/all"
        with self.client(command) as client:
            delete_all(client)
            return self.tool(command, source, *chosen, "--again", next(self.numbers), "--id-gap", 100,
                             "--yes") and client.peek_state("ready")

    def restore(self):
        with self.client("restore") as client:
            client.put(b"restored")
        # A load ignores max-jobs, so each one would double a tube that still has its jobs.
        return (self.tool("backup", "features.backup", "--overwrite")
                and self.delete_listed("all") and self.load("restore", "features.backup"))

    def delete_listed(self, tube):
        c = self.rig.cluster
        listed = c.tool("jobs", f"{NAMESPACE}/{tube}", "--limit=0", "--json", c.via_nodes, code=None, timeout=TOOL_S)
        if listed.returncode != 0:
            return False
        with self.client(tube) as client:
            deletes = [b"delete %d" % job["id"] for job in json.loads(listed.stdout)["jobs"]]
            collections.deque(client.pipelined(deletes), 0)
        return True

    def import_binlog(self):
        return self.load("import", "binlog")

    def change_policy(self):
        changes = ["ordered=yes", "ordered=no", "rate=5/s", "rate=40/3s", "on-duplicate=keep", "on-duplicate=update",
                   "dedup-window=none", "dedup-window=1s", "expire=2s", "expire=8s"]
        return self.tool("policy", "set", f"{NAMESPACE}/all", self.rng.choice(changes), "--yes")

    def run_schedule(self):
        return self.tool("schedule", "run", "manual")

    def prune(self):
        """Each turn deletes the failed job of the previous one, on the condition that it has not run again."""
        with self.client("prune") as client:
            client.put(b"fails")
            client.release(client.reserve(0)[0])
            oldest = client.peek_state("buried")[0]
            return (self.tool("clear", f"{NAMESPACE}/prune", "--failed", "--until", "1s", "--yes")
                    and client.peek_state("buried")[0] != oldest)

    def pause_group(self):
        paused = f"paused {next(self.numbers)}"
        with self.client("group-pause") as client:
            delete_all(client)
            jobs = [client.put(body(key, n), pri=n) for n, key in enumerate([paused, "open"])]
            return (self.tool("pause", f"{NAMESPACE}/group-pause", "5s", "--group", paused)
                    and client.reserve(0)[0] == jobs[1])


class Features:
    """Uses the features during a `with` block. Construct it before the proxies start."""

    def __init__(self, rig, seed):
        self.rig, self.tool = rig, rig.cluster.tool.using(rig.cluster.via_nodes)
        self.scripted = [kind(rig, seed) for kind in (Application, Bulk, Operator)]
        self.actors = self.scripted + [RandomClient(rig, f"{seed} {i}") for i in range(3)]
        self.running = contextlib.ExitStack()
        for name in rig.proxies:
            rig.cluster.args[name] += ["--namespace", f"{NAMESPACE}={rig.net.hosts[name]}:{NAMESPACE_PORT}"]

    def __enter__(self):
        self.write_binlog()
        lines = "".join(f"{NAMESPACE}/{tube} {keys}\n" for tube, (keys, _) in POLICIES.items())
        self.tool("policy", "apply", "-", "--yes", feed=lines.encode())
        self.tool("schedule", "apply", "-", feed=SCHEDULES.encode())
        for actor in self.actors:
            self.running.enter_context(actor)
        return self

    def __exit__(self, kind, *rest):
        for actor in self.actors:
            actor.over = True
        self.running.__exit__(kind, *rest)
        if kind is None:
            say("features: " + ", ".join(f"{name} {n}" for name, n in self.counts().items()))
            self.remove_jobs()

    def write_binlog(self):
        with self.rig.cluster.beanstalkd("binlog") as client:
            for tube in "import", "all":
                client.use(f"{NAMESPACE}/{tube}")
                client.bury(client.reserve_job(client.put(body("a", 0)))[0])
                client.put(body("b", 1), delay=2)
                client.put(body("c", 2))
        self.rig.cluster.kill("binlog")

    def counts(self):
        """Returns {effect: how often it occurred} for all effects that must occur."""
        counted = {p["pattern"]: p["counts"] for p in self.tool.json("policy", "list")["policies"]}
        found = {f"{tube}:{action}": counted[f"{NAMESPACE}/{tube}"].get(action, 0)
                 for tube, (_, actions) in POLICIES.items() for action in actions.split()}
        found["schedules"] = sum(s["counts"]["run"] for s in self.tool.json("schedule", "list")["schedules"]
                                 if s["name"] == "skips")
        return found | {name: n for actor in self.scripted for name, n in actor.seen.items()}

    def wait_for_each(self, meanwhile):
        """Waits until every feature has acted again, and keeps calling meanwhile(). Use it while there is no fault."""
        before, end = self.counts(), time.monotonic() + EFFECT_S
        while idle := [name for name, n in self.counts().items() if n <= before[name]]:
            meanwhile()
            self.rig.watch()
            for actor in self.actors:
                if actor.error:
                    raise actor.error
            if time.monotonic() > end:
                raise Failure(f"no effect within {EFFECT_S} s: {', '.join(idle)}; see {self.rig.dir / 'features.log'}")
            time.sleep(1)  # polls; the deadline is above

    def remove_jobs(self):
        """chaos_load drains only its own tubes, and then waits for an empty cluster."""
        def are_gone():
            self.rig.watch()
            with self.rig.cluster.client() as client:
                tubes = [tube for tube in client.list_tubes() if tube.startswith(f"{NAMESPACE}/")]
            for tube in tubes:
                self.tool("clear", tube, "--yes", code=None)
            return set(tubes) <= {f"{NAMESPACE}/default"}

        self.tool("schedule", "apply", "-", "--yes")
        self.tool("policy", "apply", "-", "--yes")
        until("empty tubes", EFFECT_S, are_gone, every=0.5)
