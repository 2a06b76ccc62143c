#!/usr/bin/env python3
"""The commands of the pages on clients, jobs, policies and the tool work as written."""
# runs: docs/CLIENTS.md
# runs: docs/JOBS.md
# runs: docs/POLICIES.md
# runs: docs/CLI.md

import contextlib
import re

import shell
from cbtest import manual, testing
from cbtest.cluster import Cluster, http_get
from cbtest.jobs import read_jobs
from cbtest.testing import check, equal, until


class Reader:
    """Types the manual's commands into a shell, beside a new cluster."""

    def __init__(self, cluster, client):
        self.cluster, self.client = cluster, client

    def run(self, script):
        return shell.run(self.cluster, script)

    def follow(self, place, number=1, **how):
        return manual.follow(f"docs/{place}", self.run, number, **how)

    def put(self, tube, body):
        self.client.use(tube)
        return self.client.put(body, pri=1024, ttr=60)

    def fail(self, job, times):
        """Returns the job's statistics after that many failed attempts."""
        for _ in range(times):
            self.client.reserve_job(job)
            self.client.release(job, 1024)
        return self.client.stats_job(job)

    def has_policy(self, tube, *settings):
        shown = self.run("coolbeans policy export")[1]
        line = next((line.split() for line in shown.splitlines() if line.startswith(f"{tube} ")), [])
        check(set(settings) <= set(line), f"{tube} lacks {settings} in\n{shown}")


@contextlib.contextmanager
def reader(options):
    with Cluster(options, "manual", nodes=1, start=False) as c:
        c.grpc["n1"], c.proxies["p1"] = "127.0.0.1:11301", "127.0.0.1:11300"
        with c.start_all().client() as client:
            until("the newest feature level", 60, lambda: c.tool("policy", "unset", "x", code=None).returncode == 0)
            yield Reader(c, client)


def clients(options):
    with reader(options) as r:
        r.follow("CLIENTS.md#put-a-job")
        until("the worker deletes the job", 60, lambda: r.client.stats()["cmd-delete"] == 1)
        r.cluster.kill("foreground")
        ca = r.cluster.dir / "prod"  # the reader also operates another cluster
        equal(r.run(f"coolbeans cluster new prod --dir {ca} n1=127.0.0.1")[0], 0, "the exit status of cluster new")
        r.follow("CLIENTS.md#tests-and-ci", 1, replace={r"\A": f"export COOLBEANS_IDENTITY={ca}/admin.bundle\n"})
        check("coolbeans" in r.follow("CLIENTS.md#tests-and-ci", 2, replace={"mktemp": f"mktemp -p {r.cluster.dir}"}),
              "the link is not used")
        r.follow("CLIENTS.md#retry-a-failed-job")
        equal(r.fail(r.put("emails", b"poison"), 5)["tube"], "failed", "the tube of a poison job")
        job = r.put("emails", b"unwanted")
        r.follow("CLI.md#which-cluster-a-command-uses", replace={"17": str(job)})
        equal(read_jobs(r.client, [job]), {}, "the deleted job")


def jobs(options):
    with reader(options) as r:
        r.follow("JOBS.md#inspecting-and-managing-jobs")
        equal(r.client.stats_job(1)["state"], "ready", "the kicked job")
        r.run("coolbeans policy set mail max-attempts=2 dead-letter=failed")
        job = r.put("mail", rb'{"job":"App\\Send","to":"a@example.org"}')
        r.fail(job, 2)
        r.follow("JOBS.md#find-and-repair-failed-jobs", replace={"show 1": f"show {job}"})
        equal(r.client.stats_job(job)["tube"], "mail", "the tube of the redriven job")
        address = re.search(r"http://(\S+)", r.follow("JOBS.md#the-dashboard"))[1]
        equal(http_get(address, "")[0], 200, "the dashboard")


def schedules(options):
    with reader(options) as r:
        r.follow("CLIENTS.md#schedule-a-job")
        equal(r.run("coolbeans schedule remove digest")[0], 0, "the exit status of its removal")
        r.follow("JOBS.md#schedules", replace={"schedules.txt": str(r.cluster.dir / "schedules.txt")})
        r.follow("JOBS.md#a-scheduled-laravel-job", replace={"--cron '.*?'": "--every 1s"})
        r.cluster.spawn("laravel", "php", testing.ROOT / "docs/examples/laravel.php", "queue:work", "--sleep=0.1",
                        env={"QUEUE": r.cluster.listen})
        until("Laravel runs the job", 60, lambda: re.search(r"sending \d{4}-\S+Z", r.cluster.log("laravel")))


def policies(options):
    with reader(options) as r:
        r.follow("POLICIES.md#tube-policies")
        r.follow("POLICIES.md#stop-a-poison-job", 1)
        job = r.put("mail-eu", b"a@example.org")
        equal(r.fail(job, 5)["tube"], "failed", "the tube of a poison job")
        r.follow("POLICIES.md#stop-a-poison-job", 2, replace={"17": str(job)})
        equal(r.client.stats_job(job)["tube"], "mail-eu", "the tube of the redriven job")
        r.follow("POLICIES.md#keys")
        equal(r.fail(r.put("poll", b"x"), 11)["state"], "ready", "a job that is exempt from max-attempts")
        r.follow("POLICIES.md#stop-a-poison-job", 3)
        equal(r.fail(r.put("other", b"x"), 10)["tube"], "failed", "the tube of a poison job")
        r.follow("POLICIES.md#retry-with-growing-delays")
        equal(r.fail(r.put("webhooks", b"x"), 1)["state"], "delayed", "a job after a failure")
        r.follow("POLICIES.md#resend-a-put-safely")
        equal(r.put("orders", b"7") + 1, r.put("orders", b"7"), "the id of an equal put without a failure")
        r.follow("POLICIES.md#treat-equal-bodies-as-one-job")
        equal(r.put("receipts", b"7"), r.put("receipts", b"7"), "the ids of two equal bodies")
        r.follow("POLICIES.md#keep-one-waiting-job-for-each-key")
        first, second = (r.put("sync", b'{"user":{"id":7},"n":%d}' % n) for n in (1, 2))
        equal(second, first, "the id of a second job with the same key")
        # tests/system/policies shows the effects of these keys, with values that take less time to reach.
        r.follow("POLICIES.md#cap-a-tube")
        r.has_policy("tenant-*", "max-jobs=100000")
        r.follow("POLICIES.md#expire-old-jobs")
        r.has_policy("push", "expire=10m")
        r.follow("POLICIES.md#limit-concurrency-and-rate")
        r.has_policy("partner-api", "concurrency=4", "rate=100/m")


def groups(options):
    with reader(options) as r:
        r.follow("POLICIES.md#groups", 1)
        r.follow("POLICIES.md#groups", 2)
        r.has_policy("reindex", "unique=json:id", "group=json:id", "group-concurrency=1")
        first, _ = (r.put("ledger", b'{"account":"acme"}') for _ in range(2))
        r.client.bury(r.client.reserve_job(first)[0])
        r.follow("POLICIES.md#find-a-blocked-group")
        example = testing.ROOT / "docs/examples/laravel.php"
        check(manual.block("docs/POLICIES.md#tenants-in-laravel").text in example.read_text(), "the code differs")
        r.follow("POLICIES.md#tenants-in-laravel", 2)


if __name__ == "__main__":
    shell.isolate()
    testing.main([clients, jobs, schedules, policies, groups, manual.check_all_run])
