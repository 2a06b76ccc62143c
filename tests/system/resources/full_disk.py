#!/usr/bin/env python3
"""Full disks (design D9): one changes nothing; two make puts be refused while all else goes on, and only until there is room;
a node starts on one, takes part or says that it waits, and goes on by itself. Where disks of their own cannot be made for the
nodes, the test is skipped."""

import time

from cbtest import testing
from cbtest.beanstalk import Refused
from cbtest.cluster import Cluster
from cbtest.small_disks import RESERVE_MIB
from cbtest.testing import check, equal, say, until


def put(c, body=b"x"):
    """The answer's word."""
    try:
        c.put(body)
        return "INSERTED"
    except Refused as refusal:
        return refusal.word


def status_text(rig):
    return rig.tool("status", "--nodes", rig.grpc["n1"], code=None).stdout


def work(c, seconds):
    """Jobs go through, and none waits for long."""
    end, longest, count = time.monotonic() + seconds, 0, 0
    while time.monotonic() < end:
        began = time.monotonic()
        equal(put(c), "INSERTED", "a put")
        c.delete(c.reserve(0)[0])
        longest = max(longest, time.monotonic() - began)
        count += 1
    say(f"{count} jobs, the longest {longest:.3f} s")
    check(longest < 2, f"a job took {longest:.3f} s")


def outgrow_the_log(c):
    """By 28 MiB of jobs: more than a node has room for in the files that it has prepared."""
    many = 28
    for _ in range(many):
        c.send(b"put 0 0 60 %d\r\n%s\r\n" % (1 << 20, bytes(1 << 20)))
    return [c.reply(r"INSERTED (\d+)")[1] for _ in range(many)]


def one_full_disk(options):
    """Of a follower, for so long that it has no file for its log left; then it goes on by itself. Of the leader, who hands over."""
    # The other disks must hold all jobs twice, in the log and in the database, or puts are rightly refused.
    with Cluster(options, "one", disks=True, disk_mib=512, proxy_args=("-z", 1 << 20)) as rig:
        c = rig.client()
        full, other = rig.followers()
        rig.disks[full].fill()
        work(c, 1)
        jobs = outgrow_the_log(c)
        until("the full node says what it waits for", 10, lambda: "to write its log" in (rig.http_status(full)["waits"] or ""))
        equal(rig.get(full, "/healthz")[0], 503, "its health")
        check(str(rig.disks[full].data) in rig.get(full, "/healthz")[1], rig.get(full, "/healthz")[1])
        led = rig.http_status(rig.leader())
        check(not led["puts_refused"], "puts are refused for one full disk")
        equal(led["survives"], 0, "further failures that are survived")
        for job in jobs:
            c.delete(job)
        rig.disks[full].empty()
        began = time.monotonic()
        rig.kill(other)  # so that nothing goes without what this one writes
        equal(put(c), "INSERTED", "a put")
        took = time.monotonic() - began
        say(f"it went on {took:.1f} s after there was room")
        check(took < 5, f"its log went on {took:.1f} s after there was room")
        until("its health", 5, lambda: rig.get(full, "/healthz")[0] == 200)
        rig.start(other)
        c.delete(c.reserve(0)[0])
        rig.wait_caught_up(other)
        led = rig.leader()
        until("the leader counts on both followers again", 20, lambda: rig.http_status(led)["survives"] == 1)
        rig.disks[led].fill()
        work(c, 1)
        outgrow_the_log(c)  # this much fits into the pages and log files that the first jobs left
        outgrow_the_log(c)
        until("another leads", 10, lambda: rig.http_status(led)["role"] == "follower")
        work(c, 1)


def two_full_disks(options):
    with Cluster(options, "two", disks=True, proxy_args=("-z", 1 << 20)) as rig:
        c = rig.client()
        for i in range(6):
            c.put(b"%d" % i)
        low = rig.followers()
        for node in low:
            rig.disks[node].fill()
        until("a refused put", 10, lambda: put(c) == "OUT_OF_MEMORY", every=0.1)
        equal(put(c, b""), "OUT_OF_MEMORY", "an empty put")
        job, _ = c.reserve(0)
        c.touch(job)
        c.release(job)
        job, _ = c.reserve(0)
        c.bury(job)
        equal(c.kick(1), 1, "kicked")
        for _ in range(3):
            c.delete(c.reserve(0)[0])
        said = status_text(rig)
        for word in ["OUT_OF_MEMORY", f"{RESERVE_MIB} MiB"] + [f"{n} is unhealthy: it has too little" for n in low]:
            check(word in said, f"status does not say {word!r}: {said}")
        check(rig.http_status(rig.leader())["puts_refused"], "/status does not say that puts are refused")
        equal(rig.get(rig.leader(), "/healthz")[0], 200, "readiness of the leader of a full cluster")
        rig.disks[low[0]].fill(RESERVE_MIB << 19)  # half of the reserve
        time.sleep(2.5)
        equal(put(c), "OUT_OF_MEMORY", "a put with a little more room")
        rig.disks[low[0]].empty()
        until("a put", 10, lambda: put(c) == "INSERTED", every=0.1)
        rig.disks[low[1]].empty()
        work(c, 1)
        check("OUT_OF_MEMORY" not in status_text(rig), "status still says that puts are refused")


@testing.long
def a_member_without_space_for_the_state(options):
    """It retries its fetch for ever. The log that the leader keeps for it must not fill the leader's disk."""
    def write_small_entries(count):
        for _ in range(count // 2):
            c.release(c.reserve(0)[0], pri=0)

    with Cluster(options, "fetch", disks=True, disk_mib=256, proxy_args=("-z", 1 << 20)) as rig:
        c = rig.client(timeout=10)
        small = c.put(b"small", pri=0)
        behind = rig.followers()[0]
        rig.wait_caught_up()
        rig.stop(behind)
        backlog = outgrow_the_log(c) + outgrow_the_log(c)
        for disk in rig.disks.values():
            disk.fill((RESERVE_MIB + 8) << 20)
        write_small_entries(4000)
        rig.start(behind)
        rig.wait_for_line(behind, "install.waits")
        write_small_entries(30_000)  # 4 KiB each on the leader's disk
        for job in backlog:
            c.delete(job)
        rig.wait_caught_up(behind)
        equal(c.reserve(0)[0], small, "the job that is left")


def until_the_log_has_room(rig, node):
    """Two files beside the one that it writes to."""
    until("files for the log", 10, lambda: len(list((rig.disks[node].data / "raft").glob("open-*"))) >= 3)


def kill_without_leftovers(rig, node):
    """A start removes an unfinished log file, and the disk would then not be full."""
    rig.kill(node)
    for file in rig.disks[node].data.glob("raft/.new-*"):
        file.unlink()


def start_on_a_full_disk(options):
    with Cluster(options, "start", disks=True, proxy_args=("-z", 1 << 20)) as rig:
        c = rig.client()
        node = rig.followers()[0]
        ballast = rig.disks[node].data / "ballast"
        until("the ballast", 5, ballast.exists)
        kill_without_leftovers(rig, node)
        for file in (rig.disks[node].data / "raft").glob("open-*"):
            if not any(file.read_bytes()):
                file.unlink()  # the log has used them up: what the ballast leaves is all
        rig.disks[node].fill()
        work(c, 0.5)
        rig.start(node)
        until("it follows", 10, lambda: rig.http_status(node)["role"] == "follower")
        rig.wait_caught_up(node)  # a small file is room enough for that
        equal(put(c), "INSERTED", "a put")
        check("the ballast file is released" in rig.log(node), "no word of the ballast in the log")

        say("without a ballast")
        kill_without_leftovers(rig, node)
        ballast.unlink(missing_ok=True)
        rig.disks[node].fill()
        rig.start(node)
        until("it waits", 10, lambda: "before it can open its log" in (rig.http_status(node)["waits"] or ""))
        equal(rig.http_status(node)["role"], "starting", "its role")
        equal(rig.get(node, "/healthz")[0], 503, "its health")
        check(f"{node}: the disk of {rig.disks[node].data} is full" in status_text(rig), f"status does not say so: {status_text(rig)}")
        work(c, 0.5)
        check("space.none" in rig.log(node), "no word of it in the log")
        rig.disks[node].empty()
        until("its health", 5, lambda: rig.get(node, "/healthz")[0] == 200)
        rig.wait_caught_up(node)

        say("all at once, two on full disks")
        for n in rig.names:
            until_the_log_has_room(rig, n)
        for n in rig.names:
            rig.kill(n)
        for n in rig.names[:2]:
            rig.disks[n].fill()
        for n in rig.names:
            rig.start(n)
        until("a refused put", 20, lambda: put(c) == "OUT_OF_MEMORY", every=0.1)
        c.delete(c.reserve(0)[0])
        for n in rig.names:
            rig.disks[n].empty()
        until("a put", 10, lambda: put(c) == "INSERTED", every=0.1)


if __name__ == "__main__":
    testing.isolate()
    testing.main([one_full_disk, two_full_disks, a_member_without_space_for_the_state, start_on_a_full_disk])
