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
    (start, end), = shown_periods(page, "failures")
    began, ended = n.times["deployment"]
    # The node's surge begins with the window before the one in which the failures became unusual.
    check(began - 130 <= start <= began + 2 and abs(end - ended) <= 10, f"{start} to {end} for {began} to {ended}")
    for name, kinds, margin_s in [("slow database", ["trouble"], 45),
                                  ("killed leader", ["leader", "outage"], 10), ("outage", ["outage"], 10)]:
        errors = min(([round(shown - real, 1) for shown, real in zip(period, n.times[name])]
                      for period in shown_periods(page, *kinds)), key=lambda pair: max(map(abs, pair)), default=None)
        say(f"{name}: the page's start and end differ by {errors} s")
        check(errors and max(map(abs, errors)) <= margin_s, f"the times of the {name}: {page.texts('#event-rows li')}")
    equal(page.texts("#event-rows [data-kind=failures] [data-text=tube]"), [night.MAIL], "the failing tube")
    page.sees("#event-rows [data-kind=trouble] b", "Runs took")
    page.sees("#event-rows [data-kind=outage]", "1 of 3")
    outage = page.texts("#event-rows [data-kind=outage] [data-text=text]")[0]
    equal(sorted(re.findall(r"n\d", outage.partition("Afterwards")[0])), sorted(n.stopped), f"the nodes in {outage!r}")
    page.sees("#event-rows [data-kind=member] [data-text=tube]", n.killed)
    for change in n.events("leader")[-1:]:
        check("stopped replying" in change["text"], f"the leader change lacks its cause: {change}")
    page.sees("#event-rows [data-kind=failures] [data-text=moment]", ":")


def follows_the_trouble(page, n):
    page.get(f"http://{n.address}/#?view=events")
    page.sees("#event-rows [data-kind=trouble]", "")
    (start, end), = shown_periods(page, "trouble")
    page.find("#event-rows [data-kind=trouble] .links .finished").click()
    page.sees("#finished-job-rows", "order")
    for tab in "failed", "retrying", "finished":
        page.find(f"#tabs [data-view={tab}]").click()
        page.sees(f"#tabs [data-view={tab}][aria-current=page]", "")
        equal(page.value("location.hash"), f"#{night.ORDERS}?view={tab}&since={start:.0f}&until={end:.0f}",
              "the address")
    page.get(f"http://{n.address}/#{night.ORDERS}")
    page.find("#tube-events").click()
    page.sees("#events-title", night.ORDERS)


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
    until("the deployment's jobs", 60, lambda: page.texts("#kind-rows td:first-child")[:1] == [str(len(deployed))])
    set_time(page, "since", n.times["deployment"][0] - 1)  # an early start can include the older jobs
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
    check(abs(shown_time() - n.clock.now()) < 660, "the graph follows the browser's clock")
    page.press(Keys.ARROW_LEFT, Keys.HOME)
    check(shown_time() < n.times["deployment"][0], "the graph begins after the deployment")
    check(re.fullmatch(r"[5-9](\.\d+)?s", page.texts("#run-time .top")[0]), "the graph lacks the slow runs")
    slowest = page.texts("#run-time .top")
    page.press(Keys.ESCAPE)
    equal((page.texts("#readout")[0], page.texts("#tube-title")), ("", [night.ORDERS]), "the page after Escape")
    page.find("#runs svg").click()
    page.sees("#readout", "finished")
    page.sees("#readout", "peak")
    page.sees("#readout", "lowest")
    page.get(f"http://{n.address}/#")
    until("the cluster has its slowest tube's p99", 60,
          lambda: not page.texts("#tube-title") and page.texts("#run-time .top") == slowest)
    until("the outage's mark", 60, lambda: page.value("document.querySelector('#wait .mark.bad').getAttribute('d')"))


def slow_runs_stay_at_their_time(options):
    """The leader reports them for up to ten minutes, in periods of five."""
    with Cluster(options, "slow", start=False, nodes=1) as c:
        n = night.Night(c, night.Clock(c, options.bin.parent / "tests/fast_clock.so", 0))
        with c.client() as client:
            client.use("slow")
            with n.incident("slow job"):
                jobs = [client.reserve_job(client.put(b"x", ttr=600))[0] for _ in range(20)]
                list(n.wait(10))
                for job in jobs:
                    client.delete(job)
            for _ in n.wait(620):
                client.delete(client.reserve_job(client.put(b"x"))[0])
        overview = n.visitor.get("overview?tube=slow&history=1")
    began, ended = n.times["slow job"]
    offset = overview["wall_offset_ms"] / 1000
    for segments in overview["chosen_history"]["run_times"], overview["history"]["total"]["run_times"]:
        slow = [(begin + offset, end + offset) for begin, end, _, _, _, p99_ms, *_ in segments if p99_ms > 5000]
        check(slow and slow[0][0] < ended + 30 and slow[-1][1] < began + 380,
              f"{slow} for a run from {began} to {ended}")


def a_bad_period_selects_nothing(options):
    def is_refused(end):
        page.sees(f"#{end}[aria-invalid=true]", "")
        page.sees("#period-problem", " ")
        equal(page.texts("#failures button, #kinds button"), [], "the buttons")

    with Cluster(options, "period", nodes=1) as c, c.tool.using(c.via_nodes).dashboard() as url, Browser() as page:
        page.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": "America/New_York"})
        with c.client() as client:
            client.use("mail")
            night.fail(client, client.reserve_job(client.put(b"x"))[0], "Error")
        page.get(f"{url}#mail?view=failed")
        page.find("#failure-redrive")
        page.find("#since").send_keys("01052027")
        page.find("#period-title").click()
        is_refused("since")
        set_time(page, "until", 1793515200)  # the other field must not erase it
        is_refused("since")
        page.find("#period-scope").click()
        page.find("#failure-redrive")
        for query, end in ("since=abc", "since"), ("since=1793515200&until=1793514600", "until"):
            page.get(f"{url}#mail?view=failed&{query}")
            is_refused(end)
        for until_s, zone in (1793515200, "EST"), (1793515200 - 3600, "EDT"):  # both are 01:40
            page.get(f"{url}#mail?view=failed&since=1793500000&until={until_s}")
            page.sees("#until-zone", zone)
            page.value("document.getElementById('until').focus()")
            page.press(*[Keys.ARROW_RIGHT] * 4, Keys.ARROW_UP)
            until("the next minute", 10,
                  lambda s=until_s: page.current_url.endswith(f"since=1793500000&until={s + 60}"))
            page.find("#period-title").click()


def an_open_period_shows_new_failures(options):
    with Cluster(options, "open", nodes=1) as c, c.tool.using(c.via_nodes).dashboard() as url, Browser() as page:
        page.get(f"{url}#mail?view=failed&since=1700000000")
        page.sees("#failure-jobs-note", "period")
        with c.client() as client:
            client.use("mail")
            night.fail(client, job := client.reserve_job(client.put(b"x"))[0], "Error")
        page.sees("#failure-job-rows button", str(job))


def kick_buried_refuses_a_selection(options):
    with Cluster(options, "kick", nodes=1) as c, c.tool.using(c.via_nodes).dashboard() as url:
        with c.client() as client:
            client.use("mail")
            night.fail(client, client.reserve_job(client.put(b"x"))[0], "Error")
        for query in ({"until": 1}, {"condition": "failed", "until_ms": 1}, {"search": "y"}, {"group": "y"},
                      {"condition": "retrying"}):
            dashboard.call(url, "POST", "kick-buried", 400, tube="mail", **query)
        equal(dashboard.call(url, "POST", "kick-buried", tube="mail"), {"kicked": 1}, "the reply without a selection")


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
        for step in retries_the_deployment, follows_the_trouble, reads_the_graphs:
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


def a_killed_leader_is_an_event_without_a_page(options):
    """Only `events` is requested, because an overview would find the new leader."""
    with Cluster(options, "unseen", start=False) as c:
        n = night.Night(c, night.Clock(c, options.bin.parent / "tests/fast_clock.so", 0))
        list(n.wait(4))
        c.kill(killed := c.leader())
        began = n.clock.now()
        c.leader()
        (event,) = until("the member's event", 60, lambda: n.events("member"), every=0.5)
        say(f"the event begins after {event['start_ms'] / 1000 - began:.1f} s")
        check(event["member"] == killed and event["start_ms"] / 1000 < began + 20, f"{event} for a kill at {began}")


def a_private_dashboard_has_no_events(options):
    with Cluster(options, "private", nodes=1) as c, c.tool.using(c.via_nodes).dashboard() as url:
        equal(dashboard.call(url, "GET", "events"), {"since_ms": None, "events": []}, "the events")


if __name__ == "__main__":
    testing.main([a_bad_night, slow_runs_stay_at_their_time, a_bad_period_selects_nothing,
                  an_open_period_shows_new_failures, kick_buried_refuses_a_selection,
                  unwatched_times_are_not_calm, a_killed_leader_is_an_event_without_a_page,
                  a_private_dashboard_has_no_events])
