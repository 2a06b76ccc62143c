#!/usr/bin/env python3
"""What changes on the disk under a node that runs, and that its memory still has as it was, is found: a record of the state ends
the node with a sentence, before it could serve it; a full file of the log is reported. The others go on. Where disks of their own
cannot be made for the nodes, the test is skipped."""

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until

MARK = b"the mark that is looked for"
# The end of a large value shares its page with other records, whose next commit would repair a changed bit.
MARKED_BODY = bytes(25_000) + MARK + bytes(25_000)
FOUND_S = 25  # a pass takes a moment, a rest 10 s
WORDS = ["--scrub", "64m"]


def places_of(path, mark):
    data = path.read_bytes()
    at = data.find(mark)
    while at >= 0:
        yield at
        at = data.find(mark, at + 1)


def the_state(options):
    with Cluster(options, "scrub-state", *WORDS, disks=True, proxy_args=("-z", 1 << 20)) as rig:
        c = rig.client()
        job = c.put(MARKED_BODY)
        node = rig.followers()[0]
        goal = rig.http_status(rig.leader())["applied"]
        until("it is stored", 10, lambda: rig.http_status(node)["durable"] >= goal)
        until("a pass", FOUND_S, lambda: rig.http_status(node)["counters"]["scrub_passes"] > 0)
        file = rig.disks[node].data / "state" / "db" / "data.mdb"
        for at in list(places_of(file, MARK)):
            rig.disks[node].flip_below(file, at + 5)
        check(any(True for _ in places_of(file, MARK)), "the page cache has the changed bytes: this shows nothing")
        equal(rig.process[node].wait(FOUND_S), 1, "exit status")
        said = rig.log(node)
        for word in ["/state/db", "does not match its checksum on the disk", "restore a backup"]:
            check(word in said, f"it does not say {word!r}: {said[-2000:]}")
        equal(c.peek(job), (job, MARKED_BODY), "the job, from the others")


def the_log(options):
    with Cluster(options, "scrub-log", *WORDS, disks=True, proxy_args=("-z", 1 << 20)) as rig:
        c = rig.client()
        for _ in range(12):
            c.delete(c.put(bytes(900000) + MARK))
        node = rig.followers()[0]

        def full():
            return [p for p in (rig.disks[node].data / "raft").glob("*-0*") if not p.name.startswith("open") and any(places_of(p, MARK))]

        file = until("a full file", 10, full)[0]
        rig.disks[node].flip_below(file, next(places_of(file, MARK)) + 5)
        until("it is found", FOUND_S, lambda: rig.http_status(node)["counters"]["scrub_damaged_segments"] == 1)
        check(f"{file}, at byte" in rig.log(node), "the log does not name the file")
        check(rig.is_alive(node), "it has ended")
        c.delete(c.put(b"x"))


if __name__ == "__main__":
    testing.isolate()
    testing.main([the_state, the_log])
