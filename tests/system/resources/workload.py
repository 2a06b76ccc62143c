"""Clusters with slow disks or little memory, and the loads that the tests of this folder run."""

import collections
import contextlib
import threading
import time

from cbtest import memory_group
from cbtest.bundles import FleetBundles
from cbtest.cluster import Cluster
from cbtest.measure import Peaks
from cbtest.testing import check, equal, say, until

MIB = 1 << 20


@contextlib.contextmanager
def small_cluster(options, name, *node_args, tls=False, bins=(), **how):
    """Runs each node in a memory cgroup of 256 MiB, and checks that the kernel killed none."""
    groups = memory_group.groups({n: f"coolbeans-{options.seed}-{name}-{n}" for n in ("n1", "n2", "n3")}, 256 * MIB)
    try:
        with Cluster(options, name, *node_args, start=False, **how) as c:
            c.prefix.update({node: group.command() for node, group in groups.items()})
            c.bins.update(bins)
            if tls:
                c.use_tls(FleetBundles(c))
            c.start_all()
            with Peaks(c) as peaks:
                yield c
                wait_healthy(c)
            say(f"{name}: at most {peaks.most() // MIB} MiB anonymous")
            equal(sum(group.killed() for group in groups.values()), 0, "processes killed by the kernel")
            check(all(map(c.is_alive, c.names)), "a node has exited")
    finally:
        for group in groups.values():
            group.remove()


def wait_healthy(cluster, seconds=60):
    """Returns the leader once every node is ready."""
    until("all nodes ready", seconds, lambda: all((s := cluster.status(n)) and not s["trouble"] for n in cluster.names))
    return cluster.leader()


def disk_mib(cluster, name):
    try:
        return sum(f.stat().st_blocks for f in (cluster.dir / name).rglob("*")) * 512 // MIB
    except FileNotFoundError:  # the node removed a file meanwhile
        return disk_mib(cluster, name)


def put_many(client, count, size):
    """Pipelines up to `count` puts and returns their ids. Stops after a batch with a refused put."""
    command, ids = b"put 0 0 600 %d\r\n%s\r\n" % (size, bytes(size)), []
    while len(ids) < count:
        batch = min(count - len(ids), 1000, max(1, 16 * MIB // len(command)))
        client.send(command * batch)
        replies = [client.reply(r"INSERTED (\d+)|OUT_OF_MEMORY")[1] for _ in range(batch)]
        ids += [int(job) for job in replies if job]
        if not all(replies):
            break
    return ids


def delete_many(client, ids):
    for start in range(0, len(ids), 1000):
        batch = ids[start:start + 1000]
        client.send(b"".join(b"delete %d\r\n" % job for job in batch))
        for _ in batch:
            client.reply("DELETED")


def drain(client, ids, size):
    """Reserves and deletes the jobs, as a worker does."""
    step = min(500, max(1, 16 * MIB // max(size, 1)))
    for start in range(0, len(ids), step):
        batch = ids[start:start + step]
        client.send(b"reserve\r\n" * len(batch))
        for job in batch:
            equal(client.job_reply("RESERVED", ()) == (job, bytes(size)), True, f"job {job} is intact")
        delete_many(client, batch)


class Traffic(threading.Thread):
    """Puts batches of jobs and deletes each a while later, for the duration of a `with` block."""

    def __init__(self, cluster, size, batch, pause=0.0):
        super().__init__(daemon=True)
        self.client, self.size, self.batch, self.pause = cluster.client(timeout=60), size, batch, pause
        self.done, self.longest, self.error, self.stopping = 0, 0.0, None, False

    def run(self):
        backlog = collections.deque()
        try:
            while not self.stopping:
                began = time.monotonic()
                backlog.append(put_many(self.client, self.batch, self.size))
                equal(len(backlog[-1]), self.batch, "accepted puts")
                if len(backlog) > 100:
                    delete_many(self.client, backlog.popleft())
                self.longest = max(self.longest, time.monotonic() - began)
                self.done += self.batch
                time.sleep(self.pause)  # sets the rate
        except Exception as error:
            self.error = error

    def advances(self):
        goal = self.done + 3 * self.batch
        until("more puts", 30, lambda: self.done >= goal or self.error)

    def rate(self, seconds):
        before = self.done
        time.sleep(seconds)  # the period that is measured
        return (self.done - before) / seconds

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, kind, *_):
        self.stopping = True
        if kind is None:
            self.join()
            if self.error:
                raise self.error
