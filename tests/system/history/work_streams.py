#!/usr/bin/env python3
"""`coolbeans work` runs with each kind of standard output and standard error, which fails at the start or later.

It keeps no job for an error that cannot end, and deletes none whose output a file, pipe or socket did not get."""

import contextlib
import errno
import fcntl
import itertools
import os
import pty
import select
import socket
import subprocess
import tty
from typing import Callable, NamedTuple

from cbtest import testing
from cbtest.testing import check, equal, say, until
from work import cluster, count
from work_output import deleted, redirected

BODY = b"x" * 4999 + b"\n"  # more than a page, so that a full disk cannot take all of it


class Stream(NamedTuple):
    fd: int | None  # None: closed
    read: Callable | None = None  # returns the bytes that have arrived since the last call
    fail: Callable | None = None  # None: it never works
    repair: Callable | None = None


def reader(fd):
    return lambda: os.read(fd, 65536) if select.select([fd], [], [], 0)[0] else b""


def connected(stack, ours, theirs):
    """The stream fails when our end is closed."""
    ours, theirs = (stack.enter_context(open(fd, "rb", buffering=0)) for fd in (ours, theirs))
    return Stream(theirs.fileno(), reader(ours.fileno()), ours.close)


def pipe(stack, _):
    return connected(stack, *os.pipe())


def terminal(stack, _):
    ours, theirs = pty.openpty()
    tty.setraw(theirs)
    return connected(stack, ours, theirs)


def stream_socket(stack, _):
    return connected(stack, *(end.detach() for end in socket.socketpair()))


def datagram_socket(stack, _):
    return connected(stack, *(end.detach() for end in socket.socketpair(type=socket.SOCK_DGRAM)))


def file(stack, _):
    """A seal makes each write fail, as on a faulty disk."""
    fd = os.memfd_create("output", os.MFD_ALLOW_SEALING | os.MFD_CLOEXEC)
    stack.callback(os.close, fd)
    copy = stack.enter_context(open(f"/proc/self/fd/{fd}", "rb"))
    return Stream(fd, copy.read, lambda: fcntl.fcntl(fd, fcntl.F_ADD_SEALS, fcntl.F_SEAL_WRITE))


def full_disk(stack, folder):
    """Returns None if this user may not mount a file system. The mount exists only in the namespace of `holder`."""
    script = 'mount -t tmpfs -o size=256k none "$0" && echo && exec cat'
    holder = stack.enter_context(subprocess.Popen(["unshare", "-rm", "sh", "-c", script, folder],
                                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE))
    if not holder.stdout.readline():
        return None
    output, copy, filler = (stack.enter_context(open(f"/proc/{holder.pid}/root{folder}/{name}", mode, buffering=0))
                            for name, mode in [("output", "wb"), ("output", "rb"), ("filler", "wb")])

    def fill():
        try:
            while True:
                filler.write(BODY)
        except OSError as error:
            equal(error.errno, errno.ENOSPC, "the error")

    return Stream(output.fileno(), copy.read, fill, lambda: filler.truncate(0))


def closed(*_):
    return Stream(None)


def read_only(stack, folder):
    (folder / "input").touch()
    return Stream(stack.enter_context(open(folder / "input", "rb")).fileno())


def expect_body(stream):
    received = bytearray()
    until("the output", 30, lambda: received.extend(stream.read()) or len(received) >= len(BODY))
    equal(received, BODY, "the output")


def continues(c, client, _):
    _, bad, _ = map(client.put, [BODY, b"bad", BODY])  # a bad job makes `work` log a message of its own
    until("the end of all jobs", 30, lambda: count(client, "ready") + count(client, "reserved") == 0)
    equal(count(client, "buried"), 1, "buried jobs")
    client.delete(bad)
    c.stop("work")


def exits(c, client, _):
    job, other = client.put(BODY), client.put(BODY)
    equal(c.process["work"].wait(30), 1, "the exit status")
    equal((client.stats_job(job)["state"], client.stats_job(job)["releases"]), ("ready", 1), "the job")
    equal(client.stats_job(other)["reserves"], 0, "the reserves of the next job")
    client.delete(job)
    client.delete(other)


def waits(c, client, stream):
    before, n_logged = deleted(client), len(c.lines("work", os.strerror(errno.ENOSPC)))
    job = client.put(BODY)
    until("the error", 30, lambda: len(c.lines("work", os.strerror(errno.ENOSPC))) > n_logged)
    equal(client.stats_job(job)["state"], "reserved", "the job's state")
    stream.repair()
    until("a deleted job", 30, lambda: deleted(client) > before)
    expect_body(stream)
    c.stop("work")


# The reaction of `work` if its standard output fails.
KINDS = {file: exits, full_disk: waits, pipe: exits, terminal: continues, stream_socket: exits, datagram_socket: exits,
         closed: continues, read_only: continues}


def run_all_kinds(options, name, number, reactions):
    with cluster(options, name) as (c, client):
        (c.dir / "disk").mkdir()
        for (kind, reaction), is_later in itertools.product(reactions.items(), [False, True]):
            with contextlib.ExitStack() as stack:
                stream = kind(stack, c.dir / "disk")
                if stream is None or (is_later and stream.fail is None):
                    continue
                say(f"{kind.__name__} fails {'later' if is_later else 'at the start'}")
                if stream.fail and not is_later:
                    stream.fail()
                c.prefix["work"] = redirected(f"{number}>&-") if stream.fd is None else ()
                process = c.spawn("work", "coolbeans", "work", "t", c.via_proxy, "--tries", 2, "--", "sh", "-c",
                                  f"grep x >&{number}", env=c.tool.env, **{name: stream.fd})
                if is_later:
                    before = deleted(client)
                    client.put(BODY)
                    until("a deleted job", 30, lambda: deleted(client) > before)
                    expect_body(stream)
                    check(process.poll() is None, "it has exited")
                    stream.fail()
                reaction(c, client, stream)


def each_kind_of_standard_output(options):
    run_all_kinds(options, "stdout", 1, KINDS)


def no_kind_of_standard_error_affects_a_job(options):
    run_all_kinds(options, "stderr", 2, dict.fromkeys(KINDS, continues))


if __name__ == "__main__":
    testing.main([each_kind_of_standard_output, no_kind_of_standard_error_affects_a_job])
