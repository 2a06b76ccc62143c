#!/usr/bin/env python3
"""The programs that keep running react to events as in the last release.

`work`, the dashboard and `serve` of each build go through a logout, a closed output, each signal, failing jobs and a
restarted proxy. They must then serve or exit alike, and leave the same jobs. Any difference must be in CORRECTIONS.
"""

import contextlib
import functools
import http.client
import os
import pty
import re
import signal
import time
from typing import Callable, NamedTuple

from old_scripts import Outcome, differences
from old_scripts_corrections import uncorrected

from cbtest import jobs, ports, releases, serve, testing
from cbtest.beanstalk import Client, Closed, Refused, connect
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.dashboard import Visitor
from cbtest.testing import Failure, check, equal, say, until

NAME = "program"  # of the process under test, and of its log
HANG_S = 15  # limits the wait for a program that neither serves nor exits
REACTION_S = 0.5
FAILING = 4  # enough jobs to make `work` wait after failures
IDS = range(1, 10)


def within_limit(condition):
    """Returns the first true value, or None after HANG_S. A hang is an outcome to compare, and no failure."""
    with contextlib.suppress(Failure):
        return until("a reaction", HANG_S, condition)


def reply(command, *args):
    """Returns the result of a client's command, or the reason for its failure."""
    try:
        return command(*args)
    except Refused as refusal:
        return refusal.word
    except Closed:
        return "disconnected"


# ---- the programs ----

class Program:
    """A subclass has `start`, which waits until the program serves, and `use`, which returns {step: result}."""

    nodes = 1

    def __init__(self, c, event):
        self.c, self.event = c, event
        self.address = c.listen if self.nodes else ports.free_address()

    def spawn(self, *words):
        """Starts the program as a shell does: in its own process group, and with no ignored signal."""
        ours, theirs = self.event.output(self.c)
        self.output = self.c.cleanup.enter_context(open(ours, "rb", buffering=0))
        os.set_blocking(ours, False)
        self.c.prefix[NAME] = ["env", "--default-signal", *self.event.prefix]
        self.process = self.c.spawn(NAME, "coolbeans", *words, env=self.c.tool.env, cwd=self.c.dir, process_group=0,
                                    stdout=theirs, stderr=theirs)
        os.close(theirs)

    def has_exited(self):
        return self.process.poll() is not None

    def put(self, *bodies):
        with connect(self.address) as client:
            return [client.put(body) for body in bodies]

    def count(self, *states):
        with connect(self.address) as client:
            stats = client.stats()
        return sum(stats[f"current-jobs-{state}"] for state in states)

    def fail_jobs(self):
        with connect(self.address) as client:
            client.use("coolbeans.errors")
            for job in self.put(*[b"fail"] * FAILING):
                client.reserve_job(job)
                client.put(b"error %d example.org is down" % job)
                client.bury(job)

    def restart_proxy(self):
        self.c.stop("p1")
        self.c.start("p1")

    def stop(self):
        """Returns the exit status after SIGTERM, or None for a hang."""
        self.process.terminate()
        within_limit(self.has_exited)
        status = self.process.poll()
        self.c.kill(NAME)
        return status

    def fates(self):
        """Returns a set of facts about the jobs that remain."""
        until("no job is reserved", PATIENCE_S, lambda: self.count("reserved") == 0)
        with connect(self.address) as client:
            return {f"job {job}: {fields['state']}, {fields['releases']} releases"
                    for job, fields in jobs.read_jobs(client, IDS).items()}


class Work(Program):
    """The event comes while the command of job 1 runs."""

    SCRIPT = """echo $COOLBEANS_JOB_ID >>runs; until [ -e go ]; do sleep 0.02; done
                echo output; echo error >&2; [ "$(cat)" != fail ]"""

    def start(self):
        self.put(b"first")
        self.spawn("work", "default", self.c.via_proxy, "--", "sh", "-c", self.SCRIPT)
        until("the command runs", PATIENCE_S, (self.c.dir / "runs").exists)

    def fail_jobs(self):
        self.put(*[b"fail"] * FAILING)

    def use(self):
        self.put(b"last")
        (self.c.dir / "go").touch()
        reacts = within_limit(lambda: self.has_exited() or self.count("ready", "reserved") == 0)
        return {"the worker": "responsive" if reacts else "hung",
                "the order of runs": " ".join((self.c.dir / "runs").read_text().split())}


class Dashboard(Program):
    def start(self):
        self.put(b"first")
        host = ports.free_address()
        self.spawn("dashboard", self.c.via_proxy, "--port", host.partition(":")[2])
        url = until("the dashboard prints its address", PATIENCE_S,
                    lambda: re.search(rb"http://\S+?/(\S+)", self.output.read() or b""))
        self.visitor, self.path = Visitor(host), url[1].decode()
        equal(self.status("GET", "overview"), 200, "the first status")

    def status(self, method, route):
        with contextlib.suppress(OSError, http.client.HTTPException):
            return self.visitor.status(method, self.path + route)

    def use(self):
        within_limit(lambda: self.has_exited() or self.status("GET", "job?id=1") == 200)
        return {f"{method} {route}": self.status(method, route) for method, route in
                [("GET", "overview"), ("GET", "failures?tube=default"), ("POST", "kick-buried?tube=default")]}


class SharedDashboard(Dashboard):
    """It has its own signal handlers, and logs each action."""

    def start(self):
        self.put(b"first")
        host, secret = ports.free_address(), "s" * 32
        (self.c.dir / "secret").write_text(secret)
        self.spawn("dashboard", self.c.via_proxy, "--listen", host, "--user-header=User", "--secret-file=secret",
                   "--admins=admin")
        self.visitor, self.path = Visitor(host, {"User": "admin", "X-Coolbeans-Secret": secret}), ""
        until("the dashboard serves", PATIENCE_S, lambda: self.status("GET", "overview") == 200)


class Serve(Program):
    """The event comes while a worker holds job 1, and job 2 is ready."""

    nodes = 0

    def arguments(self):
        return "-l", "127.0.0.1", "-p", self.address.partition(":")[2], "-b", self.c.dir / "data"

    def start(self):
        self.spawn("serve", *self.arguments())
        self.put(b"first", b"second")
        self.worker = self.c.cleanup.enter_context(connect(self.address))
        self.worker.reserve_job(1)

    def restart_proxy(self):
        serve.kill_daemon(self.c, NAME, "proxy")
        until("the job of the old proxy is ready", PATIENCE_S, lambda: self.count("reserved") == 0)

    def use(self):
        def on_new_connection(command):
            with Client(self.address) as client:
                return command(client)

        put = reply(on_new_connection, lambda client: client.put(b"last"))
        job = reply(on_new_connection, lambda client: client.reserve(0))
        results = {"put": put, "reserve": job, "the worker's delete": reply(self.worker.delete, 1) or "DELETED"}
        if not isinstance(job, tuple):  # a server that stops hands out no job
            within_limit(self.has_exited)
        return results

    def fates(self):
        self.address = ports.free_address()
        serve.start(self.c, "again", *self.arguments(), env=self.c.tool.env)
        found = super().fates()
        self.c.stop("again")
        return found


PROGRAMS = {"work": Work, "dashboard": Dashboard, "shared dashboard": SharedDashboard, "serve": Serve}


# ---- the events ----

def log_file(c):
    path = c.dir / f"{NAME}.log"
    path.touch()
    return os.open(path, os.O_RDONLY), os.open(path, os.O_WRONLY | os.O_APPEND)


def terminal(_):
    return pty.openpty()


def pipe(_):
    return os.pipe()


def close_output(program):
    program.output.close()


def log_out(program):
    """The terminal hangs up, and the shell sends SIGHUP to the process group of each of its jobs."""
    close_output(program)
    os.killpg(program.process.pid, signal.SIGHUP)


def suspend_and_resume(program):
    os.killpg(program.process.pid, signal.SIGTSTP)
    until("the program is suspended", PATIENCE_S,
          lambda: os.waitid(os.P_PID, program.process.pid, os.WSTOPPED | os.WNOHANG))
    os.killpg(program.process.pid, signal.SIGCONT)


def send(number, program):
    program.process.send_signal(number)


class Event(NamedTuple):
    happen: Callable
    output: Callable = log_file  # returns our descriptor, and that of the program's output and error
    prefix: tuple = ()  # more arguments of env(1)


EVENTS = {
    "logout": Event(log_out, terminal),
    "logout with SIGHUP ignored": Event(log_out, terminal, ("--ignore-signal=HUP",)),
    "logout after disown": Event(close_output, terminal),
    "closed pipe": Event(close_output, pipe),
    "no standard output": Event(lambda _: None, prefix=("sh", "-c", 'exec "$@" >&-', "sh")),
    **{name: Event(functools.partial(send, signal.Signals[name]))
       for name in ("SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM", "SIGUSR1", "SIGUSR2", "SIGPIPE")},
    "Ctrl-C": Event(lambda program: os.killpg(program.process.pid, signal.SIGINT)),
    "Ctrl-Z and fg": Event(suspend_and_resume),
    "failing jobs": Event(lambda program: program.fail_jobs()),
    "restarted proxy": Event(lambda program: program.restart_proxy()),
}
IMPOSSIBLE = {"dashboard: no standard output"}  # nobody would learn its secret address


# ---- the comparison ----

def outcome(options, folder, kind, event):
    with Cluster(options, "old-services", nodes=kind.nodes, proxies=kind.nodes, start=False) as c:
        c.bin = folder
        program = kind(c.start_all(), event)
        program.start()
        event.happen(program)
        time.sleep(REACTION_S)  # a program that ignores the event gives no sign to wait for
        results = program.use()
        results["exit status"] = program.process.returncode if program.has_exited() else "running"
        results["exit status after SIGTERM"] = program.stop()
        return Outcome(results, state=program.fates())


def unexplained(options, name, kind, event):
    """Returns the differences from the last release that are not in CORRECTIONS."""
    old, new = (outcome(options, folder, kind, event)
                for folder in (releases.programs(options, releases.LAST), options.bin))
    found = differences(old, new)
    left = uncorrected(name, found)
    say("\n    ".join([f"{name}: {new.statuses}, {sorted(new.state)}, {len(found)} differences", *sorted(left)]))
    return left


@releases.needs(releases.LAST)
def events(options):
    cases = {name: (kind, EVENTS[event]) for program, kind in PROGRAMS.items() for event in EVENTS
             if (name := f"{program}: {event}") not in IMPOSSIBLE and re.search(options.only, name)}
    check(cases, "no case matches --only")
    equal([name for name, case in cases.items() if unexplained(options, name, *case)], [], "cases with differences")


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--only", default="", metavar="PATTERN", help="run only the cases that match")
    chosen = testing.parse(parser)
    testing.main([events], chosen)
