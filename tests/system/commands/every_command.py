#!/usr/bin/env python3
"""Runs every command that changes something under client load, in four ways:

  twice          twice in a row
  at once        twice at once
  killed         killed at a random point, then run again
  leader killed  with the leader killed at a random point while the command runs

After each trial the command's entry checks its effect, and jobs that no command should touch must be unchanged.
A majority of the voters must run at all times, no client may be disconnected, and the clients' history must be valid.

The commands come from `coolbeans help --json`, so a new command fails this test until it has an entry (entry.py).
The seed fixes the points as fractions of the command's duration.
"""

import concurrent.futures
import contextlib
import random
import tempfile
import time

import entries_data
import entries_jobs
import entries_members
import entries_policies
import entries_schedules
import entries_setup
from cbtest import checker, testing
from cbtest.background import Background
from cbtest.cluster import Cluster
from cbtest.jobs import read_jobs
from cbtest.load import Load
from cbtest.testing import check, equal, say, until
from entry import KILLED, expect, fill

COMMAND_S = 120
ATTEMPTS = 12  # to interrupt a command before it finishes; each one is earlier

# name: (entries, the cluster's options). Five members tolerate a lost one and a killed leader.
GROUPS = {
    "jobs": (entries_jobs.ENTRIES, {}),
    "policies": (entries_policies.ENTRIES, {}),
    "schedules": (entries_schedules.ENTRIES, {}),
    "data": (entries_data.ENTRIES, {}),
    "maintenance": (entries_members.MAINTENANCE, {}),
    "members": (entries_members.MEMBERS, {"nodes": 5}),
    "setup": (entries_setup.ENTRIES, {"tls": True}),
}


def check_coverage(c):
    changing = {command["name"] for command in c.tool.json("help")["commands"] if command["effect"] != "reads"}
    covered = {entry.command for entries, _ in GROUPS.values() for entry in entries}
    equal(changing - covered, set(), "commands without an entry")


class Quorum(Background):
    """Fails if fewer than a majority of the voters run, by the last list of a leader."""

    def __init__(self, c):
        super().__init__()
        self.c, self.leader, self.voters = c, c.leader(), []

    def step(self):
        for name in (self.leader, *self.c.names):
            with contextlib.suppress(KeyError):  # the main thread has dropped it
                if (status := self.c.status(name)) and status["serving"]:
                    self.leader, self.voters = name, status["voters"]
                    break
        running = [name for name in self.voters if self.c.is_alive(name)]
        check(2 * len(running) > len(self.voters), f"quorum was lost: of {self.voters} only {running} run")
        time.sleep(0.1)


def wait_healthy(c):
    """Waits until the leader reports every member as healthy."""
    def is_healthy():
        status = c.status(c.leader())
        return status and status["serving"] and sorted(status["voters"]) == sorted(c.names) and not status["unhealthy"]
    until("a healthy cluster", 60, is_healthy)


class Trial(contextlib.ExitStack):
    """The processes of one instance of an entry."""

    def __init__(self, c, kind, way):
        super().__init__()
        self.c, self.entry, self.runs = c, kind(c, way), []
        self.threads = self.enter_context(concurrent.futures.ThreadPoolExecutor())

    def start(self):
        words = [*self.entry.command.split(), *self.entry.arguments(len(self.runs))]
        feed = self.enter_context(tempfile.TemporaryFile(dir=self.c.dir))
        feed.write(self.entry.feed(len(self.runs)))
        feed.seek(0)
        process = self.enter_context(self.c.tool.running(*words, stdin=feed))
        self.runs.append(self.threads.submit(self.entry.drive, process))
        return process

    def wait(self, seconds):
        """Returns whether all processes have finished."""
        end = time.monotonic() + seconds
        while concurrent.futures.wait(self.runs, max(0, min(0.01, end - time.monotonic()))).not_done:
            if time.monotonic() >= end:
                return False
            self.entry.tick()
        return True

    def finish(self, codes, last=1):
        """Waits for all processes, and checks the exit status of the last ones. Returns the last result."""
        check(self.wait(COMMAND_S), f"the command has not finished within {COMMAND_S} s")
        for result in (run.result() for run in self.runs[-last:]):
            check(result.code in codes and "Sanitizer" not in result.output, f"exit {result.code}: {result.output}")
        return result

    def verify(self):
        results = [run.result() for run in self.runs]
        try:
            self.entry.verify(results)
        except Exception:
            print(*results, sep="\n")
            raise


def twice(c, kind):
    """Returns the duration of the first run."""
    with Trial(c, kind, "twice") as trial:
        began = time.monotonic()
        trial.start()
        trial.finish([0])
        duration = time.monotonic() - began
        trial.start()
        trial.finish(kind.repeated)
        trial.verify()
    return duration


def at_once(c, kind):
    with Trial(c, kind, "at once") as trial:
        trial.start()
        trial.start()
        trial.finish(kind.repeated, last=2)
        trial.verify()


def killed(c, kind, delay):
    """Returns False if the command finished before the kill."""
    with Trial(c, kind, "killed") as trial:
        process = trial.start()
        trial.wait(delay)
        process.kill()
        was_killed = trial.finish([0, KILLED]).code == KILLED
        if was_killed:
            trial.start()
            trial.finish(kind.repeated)
        trial.verify()
    return was_killed


def leader_killed(c, kind, delay):
    """Returns False if the command finished before the kill."""
    with Trial(c, kind, "leader killed") as trial:
        leader = c.leader()
        trial.start()
        # The entry gets no tick until the leader is back, or the test itself could stop two members.
        is_running = bool(concurrent.futures.wait(trial.runs, delay).not_done)
        if is_running:
            c.kill(leader)
            c.leader()
            c.start(leader)
            c.wait_caught_up(leader)
        if trial.finish(kind.failover).code != 0:
            trial.start()
            trial.finish([0])
        trial.verify()
    return is_running


def exercise(c, kind, rng, rounds, after):
    duration = twice(c, kind)
    after()
    for _ in range(rounds):
        at_once(c, kind)
        after()
        for way in killed, leader_killed:
            delay = duration * rng.uniform(0.2, 1)
            for _ in range(ATTEMPTS):
                was_interrupted = way(c, kind, delay)
                after()
                if was_interrupted:
                    break
                delay /= 2
            check(was_interrupted, f"the command always finished before it could be {way.__name__}")


def run_group(options, name):
    entries, shape = GROUPS[name]
    with Cluster(options, name, **shape) as c, c.client() as client:
        c.options = options
        check_coverage(c)
        bystanders = fill(client, "bystanders", 5)
        ids = [job for jobs in bystanders.values() for job in jobs.values()]

        def states():
            return {job: (stats["state"], stats["body"]) for job, stats in read_jobs(client, ids).items()}

        def after():
            wait_healthy(c)
            load.wait_acked(1)
            check(quorum.error is None, quorum.error)
            equal(states(), before, "jobs that no command should touch")

        before = states()
        wait_healthy(c)
        with Load(c.listen, options.seed, producers=2, consumers=2, pace=0.04) as load, Quorum(c) as quorum:
            for kind in (kind for kind in entries if not options.only or kind.__name__ in options.only):
                say(kind.__name__)
                exercise(c, kind, random.Random(f"{options.seed}/{kind.__name__}"), options.rounds, after)
        expect(c, "bystanders", **bystanders)
        equal((load.closed, checker.check(load.drain())), (0, []), "closed connections and violations")
        say(f"{load.acked} jobs of the clients are accounted for")


def group(name):
    def test(options):
        run_group(options, name)
    test.__name__ = name
    return test


if __name__ == "__main__":
    testing.need("beanstalkd")
    parser = testing.parser(__doc__)
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--only", action="append", metavar="ENTRY", help="run only these entries, by class name")
    testing.main([group(name) for name in GROUPS], testing.parse(parser))
