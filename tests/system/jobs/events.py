#!/usr/bin/env python3
"""After a bad night, the page alone tells when each incident began and ended. From its event an admin retries exactly
the jobs of a deployment. The browser has another zone than the server, and another time."""

import contextlib
import datetime
import re

import night
from browser import Browser
from page import agree, check_fits
from selenium.webdriver.common.keys import Keys

from cbtest import dashboard, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say, until

ZONE, OFFSET = "Asia/Tokyo", datetime.timezone(datetime.timedelta(hours=9))
BEHIND_S = 5 * 3600


def local(seconds):
    return f"{datetime.datetime.fromtimestamp(seconds, OFFSET):%Y-%m-%dT%H:%M:%S}"


def shown_periods(page, *kinds):
    """Returns the Unix times that the ended events of these kinds show."""
    def unix(day, time):
        return datetime.datetime.fromisoformat(f"{day}T{time}").replace(tzinfo=OFFSET).timestamp()

    rows = page.texts(", ".join(f"#event-rows [data-kind={kind}] time" for kind in kinds))
    matches = filter(None, (re.fullmatch(r"(\S+) (\S+) to (?:(\S+) )?([\d:]+)", row) for row in rows))
    return [(unix(m[1], m[2]), unix(m[3] or m[1], m[4])) for m in matches]


def tells_the_times(page, n):
    page.find("#tabs [data-view=events]").click()
    page.sees("#events-note", ZONE)
    # Tubes are sampled every 30 s. On a loaded host, an election can take so long that it is an outage.
    for name, kinds, margin_s in [("deployment", ["failures"], 10), ("slow database", ["trouble"], 45),
                                  ("killed leader", ["leader", "outage"], 10), ("outage", ["outage"], 10)]:
        errors = min(([round(shown - real, 1) for shown, real in zip(period, n.times[name])]
                      for period in shown_periods(page, *kinds)), key=lambda pair: max(map(abs, pair)), default=None)
        say(f"{name}: the page's start and end differ by {errors} s")
        check(errors and max(map(abs, errors)) <= margin_s, f"the times of the {name}: {page.texts('#event-rows li')}")
    equal(page.texts("#event-rows [data-kind=failures] [data-text=tube]"), [night.MAIL], "the failing tube")
    page.sees("#event-rows [data-kind=trouble] b", "Runs took")
    page.sees("#event-rows [data-kind=outage]", "1 of 3")


def set_time(page, end, seconds):
    page.value("Object.assign(document.getElementById(arguments[0]), {value: arguments[1]})"
               ".dispatchEvent(new Event('change'))", end, local(seconds))


def counted(page, *counts):
    until(f"kinds with {counts} jobs", 60, lambda: page.texts("#kind-rows td:first-child") == list(map(str, counts)))


def retries_the_deployment(page, n):
    older, deployed, later = n.failed.values()

    def failed():
        return sorted(job["id"] for job in n.c.tool.json("jobs", "--failed", "--limit=0", n.c.via_nodes)["jobs"])

    page.find("#event-rows [data-kind=failures] .links .failed").click()
    counted(page, len(deployed))
    page.sees("#failure-job-rows", night.ERROR)
    equal(page.value("document.querySelectorAll('img').length"), 0, "markup")
    link = page.current_url
    set_time(page, "since", n.clock.now() - 3600)
    counted(page, len(deployed), len(older))
    page.find("#period-scope").click()
    counted(page, len(deployed), len(older), len(later))
    page.get(link)
    counted(page, len(deployed))
    page.find("#failure-redrive").click()
    agree(page, f"Retry {len(deployed)} failed jobs", f"Retried {len(deployed)} jobs")
    equal(failed(), older + later, "the failed jobs after the retry")
    check(n.c.lines("dashboard", "action=retry", "since_ms=", "until_ms="), "the log lacks the period")
    with n.c.client() as client:
        night.fail(client, client.reserve_job(deployed[0])[0], night.ERROR)
        page.find("#failure-redrive").click()
        page.sees("#toast", "no failed")
        equal(failed(), older + deployed[:1] + later, "the failed jobs after a second click")
        n.clock.advance(night.STEP_S)  # away from the night's last job
        before = n.clock.now()
        client.delete(client.reserve_job(deployed[1])[0])
    page.get(f"http://{n.address}/#{night.MAIL}?view=finished&since={int(before) + 600}")
    page.sees("#finished-jobs-note", "period")
    until("the job is in the history", 60, lambda: n.visitor.get(f"finished?since_ms={int(before - 1) * 1000}")["jobs"])
    set_time(page, "since", before - 1)
    until("one finished job", 60, lambda: page.texts("#finished-job-rows button") == [str(deployed[1])])
    equal(n.visitor.status("GET", "count?tube=orders&since_ms=1"), 400, "a period without a condition")


def reads_the_graphs(page, n):
    def shown_time():
        return datetime.datetime.fromisoformat(page.texts("#readout")[0][:16]).replace(tzinfo=OFFSET).timestamp()

    page.get(f"http://{n.address}/#{night.ORDERS}")
    page.sees("#run-time h2", night.ORDERS)
    page.find("#run-time figure").send_keys(Keys.END)
    page.sees("#readout", "p99")
    check(abs(shown_time() - n.clock.now()) < 120, "the graph follows the browser's clock")
    page.press(Keys.ARROW_LEFT, Keys.HOME)
    page.sees("#readout", "peak")
    check(shown_time() < n.times["deployment"][0], "the graph begins after the deployment")
    check(re.fullmatch(r"[5-9](\.\d+)?s", page.texts("#run-time .top")[0]), "the graph lacks the slow runs")
    page.press(Keys.ESCAPE)
    equal((page.texts("#readout")[0], page.texts("#tube-title")), ("", [night.ORDERS]), "the page after Escape")
    page.find("#runs svg").click()
    page.sees("#readout", "finished")
    until("the outage's mark", 60, lambda: page.value("document.querySelector('#wait .mark.bad').getAttribute('d')"))


@contextlib.contextmanager
def staged(options, **cluster):
    with Cluster(options, "night", start=False, **cluster) as c, Browser() as page:
        page.send_headers(night.HEADERS)
        page.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": ZONE})
        yield night.Night(c, night.Clock(c, options.bin.parent / "tests/fast_clock.so", BEHIND_S)), page


def a_bad_night(options):
    with staged(options) as (n, page):
        n.stage()
        page.get(f"http://{n.address}/")
        tells_the_times(page, n)
        page.screen(360, 740)
        for step in retries_the_deployment, reads_the_graphs:
            check_fits(page)
            step(page, n)
        check_fits(page)


def unwatched_times_are_not_calm(options):
    with staged(options, nodes=1) as (n, page):
        page.get(f"http://{n.address}/#?view=events")
        page.sees("#events-note", local(n.visitor.get("events")["since_ms"] // 1000).replace("T", " "))
        n.clock.advance(20)  # as if the host were suspended
        page.sees("#event-rows [data-kind=gap]", "")
        n.c.kill("n1")
        list(n.wait(12))
        page.sees("#event-rows [data-kind=outage] time", "to now")  # the view works without the cluster
        equal(n.events("outage")[0]["label"], "unreachable", "the label")


def a_private_dashboard_has_no_events(options):
    with Cluster(options, "private", nodes=1) as c, c.tool.using(c.via_nodes).dashboard() as url:
        equal(dashboard.call(url, "GET", "events"), {"since_ms": None, "events": []}, "the events")


if __name__ == "__main__":
    testing.main([a_bad_night, unwatched_times_are_not_calm, a_private_dashboard_has_no_events])
