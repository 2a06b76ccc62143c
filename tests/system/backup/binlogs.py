#!/usr/bin/env python3
"""import yields the jobs that beanstalkd itself reads from a binlog. A torn job may be left out if it is named.

Real beanstalkd writes each binlog under random load and compaction, and is stopped in the middle of a burst with
SIGTERM or SIGKILL, up to four times. The seed fixes the load, but not the instant of a stop, so the folder of a failed
run keeps the binlog.
"""

import collections
import random
import re
import shutil
import signal
import time

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.jobs import EVERYTHING, TUBES, read_jobs, same_jobs
from cbtest.testing import check, equal, say

FIELDS = [field for field in EVERYTHING if field != "buries"]  # beanstalkd counts one more at each start
STATES = ("ready", "delayed", "reserved", "buried")


def count_jobs(client):
    stats = client.stats()
    return sum(stats[f"current-jobs-{state}"] for state in STATES)


def raw_replies(client, commands):
    """Like client.pipelined, which refuses the body of a torn job because it lacks its CR LF."""
    replies = []
    for at in range(0, len(commands), 250):
        batch = commands[at:at + 250]
        client.send(b"\r\n".join(batch) + b"\r\n")
        replies += [client.raw_reply() for _ in batch]
    return replies


def random_commands(rng, next_id, count, put_share):
    """Yields commands for a server whose next id is `next_id`. Most jobs are deleted soon, which causes compaction."""
    for _ in range(count):
        if rng.random() < put_share:
            body = rng.choice((b"", b"\0\0", b"\r\n", b"job")) + rng.randbytes(rng.choice((0, 10, 100, 100, 3000)))
            yield b"use " + rng.choice(TUBES).encode()
            yield b"put %d %d %d %d\r\n%b" % (rng.getrandbits(32), rng.choice((0, 0, 5000, 2**32 - 1)),
                                              rng.randrange(900, 9000), len(body), body)
            next_id += 1
            if rng.random() < 0.7:
                yield b"delete %d" % (next_id - 1)
        else:
            job = rng.randrange(1, next_id)
            yield from rng.choice((
                [b"delete %d" % job], [b"kick-job %d" % job], [b"kick 2"], [b"reserve-job %d" % job],
                [b"reserve-job %d" % job, b"bury %d %d" % (job, rng.getrandbits(32))],
                [b"reserve-job %d" % job, b"release %d %d %d" % (job, rng.getrandbits(32), rng.choice((0, 7000)))]))


def write_binlog(cluster, rng, seen):
    size = rng.choice((8192, 30000, 100000, 1000000))
    for _ in range(rng.randint(1, 4)):
        with cluster.beanstalkd("old", "-s", size, "-F") as client:
            raw_replies(client, list(random_commands(rng, client.put(b"first") + 1, rng.randrange(1500), 0.5)))
            seen["compacted"] += client.stats()["binlog-records-migrated"] > 0
            burst = b"\r\n".join(random_commands(rng, client.put(b"burst") + 1, 400, 0.8)) + b"\r\n"
            client.send(burst)
            client.line()
            time.sleep(rng.uniform(0, 0.002))  # varies the instant of the stop
            stop = rng.choice((signal.SIGTERM, signal.SIGKILL))
            cluster.signal("old", stop)
            cluster.process["old"].wait(30)
            seen[stop.name] += 1


def read_with_beanstalkd(cluster):
    shutil.copytree(cluster.dir / "old", cluster.dir / "copy")  # beanstalkd changes what it reads
    with cluster.beanstalkd("copy", "-F", "-s", 100000) as client:
        count = count_jobs(client)
        ids = range(1, client.put(b"last"))
        found = [job for job, (_, stats) in zip(ids, client.pipelined(b"stats-job %d" % job for job in ids)) if stats]
        peeked = raw_replies(client, [b"peek %d" % job for job in found])
        torn = {job for job, reply in zip(found, peeked) if not reply.endswith(b"\r\n")}
        jobs = read_jobs(client, [job for job in found if job not in torn])
    cluster.kill("copy")
    equal(len(found), count, "jobs that were found in beanstalkd")
    return jobs, torn


def compare(cluster, client, seen):
    wanted, torn = read_with_beanstalkd(cluster)
    done = cluster.tool("import", cluster.dir / "old", "--id-map", "map", cluster.via_proxy)
    named = set(map(int, re.findall(r"job (\d+) of tube \S+ is left out", done.stderr)))
    check(named <= torn, f"jobs {named - torn} were left out, but beanstalkd reads them intact")
    new_ids = dict(map(int, line.split()) for line in (cluster.dir / "map").read_text().splitlines())
    # If a copy by compaction was torn, import uses the original record where beanstalkd uses the copy.
    repaired = torn - named
    ids = {new_ids.get(job, job): job for job in [*wanted, *repaired]}
    got = {ids[job]: fields for job, fields in read_jobs(client, ids).items()}
    check(repaired <= got.keys(), f"the torn jobs {repaired} are missing and were not named")
    same_jobs({job: fields for job, fields in got.items() if job not in repaired}, wanted, FIELDS)
    equal(count_jobs(client), len(ids), "jobs in the cluster")
    collections.deque(client.pipelined(b"delete %d" % job for job in ids), 0)
    seen.update({"jobs": len(ids), "torn": len(named), "repaired": len(repaired),
                 "unfinished records": done.stderr.count("unfinished record"),
                 "empty files": done.stderr.count("is empty")})


def import_reads_what_beanstalkd_reads(options):
    seen = collections.Counter()
    with Cluster(options, "binlogs", nodes=1) as cluster, cluster.client() as client:
        for number in range(options.binlogs):
            write_binlog(cluster, random.Random(f"{options.seed}/{number}"), seen)
            compare(cluster, client, seen)
            for name in "old", "copy":
                shutil.rmtree(cluster.dir / name)
            if number % 20 == 19 or number == options.binlogs - 1:
                say(f"{number + 1} binlogs: {dict(seen)}")
    check(seen["jobs"] > 0 and seen["compacted"] > 0, "the load caused no compaction")


if __name__ == "__main__":
    testing.need("beanstalkd")
    parser = testing.parser(__doc__)
    parser.add_argument("--binlogs", type=int, default=6)
    testing.main([import_reads_what_beanstalkd_reads], testing.parse(parser))
