#!/usr/bin/env python3
"""Measures the figures of docs/reference/limits.md. Needs 10 GiB of disk space."""

import random
import statistics
import time

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.slow_disks import HUNG, make_slowable, slow
from cbtest.testing import check, equal, say, until
from workload import MIB, Traffic, delete_many, disk_mib, drain, put_many, wait_healthy

LOADS = [(100, 50), (60000, 10)]  # bytes of a job, jobs in a batch
FAULTS = {"hung": (HUNG, HUNG), "database hung": (1, HUNG), "a tenth of its speed": (10, 10)}


def slow_leader(options):
    waits = []
    with make_slowable(Cluster(options, "leader")) as c:
        for size, batch in LOADS:
            for fault, factors in FAULTS.items():
                leader = wait_healthy(c)
                with Traffic(c, size, batch) as traffic:
                    traffic.rate(1)
                    slow(c, leader, *factors)
                    traffic.rate(7)
                slow(c, leader)
                waits.append(traffic.longest)
                say(f"{size} bytes, {fault}: longest wait {traffic.longest:.2f} s")
    testing.figure("wait_under_slow_leader_s", max(waits))
    check(max(waits) < testing.PROMISED_REPLY_S, f"a put waited for {max(waits):.1f} s")


def slow_follower(options):
    ratios = []
    for size, batch in LOADS:
        with make_slowable(Cluster(options, "follower")) as c:
            for fault, factors in FAULTS.items():
                leader = wait_healthy(c)
                follower = next(name for name in c.names if name != leader)
                with Traffic(c, size, batch) as traffic:
                    before = statistics.median(traffic.rate(1) for _ in range(5))
                    slow(c, follower, *factors)
                    ratios.append(traffic.rate(10) / before)
                slow(c, follower)
                say(f"{size} bytes, {fault}: {ratios[-1]:.2f} of {before:.0f} puts/s")
    testing.figure("loss_by_slow_follower_percent", 100 * (1 - min(ratios)))
    check(min(ratios) > 0, "the cluster stopped")


def after_a_backlog(options):
    with Cluster(options, "backlog") as c:
        client = c.client()
        delete_many(client, put_many(client, 2048 * MIB // 16000, 16000))
        time.sleep(60)  # the period that is measured
        disk, memory = [disk_mib(c, n) for n in c.names], [c.memory(n)[0] // MIB for n in c.names]
        say(f"MiB of disk {disk}, of anonymous memory {memory}")
        check(max(disk) < 200 and max(memory) < 100, "space was not returned")


def kills_during_compaction(options):
    """The only member is killed, so no other copy can hide a loss."""
    rng, kills = random.Random(options.seed), 0
    with Cluster(options, "kills", nodes=1) as c:
        client = c.client()
        ids = put_many(client, 3000, 9000)

        def logged(event):
            return (c.dir / "n1.log").read_text().count(event)
        while kills < 100:
            started, finished = logged("store.compacting"), logged("store.compacted")
            with c.tool.running("compact", c.via_nodes) as tool:
                until("a compaction", 30, lambda: logged("store.compacting") > started, every=0.002)
                for _ in range(rng.randrange(30)):
                    ids += put_many(client, 1, 9000)
                    client.delete(ids.pop(rng.randrange(len(ids))))
                c.kill("n1")
                tool.kill()
            kills += logged("store.compacted") == finished
            c.start("n1")
            equal(int(client.stats()["current-jobs-ready"]), len(ids), "jobs after a restart")
        drain(client, ids, 9000)


if __name__ == "__main__":
    testing.main([slow_leader, slow_follower, after_a_backlog, kills_during_compaction])
