#!/usr/bin/env python3
"""`restore --tube` also loads the tube's dead letters, and no other selection loads them a second time."""

import contextlib

from cbtest import releases, testing
from cbtest.cluster import Cluster
from cbtest.testing import equal

# The jobs by id: their first tube, and whether they have failed.
JOBS = dict(enumerate([("sms", True), ("mail", True), ("mail", False), ("failed", False), ("mail", True),
                       ("sms", False), ("shop/mail", True), ("shop/sms", True), ("only", True)], 1))


@contextlib.contextmanager
def backup_file(options):
    with Cluster(options, "source", nodes=1) as c, c.client() as client:
        c.tool("policy", "apply", "-", c.via_nodes, feed="".join(
            f"{tube} max-attempts=1 dead-letter={'shop/failed' if tube == 'shop/mail' else 'failed'}\n"
            for tube in ("mail", "sms", "only", "shop/mail", "shop/sms")).encode())
        for job, (tube, has_failed) in JOBS.items():
            client.use(tube)
            equal(client.put(b"%d" % job), job, "the id")
            if has_failed:
                list(client.pipelined([b"reserve-job %d" % job, b"release %d 1000 0" % job]))
        client.bury(client.reserve_job(5)[0])
        c.tool("backup", "jobs.backup", c.via_nodes)
        yield c.dir / "jobs.backup"


def take_jobs(client):
    """Deletes all jobs, and returns the ids that they had in the backup."""
    jobs = []
    for tube in client.list_tubes():
        client.use(tube)
        for state in "ready", "buried":
            for _ in range(client.stats_tube(tube)[f"current-jobs-{state}"]):
                job, body = client.peek_state(state)
                client.delete(job)
                jobs.append(int(body))
    return sorted(jobs)


def in_any_order(options):
    with backup_file(options) as file, Cluster(options, "target", nodes=1) as c, c.client() as client:
        restore = c.tool.using(c.via_nodes)
        result = restore.json("restore", file, "--tube=mail")
        equal((result["jobs"], result["ids_kept"]), (3, True), "the result")
        equal([client.stats_job(5)[key] for key in ("tube", "origin", "state")], ["failed", "mail", "buried"], "job 5")
        equal(take_jobs(client), [2, 3, 5], "the jobs of mail")
        for flags, jobs in [("--tube=mail", []), ("--tube=only", [9]), ("--tube=failed", [1, 4, 8]),
                            ("--tube=sms", [6]), ("--add", [7]),
                            ("--again=a --tube=failed", [1, 2, 4, 5, 8, 9]), ("--again=a --tube=mail", [3]),
                            ("--again=b --namespace=shop --tube=mail", [7]), ("--again=b --namespace=shop", []),
                            ("--again=b --tube=shop/sms --tube=sms --id-map=map", [1, 6, 8])]:
            restore("restore", file, *flags.split())
            equal(take_jobs(client), jobs, f"the jobs of {flags}")
        equal((c.dir / "map").read_text().split()[::2], ["1", "6", "8"], "the jobs in the map of ids")

        # A buried job needs a temporary file, so this load stops within the dead letters.
        restore.using(TMPDIR=c.dir / "missing").refuses("TMPDIR", "restore", file, "--again=c", "--tube=mail")
        restore.refuses("--tube mail", "restore", file, "--again=c", "--tube=sms")
        restore("restore", file, "--again=c", "--tube=failed")
        equal(take_jobs(client), [1, 2, 3, 4, 5, 8, 9], "the jobs after an interruption")


def after_a_clear_no_dead_letter_is_doubled(options):
    """`clear mail` leaves the dead letters. The restore must load only those that have gone since the backup."""
    with Cluster(options, "same", nodes=1) as c, c.client() as client:
        tool = c.tool.using(c.via_nodes)
        tool("policy", "set", "mail", "max-attempts=1", "dead-letter=failed")
        client.use("mail")
        jobs = [client.put(b"%d" % n) for n in range(6)]
        for job in jobs[1:]:
            client.release(client.reserve_job(job)[0])
        client.bury(client.reserve_job(jobs[1])[0])
        tool("backup", "same.backup")
        tool("clear", "mail", "--yes")
        client.delete(jobs[3])
        tool("pause", "failed", "1h")
        result = tool.json("restore", "same.backup", "--tube=mail", "--id-map=map")
        equal(result["still_present"], 4, "the skipped jobs")
        equal(len((c.dir / "map").read_text().splitlines()), 2, "the jobs with new ids")
        equal(client.stats_tube("failed")["pause"], 3600, "the pause of the dead-letter tube")
        tool("restore", "same.backup", "--tube=failed")
        equal(take_jobs(client), list(range(6)), "the jobs")


def into_a_directory(options):
    with backup_file(options) as file, Cluster(options, "seeded", nodes=1, start=False) as c:
        c.found("restore", file, "--tube=mail")
        equal(take_jobs(c.client()), [2, 3, 5], "the jobs of mail")


@releases.needs("0.9.0")
def with_the_tool_of_an_earlier_release(options):
    with backup_file(options) as file, Cluster(options, "mixed", nodes=1) as c, c.client() as client:
        new, old = c.tool.using(c.via_nodes), c.tool.using(c.via_nodes)
        old.bin = releases.programs(options, "0.9.0")
        stopping = {"TMPDIR": c.dir / "missing"}
        old("restore", file, "--tube=mail")
        equal(take_jobs(client), [3], "the jobs of the earlier tool")
        new("restore", file, "--tube=mail")
        equal(take_jobs(client), [2, 5], "the dead letters that it left out")
        new("restore", file, "--tube=sms")
        old.refuses("--again", "restore", file, "--tube=sms")
        new("restore", file, "--add")
        equal(take_jobs(client), [1, 4, 6, 7, 8, 9], "the other jobs")

        old.using(**stopping).refuses("TMPDIR", "restore", file, "--again=a", "--tube=failed")
        new.refuses("--tube failed", "restore", file, "--again=a", "--tube=mail")
        new("restore", file, "--again=a", "--tube=mail", "--tube=failed")
        equal(take_jobs(client), [1, 2, 3, 4, 5, 8, 9], "the jobs of a load that the earlier tool began")

        new.using(**stopping).refuses("TMPDIR", "restore", file, "--again=b", "--tube=mail")
        old("restore", file, "--again=b", "--tube=sms")
        new("restore", file, "--again=b", "--tube=mail")
        equal(take_jobs(client), [2, 3, 5, 6], "the jobs after the earlier tool has passed the dead letters")


if __name__ == "__main__":
    testing.main([in_any_order, after_a_clear_no_dead_letter_is_doubled, into_a_directory,
                  with_the_tool_of_an_earlier_release])
