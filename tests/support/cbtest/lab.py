"""Hosts with a network, a name and files of their own, for what one machine with one name never shows.

    def two_hosts(net):
        near, far = net.host(11), net.host(12)
        far.slow("10mbit")
        c = Cluster(net, "example", hosts=[near], proxy_hosts=[far]).start_all()
        c.client().put(b"job")

    lab.main([two_hosts])

The script runs in its own namespaces, and lab.main ends all processes after each test, so a cluster needs no `with`
block here. The test itself is at 10.88.0.1. `net` also serves as the options for Cluster and Tool.
"""

import contextlib
import collections
import ctypes
import functools
import os
import pathlib
import select
import shutil
import socket
import subprocess
import sys
import tempfile
import time

from cbtest import testing
from cbtest.testing import check

SUBNET = "10.88.0."


def shell(*lines, prefix=()):
    for line in lines:
        run = subprocess.run([*prefix, "sh", "-c", line], capture_output=True, text=True, check=False)
        check(run.returncode == 0, f"{line}: exit {run.returncode}: {run.stderr.strip()}")


def delay_line(devices, seconds):
    """Carries frames between two devices, each so much later. For ever; not every kernel has netem."""
    sol_packet, vnet_header, every_protocol, force_buffer = 263, 15, 3, 33
    ends = [socket.socket(socket.AF_PACKET, socket.SOCK_RAW) for _ in devices]
    for end, device in zip(ends, devices):
        end.setsockopt(sol_packet, vnet_header, 1)  # keeps what the kernel has left undone: checksums, segments
        end.setsockopt(socket.SOL_SOCKET, force_buffer, 8 << 20)
        end.bind((device, every_protocol))
    travelling = collections.deque()
    while True:
        for end in select.select(ends, [], [], max(0, travelling[0][0] - time.monotonic()) if travelling else None)[0]:
            frame, source = end.recvfrom(1 << 17)
            if source[2] != socket.PACKET_OUTGOING:
                travelling.append((time.monotonic() + seconds, ends[1 - ends.index(end)], frame))
        while travelling and travelling[0][0] <= time.monotonic():
            _, end, frame = travelling.popleft()
            try:
                end.send(frame, socket.MSG_DONTWAIT)
            except OSError:
                pass  # a full queue loses it


class Host:
    """A host at 10.88.0.NUMBER. It has its own /etc/hosts, /etc/resolv.conf and /etc/machine-id, and `dir` for the rest."""

    SETUP = """set -e
        hostname "$1"; ip link set lo up
        for file in hosts resolv.conf machine-id; do mount --bind "$2/$file" /etc/$file; done
        echo ready; exec sleep infinity"""

    def __init__(self, net, number, name, names, dns):
        self.net, self.address, self.device = net, f"{SUBNET}{number}", f"host{number}"
        self.dir = net.dir / str(number)
        self.dir.mkdir()
        self.write("hosts", f"127.0.0.1\tlocalhost\n{names}")
        self.write("resolv.conf", f"nameserver {dns}\n")
        self.write("machine-id", f"{number:032x}\n")
        pathlib.Path("/etc/machine-id").touch()  # what is mounted needs a place
        self.first = subprocess.Popen(["unshare", "--net", "--uts", "--mount", "--propagation=slave", "sh", "-c",
                                       self.SETUP, "sh", name, self.dir], stdout=subprocess.PIPE)
        check(self.first.stdout.readline() == b"ready\n", f"host {name} has no namespaces")
        self.enter = [shutil.which("nsenter"), "--target", str(self.first.pid), "--net", "--uts", "--mount", "--"]
        shell(f"ip link add {self.device} type veth peer name eth0 netns {self.first.pid}",
              f"ip link set {self.device} master lan up")
        self.shell(f"ip addr add {self.address}/24 dev eth0", "ip link set eth0 up")

    def write(self, name, text):
        """In place: whoever has the file mounted sees it."""
        (self.dir / name).write_text(text)

    # ---- programs ----

    def run(self, *words, seconds=30):
        """Exit status and output of a program that ends."""
        run = subprocess.run([*self.enter, *map(str, words)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                             check=False, timeout=seconds)
        return run.returncode, run.stdout.strip()

    def shell(self, *lines):
        shell(*lines, prefix=self.enter)

    # ---- the network ----

    @contextlib.contextmanager
    def network(self):
        """Sockets that this thread creates in the block belong to the host."""
        with open("/proc/thread-self/ns/net", "rb") as own, open(f"/proc/{self.first.pid}/ns/net", "rb") as other:
            setns = ctypes.CDLL(None).setns
            check(setns(other.fileno(), 0) == 0, "cannot enter the host's network")
            try:
                yield
            finally:
                setns(own.fileno(), 0)

    def slow(self, rate):
        """Bounds what the host sends, and what it gets, to a rate such as 5mbit."""
        how = f"root tbf rate {rate} burst 32kb latency 200ms"
        self.shell(f"tc qdisc replace dev eth0 {how}")
        shell(f"tc qdisc replace dev {self.device} {how}")

    def far(self, round_trip_s):
        """Lengthens the host's cable."""
        plug, wire = f"{self.device}000", f"to-{self.device}"
        shell(f"ip link set {self.device} nomaster arp off", f"ip link add {plug} type veth peer name {wire}",
              f"ip link set {plug} master lan up", f"ip link set {wire} arp off up")
        if os.fork() == 0:
            try:
                with contextlib.suppress(PermissionError):
                    os.nice(-19)  # a cable does not pause when the host is busy
                delay_line([self.device, wire], round_trip_s / 2)
            finally:
                os._exit(1)

    def cut(self):
        shell(f"ip link set {self.device} down")

    def mend(self):
        shell(f"ip link set {self.device} up")


class Net:
    def __init__(self, options):
        self.bin, self.keep, self.seed = options.bin, options.keep, options.seed
        self.dir = self.work = options.dir
        # Without its own MAC address, a bridge changes it when a port comes or goes.
        shell("ip link set lo up", "ip link add lan address 02:00:00:00:00:01 type bridge",
              f"ip addr add {SUBNET}1/24 dev lan", "ip link set lan up")

    def host(self, number, name=None, names="", dns="127.0.0.1"):
        return Host(self, number, name or f"host-{number}", names, dns)

    def hosts(self, count=3, **how):
        """Returns new hosts, from 10.88.0.11 on."""
        return [self.host(11 + i, **how) for i in range(count)]


# ---- running tests ----


def show_logs(folder):
    for path in sorted(filter(pathlib.Path.is_file, folder.rglob("*log"))):
        lines = path.read_text(errors="replace").splitlines()
        print(f"--- {path.relative_to(folder)}, the last of {len(lines)} lines", *lines[-15:], sep="\n", flush=True)


def in_a_net(test):
    """A network of its own for each test: its process ends with all that the test has started."""
    @functools.wraps(test)
    def run(options):
        options.dir = pathlib.Path(tempfile.mkdtemp(prefix=test.__name__ + "-", dir=options.work))
        child = os.fork()
        if child == 0:
            code = 1
            try:
                test(Net(options))
                code = 0
            except Exception:  # the verdict is the exit status
                sys.excepthook(*sys.exc_info())
            finally:
                sys.stdout.flush()
                os._exit(code)
        ended = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        end_others()
        if ended != 0:
            show_logs(options.dir)
        if ended == 0 and not options.keep:
            subprocess.run(["rm", "-rf", options.dir], check=False)
        check(ended == 0, "see above")

    return run


def end_others():
    """What the test has started, hosts too; in these namespaces there is nothing else."""
    # A host's network goes some time after its last process, and with it the other end of its cable.
    shell("for device in $(ip -br link | sed -n 's/^\\(lan\\|host[0-9]*\\)[@ ].*/\\1/p'); do ip link del $device; done")
    own = os.getpid()
    check(own == 1, "the script is not in its own PID namespace")
    for entry in os.listdir("/proc"):
        if entry.isdigit() and int(entry) != own:
            try:
                os.kill(int(entry), 9)
            except ProcessLookupError:
                pass
    while True:
        try:
            os.wait()
        except ChildProcessError:
            return


def main(tests):
    testing.need("nsenter", "tc", "nft")
    testing.isolate()
    testing.main([in_a_net(t) for t in tests])
