#!/usr/bin/env python3
"""The Laravel package sends error texts only to a proxy that supports them, and then uses its own tube again."""

from cbtest import testing
from cbtest.laravel import PATIENCE_S, application
from cbtest.ports import free_address
from cbtest.testing import check, equal, until


def wait_for_texts(app, job, text, count):
    until("the error texts", PATIENCE_S, lambda: app.tool.text("show", job).count(text) == count)


def each_attempt_has_its_text(options):
    with application(options) as app:
        app.break_jobs("a", text="\r\nquit\r\n" + "é" * 100_000)
        [job] = app.push("new Task('a', tries: 2, next: new Task('next', queue: 'later'))")
        equal(app.work(), ["run a", "run a", "failed a"], "the runs")
        wait_for_texts(app, job, "    RuntimeException: a is broken", 2)
        equal(app.client.stats_tube("later")["current-jobs-ready"], 2, "puts from before and after a text")
        equal(app.client.stats()["total-jobs"], 3, "all jobs")
        job = int(app.php("""Queue::push(new Task('b'));
                             Queue::pop()->fail(new Error('b'));
                             echo Queue::push(new Task('c'))"""))
        equal(app.client.stats_job(job)["tube"], "jobs", "the tube of a put that follows a text")
        job = int(app.php("echo Queue::pushOn('large', new Task('greedy'))"))
        app.artisan("queue:work", "--once", "--queue=large", fails=True)
        wait_for_texts(app, job, "    Fatal error: Allowed memory size", 1)


def a_query_begins_with_the_drivers_message(options):
    with application(options) as app:
        job = int(app.php("""echo Queue::push(new Task('a'));
                             try {
                                 Illuminate\\Support\\Facades\\DB::select('select * from nobody where a = ?', ['Ann']);
                             } catch (Throwable $error) {
                                 Queue::pop()->fail($error);
                             }"""))
        first, rest = until("the text", PATIENCE_S, lambda: app.tool.json("show", job).get("error")).split("\n", 1)
        check(first.endswith("no such table: nobody") and "Ann" in rest, f"{first}\n{rest}")


def a_worker_needs_no_put(options):
    producer, worker = free_address(), free_address()
    listeners = ["--namespace", f"shop={producer}", "--namespace", f"shop={worker},may=work"]
    with application(options, proxy_args=listeners) as app:
        app.connect(producer)
        app.break_jobs("a")
        job, parent = app.push("new Task('a')", "new Task('parent', next: new Task('child'))")
        app.connect(worker)
        notes = app.work()
        wait_for_texts(app, job, "    RuntimeException: a is broken", 1)
        # The proxy closes the connection after the forbidden put.
        equal((app.state(parent), notes.count("failed parent")), ("buried", 1), "a job that may not dispatch")


def fail_without_texts(app, client):
    app.break_jobs("a")
    equal(app.work("--tries=2"), ["run a", "run a", "failed a"], "the runs")
    stats = client.stats()
    equal([stats[f"current-jobs-{state}"] for state in ("ready", "delayed", "buried")], [0, 0, 1], "the jobs left")
    check(stats["total-jobs"] <= 2, "the server got more than the job and a probe")


def beanstalkd_gets_none(options):
    with application(options) as app, app.c.beanstalkd("plain", address=(address := free_address())) as client:
        app.connect(address)
        app.push("new Task('a')")
        fail_without_texts(app, client)


if __name__ == "__main__":
    testing.main([each_attempt_has_its_text, a_query_begins_with_the_drivers_message, a_worker_needs_no_put,
                  beanstalkd_gets_none])
