#!/usr/bin/env python3
"""backup, verify, restore, import, export and recover, with real nodes and Debian's beanstalkd. Every job is compared."""

import json
import shutil
import time

import read_backup
from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.jobs import EVERYTHING, SETTINGS, first_buried, populate, read_jobs, same_jobs
from cbtest.testing import check, equal, say, until


def a_backup_comes_back(options):
    with Cluster(options, "backup") as old, old.client() as client:
        file = old.dir / "backup"
        ids = populate(client, options.jobs, options.seed)
        client.pause_tube("mail", 3000)
        old.tool("backup", file, old.via_nodes)
        jobs, buried = read_jobs(client, ids), first_buried(client)
        check("state.copy" not in old.log(old.leader()), "the leader was asked")
        equal(file.stat().st_mode & 0o777, 0o600, "mode of the backup")
        check(f" {len(jobs)} jobs" in old.tool("verify", file).stdout, "verify counts otherwise")
        old.tool.refuses("No space left", "backup", "/dev/full", old.via_nodes)

        with file.open("rb") as f:
            equal({j["id"]: j["body"] for j in read_backup.jobs(f)}, {i: j["body"] for i, j in jobs.items()}, "what the script reads")
        mail = [i for i, job in jobs.items() if job["tube"] == "mail"]
        listed = json.loads(old.tool("jobs", "mail", "--from", file, "--limit=0", "--json").stdout)
        equal([job["id"] for job in listed["jobs"]], mail, "jobs --from")

        def has_all(rig, fields):
            with rig.client() as c:
                same_jobs(read_jobs(c, ids), jobs, fields)
                equal(first_buried(c), buried, "the next to be kicked")
                check(2700 < c.stats_tube("mail")["pause-time-left"] <= 3001, "the pause is gone")
                equal(c.stats_tube("default")["pause"], 0, "pause of another tube")

        whole = old.tool("backup", "-", old.via_nodes, binary=True).stdout
        with Cluster(options, "restored", nodes=1, start=False) as new:
            there = ("--data-dir", new.dir / "n1", "--as", f"n1={old.grpc['n1']}")
            new.tool.refuses("is truncated", "restore", "-", *there, feed=whole[:-1])
            equal(list(new.dir.glob("n1/*")), [], "what a failed restore leaves")
            new.found("restore", "-", feed=whole)
            new.tool.refuses("holds a node's data", "restore", file, *there)
            new.grow("n2")
            new.tool("transfer-leader", "n2", new.via_nodes)
            has_all(new, EVERYTHING)

        with Cluster(options, "filled", nodes=1) as new, new.client() as c:
            new.tool.refuses("is truncated", "restore", "-", new.via_proxy, feed=whole[:-1])
            new.tool("restore", "-", new.via_proxy, feed=whole)
            has_all(new, EVERYTHING)
            new.tool.refuses("--add", "restore", file, "--again=1", new.via_proxy)
            new.tool.refuses("no job in the tube male", "restore", file, "--tube=male", new.via_proxy)
            new.tool("restore", file, "--tube=mail", "--again=1", "--id-map=map", new.via_proxy)
            added = read_jobs(c, [int(line.split()[1]) for line in (new.dir / "map").read_text().splitlines()])
            same_jobs(dict(zip(mail, added.values(), strict=True)), {i: jobs[i] for i in mail}, SETTINGS)


def from_beanstalkd_and_back(options):
    with Cluster(options, "import", nodes=1) as rig, rig.beanstalkd("old", "-s", 100 * options.jobs + 70000) as client:
        ids = populate(client, options.jobs, options.seed)
        rig.tool.refuses("a beanstalkd runs", "import", rig.dir / "old", rig.via_proxy)
        client.put(b"this one is torn")
        rig.kill("old")
        last = next(path for path in (rig.dir / "old").iterdir() if b"is torn" in path.read_bytes())
        last.chmod(0o600)
        last.write_bytes(last.read_bytes().replace(b"this one is torn\r\n", bytes(18)))
        # What counts is what beanstalkd itself makes of the files: it logs no reservation.
        shutil.copytree(rig.dir / "old", rig.dir / "again")
        with rig.beanstalkd("again", "-z", 65537) as c:
            jobs = read_jobs(c, ids)
        equal(len(jobs), options.jobs, "jobs in beanstalkd")

        began = time.monotonic()
        done = rig.tool("import", rig.dir / "old", rig.via_proxy)
        took = time.monotonic() - began
        say(f"{len(jobs)} jobs imported into a running cluster in {took:.1f} s")
        check(f"job {len(ids) + 1} of tube" in done.stderr, f"the torn job is not reported: {done.stderr}")
        with rig.client() as c:
            same_jobs(read_jobs(c, range(1, len(ids) + 2)), jobs, SETTINGS)
            buried = first_buried(c)

        fields = [f for f in EVERYTHING if f != "buries"]  # beanstalkd counts one more at each start
        with Cluster(options, "imported", nodes=1, start=False) as new:
            began = time.monotonic()
            new.found("import", rig.dir / "old")
            say(f"into a new cluster in {time.monotonic() - began:.1f} s")
            with new.client() as c:
                same_jobs(read_jobs(c, ids), jobs, fields)
            advice = new.tool("export", new.dir / "back", new.via_nodes).stdout.split()
            new.tool.refuses("has a binlog already", "export", new.dir / "back", new.via_nodes)
            with new.beanstalkd("back", *advice[-2:]) as c:
                same_jobs(read_jobs(c, ids), jobs, fields)
                equal(first_buried(c), buried, "the next to be kicked")
        check(took < 30, "the import is too slow")


def two_of_three_are_lost(options):
    with Cluster(options, "recover") as rig, rig.client() as client:
        ids = list(populate(client, options.jobs, options.seed))
        leader = rig.leader()
        left, other = (name for name in rig.names if name != leader)
        rig.tool.refuses("in use", "recover", "--data-dir", rig.dir / left, "--yes")
        rig.tool.refuses("holds no node's data", "recover", "--data-dir", rig.dir / "nothing", "--yes")
        rig.kill(other)
        rig.tool.refuses("a majority is left", "recover", "--data-dir", rig.dir / other, "--yes")
        jobs = read_jobs(client, ids)
        last = client.put(b"in the survivor's log alone")
        for name in (left, leader, "p1"):
            rig.kill(name)

        began = time.monotonic()
        told = rig.tool.refuses("nothing was changed", "recover", "--data-dir", rig.dir / left).stdout
        check(f"kept: {len(jobs) + 1} jobs" in told and "last entry: " in told, told)
        say(rig.tool("recover", "--data-dir", rig.dir / left, "--yes").stdout)
        rig.start(left, "p1")
        with rig.client() as c:
            check(c.put(b"new") > last + 1000, "an id that a lost entry may have given out")
            took = time.monotonic() - began
            say(f"serves again after {took:.1f} s")
            check(took < 60, "the recovery is too slow")
            rig.start(leader)
            until("that the old member is refused", 30, lambda: "link.refused" in rig.log(left))
            rig.kill(leader)
            rig.grow("n4", "n5")
            rig.kill(left)
            same_jobs(read_jobs(c, ids), jobs, EVERYTHING)
            equal(c.peek(last)[1], b"in the survivor's log alone", "the last job")


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--jobs", type=int, default=300)
    testing.main([a_backup_comes_back, from_beanstalkd_and_back, two_of_three_are_lost], testing.parse(parser))
