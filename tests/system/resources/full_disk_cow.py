#!/usr/bin/env python3
"""The state of one node lies on a file system that copies on write, btrfs or an xfs whose files share their blocks with a copy, and
this gets full to the last block while jobs come and go: the node lives, says what it waits for, and has all again soon after there
is room. Where such file systems cannot be made, the test is skipped."""

import contextlib
import errno
import os
import pathlib
import shutil
import subprocess
import tempfile
import time

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say, until

DISK_MIB = 320  # xfs has no smaller ones
FULL_S = 8


def fill(path):
    """To the last block, as a user's files do it."""
    block = os.urandom(1 << 20)
    with path.open("wb", buffering=0) as f:
        while block:
            try:
                f.write(block)
                os.fsync(f.fileno())
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise
                block = block[:len(block) // 2] if len(block) > 4096 else b""


@contextlib.contextmanager
def file_system(options, kind):
    """Where it is mounted."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix=f"{kind}-", dir=options.work))
    image, base = directory / "image", directory / "mounted"
    base.mkdir()
    with image.open("wb") as f:
        f.truncate(DISK_MIB << 20)
    subprocess.run([f"mkfs.{kind}", "-q", image], check=True, stdout=subprocess.DEVNULL)
    subprocess.run(["mount", "-o", "loop", image, base], check=True)
    try:
        yield base
    finally:
        subprocess.run(["umount", "-l", base], check=False)
        shutil.rmtree(directory, ignore_errors=True)


def is_stored(rig, node):
    status = rig.http_status(node)
    return status["role"] != "none" and status["durable"] == status["applied"]


def must_live(options, kind, share):
    with file_system(options, kind) as base:
        rig = Cluster(options, kind, disks=True, proxy_args=("-z", 1 << 20))
        node = rig.names[2]
        rig.disks[node].data.mkdir()
        (base / "state").mkdir(mode=0o700)
        (rig.disks[node].data / "state").symlink_to(base / "state")
        with rig:
            c = rig.client()
            for i in range(50):
                c.put(b"%d" % i)
            rig.wait_caught_up(node)
            until("all is stored", 10, lambda: is_stored(rig, node))
            if share:
                subprocess.run(["cp", "-a", "--reflink=auto", base / "state", base / "copy"], check=True)
            fill(base / "filler")
            end, count = time.monotonic() + FULL_S, 0
            while time.monotonic() < end and rig.is_alive(node):
                c.delete(c.put(os.urandom(200)))
                count += 1
                time.sleep(0.01)
            check(rig.is_alive(node), f"a full {kind} ended the node: {rig.process[node].returncode}, {rig.log(node)[-300:]}")
            say(f"{count} jobs while it was full; {rig.http_status(node)['waits']}")
            check("to store its state" in (rig.http_status(node)["waits"] or ""), "it does not say what it waits for")
            (base / "filler").unlink()
            until("all is stored again", 10, lambda: is_stored(rig, node))
            rig.kill(node)
            rig.start(node)
            rig.wait_caught_up(node)
            until("its health", 10, lambda: rig.get(node, "/healthz")[0] == 200)
            equal(len([c.delete(c.reserve(0)[0]) for _ in range(50)]), 50, "jobs")


def btrfs(options):
    must_live(options, "btrfs", share=False)


def reflinked_xfs(options):
    must_live(options, "xfs", share=True)


if __name__ == "__main__":
    testing.need("mkfs.btrfs", "mkfs.xfs")
    testing.isolate()
    testing.main([btrfs, reflinked_xfs])
