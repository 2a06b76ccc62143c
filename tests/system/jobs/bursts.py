#!/usr/bin/env python3
"""A tube always fails 4 % of its jobs, and has two bursts, three minutes apart. From the event, one drag selects the
second burst. A retry of the event's whole period ends the tube's trouble."""

import itertools
import time

import night
from browser import Browser
from page import agree, check_fits
from selenium.webdriver import ActionChains

from cbtest import testing
from cbtest.beanstalk import Refused
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say, until

JOBS_PER_STEP = 10
USUAL_ONE_IN = 25
BURST_S = 30


class RealClock:
    now, advance = staticmethod(time.time), staticmethod(time.sleep)


def drag(page, since, end):
    """Drags over the chart between two Unix times."""
    page.sees("#chart-note", "Drag")
    svg = page.find("#chart svg")
    begin, last = (int(page.find("#chart figure").get_attribute(f"data-{key}")) for key in ("begin", "end"))
    check(begin < since and end < last, f"the chart shows only {begin} to {last}")
    left, right = (round(svg.size["width"] * ((at - begin) / (last - begin) - 0.5)) for at in (since, end))
    ActionChains(page).move_to_element_with_offset(svg, left, 0).click_and_hold() \
        .move_to_element_with_offset(svg, right, 0).release().perform()


def two_bursts(c, clock, page):
    n, numbers = night.Night(c, clock, "mail"), itertools.count(1)
    n.failed = {"usual": [], "first": [], "second": []}

    def work(seconds, burst=""):
        for _ in n.wait(seconds):
            for _ in range(JOBS_PER_STEP):
                usual = "SMTPError: no such mailbox" if next(numbers) % USUAL_ONE_IN == 0 else ""
                n.send_mail(client, night.ERROR if burst else usual, burst or "usual")

    def retry():
        """Returns the jobs that have become ready, and finishes them."""
        page.find("#failure-redrive").click()
        agree(page, "last failed from", "Retried")
        jobs = set()
        try:
            while True:
                jobs.add(job := client.reserve(0)[0])
                client.delete(job)
        except Refused:
            return jobs

    def follow_event():
        page.get("about:blank")
        page.get(f"http://{n.address}/#?view=events")
        page.find("#event-rows [data-kind=failures] .links .failed").click()

    def symptom():
        return (n.visitor.get("overview?tube=mail")["chosen"]["diagnosis"] or {}).get("symptom")

    page.send_headers(night.HEADERS)
    with c.client() as client:
        client.watch_only(["mail"])
        work(150)
        work(BURST_S, "first")
        work(180)
        with n.incident("second"):
            work(BURST_S, "second")
        work(30)
        until("the end of the event", 600, lambda: work(10) or n.events("failures")[0]["end_ms"], every=0)
        (event,) = n.events("failures")
        say(f"the event lasts {(event['end_ms'] - event['start_ms']) // 1000} s")

        follow_event()
        link = until("the event's link", 60, lambda: "since=" in page.current_url and page.current_url)
        began, ended = n.times["second"]
        drag(page, began - 15, ended + 15)
        until("the new period", 60, lambda: page.current_url != link)
        retried = retry()
        equal((set(n.failed["second"]) - retried, set(n.failed["first"]) & retried), (set(), set()),
              "the missed jobs of the second burst, and the retried jobs of the first")
        say(f"the drag took all {len(n.failed['second'])} jobs, and {len(retried & set(n.failed['usual']))} usual ones")
        work(4)
        equal(symptom(), "failed", "the symptom of the first burst")

        page.screen(360, 740)
        follow_event()
        page.sees("#chart-note", "Drag")
        check_fits(page)
        check(set(n.failed["first"]) <= retry(), "the event's period lacks jobs of the first burst")
        page.get(f"http://{n.address}/#")
        until("the tube is no longer red", 30, lambda: not symptom())
        work(40)
        page.sees("#tube-rows", "mail")
        equal((symptom(), page.texts("#troubles li")), (None, []), "the troubles after further usual failures")
        equal([abs(e["end_ms"] - event["end_ms"]) < 100 for e in n.events("failures")], [True], "an end that stays")


def in_real_time(options):
    with Cluster(options, "bursts", start=False) as c, Browser() as page:
        two_bursts(c, RealClock, page)


def on_a_faster_clock(options):
    with Cluster(options, "fast-bursts", start=False, nodes=1) as c, Browser() as page:
        two_bursts(c, night.Clock(c, options.bin.parent / "tests/fast_clock.so", 3600), page)


if __name__ == "__main__":
    testing.main([on_a_faster_clock, in_real_time])
