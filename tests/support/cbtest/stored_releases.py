"""The cluster and the backup that each release has written, and the jobs in them. FOLDER/README.md describes them."""

import dataclasses
import json
import subprocess

from cbtest import ROOT, releases
from cbtest.testing import equal, until

FOLDER = ROOT / "tests/system/upgrade/stored/releases"
MAX = 4294967295
HELD = 234


@dataclasses.dataclass
class Job:
    since: str  # the first release that has it
    tube: str
    body: bytes
    stats: dict


def _job(since, tube, body, state="ready", pri=0, ttr=60, **stats):
    counts = dict.fromkeys(("delay", "reserves", "releases", "buries", "kicks"), 0)
    return Job(since, tube, body, {"tube": tube, "state": state, "pri": pri, "ttr": ttr, **counts, **stats})


BURIED = {"state": "buried", "reserves": 1, "buries": 1}
FOR_20_YEARS = {"state": "delayed", "delay": 630720000}
JOBS = {
    **{1 + i: _job("0.1.0", "ready", b"ready %d " % i + bytes(range(256)), pri=i % 7) for i in range(200)},
    201: _job("0.1.0", "ready", b""),
    202: _job("0.1.0", "ready", b"x" * 65535, pri=MAX, ttr=MAX),
    **{203 + i: _job("0.1.0", "delayed", b"delayed %d" % i, "delayed", 5, delay=MAX) for i in range(20)},
    **{223 + i: _job("0.1.0", "buried", b"buried %d" % i, pri=i, **BURIED) for i in range(10)},
    233: _job("0.1.0", "tries", b"tried", pri=11, reserves=3, releases=3),
    HELD: _job("0.1.0", "held", b"held by a worker that goes", pri=1, ttr=1000, reserves=1),
    235: _job("0.1.0", "paused", b"paused", pri=1),
    236: _job("0.1.0", "t" * 200, b"long tube name", pri=1),
    287: _job("0.1.0", "gone", b"last", pri=1),
    288: _job("0.3.0", "failed", b"poison", reserves=2, releases=2, attempts=2, origin="mail"),
    290: _job("0.3.0", "sync", b'{"user":{"id":7},"v":1}'),
    291: _job("0.4.0", "ledger", b'{"account":"a","n":1}', **BURIED),
    292: _job("0.4.0", "ledger", b'{"account":"a","n":2}'),
    293: _job("0.4.0", "ledger", b'{"account":"b","n":1}'),
    294: _job("0.4.0", "orders", b"order 8"),
    296: _job("0.5.0", "kept", b"order-78", **BURIED),
    297: _job("0.5.0", "shop/orders", b"the only one"),
    298: _job("0.7.0", "tenants", b'{"g": "paused"}'),
    299: _job("0.7.0", "tenants", b'{"g": "open"}'),
    300: _job("0.8.0", "reminders", b"moved", pri=7, reserves=2, releases=2, **FOR_20_YEARS),
    301: _job("0.8.0", "reminders", b"failed", pri=5, reserves=1, releases=1, attempts=1, **FOR_20_YEARS),
    302: _job("0.9.0", "renamed", b"moved", pri=9, **FOR_20_YEARS),
    303: _job("0.9.0", "index", b"doc", "delayed", 5, delay=25920000),
}


def is_from(version, since):
    return list(releases.TABLE).index(version) >= list(releases.TABLE).index(since)


def jobs(version):
    return {number: job for number, job in JOBS.items() if is_from(version, job.since)}


def unpack(version, folder):
    """Writes the data directories n1, n2 and n3 into the folder. Returns {name: address}."""
    subprocess.run(["tar", "-xf", FOLDER / f"{version}.tar.xz", "--strip-components=1", "-C", folder], check=True)
    return {node["name"]: node["grpc"] for node in json.loads((folder / "cluster.json").read_text())["nodes"]}


def check_jobs(client, version):
    until("the job of the lost worker", 60, lambda: client.stats_job(HELD)["state"] == "ready")
    for number, job in jobs(version).items():
        equal(client.peek(number), (number, job.body), f"{version}: a job")
        stats = client.stats_job(number)
        equal({key: stats.get(key) for key in job.stats}, job.stats, f"{version}: job {number}")
