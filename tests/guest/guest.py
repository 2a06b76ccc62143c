"""A Debian with its own kernel, under qemu, in the network of cbtest.lab.

    def example(net):
        with Guest(net, files=packages()) as guest:
            guest.must("apt install -y ./coolbeans*.deb")

    guest.main([example])
"""

import os
import shlex
import shutil
import socket
import subprocess
import sys
import time

from cbtest import ROOT, lab, testing
from cbtest.cluster import Cluster
from cbtest.testing import Failure, check, say, until

from disk import copy

BUILT = ROOT / "build/guest"  # by prepare.sh
ROOT_IMAGE = BUILT / "root.img"
ADDRESS, SHELL_PORT = f"{lab.SUBNET}13", 2000  # as in test-shell.service
CLIENT_ADDRESS = f"{ADDRESS}:11300"
DEVICE = "host13"  # cbtest.lab deletes devices with such names after each test
MEMORY_MIB = 2048
PATIENCE_S = 900  # emulation is some twenty times slower than the host
KERNEL_OPTIONS = "root=/dev/vda rw console=ttyS0 quiet panic=-1 net.ifnames=0 apparmor=0"  # it has no profiles
# The first three only save time. Without the others, the kernel takes a busy host for faulty hardware.
FOR_EMULATION = "mitigations=off norandmaps cryptomgr.notests nowatchdog no_timer_check tsc=reliable"
# On a busy host a unit can need more than systemd's default of 90 s, and the guest would then stop booting.
FOR_EMULATION += f" systemd.default_timeout_start_sec={PATIENCE_S}"
END = "end-of-script"
BOOTED = "systemctl is-system-running --wait || { systemctl --failed; exit 1; }"


def packages():
    return sorted(BUILT.glob("*.deb"))


class Guest:
    """The `with` block boots the guest. After a failure, the end of its journal is printed with the other logs.

    files        appear in /srv, which is the working directory of all commands
    root         a disk.Disk for the root file system, in place of a plain copy of ROOT_IMAGE
    disks        more of them, which are /dev/vdc, /dev/vdd, ...
    """

    address = ADDRESS

    def __init__(self, net, files, root=None, disks=()):
        self.launcher = Cluster(net, "guest", nodes=0, proxies=0)
        self.disks = [root, *disks] if root else list(disks)
        folder, image = self.launcher.dir / "files", self.launcher.dir / "files.img"
        folder.mkdir()
        for path in files:
            shutil.copy(path, folder)
        lab.shell(f"mke2fs -q -t ext4 -O ^has_journal -d '{folder}' '{image}' 2G && rm -r '{folder}'",
                  f"ip tuntap add {DEVICE} mode tap", f"ip link set {DEVICE} master lan up")
        root_image = self.launcher.dir / "root.img"
        if not root:
            copy(ROOT_IMAGE, root_image)
        self.drives = [root.drive if root else f"file={root_image},cache=unsafe", f"file={image},readonly=on",
                       *(disk.drive for disk in disks)]

    def __enter__(self):
        self.boot()
        return self

    def __exit__(self, kind, *_):
        if kind and self._answers():
            (self.launcher.dir / "journal.log").write_text(self.run("journalctl --boot --lines=5000")[1])
        self.launcher.kill("qemu")

    def boot(self):
        """Starts qemu, and waits until systemd has started every unit without a failure."""
        began = time.monotonic()
        self.launcher.spawn(
            "qemu", "qemu-system-x86_64", "-accel", "tcg", "-cpu", "Nehalem", "-m", MEMORY_MIB,
            "-nodefaults", "-no-reboot", "-display", "none", "-serial", "stdio", "-device", "virtio-rng-pci",
            "-kernel", BUILT / "kernel", "-initrd", BUILT / "initrd", "-append", f"{KERNEL_OPTIONS} {FOR_EMULATION}",
            "-netdev", f"tap,id=lan,ifname={DEVICE},script=no,downscript=no",
            "-device", "virtio-net-pci,netdev=lan,romfile=",
            *(word for drive in self.drives for word in ("-drive", f"if=virtio,format=raw,{drive}")))
        until("the guest's shell", PATIENCE_S, lambda: self._answers() or not self.launcher.is_alive("qemu"), 0.5)
        check(self.launcher.is_alive("qemu"), "qemu has exited")
        self.must(f"mount -o ro /dev/vdb /srv; {BOOTED}")
        say(f"the guest has booted in {time.monotonic() - began:.0f} s")

    def cut_power(self):
        """Returns the number of writes that the disks had not flushed."""
        self.launcher.kill("qemu")
        return sum(disk.lose_power() for disk in self.disks)

    def _answers(self):
        try:
            socket.create_connection((ADDRESS, SHELL_PORT), 1).close()
            return True
        except OSError:
            return False

    def run(self, script, feed=b""):
        """Runs a shell script as root. Returns its exit status and its output."""
        line = f"cd /srv; bash -o pipefail -ec {shlex.quote(script)} 2>&1; echo {END} $?; exit\n"
        with socket.create_connection((ADDRESS, SHELL_PORT), PATIENCE_S) as connection:
            connection.sendall(line.encode() + feed)
            connection.shutdown(socket.SHUT_WR)
            output = ""
            for text in connection.makefile(errors="replace"):  # a daemon that it started can keep the connection open
                text, end, code = text.partition(END)
                output += text
                if end:
                    return int(code), output
        raise Failure(f"the guest closed the connection during\n{script}\n{output}")

    def must(self, script, feed=b""):
        code, output = self.run(script, feed)
        check(code == 0, f"in the guest, exit status {code} of\n{script}\n{output}")
        return output.strip()

    def write(self, path, text):
        self.must(f"mkdir -p {os.path.dirname(path)}; cat >{path}", text.encode())


def main(tests):
    """Builds the inputs while the script still has the host's network, then runs the tests in namespaces."""
    if os.getpid() != 1:
        options = testing.parser(sys.modules["__main__"].__doc__).parse_args()
        options.bin = options.bin.resolve()
        if subprocess.run([*testing.NAMESPACES, "true"], check=False).returncode:
            testing.skip("cannot create namespaces")
        if subprocess.run([ROOT / "tests/guest/prepare.sh", options.bin.parent], check=False).returncode:
            sys.exit(1)
    lab.main(tests)
