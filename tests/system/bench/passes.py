#!/usr/bin/env python3
"""How often each process copies and hashes the body of a job that is put, stored, reserved and deleted: no more than its cap."""

import re

from cbtest import testing
from cbtest.beanstalk import Client
from cbtest.cluster import Cluster
from cbtest.testing import check, say, until

JOBS, BODY = 100, b"x" * 65000
# Every layer that a body crosses checks it: link, log record, frame, entry, the two digests, the store's record.
# The store also gives each page-sized chunk of a large body its own checksum (ADR 20).
CAPS = {"proxy": {"copies": 6, "hashes": 0}, "leader": {"copies": 12, "hashes": 12}, "follower": {"copies": 6, "hashes": 9}}
# A buffer that grows or moves up copies a part of a body, and a comparison of states hashes those not stored yet.
SLACK = 0.95


def stored_bytes(cluster, name):
    return sum(file.stat().st_size for file in (cluster.dir / name).rglob("data.mdb"))


def passes(options):
    options.bin = options.bin.parent / "bench/passes"
    with Cluster(options, "passes", "--scrub", 0) as c, Client(c.listen) as client:
        jobs = [client.put(BODY) for _ in range(JOBS)]
        until("stored jobs", 60, lambda: all(stored_bytes(c, name) > JOBS * len(BODY) for name in c.names))
        for job in jobs:
            client.reserve()
            client.delete(job)
        c.wait_caught_up()
        roles = {**dict.fromkeys(c.names, "follower"), c.leader(): "leader", "p1": "proxy"}
        logs = [(role, (c.dir / f"{name}.log").read_text()) for name, role in roles.items()]
    for role, log in logs:
        for kind, cap in CAPS[role].items():
            times = sum(map(int, re.findall(rf"^passed {kind} (\d+)", log, re.M))) / JOBS / len(BODY)
            say(f"{role}: {times:.1f} {kind}")
            check(min(cap, 1) <= times <= cap + SLACK, f"the cap is {cap}")


if __name__ == "__main__":
    testing.main([passes])
