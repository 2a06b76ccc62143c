"""A disk with a volatile write cache, which qemu reaches over NBD.

Killing qemu is no power cut, because the host keeps every write that the guest has submitted. This disk keeps a write
for certain only after a flush. Of the later ones it keeps a random part, by whole writes or by sectors.
"""

import contextlib
import dataclasses
import os
import socket
import struct
import subprocess
import threading
import time

from cbtest.testing import check

SECTOR = 512
# ext4's superblock has one checksum for two sectors. The kernel does not mount a torn one, so no program gets to run.
WITHIN_SUPERBLOCK = 1536
# Linux 6.1 also refuses a torn commit block of ext4's journal. Later kernels go by its first sector, so to a program
# the block is either written or not. This is its magic number and its type.
JOURNAL_COMMIT = struct.pack(">II", 0xC03B3998, 2)
FLUSH_S = 0.005  # a reply that does not wait for its flush has this long to reach its client
# The numbers of the NBD protocol.
REQUEST, REPLY, REPLY_MAGIC = struct.Struct(">IHHQQI"), struct.Struct(">IIQ"), 0x67446698
READ, WRITE, DISCONNECT, FLUSH = range(4)
HAS_FLAGS_AND_FLUSH = 0b101


@dataclasses.dataclass
class Moment:
    """The last instant before a flush completes. The most writes are at risk then."""
    time: float
    writes: list     # (offset, bytes) since the previous moment
    is_kept: bool    # whether the disk then made them durable


def copy(source, target):
    subprocess.run(["cp", "--sparse=always", source, target], check=True)


def apply(path, writes):
    with open(path, "r+b", buffering=0) as image:
        for offset, data in writes:
            os.pwrite(image.fileno(), data, offset)


def sectors(offset, data):
    if data.startswith(JOURNAL_COMMIT):
        return [(offset, data)]
    starts = [at for at in range(0, len(data), SECTOR) if at == 0 or offset + at != WITHIN_SUPERBLOCK]
    return [(offset + at, data[at:end]) for at, end in zip(starts, [*starts[1:], len(data)])]


def survivors(writes, rng):
    """Returns what is left of unflushed writes after a power cut."""
    share = rng.choice((0, 0.2, 0.5, 0.9))
    if rng.random() < 0.5:
        writes = (sector for write in writes for sector in sectors(*write))
    return [write for write in writes if rng.random() < share]


class Disk:
    """`path` is an image, which this changes. `drive` is for qemu.

    With `ignores_flushes` set, the disk confirms flushes without doing them, and a power cut empties its whole cache.
    """

    def __init__(self, path, rng):
        self.path, self.rng, self.ignores_flushes = path, rng, False
        self.readable = path.with_suffix(".readable")  # `path` with the cached writes
        copy(path, self.readable)
        self.cached, self.recent, self.moments = [], [], None
        self.lock, self.is_connected = threading.Lock(), threading.Lock()
        self.is_failing, self.has_failed = False, threading.Event()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.drive = f"file=nbd://127.0.0.1:{self.listener.getsockname()[1]},cache=writeback"
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self):
        while True:
            connection = self.listener.accept()[0]
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with self.is_connected, connection, self.readable.open("r+b", buffering=0) as image:
                with contextlib.suppress(ConnectionError, EOFError):
                    self._serve(connection, image.fileno())

    def _serve(self, connection, image):
        stream = connection.makefile("rb")

        def receive(size):
            if len(data := stream.read(size)) < size:
                raise EOFError
            return data

        # Without handshake flags, the client's only option is the name of the export.
        connection.sendall(b"NBDMAGICIHAVEOPT\0\0")
        receive(int.from_bytes(receive(20)[16:], "big"))
        connection.sendall(struct.pack(">QH124x", os.fstat(image).st_size, HAS_FLAGS_AND_FLUSH))
        while True:
            _, _, command, handle, offset, size = REQUEST.unpack(receive(REQUEST.size))
            reply = REPLY.pack(REPLY_MAGIC, 0, handle)
            if command == READ:
                reply += os.pread(image, size, offset)
            elif command == WRITE:
                os.pwrite(image, data := receive(size), offset)
                with self.lock:
                    self.recent.append((offset, data))
            elif command == FLUSH:
                time.sleep(FLUSH_S)
                if self.is_failing and self.recent:
                    self.has_failed.set()
                    stream.read()  # until qemu ends
                    return
                self._flush()
            else:
                check(command == DISCONNECT, f"unknown NBD command {command}")
                return
            connection.sendall(reply)

    def _flush(self):
        with self.lock:
            if self.moments is not None and self.recent:
                self.moments.append(Moment(time.monotonic(), self.recent, not self.ignores_flushes))
            self.cached, self.recent = self.cached + self.recent, []
            if not self.ignores_flushes:
                apply(self.path, self.cached)
                self.cached = []

    def fail_in_a_flush(self, seconds):
        """Waits for the next flush, and never completes it. A cut at a random time rarely meets unflushed writes."""
        self.has_failed.clear()
        self.is_failing = True
        check(self.has_failed.wait(seconds), "the guest does not flush")
        self.is_failing = False

    def lose_power(self):
        """Call it after qemu has ended. Returns the number of writes that were not durable."""
        with self.is_connected, self.path.open("rb", buffering=0) as image:
            at_risk, self.cached, self.recent = self.cached + self.recent, [], []
            apply(self.path, [] if self.ignores_flushes else survivors(at_risk, self.rng))
            apply(self.readable, ((at, os.pread(image.fileno(), len(data), at)) for at, data in at_risk))
        return len(at_risk)

    @contextlib.contextmanager
    def record(self, path):
        """Yields a Recording of the writes during the block. It starts from a copy of the disk at `path`."""
        recording = Recording(path, self.rng)
        with self.lock:
            copy(self.path, path)
            self.moments = recording.moments
        yield recording
        with self.lock:
            self.moments.append(Moment(time.monotonic(), list(self.recent), not self.ignores_flushes))
            self.moments = None


class Recording:
    """Its last moment is its end, when everything that was reported as finished must be durable."""

    def __init__(self, path, rng):
        self.path, self.rng, self.moments = path, rng, []

    def _spread(self, items, count):
        """Returns one item from each of `count` equal parts."""
        if len(items) <= count:
            return set(items)
        return {items[self.rng.randrange(len(items) * i // count, len(items) * (i + 1) // count)] for i in range(count)}

    def crash_states(self, most, name=None):
        """Yields (time, image) for up to `most` moments, and for the last one. Works once.

        Half of them are where the file system writes a directory entry with this name, as in a rename.
        """
        count = len(self.moments)
        with_name = {i for i, m in enumerate(self.moments) if name and any(name in data for _, data in m.writes)}
        # A journal takes two flushes to commit.
        chosen = self._spread([i for i in range(count) if {i - 2, i - 1, i} & with_name], most // 2)
        chosen |= self._spread([i for i in range(count - 1) if i not in chosen], most - len(chosen))
        for i, moment in enumerate(self.moments):
            if i in chosen or i == count - 1:
                copy(self.path, image := self.path.with_suffix(f".{i}"))
                apply(image, survivors(moment.writes, self.rng) if moment.is_kept else [])
                yield moment.time, image
            apply(self.path, moment.writes if moment.is_kept else [])
        self.path.unlink()
