"""Proves the dashboard in a real browser: it shows what the test made, as text; it changes nothing without a question;
it shows policies, and finds and redrives failed jobs; it works by keyboard and on a phone; it follows a failover
without a reload."""

import http.client
import json
import socket
import urllib.parse
import urllib.request

from browser import Browser
from cbtest import testing
from cbtest.beanstalk import Client
from cbtest.cluster import DIRECT, Cluster
from cbtest.jobs import NASTY, NASTY_SHOWN, block_group, fill
from cbtest.testing import check, equal, say
from cbtest.tool import Tool
from selenium.webdriver.common.keys import Keys

TUBE = "a+b/c;(d)$"  # every one of these means something in an address
MARKUP = "<img src=x> &+%"
JSON_BODY = json.dumps({"job": "App\\Mail", "to": MARKUP, "ids": [2**63 + 1, {}], "text": 'a, "b": {c}'},
                       separators=(",", ":")).encode()


def others_are_kept_out(url):
    own = urllib.parse.urlsplit(url)
    for status, method, path, headers in [
            (200, "GET", own.path, {}),
            (403, "GET", "/", {}),
            (403, "GET", f"/{'0' * 32}/overview", {}),
            (403, "GET", own.path, {"Host": "other.invalid"}),
            (403, "POST", own.path + "delete?id=1", {"Origin": "http://other.invalid"}),
            (404, "GET", own.path + "delete?id=1", {}),
            (400, "GET", own.path + "count?tube=default&grep=%00", {}),
            (400, "POST", own.path + "pause?tube=a%0d%0adelete+1", {})]:
        connection = http.client.HTTPConnection(own.netloc, timeout=30)
        connection.request(method, path, headers=headers)
        equal(connection.getresponse().status, status, f"{method} {path} {headers}")
        connection.close()


def agree(page, question, outcome):
    page.sees("#question", question)
    page.press(Keys.TAB, Keys.ENTER)
    page.sees("#toast", outcome)


def looking(page, _client):
    page.sees("#verdict", "Survives 1 failure")
    page.sees("#tube-rows", TUBE)
    page.press("/", "b/c", Keys.TAB, Keys.TAB, Keys.ENTER)
    page.sees("#job-rows", NASTY_SHOWN)
    equal(page.texts("#tube-rows a"), [TUBE], "the tubes that were found")
    page.find("#job-rows button").send_keys(Keys.ENTER)
    page.sees("#job-body", NASTY_SHOWN)
    equal((page.title, page.value("document.querySelectorAll('body script, img').length")),
          (f"{TUBE} · coolbeans", 0), "markup")
    page.press(Keys.ESCAPE)
    page.find("#next").click()
    page.sees("#job-rows tr:first-child button", "26")
    page.find("#previous").click()
    page.sees("#job-rows", NASTY_SHOWN)


def check_fits(page):
    equal(page.value("[...document.querySelectorAll('html, nav, section, dialog')]"
                     ".filter(e => e.scrollWidth > e.clientWidth).map(e => [e.id, e.scrollWidth, e.clientWidth])"),
          [], "the elements that are too wide")


def on_a_dark_phone(page, _client):
    background = "getComputedStyle(document.body).backgroundColor"
    light = page.value(background)
    page.screen(360, 740, "dark")
    check(page.value(background) != light, "it is not dark")
    check_fits(page)
    page.screen(1280, 720)


def steering(page, client):
    page.find("#job-rows button").click()
    page.find("#job-retry").click()
    agree(page, "job 1?", "Job 1")
    equal(client.stats_job(1)["state"], "ready", "the retried job")
    page.find("#redrive").click()
    agree(page, "Retry 1 job", "Retried 1 job")
    page.find("#job-rows button").click()
    page.find("#job-delete").click()
    agree(page, "Delete job 1?", "Deleted job 1")
    page.find("#pause").click()
    agree(page, f"Pause {TUBE}?", "Paused")
    equal(int(client.stats_tube(TUBE)["pause"]), 900, "the pause")
    page.find("#clear").click()
    page.sees("#question", "Delete 2,500 jobs")
    page.press(Keys.ENTER)  # which cancels
    page.find("#clear").click()
    agree(page, "Delete 2,500 jobs", "Deleted 2,500 jobs")
    equal(int(client.stats_tube(TUBE)["current-jobs-ready"]), 0, "jobs after the clear")
    equal(page.get_log("browser"), [], "the browser's console")


def open_tube(page, tube):
    page.value("location.hash = arguments[0]", tube)
    page.sees("#tube-title", tube)


def open_first_job(page, job):
    """Returns the facts that the dialog shows."""
    page.sees("#job-rows tr:first-child button", str(job))
    page.find("#job-rows button").click()
    page.sees("#job-title", f"Job {job}")
    return dict(zip(page.texts("#job-facts dt"), page.texts("#job-facts dd")))


def search(page, text, jobs):
    page.find("#grep").send_keys(Keys.CONTROL, "a", Keys.NULL, Keys.BACKSPACE, text, Keys.ENTER)
    page.sees("#jobs-note", "Search results" if jobs else f"No job here contains “{text}”")
    equal(page.texts("#job-rows button"), list(map(str, jobs)), f"the jobs with {text!r}")


def throttling(page, worker, tool):
    tool("policy", "set", "mail*", "max-attempts=1", "dead-letter=failed")
    tool("policy", "set", "mail", "concurrency=1")
    worker.use("mail")
    jobs = [worker.put(b"held"), worker.put(b"waiting")]
    page.find("#filter").send_keys(Keys.CONTROL, "a", Keys.NULL, Keys.BACKSPACE)
    open_tube(page, "mail")
    page.sees("#waiting", "No worker")
    equal(page.texts("#policy li"), ["max-attempts=1", "dead-letter=failed", "concurrency=1"], "the policy")
    equal(page.find("#policy li").get_attribute("title"), "Set for mail*", "the pattern")
    worker.watch_only(["mail"])
    worker.reserve()
    page.sees("#waiting", "concurrency")
    page.sees("#tube-rows small", "limited")
    page.sees("#policy-actions", "mail: throttled 1")
    facts = open_first_job(page, jobs[0])
    equal((facts["Held by client"], facts["Through proxy"]),
          ("{}:{} on {}".format(*worker.sock.getsockname(), socket.gethostname()[:40]), worker.address), "the holder")
    check(page.value("document.getElementById('job-retry').disabled"), "a reserved job can be retried")
    page.screen(360, 740)
    check_fits(page)
    page.screen(1280, 720)
    page.press(Keys.ESCAPE)
    for job in jobs:
        worker.delete(job)


def repairing(page, worker, url):
    def tubes():
        return [worker.stats_job(job)["tube"] for job in jobs]

    # The markup of the second job lies beyond the start that the list shows.
    jobs = [worker.put(body) for body in (JSON_BODY, b"x" * 300 + MARKUP.encode(), b"alone", b"junk", b"stays")]
    for _ in jobs:
        worker.release(worker.reserve()[0])
    open_tube(page, "failed")
    facts = open_first_job(page, jobs[0])
    equal([facts[label] for label in ("Failed attempts", "Last failure", "Dead-lettered from")],
          ["1", "released", "mail"], "facts")
    equal(page.texts("#job-body"), [json.dumps(json.loads(JSON_BODY), indent=2)], "the body as it is shown")
    page.press(Keys.ESCAPE)
    equal(page.texts("#policy li"), [], "the policy of a tube without one")

    search(page, MARKUP + "?", [])
    search(page, MARKUP, jobs[:2])
    page.find("#redrive").click()
    page.sees("#question", f"Retry 2 jobs of mail with “{MARKUP}”")
    equal(page.value("document.querySelectorAll('body script, img').length"), 0, "markup")
    page.press(Keys.ENTER)  # which cancels
    page.find("#redrive").click()
    page.sees("#question", "Retry 2 jobs")
    DIRECT.open(url + "redrive-count?tube=failed").close()  # another page counts all five
    equal(tubes(), ["failed"] * 5, "tubes before the redrive")
    agree(page, "Retry 2 jobs", "Retried 2 jobs")
    page.sees("#jobs-note", "No job here contains")
    equal(tubes(), ["mail"] * 2 + ["failed"] * 3, "tubes after the redrive")
    equal(worker.stats_job(jobs[0])["reserves"], 0, "reserves")

    search(page, "alone", [jobs[2]])
    open_first_job(page, jobs[2])
    page.find("#job-retry").click()
    agree(page, "ready in mail", f"Job {jobs[2]}")
    equal(tubes(), ["mail"] * 3 + ["failed"] * 2, "tubes after redriving one job")

    search(page, "junk", [jobs[3]])
    page.find("#clear").click()
    agree(page, "Delete 1 job of mail with “junk”, including 1 dead letter?", "Deleted 1 job")
    equal((worker.stats_tube("failed")["current-jobs-ready"], worker.peek(jobs[4])[1]), (1, b"stays"), "what is left")
    equal(page.get_log("browser"), [], "the browser's console")


def outdated_dialogs(page, client, tool):
    """A colleague redrives the job while its dialog or the prompt is open."""
    def open_failed_job(tube, fail):
        job = client.put(b"outdated")
        client.reserve_job(job)
        fail(job)
        open_tube(page, tube)
        open_first_job(page, job)
        return job

    tool("policy", "set", "stale", "max-attempts=1", "dead-letter=stale-dead")
    client.use("stale")
    for verb, tube, fail in (("Delete", "stale", client.bury), ("Delete", "stale-dead", client.release),
                             ("Retry", "stale", client.bury)):
        job = open_failed_job(tube, fail)
        page.find(f"#job-{verb.lower()}").click()
        page.sees("#question", verb)
        tool("redrive", tube)
        if verb == "Retry":
            tool("bury", job)
        agree(page, verb, "has changed")
        equal(client.stats_job(job)["kicks"], 1, f"kicks after the outdated {verb}")
        client.delete(job)
    tool("policy", "set", "updated", "unique=json:id", "on-duplicate=update")
    client.use("updated")
    job = client.put(b'{"id":0,"v":1}')
    open_tube(page, "updated")
    open_first_job(page, job)
    page.find("#job-delete").click()
    page.sees("#question", "Delete")
    client.put(b'{"id":0,"v":2}')
    agree(page, "Delete", "has changed")
    client.delete(job)
    client.use("stale")
    open_failed_job("stale-dead", client.release)
    tool("redrive", "stale-dead")
    page.sees("#job-delete:disabled", "")
    check("stale" in page.texts("#job-facts dd"), "the dialog shows the old tube")
    page.press(Keys.ESCAPE)
    page.get_log("browser")  # discards the refusals


def failing_over(page, client, cluster):
    open_tube(page, TUBE)
    page.value("window.sameLoad = true")
    old = cluster.leader()
    page.sees("#members li", f"{old} leads")
    cluster.kill(old)
    client.put(b"after the failover")
    page.sees("#job-rows", "after the failover")
    page.sees("#members li", f"{cluster.leader()} leads")
    page.sees("#verdict", "Survives no failure")
    cluster.kill(cluster.leader())
    page.sees("#trouble", "quorum")
    equal(page.texts("#members span").count("down"), 2, "the members that are down")
    check(page.value("window.sameLoad"), "the page was loaded again")


def schedules(page, tool, url):
    tool("schedule", "apply", "-",
         feed=b"nightly --cron @daily --paused --tube t x\npoll --every 1s --overlap skip --tube t x")
    page.get(url)
    page.sees("#tube-rows", "default")
    equal(page.texts("#schedules"), [], "schedules in the tab of the tubes")
    page.find('#tabs [data-view="schedules"]').click()
    for text in "@daily UTC", "paused", "every 1s", "skipped", "s ago":
        page.sees("#schedule-rows", text)
    page.screen(360, 740)
    check_fits(page)
    page.screen(1280, 720)
    page.find("#schedule-filter").send_keys("n")
    page.sees("#schedules-note", "1 of 2")
    equal(page.texts("#schedule-rows .text > a"), ["nightly"], "the schedules that were found")
    tool("bury", job := tool("schedule", "run", "nightly").stdout.strip())
    page.sees("#schedule-rows small", "failed")
    page.find('#schedule-rows [data-text="job"]').click()
    page.sees("#job-title", f"Job {job}")
    page.press(Keys.ESCAPE)
    tool("schedule", "apply", "-", "--yes")
    tool("clear", "t", "--yes")


def running_early(page, client, url):
    client.use("later")
    job = client.put(b"x" * 2048, delay=600)
    page.get(url)
    page.sees('#tube-rows [data-key="later"] [data-text="bytes"]', "2 KiB")
    open_tube(page, "later")
    page.sees("#tube-facts", "2 KiB")
    open_first_job(page, job)
    page.find("#job-retry").click()
    agree(page, f"job {job}?", f"Job {job}")
    equal(client.stats_job(job)["state"], "ready", "the delayed job")
    client.delete(job)


def looping(page, client, url):
    client.use("loop")
    job = client.put(b"poison")
    for _ in range(13):
        client.release(client.reserve_job(job)[0])
    client.use("coolbeans.errors")
    client.pause_tube("default", 0)  # logs the change of the tube
    page.get(url)
    page.sees('#troubles [data-key="loop"] small', "looping")
    check("coolbeans.errors" not in page.texts("#tube-rows a"), "the tube for error texts is listed")
    page.screen(360, 740)
    check_fits(page)
    page.screen(1280, 720)
    page.value("""document.querySelector('#troubles [data-key="loop"] > a').click()""")
    page.sees("#job-waits", " 13 ")
    page.sees("#job-rows small", "13×")
    page.press(Keys.ESCAPE)
    client.delete(job)


def namespaces(page, tool, url):
    for cap in "1", "none":
        tool("namespace", "set", "retired", f"max-jobs={cap}")
    tool("namespace", "set", "shop", "max-jobs=2", "max-bytes=1m")
    jobs = [tool("put", "shop/mail", body).stdout.strip() for body in "ab"]
    page.get(url)
    for text in "2 of 2", "2 B of 1 MiB", "full":
        page.sees("#namespace-rows", text)
    check("retired" not in page.find("#namespace-rows").text, "an idle namespace is shown")
    page.screen(360, 740)
    check_fits(page)
    page.screen(1280, 720)
    tool("delete", *jobs)


def unblocking(page, client, tool, url):
    tool("policy", "set", "ledger", "group=json:g", "ordered=yes")
    blocker = block_group(client, "ledger", NASTY)
    page.get(f"{url}#ledger")
    page.sees("#group-rows .text", NASTY_SHOWN)
    page.sees("#tube-rows small", "blocked")
    page.sees("#waiting", f"job {blocker}")
    page.screen(360, 740)
    check_fits(page)
    page.screen(1280, 720)
    page.find("#group-rows button").click()
    page.sees("#job-title", f"Job {blocker}")
    page.sees("#job-facts dd", NASTY_SHOWN)
    equal(page.value("document.images.length"), 0, "images from a group's name")
    page.press(Keys.ESCAPE)
    client.delete(blocker)
    page.sees("#groups-note", "0 blocked")
    client.delete(blocker + 1)
    job = client.put(b'{"g":"a & <b>"}')
    page.sees("#group-rows", "a & <b>")
    for verb, paused in ("Pause", ["a & <b>"]), ("Resume", []):
        page.sees("#group-rows td:last-child", verb)
        page.find("#group-rows td:last-child button").click()
        agree(page, verb, f"{verb}d")
        equal([group["name"] for group in tool.json("policy", "show", "ledger")["groups"]["closed"]], paused, verb)
    client.delete(job)


def dashboard(options):
    with Cluster(options, "page") as cluster, Client(cluster.listen) as client:
        tool = Tool(options, "--proxy", cluster.listen)
        tool("put", TUBE, feed=NASTY)
        fill(client, [TUBE], 2500)
        tool("bury", 1, 2)
        with tool.dashboard() as url, Browser() as page:
            others_are_kept_out(url)
            page.get(url)
            for step in looking, on_a_dark_phone, steering:
                say(step.__name__)
                step(page, client)
            with cluster.client() as worker:
                say("policies")
                throttling(page, worker, tool)
                repairing(page, worker, url)
            with cluster.client() as producer:
                unblocking(page, producer, tool, url)
            schedules(page, tool, url)
            with cluster.client() as worker:
                outdated_dialogs(page, worker, tool)
                running_early(page, worker, url)
                looping(page, worker, url)
            namespaces(page, tool, url)
            failing_over(page, client, cluster)


if __name__ == "__main__":
    testing.main([dashboard])
