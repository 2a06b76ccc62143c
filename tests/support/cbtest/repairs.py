"""Breaks a cluster of three, and repairs it with nothing but the commands that the programs print.

The scenarios work for any kind of installation. A host has these members:

    member          its member's name
    data            its node's data directory, as the test sees it
    run(script)     returns the exit status and the output; with typed=TEXT, on a terminal with that input
    stop(), start() its daemons; start() returns when they are ready or have failed
    log()           all that its daemons have logged
    client()        a client of its proxy
"""

import contextlib
import json
import re
import shutil
import subprocess
import tempfile

from cbtest.beanstalk import Closed
from cbtest.testing import check, equal, say, until

PATIENCE_S = 120
# `coolbeans serve` cannot know its own command line, so these two instructions have no command.
ACTION = re.compile(r"run '(?P<quoted>[^']+)'|^ {7}(?P<line>\S.*)|\b(?P<verb>[Ss]tart|[Ss]top) 'coolbeans serve'", re.M)


def follow(host, advice):
    """Carries out every action in the text. Returns what the commands printed."""
    printed = ""
    for action in ACTION.finditer(advice):
        say(f"{host.member}: {action[0].strip()}")
        if action["verb"]:
            getattr(host, action["verb"].lower())()
            continue
        code, output = host.run(action["quoted"] or action["line"], typed="yes\n" if " recover " in action[0] else None)
        check(code == 0, f"exit status {code}:\n{output}")
        printed += output
    return printed


def follow_steps(printed, hosts):
    """Carries out the numbered steps that `recover` or `restore` has printed on the first host."""
    steps = re.split(r"^  \d+\. ", printed.replace("\r\n", "\n"), flags=re.M)[1:]
    check(steps, f"there are no steps in {printed}")
    for step in steps:
        named = [host for host in hosts if step.startswith(f"Add {host.member}.")]
        for host in named or (hosts if "each proxy" in step else hosts[:1]):
            follow(host, step)


def sentence_with(command, advice):
    """Chooses between the cases that the advice distinguishes."""
    found = [sentence for sentence in re.split(r"\.\s", advice) if f"coolbeans {command}" in sentence]
    return found[0] if found else None


def wait_for_fix(host, command):
    """Returns the advice of `doctor` that has the command."""
    def fix():
        findings = json.loads(host.run("coolbeans doctor --json 2>/dev/null")[1] or "{}").get("findings", [])
        return sentence_with(command, ". ".join(finding["fix"] for finding in findings))
    return until(f"doctor advises {command}", PATIENCE_S, fix, every=0.1)


def wait_for_fatal(host, since, command):
    """Returns the node's first fatal message after the offset `since` that has the command."""
    def message():
        lines = re.findall(r"fatal: .*", host.log()[since:])
        return next((line for line in lines if sentence_with(command, line)), None)
    return until(f"{host.member} exits and advises {command}", PATIENCE_S, message, every=0.1)


def lose_disk(host):
    host.stop()
    for entry in host.data.iterdir():
        shutil.rmtree(entry) if entry.is_dir() else entry.unlink()


def copy_disk(source, target):
    subprocess.run(["cp", "--archive", "--sparse=always", f"{source}/.", target], check=True)


class Scenarios:
    def __init__(self, hosts):
        self.hosts, self.jobs = hosts, {}
        self.wait_healthy()
        self.jobs.update(self.put(hosts[0], "first"))

    def put(self, host, tube):
        with host.client() as client:
            client.use(tube)
            return {client.put(body): body for body in (f"{tube}-{i}".encode() for i in range(10))}

    def wait_healthy(self):
        until("a healthy cluster", PATIENCE_S, every=0.1,
              condition=lambda: self.hosts[0].run("coolbeans status --survives 1")[0] == 0)

    def check_repaired(self, label):
        """Checks each member's own copy, and that every host's proxy serves the cluster."""
        self.wait_healthy()
        for host in self.hosts:
            self.jobs.update(self.put(host, f"{label}-{host.member}"))
        for host in self.hosts:
            with host.client() as client:
                equal({job: client.peek(job)[1] for job in self.jobs}, self.jobs, f"the jobs at {host.member}")
            saved = host.run(f"coolbeans backup /dev/null --json --member {host.member} 2>/dev/null")[1]
            equal(json.loads(saved)["jobs"], len(self.jobs), f"jobs in the copy of {host.member}")

    def lost_disk(self):
        a, b, _ = self.hosts
        lose_disk(b)
        b.start()
        advice = wait_for_fix(a, f"member replace {b.member} {b.member}=")
        until("status prints the same fix", PATIENCE_S, lambda: advice in a.run("coolbeans status")[1])
        follow(a, advice)
        self.check_repaired("lost")

    def corrupt_disk(self):
        *_, c = self.hosts
        c.stop()
        shutil.rmtree(c.data / "raft")
        since = len(c.log())
        c.start()
        follow(c, sentence_with("member replace", wait_for_fatal(c, since, "member replace")))
        self.check_repaired("corrupt")

    def fork(self, tube):
        """Resets the first two hosts to snapshots. The third stays down, and alone has the returned jobs."""
        *reset, c = self.hosts
        with tempfile.TemporaryDirectory() as snapshots:
            for host in reset:
                host.stop()
                copy_disk(host.data, f"{snapshots}/{host.member}")
                host.start()
            self.wait_healthy()
            lost = self.put(c, tube)
            follow(c, f"run 'coolbeans backup /dev/null --member {c.member}'")  # waits until it has the jobs
            c.stop()
            for host in reset:
                lose_disk(host)
                copy_disk(f"{snapshots}/{host.member}", host.data)
        for host in reset:
            host.start()
        for host in reset:
            self.put_after_reset(host)
        return lost

    def put_after_reset(self, host):
        """A proxy closes its clients' connections when it finds that the cluster has gone back in time."""
        def attempt():
            with contextlib.suppress(Closed, OSError):
                return self.put(host, "reset")
            return None
        self.jobs.update(until(f"the proxy of {host.member} serves", PATIENCE_S, attempt))

    def diverged_member(self):
        a, _, c = self.hosts
        lost = self.fork("diverged")
        since = len(c.log())
        c.start()
        advice = sentence_with("member replace", wait_for_fatal(c, since, "member replace"))
        until("status names the cause", PATIENCE_S, lambda: "#a-member-has-diverged" in a.run("coolbeans status")[1])
        self.put_after_reset(c)
        follow(c, follow(c, advice))
        # The operator chooses the tubes, as in operations/recovery.md#jobs-that-were-set-aside.
        follow(c, f"run 'coolbeans restore {c.member}.backup --tube diverged'")
        with a.client() as client:
            client.watch("diverged")
            restored = dict(client.reserve(0) for _ in lost)
        equal(sorted(restored.values()), sorted(lost.values()), "the jobs that only the diverged member had")
        self.jobs.update(restored)
        self.check_repaired("rejoined")

    def reset_majority(self):
        """The operator keeps the jobs of the outvoted member, as in operations/recovery.md#a-member-has-diverged."""
        a, b, c = self.hosts
        before = dict(self.jobs)
        self.jobs = before | self.fork("outvoted")
        b.stop()
        since = len(c.log())
        c.start()
        until("a dispute", PATIENCE_S, lambda: "#a-member-has-diverged" in a.run("coolbeans doctor")[1])
        b.start()
        directory = re.search(r"--data-dir [^']+", wait_for_fatal(c, since, "set-aside"))[0]
        for host in self.hosts:
            host.stop()
        follow_steps(follow(c, f"run 'coolbeans recover {directory}'"), [c, a, b])
        self.check_repaired("recovered")

    def lost_quorum(self):
        """One host comes back empty, and the other too late, with its old data."""
        a, b, c = self.hosts
        lose_disk(b)
        c.stop()
        follow_steps(follow(a, wait_for_fix(a, "recover")), self.hosts)
        self.check_repaired("quorum")
