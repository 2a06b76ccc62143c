"""Proves that the dashboard answers what happened to a job, with Laravel's payloads and after a failover: why it
failed, whether it ran, what a schedule did, and whose jobs fail. Errors and arguments stay text."""

import json

from browser import Browser
from cbtest import testing
from cbtest.laravel import application
from cbtest.testing import equal
from cbtest.tool import Tool
from page import agree, check_fits
from selenium.webdriver.common.keys import Keys

MARKUP = "<img src=x>"
ERRORS = {"order-2": f"SmtpError: no mailbox bob@a.org for order 2 {MARKUP}\n#0 send()\x1b[2J",
          "order-3": f"SmtpError: no mailbox eve@b.org for order 3 {MARKUP}",
          "order-4": "SmtpError: no mailbox eve@b.org for order 503 " + MARKUP + "\u202e"}
ORDERS = {"acme": ["order-77", "order-2", "order-3"], "globex": ["order-4", "order-5"]}


def dispatch_and_work(app, tool):
    """Returns the jobs' ids by their text."""
    tool("policy", "set", "emails", "keep=1h", "group=json:group", "max-attempts=1", "dead-letter=dead")
    app.connection["queue"] = "emails"
    app.push(*(f"new Task('{text}', messageGroup: '{tenant}')" for tenant, texts in ORDERS.items() for text in texts))
    tool("schedule", "set", "nightly", "--cron", "@daily", "--paused", "--tube", "emails", feed=b'{"group":"report"}')
    tool("schedule", "run", "nightly")
    ids = {}
    with app.c.client() as worker:
        worker.watch_only(["emails"])
        worker.use("coolbeans.errors")
        for _ in range(6):
            job, body = worker.reserve()
            command = json.loads(body).get("data", {}).get("command", "")
            text = next((text for texts in ORDERS.values() for text in texts if f'"{text}"' in command), "nightly")
            ids[text] = job
            if text in ERRORS:
                worker.put(f"error {job} {ERRORS[text]}".encode())
                worker.release(job)
            else:
                worker.delete(job)
    return ids


def rows(page, name):
    return [int(text) for text in page.texts(f"#{name}job-rows button")]


def why_it_failed(page, ids, _tool):
    page.find("#job-id").send_keys(str(ids["order-2"]), Keys.ENTER)
    page.sees("#job-error", f"order 2 {MARKUP}\n#0 send()\\u{{1b}}[2J")
    page.sees("#job-arguments", "name=order-2")
    equal([text.split(",")[0] for text in page.texts("#job-steps span")],
          ["put", "reserved", "error", "released", "dead-lettered to dead"], "the timeline")
    page.press(Keys.ESCAPE)


def whether_it_ran(page, ids, _tool):
    page.find('#tabs [data-view="finished"]').click()
    page.sees("#finished-job-rows", "order-5")
    page.find("#finished-grep").send_keys("name=order-77", Keys.ENTER)
    testing.until("one match", 60, lambda: rows(page, "finished-") == [ids["order-77"]])
    page.sees("#finished-job-rows small", "deleted by its worker")
    page.find("#finished-job-rows button").click()
    page.sees("#job-steps", "deleted by its worker")
    equal(page.texts("#job button:enabled"), ["Close"], "the actions on a finished job")
    page.press(Keys.ESCAPE)


def what_the_schedule_did(page, ids, tool):
    page.find('#tabs [data-view="schedules"]').click()
    page.find('#schedule-rows [data-text="name"]').click()
    page.sees("#finished-job-rows", "report")
    equal(rows(page, "finished-"), [ids["nightly"]], "the schedule's runs")
    page.find("#finished-job-rows button").click()
    page.sees("#job-steps", "nightly")
    page.press(Keys.ESCAPE)
    tool("bury", failed := int(tool.text("schedule", "run", "nightly")))
    testing.until("its record", 30, lambda: tool.json("jobs", "--failed", "--schedule", "nightly")["jobs"])
    page.find("#finished-refresh").click()
    testing.until("the failed run", 60, lambda: rows(page, "unfinished-") == [failed])
    tool("delete", failed)


def clearing_a_schedules_runs(page, _ids, tool):
    """The link to further matches leads to a list whose buttons spare the tube's other jobs."""
    other = int(tool.text("put", "emails", "other"))
    runs = [int(tool.text("schedule", "run", "nightly")) for _ in range(6)]
    testing.until("their records", 30, lambda: len(tool.json("jobs", "emails", "--schedule", "nightly")["jobs"]) == 6)
    page.find("#finished-refresh").click()
    page.find("#unfinished a[href]").click()
    testing.until("the waiting runs", 60, lambda: rows(page, "") == runs)
    page.find("#clear").click()
    agree(page, "6 jobs", "6 jobs")
    equal([job["id"] for job in tool.json("jobs", "emails")["jobs"]], [other], "the remaining jobs")
    tool("delete", other)


def whose_jobs_fail(page, ids, _tool):
    page.find('#tabs [data-view="failed"]').click()
    page.sees("#kind-rows", MARKUP)
    equal(page.texts("#kind-rows .failed"), ["2", "1"], "the jobs of each error")
    page.sees("#failure-job-rows .error", "\\u{202e}")
    page.find("#kinds-by").send_keys(Keys.DOWN)
    page.sees("#kind-rows a", "acme")
    equal(page.texts("#kind-rows a"), ["acme", "globex"], "the tenants of the dead letters")
    page.find("#kind-rows tr:last-child a").click()
    testing.until("the tenant's jobs", 60, lambda: rows(page, "failure-") == [ids["order-4"]])
    page.screen(360, 740)
    check_fits(page)
    page.screen(1280, 720)


def redriving_a_kind(page, ids, tool):
    page.find("#kinds-by").send_keys(Keys.UP)
    page.sees("#kind-rows tr:first-child", MARKUP)
    page.find("#kind-rows button").click()
    agree(page, "Retry 2 failed jobs", "Retried 2 jobs")
    equal([job["id"] for job in tool.json("jobs", "--failed")["jobs"]], [ids["order-4"]], "the other error's job")
    tool("put", "emails", feed=b'{"group":"other"}')
    page.value("location.hash = 'emails'")
    page.sees("#group-rows tr:first-child a", "acme")
    page.find("#group-rows a").click()
    page.sees("#scope", "acme")
    testing.until("the group's jobs", 60, lambda: rows(page, "") == [ids["order-2"], ids["order-3"]])
    page.find("#clear").click()
    agree(page, "Delete 2 jobs", "Deleted 2 jobs")
    equal(len(tool.json("jobs", "emails")["jobs"]), 1, "the other group's jobs")


def a_later_success_has_no_error(cluster, ids, tool):
    tool("redrive", "dead", "--where", "name=order-4")
    with cluster.client() as worker:
        worker.delete(worker.reserve_job(ids["order-4"])[0])
    [job] = testing.until("its end", 30, lambda: tool.json("jobs", "--finished", "--grep", "503 <")["jobs"])
    equal((job["id"], job["error"]), (ids["order-4"], None), "the job and its error")


def questions(options):
    with application(options, nodes=3) as app:
        cluster, tool = app.c, Tool(options, "--proxy", app.c.listen)
        with tool.dashboard() as url, Browser() as page:
            page.get(url)
            ids = dispatch_and_work(app, tool)
            page.find('#tabs [data-view="finished"]').click()  # so that it has chosen a member
            page.sees("#finished-note", "complete")
            page.find("#tabs a").click()
            cluster.kill(cluster.leader())
            page.sees("#verdict", "Survives no failure")
            page.get_log("browser")  # discards the failures of the failover
            for ask in why_it_failed, whether_it_ran, what_the_schedule_did, clearing_a_schedules_runs, whose_jobs_fail:
                testing.say(ask.__name__)
                ask(page, ids, tool)
                equal(page.value("document.images.length"), 0, "images from an error text")
            redriving_a_kind(page, ids, tool)
            equal(page.get_log("browser"), [], "the browser's console")
        a_later_success_has_no_error(cluster, ids, tool)


def search(page, text):
    page.find("#job-id").send_keys(Keys.CONTROL, "a", Keys.NULL, str(text), Keys.ENTER)


def finds(page, text, jobs):
    search(page, text)
    testing.until(f"the jobs with {text}", 60,
                  lambda: sorted(rows(page, "unfinished-") + rows(page, "finished-")) == sorted(jobs))


def one_box_finds_every_job(options):
    states = "finished", "failed", "retrying", "reserved", "delayed", "ready"
    with application(options) as app, app.tool.dashboard() as url, Browser() as page:
        app.tool("policy", "set", "jobs", "keep=1h")
        tasks = (f"new Task('9001-{state}{MARKUP}')" for state in states)
        ids = dict(zip(states, app.push(*tasks)))
        uuids = {state: app.payload(job)["uuid"] for state, job in ids.items()}
        worker = app.client
        for state in states[:4]:
            worker.reserve_job(ids[state])
        worker.delete(ids["finished"])
        worker.bury(ids["failed"])
        worker.release(ids["retrying"], delay=600)
        worker.use("later")
        body = worker.peek(ids["delayed"])[1]
        worker.delete(ids["delayed"])
        deleted, ids["delayed"] = ids["delayed"], worker.put(body, delay=600)
        testing.until("the records", 30, lambda: len(app.tool.json("jobs", "--finished")["jobs"]) == 2)
        page.get(url)
        for state, job in ids.items():
            matches = [job, deleted] if state == "delayed" else [job]
            finds(page, uuids[state], matches)
            finds(page, "missing", [])
            finds(page, f"name=9001-{state}<", matches)
            search(page, job)
            page.sees("#job-title", f"Job {job} ")
            equal(page.texts("#job-state small"), [state], "the state")
            equal(bool(page.texts("#job-retry:enabled")), state in ("failed", "retrying", "delayed"),
                  f"Retry if {state}")
            page.press(Keys.ESCAPE)
        finds(page, 9001, [*ids.values(), deleted])  # no job has this id
        equal(page.value("document.images.length"), 0, "images from an argument")
        page.screen(360, 740)
        check_fits(page)
        page.find("#unfinished-job-rows .failed button").click()
        page.find("#job-retry").click()
        agree(page, f"job {ids['failed']}?", f"Job {ids['failed']}")
        page.sees(f'#unfinished-job-rows .ready[data-key="{ids["failed"]}"]', "")
        equal(app.state(ids["failed"]), "ready", "the retried job")


def only_exceptions_are_failures(options):
    with application(options) as app, app.tool.dashboard() as url, Browser() as page:
        app.tool("policy", "set", "*", "count-releases=no")
        app.break_jobs("broken")
        app.php(r"""$guard = new Illuminate\Queue\Middleware\WithoutOverlapping('key', 600);
                    $job = new Task('put off', middleware: [$guard]);
                    app('cache')->lock($guard->getLockKey($job))->get();
                    Queue::pushOn('guarded', $job);
                    Queue::pushOn('throwing', new Task('broken'));""")
        app.start("worker", "queue:work", "--queue=guarded,throwing,last", "--tries=2", "--backoff=600", "--sleep=1")
        page.get(f"{url}#?view=activity")
        failing = '#activity-rows [data-key="{}"] .failed'.format
        page.sees(failing("throwing"), "100%")
        equal(page.texts(failing("guarded")), ["0%"], "the failures of a job that middleware put off")
        page.value("location.hash = 'guarded'")
        page.sees('#tube-figures [data-text="workers"]', "1")
        page.find('#tube-figures [data-view="workers"]').click()
        page.sees("#worker-rows", "last")  # the worker has moved on to this tube


if __name__ == "__main__":
    testing.main([questions, one_box_finds_every_job, only_exceptions_are_failures])
