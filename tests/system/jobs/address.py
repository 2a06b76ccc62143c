#!/usr/bin/env python3
"""The address is the view: in each list, a reload and Back return to the same place, and changing one part of a
selection keeps the others. The header soon shows that the cluster is silent."""

import signal
import time

import night
from browser import PATIENCE_S, Browser
from page import agree, check_fits
from selenium.webdriver import ActionChains
from selenium.webdriver.common.keys import Keys

from cbtest import dashboard, testing
from cbtest.cluster import Cluster
from cbtest.jobs import fill
from cbtest.ports import free_address
from cbtest.testing import check, equal, say, until

ERROR = "Timeout: <img src=x>"


def keys(page, rows):
    return page.value("[...document.querySelector(arguments[0]).children].map(row => row.dataset.key)", rows)


def shows(page, rows, wanted):
    until(f"the rows {wanted} in {rows}", PATIENCE_S, lambda: keys(page, rows) == wanted, every=0.05)


def counts(page, *wanted):
    until(f"kinds of {wanted} jobs", PATIENCE_S,
          lambda: page.texts("#kind-rows td:first-child") == list(map(str, wanted)), every=0.05)


def visit(page, link):
    page.value("location.hash = arguments[0]", link)


def create(c, client):
    tool = c.tool.using(c.via_nodes)
    tool("policy", "set", "done*", "keep=1h")
    tool("policy", "set", "mail", "keep=1h")
    tool("policy", "set", "grouped", "group=json:g")
    fill(client, ["many"], 60)
    fill(client, [f"tube{i:02}" for i in range(55)], 1)
    for i in range(30):
        for tube in "done", "again", "mail":
            client.use(tube)
            job = client.reserve_job(client.put(rb"App\Mail rare" if i < 6 else b"usual"))[0]
            if tube == "mail":
                night.fail(client, job, ERROR if i % 2 else "Refused")
            elif tube == "again":
                client.release(job, delay=3600)
            else:
                client.delete(job)
    lines = (f"shop/nightly{i:02} --cron @daily --paused --tube done-runs x\n" for i in range(30))
    tool("schedule", "apply", "-", feed="".join(lines).encode())
    until("the history", 30, lambda: len(tool.json("jobs", "--finished", "--limit=0")["jobs"]) == 30)
    for i in range(55):
        client.pause_tube(f"tube{i:02}", 3600)
    return tool


def every_list_keeps_its_page(page, *_):
    for link, rows, pager in [
            ("many", "#job-rows", "#pages"), ("?view=failed", "#failure-job-rows", "#failure-pages"),
            ("?view=retrying", "#failure-job-rows", "#failure-pages"),
            ("?view=finished", "#finished-job-rows", "#finished-pages"), ("?sort=name", "#tube-rows", "#tube-pages"),
            ("?view=activity", "#activity-rows", "#activity-pages"), ("?view=events", "#event-rows", "#event-pages"),
            ("?view=schedules", "#schedule-rows", "#schedule-pages")]:
        visit(page, link)
        following = page.find(f"{pager} button:last-child")
        first = keys(page, rows)
        following.click()
        page.find(f"{pager} button:first-of-type")
        second = until("the second page has loaded", PATIENCE_S, lambda: keys(page, rows), every=0.05)
        check(not set(first) & set(second), f"the pages of {link}: {first}, {second}")
        page.refresh()
        shows(page, rows, second)
        if "job-rows" in rows:
            page.find(f"{rows} button").click()
            page.sees("#job-title", f"Job {second[0]}")
            page.refresh()
            page.sees("#job-title", f"Job {second[0]}")
            page.back()
            until("Back closes the job", PATIENCE_S, lambda: not page.texts("dialog"))
            shows(page, rows, second)
            page.find(f"{rows} button").click()
            page.find("#job form button:last-child").click()  # Back must not stop at the closed dialog
            until("the job leaves the address", PATIENCE_S, lambda: "job=" not in page.current_url)
        page.back()
        shows(page, rows, first)


def one_change_keeps_the_rest(page, *_):
    since = int(time.time()) - 600
    visit(page, f"?view=failed&since={since}")
    counts(page, 15, 15)
    copied = page.texts("#failure-job-rows code")[-1]
    page.find("#failure-grep").send_keys(f" {copied} ", Keys.ENTER)
    counts(page, 3, 3)
    page.find("#kind-rows a").click()
    page.sees("#failure-scope", ERROR)
    page.find("#failure-job-rows .name a").click()
    page.find("#failure-clear").click()
    for part in "3 failed jobs of mail", copied, "last failed since", ERROR:
        page.sees("#question", part)
    page.back()
    page.find("#period-scope").click()
    page.find("#failure-scope").click()
    page.sees("#failure-pages", "6 jobs")
    equal(page.value("document.images.length"), 0, "images from an error text")

    ActionChains(page).click(page.find("#failure-redrive")).perform()
    ActionChains(page).double_click(page.find("#question button")).perform()  # Cancel
    check("kind=" not in page.current_url and not page.texts("dialog"), "a double click has gone through the prompt")
    page.find("#failure-grep").send_keys(Keys.CONTROL, "a", Keys.NULL, "usual")
    page.find("#failure-redrive").click()
    page.sees("#question", "24 failed jobs")
    page.press(Keys.ESCAPE)


def the_keyboard_sets_a_period(page, *_):
    visit(page, "mail?view=failed&grep=rare")
    page.sees("#chart-note", "Drag")
    page.find("#chart figure").send_keys(Keys.HOME, Keys.SHIFT, Keys.ARROW_RIGHT, Keys.NULL, Keys.ENTER)
    page.sees("#failure-jobs-note", "were searched")
    page.back()
    page.find("#chart figure").send_keys(Keys.HOME, Keys.SHIFT, Keys.END)
    page.sees("#chart-readout", "6 jobs")
    page.press(Keys.ENTER)
    page.sees("#period-scope", "period")
    page.find("#failure-redrive").click()
    agree(page, "6 failed jobs", "Retried 6 jobs")
    for link, note in ("since=1000000000&kind=1", "selection"), ("page=2&from=1", "further"):
        visit(page, f"mail?view=failed&{link}")
        page.sees("#failure-jobs-note", note)
    visit(page, "mail?view=failed&kind=0")
    page.sees("#failure-job-rows", "usual")
    check("kind" not in "".join(page.texts("#failure-scope")), "all kinds are shown as one")


def nothing_says_what_was_left_out(page, _client, _tool):
    visit(page, "?view=finished&grep=rare&since=1700000000&until=1700000001")
    page.sees("#finished-jobs-note", "4 KiB")
    page.find("#unfinished a[href]").click()
    page.sees("#unfinished-job-rows", "ready")
    page.find("#job-id").send_keys("7", Keys.ENTER)
    page.find("#job-search").click()
    until("the search for the number", PATIENCE_S, lambda: page.current_url.endswith("grep=7"))


def schedules_tell_their_runs_apart(page, client, tool):
    finished, removed, failed = (int(tool.text("schedule", "run", f"shop/nightly{i}")) for i in (21, 22, 29))
    client.delete(client.reserve_job(finished)[0])
    client.delete(removed)
    client.bury(client.reserve_job(failed)[0])
    until("their records", 30, lambda: len(tool.json("jobs", "done-runs", "--finished")["jobs"]) == 2)
    visit(page, "?view=schedules")
    page.sees("#schedule-rows tr:first-child", "shop/nightly29")
    page.find("#schedule-filter").send_keys("nightly2")
    page.sees("#schedules-note", "10 of 30")
    for text in f"{finished} (finished)", f"{removed} (removed)":
        page.sees("#schedule-rows", text)
    page.screen(360, 740)
    check_fits(page)
    page.screen(1280, 720)


def a_paused_group_is_shown(page, _client, tool):
    tool("pause", "grouped", "1h", "--group", "a")
    visit(page, "?range=live")
    page.sees("#paused-groups", "grouped")
    page.refresh()
    equal(page.find("#range").get_attribute("value"), "live", "the graphs' period")
    visit(page, "grouped?view=events")
    page.sees("#event-rows [data-kind=group_pause]", "grouped")


def a_late_count_opens_no_prompt(page, client, _tool):
    fill(client, ["late"], 3)
    page.execute_script("""
        const send = fetch;
        window.fetch = async (url, options) => {
          const response = await send(url, options);
          if (!url.startsWith("count?")) return response;
          const counted = await response.json();
          await new Promise((resolve) => (window.release = resolve));
          return Object.assign(response, { json: async () => counted });
        };""")

    def open_prompt(button, question):
        page.find(button).click()
        page.sees("#question-title", question)

    for meanwhile in (lambda: open_prompt("#bury", "Bury 3 jobs"), lambda: open_prompt("#pause", "Pause late"),
                      lambda: visit(page, "many")):
        visit(page, "late")
        page.sees("#tube-title", "late")
        page.value("window.release = null")
        page.find("#clear").click()
        until("the count", PATIENCE_S, lambda: page.value("Boolean(window.release)"), every=0.05)
        meanwhile()
        prompts = page.texts("#question-title")
        page.execute_async_script("release(); setTimeout(arguments[0])")
        equal(page.texts("#question-title"), prompts, "the prompt after a late count")
        page.press(Keys.ESCAPE)
    page.refresh()
    page.sees("#verdict", "Survives")


def lists(options):
    with Cluster(options, "address", nodes=1) as c, c.client() as client, Browser() as page:
        tool = create(c, client)
        (c.dir / "secret").write_text(night.SECRET)
        dashboard.start(c, "--listen", address := free_address(), "--user-header=User", "--secret-file",
                        c.dir / "secret", "--admins=alice", "--timeout", f"{PATIENCE_S}s")
        page.send_headers(night.HEADERS)
        page.get(f"http://{address}/")
        for step in (every_list_keeps_its_page, one_change_keeps_the_rest, the_keyboard_sets_a_period,
                     nothing_says_what_was_left_out, schedules_tell_their_runs_apart, a_paused_group_is_shown,
                     a_late_count_opens_no_prompt):
            say(step.__name__)
            step(page, client, tool)
        equal(page.get_log("browser"), [], "the browser's console")
        c.signal("n1", signal.SIGSTOP)
        until("the header shows the silence", 10, lambda: "Survives" not in page.texts("#verdict")[0])
        c.signal("n1", signal.SIGCONT)
        page.sees("#verdict", "Survives")


if __name__ == "__main__":
    testing.main([lists])
