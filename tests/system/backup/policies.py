#!/usr/bin/env python3
"""Tube policies and a job's attempts survive backup, restore, recover and salvage. None expires jobs unasked."""

import shutil

import read_backup
from cbtest import releases, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until

POLICIES = ["failed max-jobs=100", "mail* max-attempts=1 dead-letter=failed", "once max-attempts=1",
            "reindex unique=body"]
FIELDS = ("tube", "state", "attempts", "last_failure", "origin")


def policies(c):
    return [line for line in c.tool.text("policy", "export", c.via_nodes).splitlines() if not line.startswith("#")]


def set_policies(c, *lines):
    for line in lines:
        c.tool("policy", "set", *line.split(), "--yes", c.via_nodes)


def state(c, ids):
    jobs = [c.tool.json("show", job, c.via_proxy) for job in ids]
    return policies(c), [[job[field] for field in FIELDS] for job in jobs]


def populate(c):
    """Returns the ids of a dead-lettered job, an exhausted one, a unique one, and one in a tube without a policy."""
    (c.dir / "policies").write_text("\n".join(POLICIES))
    c.tool("policy", "apply", "policies", "--yes", c.via_nodes)
    ids = []
    with c.client() as client:
        for tube in "mail", "once", "reindex", "tube-to-corrupt":
            client.use(tube)
            ids.append(client.put(b"body"))
        steps = [step % job for job in ids[:2] for step in (b"reserve-job %d", b"release %d 1000 0")]
        list(client.pipelined(steps))
    equal(state(c, ids[:2])[1],
          [["failed", "ready", 1, "release", "mail"], ["once", "buried", 1, "release", None]], "jobs")
    return ids


def is_as_before(c, ids, before):
    equal(state(c, ids[:3]), before, "policies and jobs")
    with c.client() as client:
        client.use("reindex")
        equal(client.put(b"body"), ids[2], "the id for a duplicate of a restored job")


def recover(c, *flags, code=0):
    done = c.tool("recover", "--data-dir", c.data["n1"], "--yes", *flags, code=code)
    for attic in c.data["n1"].glob("before-recover-*"):
        shutil.rmtree(attic)
    c.start_all()
    return done


def they_survive_every_copy(options):
    with Cluster(options, "old", nodes=2) as c, Cluster(options, "new", nodes=1) as new:
        ids = populate(c)
        before = state(c, ids[:3])
        file = c.dir / "backup"
        equal(c.tool.json("backup", file, c.via_nodes)["policies"], 4, "saved policies")
        equal(c.tool.json("verify", file)["policies"], 4, "verified policies")
        check("leaves behind 4 tube policies" in c.tool("export", "binlog", "--from", file).stderr, "no warning")
        with file.open("rb") as stream:
            records = list(read_backup.records(stream))
        equal([("extras" in r, "policies" in r) for r in records], [(1, 0), (1, 0), (0, 0), (0, 0), (0, 1)], "records")

        equal(new.tool.json("restore", file, new.via_nodes)["policies"], 4, "restored policies")
        is_as_before(new, ids, before)
        new.tool("policy", "unset", "once", new.via_nodes)
        check("once max-attempts=1" in new.tool("restore", file, new.via_nodes).stderr, "no note of a missing policy")
        equal(len(policies(new)), 3, "policies after a repeated restore")

        c.stop_all()
        c.forget("n2")
        recover(c)
        is_as_before(c, ids, before)

        c.stop_all()
        piped = c.tool("backup", "-", "--data-dir", c.data["n1"], binary=True).stdout
        shutil.rmtree(c.data["n1"])
        c.found("restore", "-", feed=piped)
        is_as_before(c, ids, before)

        # Without one tube's record, salvage reads the other records one by one.
        c.stop_all()
        database = c.data["n1"] / "state/db/data.mdb"
        database.write_bytes(database.read_bytes().replace(b"tube-to-corrupt", b"?ube-to-corrupt"))
        check("one by one" in recover(c, "--salvage", code=1).stdout, "salvage found an exact state")
        is_as_before(c, ids, before)


def the_clusters_patterns_stay(options):
    with Cluster(options, "old", nodes=1) as c, Cluster(options, "new", nodes=1) as new:
        populate(c)
        with c.client() as client:
            client.use("mail")
            client.put(b"waiting")
        file = c.dir / "backup"
        c.tool("backup", file, c.via_nodes)
        set_policies(new, "failed max-jobs=7")
        new.tool("restore", file, "--tube=once", "--no-policies", new.via_nodes)
        equal(policies(new), ["failed max-jobs=7"], "policies after --no-policies")
        done = new.tool("restore", file, "--tube=mail", new.via_nodes)
        check("the backup has: failed max-jobs=100" in done.stderr, done.stderr)
        equal(policies(new), ["failed max-jobs=7", POLICIES[1]], "policies after --tube")


def overdue_jobs_need_a_confirmation(options):
    with Cluster(options, "old", nodes=1) as c, Cluster(options, "new", nodes=1) as new, new.client() as client:
        file = c.dir / "backup"
        set_policies(c, "default expire=2s")
        with c.client() as source:
            # The held job cannot expire here, but a restore makes it ready. The delayed one is not due yet.
            list(source.pipelined([b"put 0 0 600 1\r\nx", b"reserve-job 1", b"put 0 600 600 1\r\ny"]))
            own = client.put(b"own")
            c.tool("backup", file, c.via_nodes)
            until("the jobs are old", 30, lambda: client.stats_job(own)["age"] >= 2)
            c.kill("n1")
        c.stop_all()

        errors = new.tool.refuses("--yes", "restore", file, "--add", new.via_nodes).stderr
        check(errors.count("1 will be deleted at once") == 2 and "--no-policies" in errors, errors)
        new.tool.refuses("1 will be deleted", "restore", file, "--data-dir=d", "--as=d=127.0.0.1:1")
        c.tool.refuses("1 will be deleted", "recover", "--salvage", "--data-dir", c.data["n1"])
        equal((policies(new), client.stats()["total-jobs"]), ([], 1), "policies and jobs after the refusals")

        recover(c, "--salvage", "--no-policies")
        equal((policies(c), c.tool.json("show", 1, c.via_proxy)["state"]), ([], "ready"), "the recovered cluster")
        new.tool("restore", file, "--add", "--yes", new.via_nodes)
        until("the expiry", 30, lambda: client.stats()["current-jobs-ready"] == 0)
        equal(client.stats()["current-jobs-delayed"], 1, "delayed jobs")
        new.tool.refuses("policy unset", "restore", file, "--add", "--again=x", "--no-policies", new.via_nodes)


def a_new_cluster_keeps_dead_letters_that_expire_spares(options):
    with Cluster(options, "spared", nodes=1) as c:
        set_policies(c, "mail-failed dead-letter=none resend-window=1m", "mail* max-attempts=1 dead-letter=mail-failed")
        with c.client() as client:
            client.use("mail")
            client.release(client.reserve_job(job := client.put(b"fails"))[0])
            set_policies(c, "mail* expire=1s")
            c.tool("policy", "unset", "mail-failed", "resend-window", c.via_nodes)  # it has waited for feature level 6
            client.put(b"expires")
            until("the expiry", 30, lambda: client.stats_tube("mail-failed")["current-jobs-ready"] == 2)
        c.stop_all()
        check("will be deleted" not in recover(c, "--salvage").stderr, "a warning about the dead letter")
        equal(c.tool.json("show", job, c.via_proxy)["tube"], "mail-failed", "the dead letter's tube")


@testing.long
@releases.needs(releases.LAST)
def a_full_rollback_keeps_ids(options):
    """The manual's way, `restore --data-dir`, on ids with a gap."""
    with Cluster(options, "new", nodes=1) as c, Cluster(options, "back", nodes=1, start=False) as back:
        c.tool("migrate", "start", c.beanstalkd("old").address, c.via_nodes)
        job = c.client().put(b"body")
        file = c.dir / "backup"
        c.tool("backup", file, c.via_nodes)
        back.bin = back.tool.bin = releases.programs(options, releases.LAST)
        back.found("restore", file)
        with back.client() as client:
            equal(client.peek(job), (job, b"body"), "the job")
            check(client.put(b"new") > job, "an id was issued again")


if __name__ == "__main__":
    testing.main([they_survive_every_copy, the_clusters_patterns_stay, overdue_jobs_need_a_confirmation,
                  a_new_cluster_keeps_dead_letters_that_expire_spares,
                  a_full_rollback_keeps_ids])
