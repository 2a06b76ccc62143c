"""Proves the dashboard in a real browser: it shows what the test made, as text; it changes nothing without a question;
it works by keyboard and on a phone; it follows a failover without a reload."""

import http.client
import urllib.parse

from browser import Browser
from cbtest import testing
from cbtest.beanstalk import Client
from cbtest.cluster import Cluster
from cbtest.jobs import NASTY, NASTY_SHOWN, fill
from cbtest.testing import check, equal, say
from cbtest.tool import Tool
from selenium.webdriver.common.keys import Keys

TUBE = "a+b/c;(d)$"  # every one of these means something in an address


def others_are_kept_out(url):
    own = urllib.parse.urlsplit(url)
    for status, method, path, headers in [
            (200, "GET", own.path, {}),
            (403, "GET", "/", {}),
            (403, "GET", f"/{'0' * 32}/overview", {}),
            (403, "GET", own.path, {"Host": "other.invalid"}),
            (403, "POST", own.path + "delete?id=1", {"Origin": "http://other.invalid"}),
            (404, "GET", own.path + "delete?id=1", {}),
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
    equal((page.title, page.value("document.querySelectorAll('body script, img').length")), (f"{TUBE} · coolbeans", 0), "markup")
    page.press(Keys.ESCAPE)
    page.find("#next").click()
    page.sees("#job-rows tr:first-child button", "26")
    page.find("#previous").click()
    page.sees("#job-rows", NASTY_SHOWN)


def on_a_dark_phone(page, _client):
    background = "getComputedStyle(document.body).backgroundColor"
    light = page.value(background)
    page.screen(360, 740, "dark")
    check(page.value(background) != light, "it is not dark")
    check(page.value("[...document.querySelectorAll('html, section')].every(e => e.scrollWidth <= e.clientWidth)"), "too wide")
    page.screen(1280, 720)


def steering(page, client):
    page.find("#job-rows button").click()
    page.find("#job-kick").click()
    agree(page, "Kick job 1?", "Kicked job 1")
    equal(client.stats_job(1)["state"], "ready", "the kicked job")
    page.find("#kick-buried").click()
    agree(page, "buried job", "Kicked 1 job")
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


def failing_over(page, client, cluster):
    page.value("window.sameLoad = true")
    old = cluster.leader()
    page.sees("#members li", f"{old} leads")
    cluster.kill(old)
    client.put(b"after the failover")
    page.sees("#job-rows", "after the failover")
    page.sees("#members li", f"{cluster.leader()} leads")
    page.sees("#verdict", "Survives no failure")
    cluster.kill(cluster.leader())
    page.sees("#trouble", "No leader answers")
    check(page.value("window.sameLoad"), "the page was loaded again")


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
            failing_over(page, client, cluster)


if __name__ == "__main__":
    testing.main([dashboard])
