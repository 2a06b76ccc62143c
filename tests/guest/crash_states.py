#!/usr/bin/env python3
"""A power cut during a compaction, a state transfer, an upgrade of the feature level or a restore is harmless.

The guest's packaged node does each of them on ext4 and on xfs, while its disk records the writes. replay.py then opens
the states that a power cut could have left. Some of them must lie within the operation. On a disk that ignores flushes,
the same check must find lost jobs. CBTEST_AIMS selects operations by name, such as "compaction restore".
"""

import argparse
import gzip
import os
import random
import subprocess
import time

from cbtest import lab, rpc, stored_releases
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say, until
from cbtest.tool import Tool

import disk
import guest
import replay
import traffic
from guest import CLIENT_ADDRESS, PATIENCE_S
from replay import NAME, Case

STATES = int(os.environ.get("CBTEST_STATES", 20))  # of each recording, besides its end
BACKLOG = 300
DATA = "/var/lib/coolbeans/node"
NODE = f"{guest.ADDRESS}:11301"
ALONE = {NAME: NODE}
SLOW = ("--election-ms", "5000")  # the emulated member must not cause elections
MKFS = {"ext4": "mkfs.ext4 -qF -E lazy_itable_init=0,lazy_journal_init=0", "xfs": "mkfs.xfs -qf"}


class Rig:
    """The guest with the packages, and its data disk."""

    def __init__(self, net, vm, data_disk, rng):
        self.net, self.vm, self.disk, self.rng = net, vm, data_disk, rng
        self.tool = Tool(net, f"--nodes={NODE}", "--timeout=5m")
        # The host's own syncs would take most of the time.
        self.in_memory = argparse.Namespace(bin=net.bin, keep=False, work=net.work / "memory")
        lab.shell(f"cd '{net.work}' && mkdir memory && mount -t tmpfs memory memory")
        self.hosts = net.hosts(2)  # they see only earlier mounts
        vm.must("dpkg --install coolbeans*.deb; rm /etc/coolbeans/*.conf")
        vm.write("/etc/coolbeans/proxy.env", "PROXY_OPTIONS=--nodes 127.0.0.1:11301 -l 0.0.0.0\n")

    def stop(self):
        self.vm.must("systemctl stop coolbeans-proxy coolbeans-node 'stored-*'")

    def erase(self, file_system):
        self.stop()
        self.vm.must(f"""rm -rf /var/lib/coolbeans-proxy/*
            ! mountpoint -q {DATA} || umount {DATA}
            {MKFS[file_system]} /dev/vdc; mount /dev/vdc {DATA}""")

    def start(self, members, *options):
        cluster = ",".join(f"{name}={address}" for name, address in members.items())
        self.vm.write("/etc/coolbeans/node.env", f"NODE_OPTIONS=--name {NAME} --cluster {cluster} "
                      f"--listen 0.0.0.0:11301 --insecure {' '.join(options)}\n")
        self.vm.must("systemctl start coolbeans-node coolbeans-proxy")

    def serve(self, members):
        self.start(members)
        traffic.wait_for_service(CLIENT_ADDRESS)

    def record(self):
        self.vm.must(f"sync -f {DATA}")
        return self.disk.record(self.in_memory.work / "disk")

    def load(self, history, address=CLIENT_ADDRESS):
        """A light one, so that most flushes belong to the operation."""
        return traffic.Traffic(address, history, self.rng, producers=1, consumers=1, pace=0.2)

    def wait_for(self, what, condition, node=NODE):
        def holds():
            try:
                return condition(rpc.status(node))
            except rpc.grpc.RpcError:
                return False
        until(what, PATIENCE_S, holds, 0.1)

    def source(self, history):
        """Returns a cluster of one on the host, with the guest's name and jobs in every state."""
        c = Cluster(self.in_memory, "source", nodes=0)
        c.names, c.founders, c.grpc = [NAME], [NAME], {NAME: "127.0.0.1:11301"}
        c.start(NAME, "p1")
        traffic.wait_for_service(c.listen)
        with traffic.Traffic(c.listen, history, self.rng) as load:
            load.wait_acked(50)
        traffic.add_backlog(c.listen, history, self.rng, BACKLOG)
        return c

    def backup(self, history):
        c, path = self.source(history), self.net.work / "jobs.backup"
        c.tool("backup", path, "--overwrite", c.via_nodes)
        c.stop_all()
        return path


# Each aim returns its Recording, its Case, and a function that counts the results from within the operation.


def has_file(name):
    return lambda results: sum(name in result.files for result in results)


def compaction(rig):
    case = Case(ALONE)
    rig.serve(ALONE)
    traffic.add_backlog(CLIENT_ADDRESS, case.history, rig.rng, BACKLOG)
    with rig.load(case.history) as load, rig.record() as recording:
        rig.tool("compact", timeout=PATIENCE_S)
        load.wait_acked(5)
    return recording, case, has_file("state/db.compact")


def state_transfer(rig):
    """After the transfer, only the leader and the guest store new jobs. The replay has no leader's disk."""
    c = Cluster(rig.in_memory, "others", *SLOW, hosts=rig.hosts, proxy_hosts=[None])
    case = Case({**c.grpc, NAME: NODE})
    c.grpc, c.founders = dict(case.members), list(case.members)
    rig.start(case.members, *SLOW)
    c.start("n1", "n2", "p1")
    traffic.add_backlog(c.listen, case.history, rig.rng, BACKLOG // 2)
    rig.wait_for("the first jobs in the guest", lambda status: status["counters"].get("jobs"))
    rig.vm.must("systemctl stop coolbeans-node")
    traffic.add_backlog(c.listen, case.history, rig.rng, BACKLOG // 2)
    for _ in range(2):  # a leader keeps its log for a member that is down, so each has to follow once
        c.tool("transfer-leader", *c.followers(), "--force", c.via_nodes)
        with c.client() as client:
            for _ in range(2000):
                client.delete(client.put(b"outruns the log"))
    with rig.record() as recording:
        rig.vm.must("systemctl start coolbeans-node")
        rig.wait_for("the state transfer", lambda status: status["counters"].get("replica_installs"))
        c.stop(follower := c.followers()[0])
        with rig.load(case.history, c.listen) as load:
            load.wait_acked(5)
    c.kill(*c.process)
    case.other = c.data[follower]
    return recording, case, has_file("state/db.new")


def before_the_level_is_stored(results):
    return 0 if results[-1].raised_level else sum(result.raised_level for result in results)


def level_upgrade(rig, version):
    """All three members of the release's stored cluster run in the guest, and lose power together."""
    folder = rig.in_memory.work / version
    folder.mkdir(exist_ok=True)
    case = Case(stored_releases.unpack(version, folder), stored=version)
    archive = subprocess.run(["tar", "-cC", folder, *case.members], stdout=subprocess.PIPE, check=True).stdout
    rig.vm.must(f"tar -xzC {DATA}", gzip.compress(archive, 1))
    level = int(Tool(rig.net).text("--version").rpartition("feature level ")[2].strip(")\n"))
    ports = {name: address.rpartition(":")[2] for name, address in case.members.items()}
    cluster = ",".join(f"{name}={address}" for name, address in case.members.items())
    commands = {name: f"coolbeans-node --name {name} --data-dir {DATA}/{name} --cluster {cluster} "
                      f"--listen 0.0.0.0:{port} --insecure {' '.join(SLOW)}" for name, port in ports.items()}
    commands["proxy"] = f"coolbeans-proxy --nodes {','.join(case.members.values())} -l 0.0.0.0"
    with rig.record() as recording:
        rig.vm.must("\n".join(f"systemd-run --collect --unit=stored-{name} {line}" for name, line in commands.items()))
        traffic.wait_for_service(CLIENT_ADDRESS)
        with rig.load(case.history) as load:
            for node in (f"{guest.ADDRESS}:{port}" for port in ports.values()):
                rig.wait_for("the new feature level", lambda status: status["level"] == level, node)
                applied = rpc.status(node)["applied"]
                rig.wait_for("the database with that level", lambda status: status["durable"] >= applied, node)
            load.wait_acked(5)
    return recording, case, before_the_level_is_stored


def upgrade_from_0_1(rig):
    return level_upgrade(rig, "0.1.0")


def upgrade_from_0_4(rig):
    return level_upgrade(rig, "0.4.0")


def restore(rig):
    case = Case(ALONE)
    case.restore = (rig.backup(case.history),)
    rig.serve(ALONE)
    with rig.record() as recording:
        rig.tool("restore", *case.restore, timeout=PATIENCE_S)
        case.finished = time.monotonic()
    return recording, case, lambda results: sum(0 < result.jobs < results[-1].jobs for result in results)


def restore_to_a_directory(rig):
    case = Case(ALONE)
    case.restore = (backup := rig.backup(case.history), "--as", f"{NAME}={NODE}")
    rig.vm.must("cat >/tmp/jobs.backup", backup.read_bytes())
    with rig.record() as recording:
        rig.vm.must(f"coolbeans restore /tmp/jobs.backup --data-dir {DATA} --as {NAME}={NODE}")
        case.finished = time.monotonic()
    return recording, case, lambda results: sum(bool(r.files - results[-1].files) for r in results)


def ignored_flushes(rig):
    case = Case(ALONE)
    rig.serve(ALONE)
    with rig.record() as recording:
        rig.disk.ignores_flushes = True
        with rig.load(case.history) as load:
            load.wait_acked(5)
    rig.disk.ignores_flushes = False
    return recording, case


# Each with a file that it renames or deletes. The conversion of the log of 0.1.0 deletes libraft's metadata.
AIMS = {compaction: b"db.compact", state_transfer: b"db.new", upgrade_from_0_1: b"metadata1", upgrade_from_0_4: None,
        restore: None, restore_to_a_directory: b"partial"}


def open_states(rig, pool, file_system, recording, case, most, name=None):
    rig.stop()  # the daemons would only take processor time
    checks = []
    for when, image in recording.crash_states(most, name):
        if len(checks) >= replay.AT_ONCE:
            checks[-replay.AT_ONCE].result()  # the images are in memory, so only a few may wait
        checks.append(pool.submit(replay.open_state, rig.in_memory, image, file_system, case.at(when)))
    return [each.result() for each in checks]


def crash_states(net):
    rng, problems, total = random.Random(net.seed), [], 0
    aims = [aim for aim in AIMS if aim.__name__ in os.environ.get("CBTEST_AIMS", aim.__name__).split()]
    check(aims, "CBTEST_AIMS names no operation")
    lab.shell(f"truncate -s 1G '{net.dir}/data.img'")
    data_disk = disk.Disk(net.dir / "data.img", rng)
    with replay.pool() as pool, guest.Guest(net, guest.packages(), disks=[data_disk]) as vm:
        rig = Rig(net, vm, data_disk, rng)
        for file_system in MKFS:
            for aim in aims:
                rig.erase(file_system)
                recording, case, within = aim(rig)
                results = open_states(rig, pool, file_system, recording, case, STATES, AIMS[aim])
                name, wrong = f"{file_system}, {aim.__name__}", [r.violations for r in results if r.violations]
                say(f"{name}: {len(results)} crash states, {within(results)} within the operation, {len(wrong)} wrong; "
                    f"{len(recording.moments)} flushes, {traffic.acknowledged(case.history)} acknowledged puts")
                problems += [f"{name}: {line}" for lines in wrong[:3] for line in lines[:3]]
                problems += [] if within(results) else [f"{name}: no crash state lies within the operation"]
                total += len(results)
            rig.erase(file_system)
            found = open_states(rig, pool, file_system, *ignored_flushes(rig), 1)[-1].violations
            say(f"{file_system}, a disk that ignores flushes: {found[:1]}")
            problems += [] if traffic.has_lost_jobs(found) else [f"{file_system}: ignored flushes went unnoticed"]
    for problem in problems:
        print(problem)
    equal(len(problems), 0, f"problems in {total} crash states")
    lab.shell(f"umount --lazy '{rig.in_memory.work}'")
    say(f"all {total} crash states were right")


if __name__ == "__main__":
    guest.main([crash_states])
