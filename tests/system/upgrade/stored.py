#!/usr/bin/env python3
"""The present programs go on with what each earlier format has stored (stored/*.tar.xz, docs/internals/formats.md): three nodes that were
killed with jobs in every state, a log of several files and a snapshot. Every job, pause and number is
there; also when all nodes are killed again and again during their first start.

--make NAME writes such a file, from a cluster of the programs in --bin.
"""

import lzma
import pathlib
import random
import subprocess
import time

import stored_level_11
import stored_policies

from cbtest import rpc, testing
from cbtest.beanstalk import Refused
from cbtest.clocks import fake_clock
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say, until

STORED = pathlib.Path(__file__).resolve().parent / "stored"
# Members are known by their addresses: these are no other test's.
ADDRESSES = {f"n{i}": f"127.0.29.{i}:11301" for i in (1, 2, 3)}
MAX = 4294967295
LARGE = 65535
GONE_BEFORE, GONE_LARGE = 540, 170
LEASE, LOAD_FIND, LOAD_BEGIN = 23, 24, 25


class Job:
    def __init__(self, tube, body, pri=1000, delay=0, ttr=120, state="ready", **numbers):
        self.tube, self.body, self.pri, self.delay, self.ttr, self.state = tube, body, pri, delay, ttr, state
        self.numbers = {"reserves": 0, "releases": 0, "buries": 0, "kicks": 0, **numbers}


JOBS = [
    *(Job("ready", b"ready %d " % i + bytes(range(256)), pri=i % 7, ttr=60 + i) for i in range(30)),
    Job("ready", b"", pri=0, ttr=1), Job("ready", b"x" * LARGE, pri=MAX, ttr=MAX),
    *(Job("delayed", b"delayed %d" % i, delay=MAX - i, state="delayed") for i in range(5)),
    *(Job("buried", b"buried %d" % i, pri=9 - i, state="buried", reserves=1, buries=1) for i in range(5)),
    Job("tries", b"tried", pri=11, reserves=3, releases=3),
    Job("held", b"held by a worker that is gone", reserves=1),
    Job("paused", b"paused"),
    Job("t" * 200, b"a long name"),
]
NEXT_ID = GONE_BEFORE + len(JOBS) + GONE_LARGE + 1


def make_job(c, job):
    c.use(job.tube)
    number = c.put(job.body, job.pri, job.delay, job.ttr)
    for i in range(job.numbers["reserves"]):
        c.reserve_job(number)
        if i < job.numbers["releases"]:
            c.release(number, job.pri)
    if job.state == "buried":
        c.bury(number, job.pri)


def fill(c):
    for _ in range(GONE_BEFORE - stored_policies.FIRST_IDS - stored_level_11.IDS):
        c.delete(c.put(b"gone"))
    for job in JOBS:
        make_job(c, job)
    c.pause_tube("paused", MAX)
    c.use("default")
    for _ in range(GONE_LARGE - stored_policies.LAST_IDS):
        c.ask(f"delete-here {c.put(bytes(LARGE))}", "DELETED")  # the log then holds the newest operation


def has_level(path, level):
    return path.name.startswith("level-") and int(path.name.split("-")[1].split(".")[0]) >= level


def look(c, path, pause=range(MAX, MAX + 1)):
    for number, job in enumerate(JOBS, GONE_BEFORE + 1):
        equal(c.peek(number), (number, job.body), "a job")
        if job.tube == "held":
            until("it is ready again", 10, lambda: c.stats_job(number)["state"] == "ready")
        stats = c.stats_job(number)
        wanted = {"tube": job.tube, "state": job.state, "pri": job.pri, "delay": job.delay, "ttr": job.ttr, **job.numbers}
        equal({key: stats[key] for key in wanted}, wanted, f"job {number}")
    counts = [c.stats()[f"current-jobs-{state}"] for state in ("ready", "reserved", "delayed", "buried")]
    ready = sum(j.state == "ready" for j in JOBS) + (stored_policies.READY if has_level(path, 6) else 0)
    more_ready, more_buried = (stored_level_11.READY, stored_level_11.BURIED) if has_level(path, 11) else (0, 0)
    equal(counts, [ready + more_ready, 0, 5, 5 + more_buried], "jobs by state")
    check(c.stats_tube("paused")["pause"] in pause, "the pause has changed")


def operate(c, **fields):
    """Applies one operation of the operator role, and returns the fields of its reply by number."""
    numbers = {"op": 3, "id": 4, "delay": 6, "count": 8, "token": 13, "note": 21}
    request = b"".join(rpc.field(numbers[name], value) for name, value in fields.items())
    return dict(rpc.fields(rpc.fields(rpc.call(c.grpc[c.leader()], rpc.ADMIN_APPLY, rpc.field(2, request)))[0][1]))


def fill_level_3(c):
    operate(c, op=LOAD_BEGIN, token=7, count=MAX, note=b"a source")
    operate(c, op=LEASE, token=8, id=2, delay=MAX)


def look_at_level_3(c):
    equal(operate(c, op=LOAD_FIND, token=7).get(8), b"a source", "the source's note")
    equal(operate(c, op=LEASE, token=9, id=3, delay=1).get(2), 2, "the member with the maintenance lease")


def use(c):
    c.watch_only(["buried"])
    c.use("buried")
    equal(c.kick(1), 1, "kicked")
    equal(c.reserve(0)[1], b"buried 0", "the first that was buried")
    c.watch_only(["paused"])
    try:
        check(False, f"a paused tube gave {c.reserve(0)}")
    except Refused as refusal:
        equal(refusal.word, "TIMED_OUT", "reserve of a paused tube")


def stored_cluster(options, name, path=None):
    """The nodes with those addresses, and with the data of that archive."""
    c = Cluster(options, name)
    c.grpc = dict(ADDRESSES)
    if path:
        subprocess.run(["tar", "-x", "-C", c.dir], input=lzma.decompress(path.read_bytes()), check=True)
    return c


def files(c, name):
    return {p.name for p in (c.dir / name / "raft").iterdir()}


def go_on_with(options, path):
    say(f"stored: {path.name}")
    c = stored_cluster(options, "stored", path)
    with c:
        client = c.client()
        look(client, path)
        for name in c.names:  # one may start later than the others
            until(f"{name} has no files that nobody reads", 20,
                  lambda: not any(f.startswith(("snapshot-", "metadata")) for f in files(c, name)))
        equal(client.put(b"next"), NEXT_ID, "the next id")
        client.delete(NEXT_ID)
        c.kill(*c.names)
        c.start(*c.names)  # from files of both
        client = c.client()
        look(client, path)
        if has_level(path, 3):
            look_at_level_3(c)
        if has_level(path, 10):
            stored_policies.use_level_10(c)
        if has_level(path, 9):
            stored_policies.check_edit(c)
        if has_level(path, 6):
            stored_policies.use(c, NEXT_ID, has_level(path, 7))
        if has_level(path, 7):
            stored_policies.use_level_7(c)
        if has_level(path, 8):
            stored_policies.check_gates(c, "pause", "group-backoff", "group-rate")
        if has_level(path, 11):
            stored_level_11.use(c)
            stored_level_11.check_kept_in(c)
        use(client)


def it_goes_on(options):
    for path in sorted(STORED.glob("*.tar.xz")):
        go_on_with(options, path)


def one_node_of_it_is_recovered(options):
    for path, flags in ((p, f) for p in sorted(STORED.glob("*.tar.xz")) for f in ([], ["--salvage"])):
        c = stored_cluster(options, "stored-recover", path)
        c.tool("recover", "--data-dir", c.dir / "n1", "--yes", *flags)
        c.names = ["n1"]
        with c:
            look(c.client(), path, pause=range(MAX // 2, MAX + 1))  # what is left of it
            if has_level(path, 8):
                stored_policies.check_gates(c, "pause")
            if has_level(path, 11):
                stored_level_11.use(c)


def kill_at_its_first_start(c, name, rng):
    """At any moment, more often than not just when it has made a file or removes others. A node converts its log only
    beside a majority, so another one starts and is killed with it."""
    stored = files(c, name)
    other = rng.choice([each for each in c.names if each != name])
    c.start(name, other)
    moments = [lambda: True, lambda: files(c, name) - stored]
    if "metadata1" in stored:
        moments.append(lambda: stored - files(c, name))
    moment = rng.choice(moments)
    until("the moment", 20, moment, every=0)
    time.sleep(rng.choice([0, rng.uniform(0, 0.02)]))
    c.kill(name, other)
    return len(files(c, name) - stored), len(stored - files(c, name))


def it_is_killed_at_its_first_start(options):
    rng = random.Random(options.seed)
    path = STORED / "first-release.tar.xz"
    for _ in range(options.rounds):
        c = stored_cluster(options, "stored-kill", path)
        kills = [kill_at_its_first_start(c, name, rng) for name in c.names * 2]
        say(f"new and missing files after each kill: {kills}")
        with c:
            look(c.client(), path)


def make(options):
    """The nodes' wall clocks are decades ahead, so that no window of a policy ends while the archive is in use."""
    c = stored_cluster(options, "make")
    for name in c.names:
        c.env[name] = fake_clock("+30y")
    with c:
        fill_level_3(c)
        stored_policies.fill_first(c)
        stored_level_11.fill(c)
        fill(c.client())
        stored_policies.fill_last(c)
        c.kill(*c.names)
        tar = subprocess.run(["tar", "-cS", "--exclude=ballast", "--sort=name", "--owner=0", "--group=0", "-C", c.dir, *c.names],
                             stdout=subprocess.PIPE, check=True).stdout
    (STORED / f"{options.make}.tar.xz").write_bytes(lzma.compress(tar, preset=9 | lzma.PRESET_EXTREME))


if __name__ == "__main__":
    p = testing.parser(__doc__)
    p.add_argument("--rounds", type=int, default=1, help="of kills")
    p.add_argument("--make", metavar="NAME")
    chosen = testing.parse(p)
    testing.main([make] if chosen.make else [it_goes_on, one_node_of_it_is_recovered, it_is_killed_at_its_first_start], chosen)
