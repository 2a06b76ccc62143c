"""Hosts with a network, a name and files of their own, for what one machine with one name never shows.

    #!/usr/bin/env python3
    \"\"\"What the test shows.\"\"\"
    import lab

    def two_hosts(net):
        a, b = net.host(11), net.host(12)
        a.node("n1", "--cluster", f"n1={a.address}:11301")
        b.proxy(f"{a.address}:11301")
        net.client(b).put(b"job")

    lab.main([two_hosts])

All of it happens in namespaces that end with the script, whatever happens: no name, mount or process is left. The test
itself is at 10.88.0.1 in the network of its hosts. CMake finds each script here; it takes the options of tests/e2e.
"""

import collections
import json
import os
import pathlib
import select
import socket
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/e2e"))

from lib import testing  # noqa: E402
from lib.beanstalk import Client, Closed, Refused, Unexpected  # noqa: E402
from lib.testing import Failure, check, equal, say, until  # noqa: E402, F401

SUBNET = "10.88.0."
TOOLS = {"setpriv": "util-linux", "unshare": "util-linux", "nsenter": "util-linux", "ip": "iproute2", "tc": "iproute2", "nft": "nftables"}
INSIDE = "COOLBEANS_FIELD"  # set in the namespaces
SKIPPED = 77  # what CTest takes for a skip: not every machine lets its users make namespaces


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
        self.first = subprocess.Popen(["unshare", "--net", "--uts", "--mount", "sh", "-c", self.SETUP, "sh", name, self.dir],
                                      stdout=subprocess.PIPE)
        check(self.first.stdout.readline() == b"ready\n", f"host {name} has no namespaces")
        shell(f"ip link add {self.device} type veth peer name eth0 netns {self.first.pid}",
              f"ip link set {self.device} master lan up")
        self.shell(f"ip addr add {self.address}/24 dev eth0", "ip link set eth0 up")

    def write(self, name, text):
        """In place: whoever has the file mounted sees it."""
        (self.dir / name).write_text(text)

    # ---- programs ----

    def words(self, program, *arguments):
        own = self.net.bin / program
        enter = ["nsenter", "--target", str(self.first.pid), "--net", "--uts", "--mount", "--"]
        return [*enter, str(own) if own.exists() else program, *map(str, arguments)]

    def start(self, program, *arguments, log="log", env=None):
        """A program in the background; what it says is added to the file `log` of the host's folder."""
        with open(self.dir / log, "a", encoding="utf-8") as out:
            return subprocess.Popen(self.words(program, *arguments), stdout=out, stderr=out, env={**os.environ, **(env or {})})

    def run(self, program, *arguments, seconds=30):
        """Exit status and output of a program that ends."""
        run = subprocess.run(self.words(program, *arguments), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                             check=False, timeout=seconds)
        return run.returncode, run.stdout.strip()

    def shell(self, *lines):
        shell(*lines, prefix=self.words("env"))

    def log(self, name="log"):
        path = self.dir / name
        return path.read_text(errors="replace") if path.exists() else ""

    def node(self, name, *options):
        return self.start("coolbeans-node", "--name", name, "--data-dir", self.dir / f"data-{name}", "--insecure", *options,
                          log=f"{name}.log")

    def proxy(self, nodes, *options):
        """At port 11300 of the host."""
        return self.start("coolbeans-proxy", "--nodes", nodes, "--name", self.device, "-l", self.address, "-p", "11300",
                          *options, log="proxy.log")

    # ---- the network ----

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
                delay_line([self.device, wire], round_trip_s / 2)
            finally:
                os._exit(1)

    def cut(self):
        shell(f"ip link set {self.device} down")

    def mend(self):
        shell(f"ip link set {self.device} up")


class Net:
    def __init__(self, options):
        self.bin, self.dir, self.hosts = options.bin, options.dir, []
        shell("ip link set lo up", "ip link add lan type bridge", f"ip addr add {SUBNET}1/24 dev lan", "ip link set lan up")

    def host(self, number, name=None, names="", dns="127.0.0.1"):
        self.hosts.append(Host(self, number, name or f"host-{number}", names, dns))
        return self.hosts[-1]

    def client(self, host, seconds=30):
        """A client of the host's proxy, as soon as that serves."""
        def served():
            try:
                client = Client(f"{host.address}:11300", seconds)
                client.list_tubes()
                return client
            except (Closed, Refused, Unexpected):
                return None

        return until(f"the proxy of {host.address} serves", seconds, served, every=0.1)

    def cluster(self, count=3):
        """Hosts from 10.88.0.11 on with a node each, n1 and so on, and a proxy on the first: (hosts, nodes, addresses)."""
        hosts = [self.host(11 + i) for i in range(count)]
        members = ",".join(f"n{i + 1}={h.address}:11301" for i, h in enumerate(hosts))
        nodes = [h.node(f"n{i + 1}", "--cluster", members) for i, h in enumerate(hosts)]
        addresses = ",".join(f"{h.address}:11301" for h in hosts)
        hosts[0].proxy(addresses)
        self.client(hosts[0]).close()
        return hosts, nodes, addresses

    def status(self, host, addresses):
        return json.loads(host.run("coolbeans", "status", "--json", "--nodes", addresses)[1])


# ---- in and out of the namespaces ----


def missing():
    """Why this machine has no such hosts; None: it has."""
    for tool, package in TOOLS.items():
        if subprocess.run(["sh", "-c", f"command -v {tool}"], capture_output=True, check=False).returncode != 0:
            return f"{tool} is missing: apt install {package}"
    run = subprocess.run(["unshare", "--net", "--mount", "--pid", "--fork", "true"], capture_output=True, text=True, check=False)
    return run.stderr.strip() if run.returncode != 0 else None


def enter():
    """This script again, as the first process of namespaces of its own."""
    why = missing()
    if why:
        print(f"skipped: {why}")
        sys.exit(SKIPPED)
    words = ["setpriv", "--pdeathsig", "KILL", "unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", sys.executable, *sys.argv]
    inside = subprocess.Popen(words, env={**os.environ, INSIDE: "1"})
    try:
        sys.exit(inside.wait())
    finally:
        inside.kill()


def show_logs(folder):
    for path in sorted(folder.rglob("*log")):
        lines = path.read_text(errors="replace").splitlines()
        print(f"--- {path.relative_to(folder)}, the last of {len(lines)} lines", *lines[-15:], sep="\n", flush=True)


def in_a_net(test):
    """A network of its own for each test: its process ends with all that the test has started."""
    def run(options):
        options.dir = options.work / f"field-{test.__name__}-{options.seed}"
        options.dir.mkdir(parents=True)
        child = os.fork()
        if child == 0:
            os.environ.pop(INSIDE)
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

    run.__name__ = test.__name__
    return run


def end_others():
    """What the test has started, hosts too; in these namespaces there is nothing else."""
    # A host's network goes some time after its last process, and with it the other end of its cable.
    shell("for device in $(ip -br link | sed -n 's/^\\(lan\\|host[0-9]*\\)[@ ].*/\\1/p'); do ip link del $device; done")
    own = os.getpid()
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
    if INSIDE not in os.environ:
        enter()
    check(os.getpid() == 1, "this is no namespace of its own")
    options = testing.parse(testing.parser(sys.modules["__main__"].__doc__))
    testing.main([in_a_net(t) for t in tests], options)
