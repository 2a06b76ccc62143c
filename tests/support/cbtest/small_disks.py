"""Small loop-mounted ext4 file systems, for Cluster(disks=True). The script must call testing.isolate() first."""

import errno
import os
import subprocess

from cbtest.testing import check

DISK_MIB = 192
RESERVE_MIB = 32
BLOCK = 4096


def flip_below(image, path, offset, bit=2):
    """Changes a bit of that byte of the file in the image of its disk alone: whoever reads it from the page cache sees
    nothing."""
    extents = subprocess.run(["filefrag", "-e", f"-b{BLOCK}", path], capture_output=True, text=True, check=True).stdout
    block = offset // BLOCK
    for line in extents.splitlines():
        words = line.replace("..", " ").replace(":", " ").split()
        if len(words) >= 5 and all(w.isdigit() for w in words[:5]) and int(words[1]) <= block <= int(words[2]):
            at = (int(words[3]) + block - int(words[1])) * BLOCK + offset % BLOCK
            with image.open("r+b") as f:
                f.seek(at)
                byte = f.read(1)[0]
                f.seek(at)
                f.write(bytes([byte ^ 1 << bit]))
            return
    check(False, f"{path} has no block {block}: {extents}")


class Disk:
    def __init__(self, directory, name, mib=DISK_MIB):
        self.base = directory / name
        self.data = self.base / "data"
        self.image = directory / f"{name}.img"
        self.base.mkdir()
        with self.image.open("wb") as f:
            f.truncate(mib << 20)
        subprocess.run(["mkfs.ext4", "-q", "-m", "0", self.image], check=True)
        subprocess.run(["mount", "-o", "loop", self.image, self.base], check=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        subprocess.run(["umount", "-l", self.base], check=False)

    def fill(self, leave_bytes=0):
        """What can be had is known once it is taken: a file system keeps some for itself."""
        with (self.base / "filler").open("wb") as f:
            end, piece = 0, DISK_MIB << 20
            while piece >= BLOCK:
                try:
                    os.posix_fallocate(f.fileno(), end, piece)
                    end += piece
                except OSError as error:
                    if error.errno != errno.ENOSPC:
                        raise
                    piece //= 2
            f.truncate(max(0, end - leave_bytes))

    def empty(self):
        (self.base / "filler").unlink(missing_ok=True)

    def flip_below(self, path, offset, bit=2):
        flip_below(self.image, path, offset, bit)
