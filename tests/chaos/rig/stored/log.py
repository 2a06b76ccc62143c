"""The raft log on disk (log_record.h, log_vote.h), little-endian, and what a start makes of it.

    open-N, FIRST-LAST   records of whole blocks; behind the last one zeros, or what an earlier use has left
    term-vote            one block: 40 bytes, then zeros

What is live:

- each record that the log goes through, without the zeros that fill up its last block. One without which a start still
  finds the same log is not: its file was to be removed (Log.ends_like);
- of term and vote all, but not the zeros at the end of the file where it is cut.
"""

import re
from typing import NamedTuple

from rig.stored.piece import Piece, u32, u64

NAME = re.compile(r"open-\d+|\d{16}-\d{16}")
MAGIC = b"coollog3"
BLOCK, HEAD, BASE_HEAD, ENTRY_HEAD = 4096, 72, 24, 16
TERM_VOTE, TERM_VOTE_SIZE = "term-vote", 40


class Record(NamedTuple):
    path: object
    at: int
    size: int       # without the zeros
    seq: int
    after: int
    durable: int
    first: int      # entries from here on are replaced
    count: int
    base_size: int  # 0: it has none
    base: int       # the entry before the log
    keep: int       # the first entry that counts

    def pieces(self):
        base = HEAD + (self.base_size + 7) // 8 * 8
        entries = base + self.count * ENTRY_HEAD
        bounds = [(0, "a record's head"), (HEAD, "what lies before the log"), (base, "the heads of entries"),
                  (entries, "entries"), (self.size, None)]
        for (begin, what), (end, _) in zip(bounds, bounds[1:]):
            if begin < end:
                yield Piece(self.path, self.at + begin, end - begin, what)


def records(path):
    """All, whether they count or not. Whole ones: the node was killed, and a write that had begun goes on."""
    data, at = path.read_bytes(), 0
    while at + BLOCK <= len(data):
        size = u32(data, at + 48) if data.startswith(MAGIC, at) else 0
        if size >= HEAD:
            base_size = u32(data, at + 56)
            base, keep = (u64(data, at + HEAD), u64(data, at + HEAD + 16)) if base_size else (0, 0)
            yield Record(path, at, size, *(u64(data, at + i) for i in (16, 24, 32, 40)), u32(data, at + 52),
                         base_size, base, keep)
        at += max(1, -(-size // BLOCK)) * BLOCK


def read(raft):
    return [r for path in sorted(raft.iterdir()) if NAME.fullmatch(path.name) for r in records(path)]


def in_a_row(found):
    """[[Record]] of the files, from their beginning on, in the order of the log."""
    rows = {}
    for r in found:
        row = rows.setdefault(r.path, [])
        follows = r.at == row[-1].at + -(-row[-1].size // BLOCK) * BLOCK and r.seq == row[-1].seq + 1 if row else False
        if follows or (r.at == 0 and r.base_size):
            row.append(r)
    return sorted((row for row in rows.values() if row), key=lambda row: row[0].seq)


class Log:
    """As a start finds it in these records."""

    def __init__(self, found):
        self.live = []
        for row in in_a_row(found):
            if not self.live or row[0].after <= self.live[-1].seq:
                self.live += row
        self.end = self.live[-1].seq if self.live else 0
        self.is_whole = self.end >= max((r.durable for r in found), default=0) and self.has_all_entries()

    def has_all_entries(self):
        first = behind = base = 0
        for r in self.live:
            if r.base_size:
                base = r.base
                first = max(first, min(r.keep, behind))
            if first == behind or r.first < first:
                first = r.first
            elif r.first > behind:
                return False
            behind = r.first + r.count
        return first <= base + 1

    def pieces(self):
        return [piece for r in self.live for piece in r.pieces()]


def term_vote(raft):
    path = raft / TERM_VOTE
    return [Piece(path, 0, TERM_VOTE_SIZE, "term and vote"),
            Piece(path, TERM_VOTE_SIZE, BLOCK - TERM_VOTE_SIZE, "the zeros behind them")]
