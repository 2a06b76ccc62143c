"""One bit of what a node stored is another, or a file of it has lost its end: the node is killed, bytes are changed, it
is started. A class for each place where live bytes lie (rig/stored says which those are).

It must be found, before anybody is served by it. How it was, a word of FOUND:

    refused   the node does not start, and its sentence names the file
    unnamed   the same, and the sentence names the log, not the file
    ended     it started, and ended with a sentence that names the file before its scrub had made a pass: by the scrub,
              or where it met the damage itself
    torn      of the log: it started without the last records, as after a crash in the middle of a write. Right only
              where nothing says that they were on the disk: no record behind them, nor the node's state
              (`appended_index`, every 200 ms, design D12). The others have what was acknowledged of them
    older     it started from the state before the last commit, which is kept on purpose (LMDB's other root page; a
              crash within the commit leaves the same, and the log has the rest)

Anything else makes the run fail:

    MISSED    it started, and a whole pass of its scrub said nothing
    STUCK     it neither followed nor ended
    CRASHED   it ended by a signal, or without a sentence

Then the data are again what they were when the node was killed, if it took no part meanwhile. Some of those nodes are
replaced by a new one under a new id instead, as the sentence tells the operator. A node that took part and is well goes
on: it may have voted and written, so that to put the old bytes back would be another damage. One that took part and is
not well is replaced, so that later rounds do not meet its damage again.
"""

import json
import os
import random
import shutil
import time
from typing import NamedTuple

from cbtest.testing import check, until
from rig.cluster import HTTP
from rig.faults.base import Base
from rig.shell import Failed, run
from rig.stored import log, piece
from rig.stored.state import BIG_VALUE, BRANCH_KEY, State

FOUND = ["refused", "unnamed", "ended", "torn", "older"]
MISSED, STUCK, CRASHED = "MISSED", "STUCK", "CRASHED"
BAD = [MISSED, STUCK, CRASHED]
NODE_WORDS = ("--scrub", "64m")
STARTS_S, PASS_S = 60, 90
LOOK_EVERY_S = 0.1
NEAR = 1000  # entries: it follows
CUT_SHARE, REPLACE_SHARE = 0.35, 0.1
KEPT = b"kept body"  # keep.py
SENTENCE, TAKES_PART = "fatal: ", "raft.role "  # how lines of a log begin


class Hit(NamedTuple):
    piece: piece.Piece
    byte: int
    bit: int  # None: the file ends there

    def __str__(self):
        where = f"byte {self.byte} of {self.piece.path.name} ({self.piece.what})"
        return f"it ends before {where}" if self.bit is None else f"bit {self.bit} of {where}"

    def make(self):
        with self.piece.path.open("r+b") as f:
            if self.bit is None:
                f.truncate(self.byte)
                return
            f.seek(self.byte)
            value = f.read(1)[0]
            f.seek(self.byte)
            f.write(bytes([value ^ 1 << self.bit]))


class Damage(Base):
    LOW, HIGH = 0.3, 1.5
    FILE = None  # what the sentence has to name; None: the file that was hit

    def draw(self, rng):
        self.rng = random.Random(rng.getrandbits(64))
        self.is_cut = self.rng.random() < CUT_SHARE
        self.wants_new = self.rng.random() < REPLACE_SHARE
        self.hit = self.found = None
        self.said = ""

    def details(self):
        return f"{self.hit}: {self.found}" if self.found else f"{self.hit or ''}"

    # ---- the place ----

    def live(self, data):
        """[Piece], of a node that does not run."""
        raise NotImplementedError

    def matters(self, hit):
        """False: whoever reads the bytes goes by the same as before."""
        return True

    def excuse(self, rig):
        """None, or the word for why the node may have started."""
        return None

    # ---- the harm ----

    def harm(self, rig):
        self.node = rig.nodes[self.target]
        self.at_ns = self.node.kill()
        self.data = rig.disks[self.target].data
        self.whole = self.data.with_name("whole")
        run("cp", "-a", "--sparse=always", self.data, self.whole)
        pieces = self.live(self.data)
        check(pieces, f"{self.NAME}: {self.target} has no such bytes")
        while self.hit is None or not self.matters(self.hit):
            found, byte = piece.draw_byte(pieces, self.rng) if self.is_cut else piece.draw(pieces, self.rng)
            self.hit = Hit(found, byte, None if self.is_cut else self.rng.randrange(8))
        self.hit.make()

    # ---- what the node makes of it ----

    def mend(self, rig):
        self.log_begins = self.node.log.stat().st_size
        excuse = self.excuse(rig)
        self.node.start()
        self.node.wanted = False  # it is not started again by rig.watch()
        came = self.wait(rig, STARTS_S, lambda: self.follows(rig))
        if came and came != "ended" and not excuse:
            came = self.wait(rig, PASS_S, lambda: self.passed(rig))
            excuse = MISSED
        lines = self.lines()
        took_part = any(line.startswith(TAKES_PART) for line in lines)
        self.found = STUCK if came is None else excuse if came != "ended" else self.word_of_end(lines, took_part)
        rig.expected.add(self.said)
        self.go_on(rig, took_part)

    def wait(self, rig, seconds, condition):
        """True, "ended" with the node, None when it is too late."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            rig.watch()
            if not self.node.is_alive():
                return "ended"
            if condition():
                return True
            time.sleep(LOOK_EVERY_S)
        return None

    def follows(self, rig):
        members = {m["name"]: m for m in rig.status()["members"] if m["alive"]}
        return self.target in members and members[self.target]["role"] in ("follower", "leader") and \
            members[self.target]["applied"] >= max(m["applied"] for m in members.values()) - NEAR

    def passed(self, rig):
        try:
            status = json.loads(run("curl", "-s", "--noproxy", "*", f"http://{rig.net.hosts[self.target]}:{HTTP}/status"))
            return status["counters"]["scrub_passes"] > 0
        except (Failed, ValueError):
            return False

    def lines(self):
        with self.node.log.open("rb") as f:
            f.seek(self.log_begins)
            return f.read().decode(errors="replace").splitlines()

    def word_of_end(self, lines, took_part):
        said = [line for line in lines if line.startswith(SENTENCE)]
        if self.node.process.returncode not in (1, os.EX_CONFIG) or not said:
            self.said = f"exit {self.node.process.returncode}: {lines[-1]}"
            return CRASHED
        self.said = said[-1]
        is_named = (self.FILE or self.hit.piece.path.name) in self.said
        return "unnamed" if not is_named else "ended" if took_part else "refused"

    # ---- afterwards ----

    def go_on(self, rig, took_part):
        is_well = self.node.is_alive() and self.found not in BAD
        if self.found == STUCK or (not is_well if took_part else self.wants_new):
            rig.replace(self.target)
        elif not took_part:
            shutil.rmtree(self.data)
            self.whole.rename(self.data)
        shutil.rmtree(self.whole, ignore_errors=True)
        self.node.wanted = True
        self.node.start()


class Records(Damage):
    """Of the log."""
    NAME = "damage-log"

    def live(self, data):
        self.records = log.read(data / "raft")
        self.stored = log.Log(self.records)
        check(self.stored.is_whole, f"{self.target} was killed with a log that no start would take: {self.stored.live[-1]}")
        return self.stored.pieces()

    def left(self, hit):
        """The log as a start finds it then."""
        def is_lost(r):
            end = float("inf") if hit.bit is None else hit.byte
            return r.path == hit.piece.path and r.at <= end and hit.byte < r.at + r.size
        return log.Log([r for r in self.records if not is_lost(r)])

    def matters(self, hit):
        left = self.left(hit)
        return not left.is_whole or left.end != self.stored.end

    def excuse(self, rig):
        state = State(self.whole / "state/db/data.mdb")
        state.tables()  # it meets the number on the way
        left = self.left(self.hit)
        return "torn" if left.is_whole and left.end >= state.appended else None


class Votes(Damage):
    """Of the term and the vote."""
    NAME = "damage-vote"

    def live(self, data):
        return log.term_vote(data / "raft")

    def matters(self, hit):
        return hit.bit is not None or hit.byte < log.TERM_VOTE_SIZE


class Identity(Damage):
    """Of the file that says whose data these are."""
    NAME = "damage-identity"

    def live(self, data):
        path = data / "state/identity"
        return [piece.Piece(path, 0, path.stat().st_size, "the identity")]


class Tables(Damage):
    """Of a page of the state."""
    NAME = "damage-state"
    FILE = "state/db"

    def live(self, data):
        return State(data / "state/db/data.mdb").tables()

    def matters(self, hit):
        is_bit_of_key = hit.piece.what == BRANCH_KEY and hit.bit is not None
        return not is_bit_of_key or not State(hit.piece.path).still_parts(hit.piece.at, hit.byte, hit.bit)


class Root(Tables):
    """Of LMDB's root page that counts."""
    NAME = "damage-root"

    def draw(self, rng):
        super().draw(rng)
        self.is_cut = False  # there is nothing before it; behind it is what damage-state cuts

    def live(self, data):
        return State(data / "state/db/data.mdb").roots()

    def excuse(self, rig):
        whole = State(self.whole / "state/db/data.mdb")
        now = whole.newest_root((self.data / "state/db/data.mdb").read_bytes())
        return "older" if now and now.page != whole.root.page else None


class Running(Tables):
    """Of a value of the state, below the page cache of a node that goes on: memory has the right bytes, and only who
    reads past the cache can see it. Of the jobs that stay (keep.py) alone: their pages are not written anew before a
    pass ends."""
    NAME = "damage-running"
    DISKS = ("full",)

    def harm(self, rig):
        self.node, disk = rig.nodes[self.target], rig.disks[self.target]
        self.at_ns = time.monotonic_ns()
        self.log_begins = self.node.log.stat().st_size
        self.data = self.whole = disk.data
        pieces = until(f"a state of {self.target} of one moment", 60, lambda: self.live(self.data))
        found, byte = piece.draw(pieces, self.rng)
        self.hit = Hit(found, byte, self.rng.randrange(8))
        before = found.path.read_bytes()[byte]
        self.node.wanted = False  # it is to end
        self.flip(rig)
        check(found.path.read_bytes()[byte] == before, "the page cache has the changed byte: this shows nothing")

    def flip(self, rig):
        rig.disks[self.target].flip_below(self.hit.piece.path, self.hit.byte, self.hit.bit)

    def live(self, data):
        state = State(data / "state/db/data.mdb")
        if not state.is_of_one_moment():  # before the walk, which can take longer than two commits
            return None
        return [p for p in state.tables() if p.what == BIG_VALUE and KEPT in state.data[p.at:p.at + p.length]]

    def mend(self, rig):
        came = self.wait(rig, PASS_S, lambda: False)
        self.found = MISSED if came is None else self.word_of_end(self.lines(), True)
        rig.expected.add(self.said)
        if self.found in BAD or self.wants_new:
            rig.replace(self.target)
        else:
            self.flip(rig)
        self.node.wanted = True
        self.node.start()


class FreeList(Tables):
    """Of LMDB's list of free pages."""
    NAME = "damage-free"

    def live(self, data):
        return State(data / "state/db/data.mdb").free_list()


STOPPED = [Records, Tables, Identity, Root, Votes, FreeList]
FAULTS = [*STOPPED, Running]
