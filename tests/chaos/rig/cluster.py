"""A cbtest Cluster of three nodes and two proxies, each on its own host. The script must call testing.isolate() first.

    with Rig(options, "leader-kills", disks={"loss"}) as rig:
        rig.start()
"""

import os
import shutil
import subprocess
import time

from cbtest import lab
from cbtest.cluster import Cluster
from cbtest.testing import Failure, check, say, until
from rig.daemon import Daemon
from rig.disk import Disk
from rig.names import DOMAIN, Names
from rig.net import Net
from rig.shell import Failed, run

GRPC, HTTP = 11301, 11380
NODE_NUMBERS = {"n1": 11, "n2": 12, "n3": 13}
PROXY_NUMBERS = {"p1": 21, "p2": 22}
OPERATOR_NUMBERS = {"operator": 31}  # a host without daemons, whose view of the cluster a check can restrict
RESERVE_MIB = 32  # their disks have 512 MiB in all where they can get full
LOG_LINES = 12
REPLACE_S, REPLACE_ONCE_S = 180, 30
COMPACT_S = 120


class Rig:
    """`disks`: what the nodes' disks must be able to do, see disk.py;
    `node_words`, `proxy_words`: more options of each; `has_names`: members are addressed through DNS."""

    def __init__(self, options, name, disks=(), node_words=(), proxy_words=(), has_names=False, has_fence=False):
        check(os.getpid() == 1, "the rig is not in its own namespaces")
        run("mount", "--make-rshared", "/")  # the hosts must see disks that are mounted again
        c = self.cluster = Cluster(options, name, nodes=0, proxies=0)
        self.options, self.bin, self.session_timeout = options, options.bin, options.session_timeout
        self.dir = options.dir = c.dir
        self.has_fence = has_fence  # fence.py evaluates this run
        self.expected = set()  # lines of logs that a fault has brought about
        self.net = Net(options, {**NODE_NUMBERS, **PROXY_NUMBERS, **OPERATOR_NUMBERS}, dns=lab.SUBNET + "1")
        self.names = Names(self) if has_names else None
        self.disks = {node: Disk(self, node, frozenset(disks)) for node in NODE_NUMBERS}
        for node, disk in self.disks.items():
            c.add_node(node, self.net.lab[node])
            c.data[node] = disk.data
            c.args[node] = ["--http", f"{self.net.hosts[node]}:{HTTP}", "--reserve-space", f"{RESERVE_MIB}m",
                            "--session-timeout", f"{self.session_timeout}s", *node_words]
            if has_names:
                c.grpc[node] = f"{node}.{DOMAIN}:{GRPC}"
                c.args[node] += ["--listen", f"0.0.0.0:{GRPC}"]
        c.founders, c.joiners = list(c.names), set()
        for proxy in PROXY_NUMBERS:
            c.add_proxy(proxy, *proxy_words, host=self.net.lab[proxy])
        self.nodes = {node: Daemon(c, node) for node in c.names}
        self.proxies = {proxy: Daemon(c, proxy) for proxy in c.proxies}

    # ---- life ----

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        lab.end_others()
        self.cluster.cleanup.close()
        if kind is None and not self.options.keep:
            shutil.rmtree(self.dir, ignore_errors=True)
        else:
            say(f"kept: {self.dir}")

    def start(self):
        for daemon in self.daemons():
            daemon.start()
        self.wait_whole()

    def stop(self):
        """SIGTERM to all, the proxies first; those that did not end well."""
        statuses = {d.name: d.terminate() for d in [*self.proxies.values(), *self.nodes.values()]}
        return {name: status for name, status in statuses.items() if status != 0}

    def restart_in_turn(self):
        for node in self.nodes.values():
            check(node.terminate() == 0, f"{node.name} did not end well after SIGTERM")
            node.start()
            self.wait_whole()

    def replace(self, name):
        """By a new node of the same name at the same address, with a new id and nothing on its disk."""
        self.nodes[name].kill()
        for path in self.disks[name].data.iterdir():  # the directory itself can be a mount point
            shutil.rmtree(path) if path.is_dir() else path.unlink()
        self.cluster.joiners.add(name)
        self.nodes[name].start()
        words = [self.bin / "coolbeans", "replace", name, f"{name}={self.net.hosts[name]}:{GRPC}", "--nodes", self.grpc()]

        def is_replaced():
            self.watch()
            try:
                return run(*words, timeout=REPLACE_ONCE_S) is not None
            except Failed:  # nobody leads just now, or it takes longer; what is done already stays done
                return False
        until(f"{name} is replaced", REPLACE_S, is_replaced, every=0.5)

    def compact(self):
        run(self.bin / "coolbeans", "compact", "--nodes", self.grpc(), timeout=COMPACT_S)

    # ---- what is there ----

    def daemons(self):
        return [*self.nodes.values(), *self.proxies.values()]

    def daemon(self, name):
        return self.nodes.get(name) or self.proxies[name]

    def grpc(self):
        return self.cluster.addresses()

    def listen(self):
        return list(self.cluster.proxies.values())

    def watch(self):
        for daemon in self.daemons():
            daemon.watch()

    # ---- state ----

    def status(self):
        try:
            return self.cluster.report(timeout=20)
        except (Failure, ValueError, subprocess.TimeoutExpired):
            return {"leader": None, "members": []}

    def leader(self, seconds=30):
        """Of those that say that they lead the one with the highest term."""
        def found():
            members = [m for m in self.status()["members"] if m["alive"] and m["role"] == "leader"]
            return max(members, key=lambda m: m["term"])["name"] if members else None
        return until("a leader", seconds, found, every=0.05)

    def terms(self):
        return max((m["term"] for m in self.status()["members"] if m["alive"]), default=0)

    def wait_whole(self, seconds=60):
        """Every member is up and has what the leader had when this was asked."""
        end = time.monotonic() + seconds

        def goal_of():
            self.watch()
            members = self.status()["members"]
            return max((m["applied"] for m in members if m["alive"]), default=0) if self.status()["leader"] else 0
        goal = until("a leader that serves", seconds, goal_of, every=0.05)

        def whole():
            self.watch()
            status = self.status()
            return status["leader"] and len(status["members"]) == len(self.nodes) and all(
                m["alive"] and m["applied"] >= goal for m in status["members"])
        try:
            until(f"all members at entry {goal}", max(1, end - time.monotonic()), whole, every=0.05)
        except Failure:
            self.print_nodes()
            raise

    def print_nodes(self):
        """Shows why a member is behind, since CI keeps only the output of a run."""
        for member in self.status()["members"]:
            say(f"status: {member}")
        for node in self.nodes.values():
            say(f"{node.name} exited {len(node.ends)} times by itself; the end of its log:")
            print(*node.log.read_text(errors="replace").splitlines()[-LOG_LINES:], sep="\n", flush=True)

    def wait_attached(self, seconds=30):
        """Each proxy has a leader, as the last word of its log on that says."""
        def attached():
            self.watch()
            last = [[line for line in p.log.read_text(errors="replace").splitlines() if line.startswith("upstream.")][-1:]
                    for p in self.proxies.values()]
            return all(lines and lines[0].startswith("upstream.attached") for lines in last)
        until("proxies with a leader", seconds, attached, every=0.05)

    def reports(self):
        """What no log may have: assertions, sanitizers, digests that differ."""
        words = ("BUG:", "Sanitizer", "runtime error", "contradict", "digest.differs")
        return [f"{d.name}: {line}" for d in self.daemons() if d.log.exists()
                for line in d.log.read_text(errors="replace").splitlines()
                if line not in self.expected and any(w in line for w in words)]

    def check_alive(self):
        check(all(d.is_alive() for d in self.daemons()), "a daemon does not run at the end")
