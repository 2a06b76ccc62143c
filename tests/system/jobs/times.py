#!/usr/bin/env python3
"""--since and --until select by the last failure, and --older-than and --newer-than by the put."""

import datetime
import json
import time

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until

LONG_S = 9000
MARGIN_S = 2  # the tool derives a job's times from a reply, which a loaded host delays


def moment():
    """Returns a written time that separates what has happened from what follows."""
    time.sleep(MARGIN_S)  # an earlier event can appear later by this much
    text = datetime.datetime.now(datetime.timezone.utc).isoformat()
    time.sleep(MARGIN_S / 4)  # and a later one slightly earlier
    return text


def listed(tool, *words):
    return [job["id"] for job in tool.json("jobs", *words)["jobs"]]


def put(client, tube, body=b"job"):
    client.use(tube)
    return client.put(body)


def by_the_last_failure(options):
    def put_all(n):
        return {**{tube: put(client, tube) for tube in ("buried", "mail", "retried")},
                "keyed": put(client, "keyed", b"%d" % n), "again": put(client, "again")}

    def fail(jobs):
        for tube, job in jobs.items():
            client.reserve_job(job)
            if tube == "buried":
                client.bury(job)
            else:
                client.release(job, delay=LONG_S * (tube != "mail"))

    c = Cluster(options, "times", nodes=1)
    with c, c.client() as client:
        tool = c.tool.using(c.via_proxy)
        until("failures have times", 60,  # `group` needs the same feature level
              lambda: tool("policy", "set", "x", "group=json:a", code=None).returncode == 0)
        tool("policy", "set", "mail", "max-attempts=1", "dead-letter=dead")
        tool("policy", "set", "keyed", "unique=body")
        early, late = put_all(1), put_all(2)
        fail(early)
        middle = moment()
        fail({**late, "again": early["again"]})
        new = put(client, "mail")
        equal(listed(tool, "--failed", "--until", middle), [early["buried"], early["mail"]], "the old failures")
        equal(listed(tool, "--failed", "--since", middle, "-n", 1), [late["buried"]], "the first new failure")
        equal(listed(tool, "again", "--retrying", "--until", middle), [], "a job that has failed again")
        equal(listed(tool, "mail", "--newer-than", middle), [new], "the job that was put later")
        equal(listed(tool, "buried", "--older-than", middle), [early["buried"], late["buried"]], "the old jobs")
        equal(listed(tool, "mail", "--older-than", middle), [], "the old jobs beside a new one")

        equal(tool.json("clear", "keyed", "--retrying", "--until", middle, "-y"), {"deleted": 0, "skipped_unique": 1},
              "the result for jobs that a put may have matched")
        tool("clear", "mail", "--failed", "--until", middle, "-y")
        equal(listed(tool, "dead"), [late["mail"]], "the dead letters")
        equal(tool.json("redrive", "mail", "--failed", "--since", middle), {"redriven": 1}, "the new dead letter")
        tool("kick", "retried", "--retrying", "--since", middle)
        equal(listed(tool, "retried", "--retrying"), [early["retried"]], "the retrying jobs")
        done = tool("clear", "buried", "--failed", "--older-than", middle, code=1)
        check("\n1 " in done.stderr, f"the prompt does not count the new failure: {done.stderr}")
        equal(tool.json("clear", "buried", "--failed", "--older-than", middle, "-y"),
              {"deleted": 2, "selected_recent": 1}, "the result by age")


def unique_jobs_are_retried_by_time(options):
    with Cluster(options, "unique", nodes=1) as c, c.client() as client:
        tool = c.tool.using(c.via_proxy)
        until("`unique` exists", 60, lambda: tool("policy", "set", "x", "group=json:a", code=None).returncode == 0)
        tool("policy", "set", "*", "unique=body")
        tool("policy", "set", "mail", "max-attempts=1", "dead-letter=dead")
        failed, matched, letter = put(client, "index", b"1"), put(client, "index", b"2"), put(client, "mail")
        for job in failed, matched, letter:
            client.reserve_job(job)
            client.release(job, delay=LONG_S)
        equal(put(client, "index", b"2"), matched, "the id of the duplicate")

        retrying, dead = ("index", "--retrying", "--since", "1h"), ("mail", "--failed", "--since", "1h")
        equal(tool.json("bury", *retrying), {"buried": 0, "skipped_unique": 1}, "a bury")
        equal(tool.json("clear", *dead, "-y"), {"deleted": 0, "skipped_unique": 1}, "a clear")
        equal(tool.json("kick", *retrying, "--newer-than", "1h"), {"kicked": 0, "skipped_unique": 1}, "a kick by age")
        equal(tool.json("kick", *retrying), {"kicked": 1}, "a kick by the last failure")
        equal(listed(tool, "index", "--state", "ready"), [failed], "the kicked jobs")
        equal(tool.json("redrive", *dead), {"redriven": 1}, "a redrive by the last failure")


def a_job_that_fails_again_during_the_prompt(options):
    def fail(job):
        client.reserve_job(job)
        client.release(job, delay=LONG_S)

    with Cluster(options, "again", nodes=1) as c, c.client() as client:
        tool = c.tool.using(c.via_proxy)
        until("feature level 9", 30, lambda: c.status("n1")["level"] >= 9)
        jobs = [put(client, "mail") for _ in range(2)]
        for job in jobs:
            fail(job)
        with tool.asking("This deletes 2 ", "clear", "mail", "--retrying", "--until", moment()) as (clear, agree):
            fail(jobs[0])
            agree()
            equal(clear.wait(60), 0, "the exit status")
        equal(listed(tool, "mail"), jobs[:1], "the remaining jobs")


def a_time_is_shown_as_it_was_read(options):
    with Cluster(options, "zones", nodes=1) as c, c.client() as client:
        tool = c.tool.using(c.via_proxy, TZ="JST-9")
        until("feature level 9", 30, lambda: c.status("n1")["level"] >= 9)
        job = put(client, "mail")
        client.reserve_job(job)
        client.bury(job)
        for option, jobs in ("--since", []), ("--until", [job]), ("--older-than", [job]):
            done = tool("jobs", "mail", "--failed", option, "2099-03-01 14:30", "--json")
            equal([j["id"] for j in json.loads(done.stdout)["jobs"]], jobs, f"the jobs of a future {option}")
            equal(done.stderr.count("2099-03-01 14:30:00 +0900"), 1, f"the warnings for {option}")
        for end in "today", "0", int(time.time()) + 5:
            equal(tool("jobs", "mail", "--failed", "--until", end).stderr, "", f"the warning for --until {end}")
        prompt = tool("clear", "mail", "--failed", "--since=2020-01-01 00:00Z", "--newer-than=2019-01-01", code=1)
        for shown in "2020-01-01 09:00:00 +0900", "2019-01-01 00:00:00 +0900":
            check(shown in prompt.stderr, f"the prompt lacks {shown}: {prompt.stderr}")


def a_backup_has_only_the_times_of_puts(options):
    with Cluster(options, "unknown", nodes=1) as c, c.client() as client:
        tool, backup = c.tool.using(c.via_nodes), c.dir / "backup"
        old = put(client, "mail")
        middle = moment()
        new = put(client, "mail")
        tool("bury", old, new, c.via_proxy)
        tool("backup", backup)
        tool("clear", "mail", "-y")
        tool("restore", backup, "--add")
        for period in "--since=1d", "--until=0":
            found = tool.json("jobs", "--failed", period)
            equal((found["jobs"], found["skipped_unknown_time"]), ([], 2), f"the list with {period}")
            equal(tool.json("clear", "mail", "--failed", period, "-y"), {"deleted": 0, "skipped_unknown_time": 2},
                  f"the result with {period}")
        time.sleep(MARGIN_S * 1.5)  # the ages in a backup do not grow
        equal(listed(c.tool, "mail", "--from", backup, "--older-than", middle), [old], "the backup's old job")


if __name__ == "__main__":
    testing.main([by_the_last_failure, unique_jobs_are_retried_by_time,
                  a_job_that_fails_again_during_the_prompt,
                  a_time_is_shown_as_it_was_read, a_backup_has_only_the_times_of_puts])
