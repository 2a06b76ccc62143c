#!/usr/bin/env python3
"""The cluster and the backup that each release has written open complete; see stored/releases/README.md."""

import random
import time

from cbtest import stored_releases, testing
from cbtest.beanstalk import Refused
from cbtest.clocks import fake_clock
from cbtest.cluster import Cluster
from cbtest.stored_releases import FOLDER, MAX, is_from
from cbtest.testing import check, equal, say, until

# The programs run on 1 February 2027, before a stored schedule is due or the history drops a job.
OPENED_AT = 1801440000
YEAR_S = 365 * 86400
POLICIES = {
    "0.3.0": ["mail max-attempts=2 dead-letter=failed", "once dedup-window=3650d", "sync unique=json:user.id",
              "slow concurrency=1 rate=100/s"],
    "0.4.0": ["ledger group=json:account ordered=yes", "orders resend-window=3650d"],
    "0.5.0": ["kept keep=365d", "events group=json:account ordered=yes turns=no"],
    "0.7.0": ["tenants group=json:g group-rate=1000/h group-backoff=1h"],
    "0.8.0": ["reminders max-attempts=2 dead-letter=missed"],
    "0.9.0": ["index unique=body on-duplicate=update max-wait=7m debounce=365d"],
}
SCHEDULE_KEYS = ("name", "tube", "cron", "every", "zone", "paused", "max_late")
SCHEDULES = {
    "0.4.0": [("yearly", "reports", "0 2 29 2 *", None, "Europe/Berlin", False, None),
              ("resting", "reports", None, "7d", "UTC", True, None)],
    "0.5.0": [("monthly", "reports", "0 2 L 2 *", None, "UTC", True, 3600)],
}


def rows_of(table, version):
    return sorted(row for since, rows in table.items() if is_from(version, since) for row in rows)


def versions(suffix):
    found = sorted(path.name.removesuffix(suffix) for path in FOLDER.glob(f"*{suffix}"))
    check(found, f"{FOLDER} has no file *{suffix}")
    return found


def cluster(options, nodes):
    c = Cluster(options, "release", nodes=nodes)
    clock = fake_clock(f"{OPENED_AT - time.time():+.0f}")
    for env in (c.tool.env, *(c.env[name] for name in c.names)):
        env.update(clock)
    return c


def stored_cluster(options, version):
    c = cluster(options, 3)
    c.grpc = stored_releases.unpack(version, c.dir)
    return c


def put(client, tube, body):
    client.use(tube)
    return client.put(body, 0, 0, 60)


def reserve_all(client, tube):
    client.watch_only([tube])
    found = []
    try:
        while True:
            found.append(client.reserve(0)[0])
    except Refused as refusal:
        equal(refusal.word, "TIMED_OUT", f"the last reserve in {tube}")
    return found


def check_contents(c, version):
    """Changes nothing."""
    with c.client() as client:
        stored_releases.check_jobs(client, version)
        stats = client.stats()
        equal(sum(stats[f"current-jobs-{state}"] for state in ("ready", "reserved", "delayed", "buried")),
              len(stored_releases.jobs(version)), "the number of jobs")
        check(client.stats_tube("paused")["pause-time-left"] > MAX - YEAR_S, "the pause is lost")
        if is_from(version, "0.5.0"):
            check(client.stats_tube("empty")["pause-time-left"] > 9 * YEAR_S, "the pause of the empty tube is lost")
    policies = [" ".join(line.split()) for line in c.tool.text("policy", "export", c.via_nodes).splitlines()]
    equal(sorted(line for line in policies if line and line[0] != "#"), rows_of(POLICIES, version), "the policies")
    schedules = c.tool.json("schedule", "list", c.via_nodes)["schedules"]
    equal(sorted(tuple(each[key] for key in SCHEDULE_KEYS) for each in schedules), rows_of(SCHEDULES, version),
          "the schedules")
    if is_from(version, "0.5.0"):
        (shop,) = (row for row in c.tool.json("namespace", "list", c.via_nodes)["namespaces"] if row["name"] == "shop")
        equal((shop["max_jobs"], shop["max_bytes"]), (1, 2**30), "the caps of the namespace")


def check_behavior(c, version):
    with c.client() as client:
        equal(reserve_all(client, "paused"), [], "the jobs of the paused tube")
        client.use("buried")
        equal((client.kick(1), reserve_all(client, "buried")), (1, [223]), "the first buried job")
        if is_from(version, "0.3.0"):
            equal(put(client, "sync", b'{"user":{"id":7},"v":2}'), 290, "the id from unique")
        if is_from(version, "0.4.0"):
            equal(reserve_all(client, "ledger"), [293], "the jobs beside a blocked group")
        if is_from(version, "0.7.0"):
            equal(reserve_all(client, "tenants"), [299], "the jobs beside a paused group")
        if is_from(version, "0.8.0"):
            for job in 300, 301:
                client.release(client.reserve_job(job)[0])
            equal([client.stats_job(job)["tube"] for job in (300, 301)], ["reminders", "missed"],
                  "the tubes of an edited and of a failed job after a release")


def check_what_a_backup_lacks(c, version):
    with c.client() as client:
        if is_from(version, "0.3.0"):
            equal(put(client, "once", b"order 7"), 289, "the id from dedup-window")
        if is_from(version, "0.4.0"):
            equal(put(client, "orders", b"order 8"), 294, "the id from resend-window")
        equal(put(client, "default", b"next"), max(stored_releases.jobs(version)) + 1, "the next id")
    if is_from(version, "0.5.0"):
        equal(c.tool.json("show", 295, c.via_nodes)["body"], "order-77", "the finished job in the history")
        equal(c.tool.json("show", 296, c.via_nodes)["error"], "no such address", "the error text")


def each_cluster_opens(options):
    for version in versions(".tar.xz"):
        say(f"the cluster of {version}")
        with stored_cluster(options, version) as c:
            check_contents(c, version)
            c.kill(*c.names)
            c.start(*c.names)  # from files of both versions
            c.leader()
            check_contents(c, version)
            check_what_a_backup_lacks(c, version)
            check_behavior(c, version)


def kill_during_the_first_start(c, rng):
    """Before, within or soon after the conversion of the logs or the rise of the feature level."""
    def log_files():
        return {path for name in c.names for path in (c.dir / name / "raft").iterdir()}

    def has_risen():
        return any(c.lines(name, "cluster.level") or (c.status(name) or {}).get("serving") for name in c.names)

    stored = log_files()
    c.start(*c.names)
    moments = [lambda: True, lambda: log_files() != stored or has_risen(), has_risen]
    until("the moment of the kill", 30, rng.choice(moments), every=0.001)
    time.sleep(rng.choice([0, rng.uniform(0, 0.05)]))  # the kill also hits the writes after that moment
    c.kill(*c.names)


def each_cluster_opens_after_a_kill_without_a_member(options):
    rng = random.Random(options.seed)
    for version in versions(".tar.xz"):
        c = stored_cluster(options, version)
        dead = rng.choice(c.names)
        say(f"the cluster of {version}, without {dead}")
        c.starts = False
        with c:
            c.names.remove(dead)
            kill_during_the_first_start(c, rng)
            c.start_all()
            check_contents(c, version)


def check_restore(options, backup, version):
    with cluster(options, 1) as c:
        c.tool("restore", backup, c.via_nodes)
        check_contents(c, version)
        check_behavior(c, version)
        with c.client() as client:
            check(client.put(b"next") > max(stored_releases.jobs(version)), "an id is used again")


def each_backup_is_restored(options):
    for version in versions(".backup"):
        say(f"the backup of {version}")
        check_restore(options, FOLDER / f"{version}.backup", version)


def one_directory_of_each_opens_alone(options):
    for version in versions(".tar.xz"):
        say(f"one directory of {version}")
        c = stored_cluster(options, version)
        c.tool("backup", "backup", "--data-dir", c.dir / "n1")
        c.tool("recover", "--data-dir", c.dir / "n1", "--yes")
        c.names = ["n1"]
        with c:
            check_contents(c, version)
            check_restore(options, c.dir / "backup", version)


if __name__ == "__main__":
    testing.main([each_cluster_opens, each_backup_is_restored, each_cluster_opens_after_a_kill_without_a_member,
                  one_directory_of_each_opens_alone])
