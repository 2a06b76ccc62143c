"""Opens a crash state with the programs on this host, and checks it against the clients' history.

The host's kernel recovers the file system. That takes a second, and a boot of the guest would take a minute.
"""

import concurrent.futures
import contextlib
import ctypes
import dataclasses
import multiprocessing
import pathlib
import random
import shutil
import traceback

from cbtest import lab, stored_releases
from cbtest.beanstalk import Refused
from cbtest.cluster import Cluster
from cbtest.history import History
from cbtest.load import TUBES
from cbtest.testing import CLONE_NEWNET, check

import traffic

AT_ONCE = 4  # a check mostly waits for elections and timeouts
DRAIN_S = 60
NAME = "n3"  # of the guest's node
# The session of the guest's proxy must end before its reserved jobs can be taken out.
NODE_OPTIONS = ("--insecure", "--session-timeout=4s")


@dataclasses.dataclass
class Case:
    """What a crash state is checked against."""
    members: dict                       # {name: address}
    history: History = dataclasses.field(default_factory=History)
    other: pathlib.Path | None = None   # the data directory of the one other member that survives; it has its name
    stored: str = ""                    # the release whose stored cluster is on the disk, with all its members
    restore: tuple = ()                 # the arguments of an interrupted `coolbeans restore`, to run it again
    finished: float = 0                 # when that command reported success

    def at(self, time):
        return dataclasses.replace(self, history=traffic.rewind(self.history, time),
                                   restore=self.restore if time < self.finished else ())


@dataclasses.dataclass
class Result:
    violations: list
    files: set = frozenset()    # the names in the data directory and one level below, before the node started
    jobs: int = 0               # after it started
    raised_level: bool = False  # it had to raise the feature level


def pool():
    """Each process has its own network, in which all of the lab's addresses are local."""
    return concurrent.futures.ProcessPoolExecutor(AT_ONCE, multiprocessing.get_context("spawn"), _use_own_network)


def _use_own_network():
    check(ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0, "cannot create a network namespace")
    lab.shell("ip link set lo up", f"ip address add {lab.SUBNET}1/24 dev lo")


def open_state(options, image, file_system, case):
    """Returns a Result, and deletes the image."""
    data = image.with_name(image.name + ".mount")
    data.mkdir()
    # The copies of one xfs have the same UUID.
    lab.shell(f"mount -t {file_system} -o loop{',nouuid' if file_system == 'xfs' else ''} '{image}' '{data}'")
    try:
        result = _open_directory(options, data, case)
    except Exception:  # one state must not hide the others
        result = Result([traceback.format_exc()])
    lab.shell(f"umount '{data}'", f"rmdir '{data}'")
    image.unlink()
    return result


def _delete_other_jobs(client):
    """Leaves only the jobs of the load, because its drain waits for an empty queue."""
    for tube in set(client.list_tubes()) - set(TUBES):
        client.use(tube)
        for state in "buried", "delayed", "ready":
            with contextlib.suppress(Refused):
                while True:
                    client.delete(client.peek_state(state)[0])


def _open_directory(options, data, case):
    files = {str(path.relative_to(data)) for pattern in ("*", "*/*") for path in data.glob(pattern)}
    with Cluster(options, "state", *NODE_OPTIONS, nodes=0, start=False) as c:
        c.names, c.founders, c.grpc = list(case.members), list(case.members), dict(case.members)
        c.data.update({name: data / name for name in case.members} if case.stored else {NAME: data})
        on_the_disk = list(c.data)
        if "--as" in case.restore:
            # It refuses a directory that it has completed. The jobs show whether that was right.
            c.tool("restore", *case.restore, "--data-dir", data, code=(0, 1))
        if case.other:
            shutil.copytree(case.other, c.dir / case.other.name)
            c.start(case.other.name)
        c.start(*on_the_disk, "p1")
        if c.leader() != NAME:  # the clients must see the crashed member's state
            c.wait_caught_up(NAME)
            c.tool("transfer-leader", NAME, "--force", c.via_nodes)
            check(c.leader() == NAME, "the crashed member does not lead")
        jobs = c.counter(NAME, "jobs")
        if case.restore and "--as" not in case.restore:
            c.tool("restore", *case.restore, c.via_nodes)
        if case.stored:
            with c.client() as client:
                stored_releases.check_jobs(client, case.stored)
                _delete_other_jobs(client)
        found = traffic.violations(c.listen, case.history, random.Random(str(data)), DRAIN_S)
        return Result(found, files, jobs, any(c.lines(name, "cluster.level") for name in on_the_disk))
