#!/usr/bin/env python3
"""An edit is no attempt: across a failover and a restart, in the history, and after each kind of restore.
Workers that use reserve-job still dead-letter a failing job.

--make writes the stored backup, with the programs in --bin.
"""

import pathlib

import read_backup
from cbtest import testing
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.testing import check, equal, until

STORED = pathlib.Path(__file__).with_name("format-7.backup")
LONGEST = 2**32 - 1
EDITED, RETRIED = 1, 2


def set_policy(c, *keys):
    c.tool("policy", "set", "default", "dead-letter=failed", *keys, c.via_nodes)


def stats(client, job, *keys):
    found = client.stats_job(job)
    return [found[key] for key in keys]


def retrying(c):
    return [job["id"] for job in c.tool.json("jobs", "--retrying", c.via_nodes)["jobs"]]


def it_spans_a_failover_and_a_restart(options):
    with Cluster(options, "edit") as c, c.client() as client:
        set_policy(c, "max-attempts=1", "keep=1h")
        job = client.put(b"x", delay=LONGEST)
        for names in lambda: [c.leader()], lambda: c.names:
            client.reserve_job(job)
            c.kill(*(killed := names()))
            c.start(*killed)
            client.release(job, delay=LONGEST)
            equal(stats(client, job, "tube", "state"), ["default", "delayed"], "the edited job")
        equal(retrying(c), [], "the retrying jobs")
        client.delete(job)
        steps = until("its end in the history", PATIENCE_S, lambda: [
            step["step"] for step in c.tool.json("show", job, c.via_nodes, code=None).get("timeline", [])
            if step["step"].startswith("deleted")])
        equal(steps, ["deleted-by-other"], "the end of a job that its editor has cancelled")


def the_tool_omits_it_from_the_attempts(options):
    with Cluster(options, "tool", nodes=1) as c, c.client() as client:
        for keys in [], ["max-attempts=3"]:
            set_policy(c, *keys)
            job = client.put(b"x", delay=LONGEST)
            for _ in range(2):
                client.release(client.reserve_job(job)[0], delay=LONGEST)
            client.bury(client.reserve_job(job)[0])
            shown = c.tool.json("show", job, c.via_nodes)
            equal([shown["failure"]["attempts"], shown.get("edits")], [1, 2], f"attempts and edits with {keys}")


def a_worker_by_id_uses_up_the_attempts(options):
    with Cluster(options, "by-id", nodes=1) as c, c.client() as client:
        set_policy(c, "max-attempts=3")
        for delay in 0, LONGEST:
            job = client.put(b"fails", pri=7)
            for _ in range(3):
                equal(stats(client, job, "tube"), ["default"], "the tube before the last attempt")
                client.release(client.reserve_job(job)[0], pri=7, delay=delay)
            equal(stats(client, job, "tube", "attempts"), ["failed", 3], "the failing job")


def work_dead_letters_after_a_lost_connection(options):
    with Cluster(options, "work", nodes=1) as c:
        set_policy(c, "max-attempts=1")
        runs, go = c.dir / "runs", c.dir / "go"
        with c.client() as client:
            job = client.put(b"fails", delay=LONGEST)
            client.release(client.reserve_job(job)[0])
        script = f"echo run >> {runs}; until [ -e {go} ]; do sleep 0.1; done; exit 1"
        with c.tool.running("work", "default", "--proxy", c.listen, "--tries", 0, "--", "sh", "-c", script):
            until("the run", PATIENCE_S, runs.exists)
            c.kill("p1")
            c.start("p1")
            with c.client() as client:
                until("the worker takes its job back", PATIENCE_S, lambda: stats(client, job, "reserves") == [3])
                go.touch()
                until("a dead letter", PATIENCE_S, lambda: stats(client, job, "tube") == ["failed"])
        equal(runs.read_text(), "run\n", "the runs")


def check_rights(c):
    equal(retrying(c), [], "the retrying jobs after a restore")
    with c.client() as client:
        equal(stats(client, EDITED, "state", "reserves", "releases"), ["delayed", 1, 1], "the edited job")
        for job in EDITED, RETRIED:
            client.release(client.reserve_job(job)[0], pri=1)
        equal([stats(client, job, "tube") for job in (EDITED, RETRIED)], [["default"], ["failed"]], "the tubes")


def a_backup_holds_the_right(options):
    with Cluster(options, "edits", nodes=1) as c, c.client() as client:
        client.release(client.reserve_job(client.put(b"edited", delay=3600))[0], delay=LONGEST)
        client.release(client.reserve_job(client.put(b"retried"))[0])
        set_policy(c, "max-attempts=1")
        backup, plain = STORED if options.make else c.dir / "backup", c.dir / "plain"
        c.tool("backup", backup, "--overwrite", c.via_nodes)
        c.tool("backup", plain, "--no-policies", c.via_nodes)
        formats = [path.read_bytes()[8] for path in (backup, plain)]
        check(formats in ([7, 1], [8, 1]), f"the formats are {formats}")  # 8 if the job was a second old at its edit
        for path, count in (backup, 1), (plain, 0):
            with path.open("rb") as file:
                equal([job["releases"] for job in read_backup.records(file) if job.get("id") == EDITED], [count],
                      f"the releases in {path.name}")
        c.tool("export", c.dir / "binlog", c.via_nodes)
        with Cluster(options, "edits-imported", nodes=1) as imported:
            imported.tool("import", c.dir / "binlog", imported.via_nodes)
            equal(retrying(imported), [], "the retrying jobs after an import")
        seeded = Cluster(options, "edits-seeded", nodes=1)
        c.tool("restore", backup, "--data-dir", seeded.dir / "n1", "--as", seeded.members("n1"))
    with seeded:
        check_rights(seeded)


def a_redrive_needs_no_newer_format(options):
    with Cluster(options, "redriven", nodes=1) as c, c.client() as client:
        set_policy(c, "max-attempts=1")
        client.release(client.reserve_job(client.put(b"redriven"))[0])
        c.tool("redrive", "failed", c.via_nodes)
        c.tool("backup", c.dir / "backup", c.via_nodes)
        check((c.dir / "backup").read_bytes()[8] < 7, "0.7.0 cannot read the backup")


def the_stored_backup_restores(options):
    with Cluster(options, "edits-restored", nodes=1) as c:
        set_policy(c, "max-attempts=1")
        c.tool("restore", STORED, c.via_nodes)
        check_rights(c)


if __name__ == "__main__":
    p = testing.parser(__doc__)
    p.add_argument("--make", action="store_true")
    testing.main([it_spans_a_failover_and_a_restart, the_tool_omits_it_from_the_attempts,
                  a_worker_by_id_uses_up_the_attempts, work_dead_letters_after_a_lost_connection,
                  a_backup_holds_the_right, a_redrive_needs_no_newer_format, the_stored_backup_restores],
                 testing.parse(p))
