#!/usr/bin/env python3
"""The commands of the guides for applications, and of the reference behind them, work as written."""
# runs: docs/applications/workers.md#run-an-example #put-a-job:1,2 #run-the-jobs
# runs: docs/applications/work.md#run-a-command-for-each-job
# runs: docs/applications/retries.md
# runs: docs/applications/failover.md
# runs: docs/applications/duplicates.md
# runs: docs/applications/limits.md
# runs: docs/applications/groups.md#let-tenants-take-turns:1,2 #limit-each-tenants-rate #honor-retry-after:1,3
# runs: docs/applications/groups.md#pause-one-tenant #keep-the-order-for-each-account #find-a-blocked-group
# runs: docs/applications/batches.md
# runs: docs/applications/schedules.md
# runs: docs/applications/jobs.md
# runs: docs/applications/moving.md
# runs: docs/applications/history.md
# runs: docs/applications/testing.md
# runs: docs/applications/laravel.md#install:2 #groups:1,2 #retries:1,2 #dispatch-many-jobs #move-a-job #schedules
# runs: docs/applications/laravel.md#without-the-package
# runs: docs/applications/rails.md
# runs: docs/applications/symfony.md
# runs: docs/reference/cli.md
# runs: docs/reference/jobs.md
# runs: docs/reference/policies.md
# runs: docs/reference/groups.md
# runs: docs/reference/schedules.md
# runs: docs/operations/namespaces.md#work-inside-a-namespace
# runs: docs/operations/install.md#without-systemd

import contextlib
import json
import re
import shlex
import textwrap

import shell
from cbtest import manual, testing
from cbtest.cluster import Cluster, http_get
from cbtest.jobs import read_jobs
from cbtest.laravel import Application
from cbtest.testing import check, equal, until

EXAMPLES = testing.ROOT / "docs/examples"
# The tests' Laravel application, with the guide's job class.
ARTISAN = rf"""<?php
class Mailer {{ static function send(string $tenant) {{ work($tenant); }} }}
class_alias('Mailer', 'App\Mailer');
spl_autoload_register(fn ($class) => $class === 'App\Jobs\SendEmail' && require 'SendEmail.php');
require '{testing.ROOT}/tests/system/laravel/app.php';
"""


class Reader:
    """Types the manual's commands into a shell, beside a new cluster."""

    def __init__(self, cluster, client):
        self.cluster, self.client = cluster, client

    def run(self, script):
        return shell.run(self.cluster, script)

    def follow(self, place, number=1, **how):
        return manual.follow(f"docs/{place if '/' in place else 'applications/' + place}", self.run, number, **how)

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


def check_excerpt(place, number, example, indent=0):
    code = textwrap.indent(manual.block(f"docs/applications/{place}", number).text, " " * indent)
    check(code in (EXAMPLES / example).read_text().expandtabs(4), f"the code of {place} differs from {example}")


@contextlib.contextmanager
def reader(options):
    with Cluster(options, "manual", nodes=1, start=False) as c:
        c.grpc["n1"], c.proxies["p1"] = "127.0.0.1:11301", "127.0.0.1:11300"
        with c.start_all().client() as client:
            until("the newest feature level", 60, lambda: c.tool("policy", "unset", "x", code=None).returncode == 0)
            yield Reader(c, client)


def workers_and_testing(options):
    with reader(options) as r:
        r.follow("workers.md#run-an-example")
        check_excerpt("workers.md#put-a-job", 1, "jobs.py")
        check_excerpt("workers.md#put-a-job", 2, "jobs.py", indent=4)
        check_excerpt("workers.md#run-the-jobs", 1, "jobs.py")
        until("the worker deletes the job", 60, lambda: r.client.stats()["cmd-delete"] == 1)
        r.cluster.kill("foreground")
        ca = r.cluster.dir / "prod"  # the reader also operates another cluster
        equal(r.run(f"coolbeans cluster new prod --dir {ca} n1=127.0.0.1")[0], 0, "the exit status of cluster new")
        r.follow("testing.md#start-a-server-for-the-tests",
                 replace={r"\A": f"export COOLBEANS_IDENTITY={ca}/admin.bundle\n"})
        check("coolbeans" in r.follow("testing.md#replace-beanstalkd-in-a-test-suite",
                                      replace={"mktemp": f"mktemp -p {r.cluster.dir}"}), "the link is not used")


def history(options):
    with reader(options) as r:
        r.follow("history.md#find-out-what-happened-to-a-job")
        r.put("mail", b"order-77")
        failing = r.put("mail", b"order-78")
        with r.cluster.tool.running("work", "mail", "--proxy", r.cluster.listen, "--tries", 1, "--",
                                    "sh", "-c", "grep -q 77 || ! echo no such address >&2"):
            until("a buried job", 60, lambda: r.client.stats_job(failing)["state"] == "buried")
        r.follow("history.md#find-a-finished-job")
        r.follow("history.md#see-why-a-job-failed", replace={r"\Z": " | sed 's/, on .*/, on web1/'"})
        check_excerpt("history.md#send-an-error-text", 1, "jobs.php", indent=8)
        r.put("reports", b"daily")
        r.follow("work.md#run-a-command-for-each-job", replace={r"\./make-report": "echo ran"})


def without_systemd(options):
    with Cluster(options, "root", nodes=1, start=False) as c:
        before = f"""export HOME={c.dir}; cd; trap 'kill $(jobs -p); wait' EXIT
                     coolbeans cluster new prod --dir . n1=127.0.0.1\n"""
        after = "\nuntil coolbeans status; do sleep 0.1; done; coolbeans put emails hello"  # the daemons start
        manual.follow("docs/operations/install.md#without-systemd",
                      lambda script: shell.run(c, before + script + after))


def retries(options):
    with reader(options) as r:
        r.follow("retries.md#set-the-policy")
        job = r.put("emails", b'{"to":"a@example.org"}')
        equal(r.fail(job, 1)["state"], "delayed", "a job after a failure")
        equal(r.fail(job, 4)["state"], "buried", "a poison job")
        r.follow("retries.md#find-the-failed-jobs")
        r.follow("retries.md#run-them-again")
        equal(r.client.stats_job(job)["state"], "ready", "the redriven job")
        r.follow("reference/policies.md#patterns")
        equal(r.fail(r.put("poll", b"x"), 11)["state"], "ready", "a job that is exempt from max-attempts")
        r.follow("reference/policies.md#dead-letters")
        equal(r.fail(r.put("other", b"x"), 10)["tube"], "failed", "the tube of a poison job")
        r.follow("operations/namespaces.md#work-inside-a-namespace")
        equal(r.fail(r.put("shop/emails", b"x"), 5)["tube"], "shop/failed", "the tube of a namespace's poison job")
        r.follow("rails.md#retries")
        equal(r.fail(r.put("backburner.worker.queue.a", b"x"), 5)["tube"], "failed", "the tube of Rails' poison job")
        r.follow("rails.md#unique-jobs-groups-and-schedules")


def duplicates_and_limits(options):
    with reader(options) as r:
        r.follow("reference/policies.md#resend-window")
        equal(r.put("orders", b"7") + 1, r.put("orders", b"7"), "the id of an equal put without a failure")
        r.follow("duplicates.md#keep-the-first")
        equal(r.client.stats_tube("reindex")["current-jobs-ready"], 1, "jobs after two puts of one key")
        latest = int(r.follow("duplicates.md#keep-the-latest").split()[-1])
        equal(r.client.stats_tube("prices")["current-jobs-ready"], 1, "jobs after an update")
        check('"price": 12' in r.run(f"coolbeans show {latest}")[1], "the job lacks the latest body")
        reminder = int(r.follow("duplicates.md#move-a-reminder-by-its-key").split()[-1])
        check(r.client.stats_job(reminder)["time-left"] > 2 * 86_400, "the reminder was not postponed")
        r.client.use("visits")
        check(r.client.stats_job(r.client.put(b'{"visit": 7}', delay=60))["time-left"] <= 60, "it was not advanced")
        equal(r.client.stats_tube("visits")["current-jobs-delayed"], 1, "reminders of one key")
        r.follow("duplicates.md#treat-equal-bodies-as-one-job")
        equal(r.put("receipts", b"7"), r.put("receipts", b"7"), "the ids of two equal bodies")
        # tests/system/policies shows the effects of these keys, with values that take less time to reach.
        for section in "limit-concurrency-and-rate", "cap-a-tube", "expire-old-jobs":
            r.follow(f"limits.md#{section}")


def groups(options):
    with reader(options) as r:
        r.follow("groups.md#let-tenants-take-turns", 1)
        r.follow("groups.md#let-tenants-take-turns", 2)
        r.follow("groups.md#limit-each-tenants-rate")
        r.follow("groups.md#honor-retry-after", 1)
        r.follow("groups.md#honor-retry-after", 3)
        r.follow("groups.md#pause-one-tenant")
        r.follow("groups.md#keep-the-order-for-each-account")
        first, _ = (r.put("ledger", b'{"account":"acme"}') for _ in range(2))
        equal(r.fail(first, 10)["state"], "buried", "a job after its last attempt")
        r.follow("groups.md#find-a-blocked-group")
        r.follow("reference/groups.md#groups-with-other-keys")
        r.has_policy("reindex", "unique=json:id", "group=json:id", "group-concurrency=1")


def batches(options):
    with reader(options) as r:
        r.follow("batches.md#put-a-batch")
        r.follow("batches.md#cancel-a-batch")
        check_excerpt("batches.md#let-a-job-put-the-batch", 1, "batch.py")
        r.follow("batches.md#let-a-job-put-the-batch", 2)
        r.follow("batches.md#let-a-job-put-the-batch", 3)
        until("the last job", 60, lambda: "has finished" in r.cluster.log("foreground"))
        equal(re.findall(r"importing row \d|\S+ has finished", r.cluster.log("foreground")),
              [*(f"importing row {row}" for row in range(3)), "import-42 has finished"], "the worker's output")


def jobs_and_schedules(options):
    with reader(options) as r:
        r.follow("jobs.md#see-what-is-waiting")
        equal(r.client.stats_job(1)["state"], "ready", "the moved job")
        *_, other = (r.put("exports", b'{"tenant":%d}' % tenant) for tenant in (7, 7, 7, 70))
        check("buried 3 " in r.follow("jobs.md#stop-one-tenants-flood", 1), "the selection")
        r.follow("jobs.md#stop-one-tenants-flood", 2)
        r.follow("reference/cli.md#which-cluster-a-command-uses", replace={"17": str(other)})
        equal(read_jobs(r.client, [other]), {}, "the deleted job")
        for _ in range(2):
            r.client.bury(r.client.reserve_job(r.put("invoices", b"x"))[0])
        check("redrove 2 " in r.follow("jobs.md#recover-from-a-bad-deployment"), "the jobs that have failed since")
        address = re.search(r"http://(\S+)", r.follow("jobs.md#use-the-dashboard"))[1]
        equal(http_get(address, "")[0], 200, "the dashboard")
        r.follow("schedules.md#set-a-nightly-job")
        r.follow("schedules.md#try-it-now")
        r.follow("schedules.md#repeat-at-an-interval")
        r.follow("schedules.md#keep-schedules-in-version-control",
                 replace={"schedules.txt": str(r.cluster.dir / "schedules.txt")})


def moving(options):
    with reader(options) as r:
        r.run("coolbeans policy set reminders max-attempts=1")
        r.follow("moving.md#postpone-advance-or-cancel-a-job")
        check_excerpt("moving.md#move-a-job", 1, "move.py")
        r.follow("moving.md#move-a-job", 2, codes={"2 in 60": [1]})
        stats = r.client.stats_job(1)
        equal([stats[key] for key in ("state", "pri", "releases")], ["ready", 5, 0], "the moved job")
        equal(read_jobs(r.client, [2]), {}, "the cancelled job")
        job = r.client.put(b"x", delay=60)
        r.run(f"python3 move.py {job} in 7200; python3 move.py {job} priority 3")
        check(7000 < r.client.stats_job(job)["time-left"] <= 7200, "the time of a postponed job")
        r.follow("duplicates.md#wait-for-quiet")
        r.client.use("render")
        job = r.client.put(b'{"doc": 7}', delay=3600)
        check(200 < r.client.stats_job(job)["time-left"] <= 300, "the time of a debounced job")


def moving_to_another_tube(options):
    with reader(options) as r:
        r.run("coolbeans policy set other max-attempts=1 dead-letter=emials")
        ready = r.put("emials", b"ready")
        dead_letter, buried = r.put("other", b"dead"), r.put("emials", b"buried")
        r.fail(dead_letter, 1)
        r.client.bury(r.client.reserve_job(buried)[0])
        delayed = r.client.put(b"delayed", delay=600)
        r.follow("jobs.md#move-jobs-to-another-tube")
        found = [r.client.stats_job(job) for job in (ready, delayed, dead_letter, buried)]
        equal([(job["tube"], job["state"]) for job in found],
              [("emails", "ready"), ("emails", "delayed"), ("emials", "ready"), ("emials", "buried")], "the jobs")


def laravel(options):
    with reader(options) as r:
        app = Application(r.cluster, r.client)
        config = manual.block("docs/applications/laravel.md#install", 2).text
        documented = json.loads(app.php(f"echo json_encode([{config}]['coolbeans'])"))
        app.connection = {**documented, "port": app.connection["port"]}
        job_class = manual.block("docs/applications/laravel.md#groups").text
        (r.cluster.dir / "SendEmail.php").write_text(f"<?php {job_class}")
        (r.cluster.dir / "artisan").write_text(ARTISAN)
        at_once = {"--quiet": "--quiet --sleep=0"}  # the worker otherwise sleeps for 3 s before it stops

        def in_app(script):
            exports = shlex.join(f"{key}={value}" for key, value in app.environment().items())
            return r.run(f"cd {r.cluster.dir}; export {exports}; {script}")

        def follow(section, number=1):
            manual.follow(f"docs/applications/laravel.md#{section}", in_app, number, replace=at_once)

        def dispatch(code):
            equal(in_app(shlex.join(["php", "artisan", "eval", rf"use App\Jobs\SendEmail; {code}"])), (0, ""), code)

        follow("groups", 2)
        app.break_jobs("acme")
        dispatch("dispatch(new SendEmail('acme', 'hello'))")
        equal(r.cluster.tool.json("show", 1, r.cluster.via_proxy)["group"], "acme", "the job's group")
        follow("retries", 1)
        app.repair()
        follow("retries", 2)
        dispatch("$tenants = collect(['acme', 'globex']);"
                 + manual.block("docs/applications/laravel.md#dispatch-many-jobs").text)
        follow("schedules")
        r.run("coolbeans schedule run digest")
        app.take_notes()
        in_app("php artisan queue:work --stop-when-empty --sleep=0")
        equal(sorted(app.take_notes()), ["run acme"] * 3 + ["run globex"], "the retried, bulk and scheduled jobs")
        dispatch(manual.block("docs/applications/laravel.md#move-a-job").text)
        [job] = r.cluster.tool.json("jobs", "emails", "--state=delayed", r.cluster.via_nodes)["jobs"]
        check(job["left_ms"] > 86_400_000, "the job was not moved")
        r.follow("laravel.md#without-the-package", replace=at_once)


def symfony(options):
    with reader(options) as r:
        r.follow("symfony.md#connect")
        r.follow("symfony.md#retries")
        check_excerpt("symfony.md#groups", 1, "symfony.php")
        r.follow("symfony.md#groups", 2)
        r.run("php symfony.php put digest")
        r.follow("symfony.md#schedules")
        r.client.delete(6)
        r.run("coolbeans schedule run digest")
        equal(r.run("php symfony.php consume"), (0, "sending digest\n"), "the run of the scheduled message")


if __name__ == "__main__":
    shell.isolate()
    testing.main([workers_and_testing, history, without_systemd, retries, duplicates_and_limits, groups, batches,
                  jobs_and_schedules, moving, moving_to_another_tube, laravel, symfony, manual.check_all_run])
