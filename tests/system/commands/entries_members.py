"""Entries for the commands that stop, compact and change members."""

import shutil
import time

from cbtest.ports import free_address
from cbtest.testing import check, equal
from entry import Entry

# The test is the service manager: the command leaves a request, and waits until that has been carried out.
REQUEST = 'touch "$0.$$"; while [ -e "$0.$$" ]; do sleep 0.02; done'
SLOW_STOP_S = 1  # as over ssh: the other run's health check finds the member still running


class StopSafely(Entry):
    """Two runs restart two different members, which together are a majority."""

    command = "stop-safely"

    def __init__(self, c, way):
        super().__init__(c, way)
        # The leader's run would first transfer leadership, and so miss the other run.
        self.members = c.followers() if way == "at once" else [c.leader(), c.followers()[0]]
        self.restarted = set()
        self.requests = c.dir / self.name
        self.requests.mkdir()

    def member(self, nth):
        return self.members[nth] if self.way in ("twice", "at once") else self.members[1]

    def arguments(self, nth):
        lease = ["--lease", "3s"] if self.way == "killed" else []
        return [self.member(nth), "--restart", *lease, self.c.via_nodes, "--", "sh", "-c", REQUEST,
                self.requests / self.member(nth)]

    def tick(self):
        for request in self.requests.iterdir():
            if self.way == "at once" and time.time() - request.stat().st_mtime < SLOW_STOP_S:
                return
            self.c.stop(request.stem)
            stopping = {other.stem for other in self.requests.iterdir()}
            equal(stopping, {request.stem}, "members that are stopped at once")
            self.c.start(request.stem)
            self.restarted.add(request.stem)
            request.unlink()

    def verify(self, results):
        self.tick()
        equal(self.restarted, {self.member(nth) for nth in range(len(results))}, "restarted members")


class Compact(Entry):
    command, failover = "compact", (0, 1)

    def __init__(self, c, way):
        super().__init__(c, way)
        self.words = [c.via_nodes]
        self.before = {name: (c.process[name], c.counter(name, "compactions")) for name in c.names}

    def verify(self, results):
        for name, (process, count) in self.before.items():
            check(self.c.process[name] is not process or self.c.counter(name, "compactions") > count,
                  f"{name} was not compacted")


class TransferLeader(Entry):
    command, failover = "transfer-leader", (0, 1)

    def __init__(self, c, way):
        super().__init__(c, way)
        self.words = [c.followers()[0], c.via_nodes]

    def verify(self, results):
        if self.way != "leader killed":  # the kill may have come after the transfer
            equal(self.c.leader(), self.words[0], "the leader")


class ChangesMembers(Entry):
    def start_joiner(self, name):
        if name not in self.c.names:
            self.c.add_node(name)
        self.c.joiners.add(name)
        self.c.start(name)

    def drop(self, name):
        self.c.kill(name)
        self.c.forget(name)

    def verify(self, results):
        listed = self.c.tool.json("member", "list", self.c.via_nodes)["members"]
        equal({m["name"]: (m["votes"], m["grpc"]) for m in listed},
              {name: ("voter", self.c.grpc[name]) for name in self.c.names}, "the members")


class Add(ChangesMembers):
    command = "member add"

    def __init__(self, c, way):
        super().__init__(c, way)
        self.words = [c.via_nodes]
        self.start_joiner(self.name)
        self.words.append(c.members(self.name))

    def verify(self, results):
        super().verify(results)
        self.c.tool("remove", self.name, "--force", self.c.via_nodes)
        self.drop(self.name)


class Remove(ChangesMembers):
    command, repeated = "member remove", (0, 1)

    def __init__(self, c, way):
        super().__init__(c, way)
        self.old = c.followers()[0]
        c.grow(self.name)
        self.words = [self.old, "--force", c.via_nodes]

    def verify(self, results):
        self.drop(self.old)
        super().verify(results)


class Move(ChangesMembers):
    command = "member move"

    def __init__(self, c, way):
        super().__init__(c, way)
        moved, others = c.followers()[0], c.via_nodes
        c.stop(moved)
        c.grpc[moved] = free_address()
        c.start(moved)
        c.counter(moved, "descriptors")
        self.words = [c.members(moved), others]


class ReplaceInPlace(ChangesMembers):
    """The new node has the old one's name, so a repeated removal by name would remove the new one."""

    command = "member replace"

    def __init__(self, c, way):
        super().__init__(c, way)
        lost = c.followers()[0]
        c.kill(lost)
        shutil.rmtree(c.data[lost])
        self.start_joiner(lost)
        self.words = [lost, c.members(lost), c.via_nodes]


class ReplaceBeside(ChangesMembers):
    command = "member replace"

    def __init__(self, c, way):
        super().__init__(c, way)
        self.old, members = c.followers()[0], c.via_nodes
        self.start_joiner(self.name)
        self.words = [self.old, c.members(self.name), members]

    def verify(self, results):
        self.drop(self.old)
        super().verify(results)


MAINTENANCE = [StopSafely, Compact, TransferLeader]
MEMBERS = [Add, Remove, Move, ReplaceInPlace, ReplaceBeside]
