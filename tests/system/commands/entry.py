"""The base class of an entry in every_command.py, and jobs whose state can be checked afterwards."""

import collections
import itertools
import os

from cbtest.testing import equal, until

Result = collections.namedtuple("Result", "code output")
KILLED = -9
STATES = ("ready", "buried", "delayed")
_numbers = itertools.count(1)


class Entry:
    """One use of a command. Each trial makes a new instance, which prepares the cluster and sets `words`."""

    command = None  # its name in `coolbeans help --json`
    repeated = (0,)  # exit statuses of a run whose work another run has done, wholly or in part
    failover = (0,)  # exit statuses when the leader dies meanwhile; after a failure the command is run again

    def __init__(self, c, way):
        self.c, self.way, self.name = c, way, f"t{next(_numbers)}"
        self.words = []

    def arguments(self, nth):
        """Returns the arguments of the nth process, counted from 0."""
        return self.words

    def feed(self, nth):
        """Returns the standard input of the nth process."""
        return b""

    def drive(self, process):
        """Returns the Result of the process. Runs in a thread."""
        process.wait()  # not communicate: a child of a killed process may keep the pipes open
        return Result(process.returncode, read_now(process.stdout) + read_now(process.stderr))

    def tick(self):
        """Is called on the main thread while the command runs."""

    def verify(self, results):
        """Checks the outcome, and removes the jobs that the entry has made."""
        raise NotImplementedError


def read_now(pipe):
    os.set_blocking(pipe.fileno(), False)
    return (pipe.buffer.read() or b"").decode(errors="replace")


def fill(client, tube, each, is_beanstalkd=False):
    """Puts `each` jobs in every state. Returns {state: {body: id}}."""
    client.use(tube)
    jobs = {}
    for state in STATES:
        bodies = [f"{tube}-{state}-{i}".encode() for i in range(each)]
        delay = 86400 if state == "delayed" else 0
        replies = client.pipelined(b"put 5 %d 600 %d\r\n%s" % (delay, len(body), body) for body in bodies)
        jobs[state] = {body: int(words[1]) for body, (words, _) in zip(bodies, replies, strict=True)}
    # A proxy does not pipeline the commands that follow a reserve.
    steps = (b"reserve-job %d", b"bury %d 5") if is_beanstalkd else (b"bury-if %d ready",)
    replies = client.pipelined(step % job for job in jobs["buried"].values() for step in steps)
    equal({words[0] for words, _ in replies} - {"RESERVED"}, {"BURIED"}, "replies")
    client.use("default")
    return jobs


def take_all(c, tube):
    """Deletes the jobs of a tube. Returns {state: bodies}, in which a duplicate appears twice."""
    with c.client() as client:
        client.use(tube)
        until(f"no reserved job in {tube}", 30, lambda: client.stats_tube(tube)["current-jobs-reserved"] == 0)
        jobs = c.tool.json("jobs", tube, "--limit", 0, c.via_nodes)["jobs"]
        deleted = client.pipelined(b"delete %d" % job["id"] for job in jobs)
        equal([words[0] for words, _ in deleted], ["DELETED"] * len(jobs), "replies")
    return {state: [job.get("body", "").encode() for job in jobs if job["state"] == state] for state in STATES}


def expect(c, tube, ready=(), buried=(), delayed=()):
    """Checks that the tube has exactly these bodies in each state, and empties it."""
    found = take_all(c, tube)
    for state, bodies in zip(STATES, (ready, buried, delayed)):
        got, wanted = collections.Counter(found[state]), collections.Counter(list(bodies))
        extra, missing = list((got - wanted).elements()), list((wanted - got).elements())
        equal((len(extra), len(missing)), (0, 0), f"extra and missing {state} jobs ({extra[:3]}, {missing[:3]})")


class WithJobs(Entry):
    """Starts with `each` jobs in every state, in the tube `name`."""

    each = 150

    def __init__(self, c, way):
        super().__init__(c, way)
        with c.client() as client:
            self.jobs = fill(client, self.name, self.each)
        self.ready, self.buried, self.delayed = (list(self.jobs[state]) for state in STATES)
