#!/usr/bin/env python3
"""The readers of rig/stored call live what a node would use and nothing else; the judges of damage and of two full
disks refuse what must not be."""

import pathlib
import random
import struct
import tempfile
import types
import unittest

from rig import damage, room
from rig.faults.damage import Hit, Records
from rig.stored import log, piece
from rig.stored.state import BRANCH, LEAF, MAGIC, META, NONE, OVERFLOW, State

PAGE = 4096
MIB = 1 << 20


def record(seq, first, sizes=(8,), after=None, durable=0, base=None, keep=0):
    """As the log has them; the checksum is left out."""
    stored = b"" if base is None else struct.pack("<3Q", base, 1, keep) + b"members."
    heads = b"".join(struct.pack("<QII", 1, size, 1) for size in sizes)
    rest = stored + heads + b"e" * sum(sizes)
    head = struct.pack("<4s4s5Q4IQ", b"cool", b"log3", 0, seq, seq - 1 if after is None else after, durable, first,
                       72 + len(rest), len(sizes), len(stored), 0, 1)
    return head + rest + bytes(-len(head + rest) % PAGE)


def live_bytes(pieces):
    return sorted(at for p in pieces for at in range(p.at, p.at + p.length))


class Folder(unittest.TestCase):
    def setUp(self):
        self.keep = tempfile.TemporaryDirectory()
        self.dir = pathlib.Path(self.keep.name)

    def tearDown(self):
        self.keep.cleanup()

    def write(self, name, data):
        (self.dir / name).write_bytes(data)
        return self.dir / name


class Log(Folder):
    """Three files: the first one was to be removed, the last one is written to."""

    def setUp(self):
        super().setUp()
        self.dir /= "raft"
        self.dir.mkdir()
        old = [record(7, 1, base=0), record(8, 2)]
        full = [record(9, 3, (8, 5000), base=3, keep=3), record(10, 5, durable=8), record(11, 6, durable=9)]
        last = [record(12, 7, base=3, keep=3, durable=9), record(13, 8, durable=11)]
        self.write(f"{7:016}-{8:016}", b"".join(old))
        self.full = self.write(f"{9:016}-{11:016}", b"".join(full))
        self.last = self.write("open-9", b"".join([*last, bytes(PAGE), record(5, 1, durable=4), bytes(PAGE)]))
        self.write("open-10", bytes(2 * PAGE) + record(4, 1))
        self.write("term-vote", bytes(PAGE))
        self.fault = Records(random.Random(1), seconds=1)
        self.fault.target = "n1"
        self.pieces = self.fault.live(self.dir.parent)

    def left(self, path, byte, bit=1):
        """(does it matter, is it found, the last record)"""
        hit = Hit(piece.Piece(path, byte, 1, "x"), byte, bit)
        left = self.fault.left(hit)
        return self.fault.matters(hit), not left.is_whole, left.end

    def test_the_records_that_count_without_the_zeros_behind_them(self):
        last = live_bytes(p for p in self.pieces if p.path.name == "open-9")
        self.assertEqual(last, [*range(72 + 32 + 16 + 8), *range(PAGE, PAGE + 72 + 16 + 8)])
        self.assertEqual(len(live_bytes(p for p in self.pieces if p.path.name == self.full.name)),
                         3 * 72 + 32 + 4 * 16 + 5024)
        self.assertEqual({p.what for p in self.pieces},
                         {"a record's head", "what lies before the log", "the heads of entries", "entries"})

    def test_what_a_start_has_to_find(self):
        old = self.dir / f"{7:016}-{8:016}"
        self.assertEqual(self.left(old, 5), (False, False, 13))
        self.assertEqual(self.left(old, PAGE), (True, True, 7))
        self.assertEqual(self.left(self.full, 5)[:2], (True, True))
        self.assertEqual(self.left(self.full, 2 * PAGE)[:2], (True, True))

    def test_what_a_crash_leaves_too(self):
        self.assertEqual(self.left(self.last, PAGE), (True, False, 12))
        self.assertEqual(self.left(self.last, PAGE, None), (True, False, 12))
        self.assertEqual(self.left(self.last, 8), (True, False, 11))
        self.assertEqual(self.left(self.full, 3 * PAGE), (True, True, 10))

    def test_term_and_vote(self):
        self.assertEqual(live_bytes(log.term_vote(self.dir)), list(range(PAGE)))


def page(number, kind, *nodes):
    """A page of a tree."""
    data = bytearray(PAGE)
    upper, places = PAGE, []
    for node in nodes:
        upper -= len(node) + len(node) % 2
        data[upper:upper + len(node)] = node
        places.append(upper)
    struct.pack_into("<QHHHH", data, 0, number, 0, kind, 16 + 2 * len(nodes), upper)
    struct.pack_into(f"<{len(places)}H", data, 16, *places)
    return bytes(data)


def leaf_node(key, value, flags=0, size=None):
    size = len(value) if size is None else size
    return struct.pack("<HHHH", size & 0xffff, size >> 16, flags, len(key)) + key + value


def branch_node(key, number):
    return struct.pack("<IHH", number, 0, len(key)) + key


def table(root):
    return struct.pack("<IHHQQQQQ", 0, 0, 1, 0, 1, 0, 1, root)


def root_page(number, txn, main):
    data = bytearray(PAGE)
    struct.pack_into("<QHH", data, 0, number, 0, META)
    struct.pack_into("<IIQQ", data, 16, MAGIC, 1, 0, MIB)
    data[40:88] = struct.pack("<IHHQQQQQ", PAGE, 8, 0, 0, 0, 0, 0, NONE)
    data[88:136] = table(main)
    struct.pack_into("<QQ", data, 136, 9, txn)
    return bytes(data)


class Database(Folder):
    def setUp(self):
        super().setUp()
        meta = leaf_node(b"meta", struct.pack("<I10QQ", 1, *range(100, 110), 0))
        big = leaf_node(b"big", struct.pack("<Q", 7), flags=1, size=5000)
        pages = [root_page(0, 4, NONE), root_page(1, 5, 2),
                 page(2, LEAF, leaf_node(b"node", table(3), flags=2), leaf_node(b"records", table(4), flags=2)),
                 page(3, LEAF, meta),
                 page(4, BRANCH, branch_node(b"xx", 5), branch_node(b"b", 6)),
                 page(5, LEAF, leaf_node(b"a", b"value")), page(6, LEAF, big),
                 struct.pack("<QHHI", 7, 0, OVERFLOW, 2) + b"v" * 5000 + bytes(2 * PAGE - 5016),
                 page(9, LEAF, leaf_node(b"freed", b"value"))]
        self.state = State(self.write("data.mdb", b"".join(pages)))
        self.live = live_bytes(self.state.tables())

    def test_what_the_tables_lead_to(self):
        self.assertEqual(self.state.root.txn, 5)
        self.assertEqual({at // PAGE for at in self.live}, set(range(2, 9)))
        self.assertEqual(len(self.live), len(set(self.live)))
        self.assertEqual([at for at in self.live if at >= 7 * PAGE][-1], 7 * PAGE + 16 + 5000 - 1)
        self.assertEqual(self.state.appended, 106)

    def test_what_nobody_reads(self):
        head = 5 * PAGE
        self.assertNotIn(head + 8, self.live)    # pad
        self.assertNotIn(head + 18, self.live)   # the room between
        self.assertNotIn(4 * PAGE + PAGE - 1, self.live)  # the first key of a branch
        self.assertEqual({p.path for p in self.state.free_list()}, set())

    def test_a_key_of_a_branch_that_still_parts(self):
        at = next(p.at for p in self.state.tables() if p.what == "a branch's key")  # b, after a and before big
        self.assertFalse(self.state.still_parts(at, at, 0))  # c
        self.assertFalse(self.state.still_parts(at, at, 1))  # `
        data = bytearray(self.state.data)
        data[data.index(b"big")] = ord("r")
        self.state.data = bytes(data)
        self.assertTrue(self.state.still_parts(at, at, 0))  # c, after a and before rig

    def test_the_root_that_counts(self):
        self.assertEqual({p.at // PAGE for p in self.state.roots()}, {1})
        data = bytearray(self.state.data)
        data[PAGE + 144] = 1  # its transaction
        self.assertEqual(self.state.newest_root(data).page, 0)
        data[PAGE + 10] = 0
        self.assertIsNone(self.state.newest_root(data))

    def test_of_one_moment(self):
        self.assertTrue(self.state.is_of_one_moment())
        self.write("data.mdb", root_page(0, 8, 2) + self.state.data[PAGE:])
        self.assertFalse(self.state.is_of_one_moment())


class Changes(Folder):
    def test_one_bit_and_an_end(self):
        path = self.write("file", bytes(100))
        place = piece.Piece(path, 10, 50, "x")
        Hit(place, 20, 3).make()
        self.assertEqual(path.read_bytes(), bytes(20) + b"\x08" + bytes(79))
        Hit(place, 20, 3).make()
        Hit(place, 30, None).make()
        self.assertEqual(path.read_bytes(), bytes(30))

    def test_each_byte_may_be_drawn(self):
        path = pathlib.Path("x")
        pieces = [piece.Piece(path, 0, 2, "a"), piece.Piece(path, 5, 1, "b"), piece.Piece(path, 8, 2, "a")]
        rng = random.Random(1)
        for draw in (piece.draw, piece.draw_byte):
            self.assertEqual({draw(pieces, rng)[1] for _ in range(200)}, {0, 1, 5, 8, 9})


class Judges(Folder):
    def fault(self, found):
        fault = Records(random.Random(1), seconds=1)
        fault.found, fault.target, fault.hit = found, "n1", Hit(piece.Piece(pathlib.Path("x"), 0, 9, "entries"), 4, 1)
        return fault

    def test_what_was_found(self):
        faults = [self.fault(word) for word in ("refused", "refused", "torn")]
        self.assertEqual(damage.counts(faults), {"damage-log": {"refused": 2, "torn": 1}})
        self.assertEqual(damage.problems(faults), [])

    def test_what_was_not(self):
        for word in ("MISSED", "STUCK", "CRASHED", None):
            self.assertEqual(len(damage.problems([self.fault(word)])), 1)

    def end(self, status, *lines):
        fault = self.fault(None)
        fault.node = types.SimpleNamespace(process=types.SimpleNamespace(returncode=status))
        return fault.word_of_end(["node.listens", *lines], False)

    def test_its_last_words(self):
        self.assertEqual(self.end(1, "fatal: file x is damaged"), "refused")
        self.assertEqual(self.end(1, "fatal: the log is damaged"), "unnamed")
        self.assertEqual(self.end(1), "CRASHED")
        self.assertEqual(self.end(-11), "CRASHED")
        self.assertEqual(self.end(-6, "fatal: file x is damaged"), "CRASHED")

    def room(self, *lines):
        lines = ["coolbeans-history 1", "10 20 1 put ok id=1", *lines]
        self.write("history", "".join(f"{line}\n" for line in lines).encode())
        fault = types.SimpleNamespace(made_ns=100, undone_ns=200)
        return room.judge(types.SimpleNamespace(dir=self.dir), [fault])[0]

    def test_two_full_disks(self):
        refused, deleted, again = "110 120 1 put no-room", "130 140 1 delete ok id=1", "210 220 1 put ok id=2"
        self.assertEqual(self.room(refused, deleted, again), [])
        for lines in ((deleted, again), (refused, again), (refused, deleted),
                      (refused, deleted, again.replace("220", str(20 * 10**9)))):
            self.assertEqual(len(self.room(*lines)), 1, lines)


if __name__ == "__main__":
    unittest.main()
