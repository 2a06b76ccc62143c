#!/usr/bin/env python3
"""Run now, Pause and Resume in a schedule's row each act once: when pressed twice, across a killed leader, and from two
dashboards at once. A viewer cannot use them, and a team cannot reach another namespace's schedule."""

import contextlib
import signal
from concurrent.futures import ThreadPoolExecutor

from browser import PATIENCE_S, Browser
from page import check_fits

from cbtest import dashboard, testing
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.testing import check, equal, until

NAME = "a+b/c;(d)$"  # every one of these means something in an address
ROW = f'#schedule-rows [data-key="{NAME}"]'
RARELY = "--every=30000d"
ROUTES = "run-schedule", "pause-schedule", "resume-schedule"
SECRET = "0123456789abcdef"
RECORD_POSTS = """
    window.posts = [];
    const send = window.fetch;
    window.fetch = (url, how) => {
      const reply = send(url, how);
      if (how.method === "POST") {
        const post = { url };
        window.posts.push(post);
        reply.then((response) => (post.status = response.status), (error) => (post.status = String(error)));
      }
      return reply;
    };"""
# On a phone, the second half of a double tap can land on the prompt's button.
SECOND_CLICK = """document.getElementById("yes").dispatchEvent(
    new MouseEvent("click", { detail: 2, bubbles: true, cancelable: true }))"""


def headers(user):
    return {"User": user, "X-Coolbeans-Secret": SECRET}


def jobs(tool, tube):
    return [job["id"] for job in tool.json("jobs", tube)["jobs"]] if tube in tool.text("tubes") else []


def audited(c, *parts):
    return sum(len(c.lines(node, "operator.action", *parts)) for node in c.names)


class Scene:
    def __init__(self, c, page):
        self.c, self.page, self.address = c, page, free_address()
        self.tool = c.tool.using(c.via_nodes, "--timeout", f"{PATIENCE_S}s")
        self.tool("schedule", "set", NAME, RARELY, "--tube", "reports", "x")
        (c.dir / "secret").write_text(SECRET)
        dashboard.start(c, "--listen", self.address, "--user-header=User", "--secret-file", c.dir / "secret",
                        "--admins=alice", "--timeout", f"{PATIENCE_S}s")

    def open(self, user):
        self.page.send_headers(headers(user))
        self.page.get("about:blank")
        self.page.get(f"http://{self.address}/#?view=schedules")
        self.page.sees(ROW, NAME)
        self.page.execute_script(RECORD_POSTS)

    def post(self, user, url):
        return dashboard.Visitor(self.address, headers(user)).status("POST", url)

    def state(self):
        return len(jobs(self.tool, "reports")), self.tool.json("schedule", "show", NAME)["paused"]

    def press(self, button):
        """Agrees to the prompt, and waits until the page has sent its request."""
        sent = self.page.value("posts.length")
        self.page.find(f"{ROW} [value={button}]").click()
        self.page.sees("#question-title", NAME)
        self.page.sees("#question-effect", "reports")
        equal(self.page.texts("#pause-time"), [], "a length of the pause")
        self.page.find("#yes").click()
        until("the request", PATIENCE_S, lambda: self.page.value("posts.length") > sent)

    def replies(self):
        """Returns the statuses of the page's requests."""
        until("the replies", PATIENCE_S, lambda: self.page.value("posts.every(post => post.status)"))
        return self.page.value("posts.map(post => post.status)")

    @contextlib.contextmanager
    def unanswered(self):
        """Keeps the page from learning what its first request did."""
        self.c.signal("dashboard", signal.SIGSTOP)
        yield
        self.c.signal("dashboard", signal.SIGCONT)


def pressed_twice(s, kills=False):
    before = s.state()[0]
    for button, route, is_paused in zip(("run", "pause", "pause"), ROUTES, (False, True, False)):
        s.open("alice")
        logged = len(s.c.lines("dashboard", f'user="alice" action={route} schedule={NAME}'))
        leader = s.c.leader()
        with s.unanswered():
            s.press(button)
            if kills:
                s.c.kill(leader)
            s.press(button)
        equal(s.replies(), [200, 200], f"the replies to {route}")
        equal(s.state(), (before + 1, is_paused), f"the jobs and the pause after {route}")
        equal(len(s.c.lines("dashboard", f'user="alice" action={route} schedule={NAME}')), logged + 2, "logged actions")
        s.page.sees(f"{ROW} [value=pause]", "Resume" if is_paused else "Pause")
        s.page.sees(f"{ROW} [data-text=job]", str(max(jobs(s.tool, "reports"))))
        if kills:
            s.c.start(leader)
            s.c.wait_caught_up()


def a_new_leader_knows_the_request(s):
    s.open("alice")
    before = s.state()[0]
    s.press("run")
    equal(s.replies(), [200], "the reply")
    s.page.sees("#toast", f"job {max(jobs(s.tool, 'reports'))}")
    s.c.kill(s.c.leader())
    equal(s.post("alice", s.page.value("posts[0].url")), 200, "the repeated request")
    equal(s.state(), (before + 1, False), "the jobs and the pause")


def nothing_without_agreement(s):
    s.open("alice")
    for button in "run", "pause":
        s.page.find(f"{ROW} [value={button}]").click()
        s.page.execute_script(SECOND_CLICK)
        s.page.find("#question [autofocus]").click()
    s.press("run")
    equal((s.replies(), s.state()), ([200], (1, False)), "the replies, the jobs and the pause")
    s.tool("clear", "reports", "--yes")


def a_viewer_cannot(s):
    s.open("alice")
    s.press("run")
    s.press("pause")
    s.replies()
    before = s.state()
    s.open("bob")
    equal(s.page.texts("#schedules button"), [], "a viewer's buttons")
    for button in "run", "pause":
        s.page.value("document.querySelector(arguments[0]).click()", f"{ROW} [value={button}]")
        s.page.find("#yes").click()
        until("the request", PATIENCE_S, lambda: s.page.value("posts.length"))
        equal(s.replies(), [403], f"the reply to the hidden button {button}")
        s.page.value("posts.pop()")
    equal(s.state(), before, "the jobs and the pause")
    s.tool("schedule", "resume", NAME)


def skipped_runs_link_to_their_cause(s):
    s.tool("schedule", "set", NAME, "--every=1s", "--overlap=skip", "--tube", "polls", "x")
    s.open("alice")
    s.page.sees(f"{ROW} .skipping", "")
    [job] = jobs(s.tool, "polls")
    for width in 640, 360:
        s.page.screen(width, 740)
        check_fits(s.page)
    s.page.find(f"{ROW} [value=run]").click()
    s.page.find("#yes").click()
    s.page.sees("#job-title", f"Job {job}")
    s.open("bob")
    s.page.find(f"{ROW} .skipping a").click()
    s.page.sees("#job-title", f"Job {job}")
    s.page.screen(1280, 720)
    s.open("alice")
    s.tool("schedule", "set", NAME, RARELY, "--overlap=skip", "--tube", "polls", "x")
    s.tool("bury", job)
    s.page.sees(f"{ROW} small", "failed")
    equal(s.page.texts(".skipping"), [], "the note after the job has failed")
    s.tool("schedule", "set", NAME, RARELY, "--tube", "reports", "x")


def in_a_browser(options):
    with Cluster(options, "schedule-buttons") as c, Browser() as page:
        s = Scene(c, page)
        nothing_without_agreement(s)
        pressed_twice(s)
        for parts in ("action=set-schedules", "paused"), ("action=run-schedule", NAME):
            check(audited(c, *parts), f"no node has an audit line with {parts}")
        a_viewer_cannot(s)
        skipped_runs_link_to_their_cause(s)
        pressed_twice(s, kills=True)
        a_new_leader_knows_the_request(s)


def two_dashboards_at_once(options):
    with Cluster(options, "schedule-race", nodes=1) as c, ThreadPoolExecutor(2) as pool:
        tool = c.tool.using(c.via_nodes)
        tool("schedule", "set", NAME, RARELY, "--tube", "reports", "x")
        with tool.dashboard() as first, tool.dashboard() as second:
            def both(route, **query):
                calls = [pool.submit(dashboard.call, url, "POST", route, schedule=NAME, **query)
                         for url in (first, second)]
                return [call.result() for call in calls]

            for seen in range(20):
                replies = both("run-schedule", tube="reports", expected=seen)
                equal(sorted((r["id"], r["repeated"]) for r in replies), [(seen + 1, False), (seen + 1, True)], "runs")
                both("resume-schedule" if seen % 2 else "pause-schedule")
                [row] = dashboard.call(first, "GET", "schedules")["schedules"]
                equal(row["paused"], seen % 2 == 0, "the pause")

            def refused(status, **changes):
                query = {"schedule": NAME, "tube": "reports", "expected": 20, **changes}
                return dashboard.call(first, "POST", "run-schedule", status, **query)

            for status, key, value in [(400, "schedule", ""), (400, "schedule", "a\nb"), (400, "expected", "-1"),
                                       (502, "schedule", "a"), (502, "expected", 21), (502, "tube", "other")]:
                refused(status, **{key: value})
            tool("policy", "set", "reports", "max-jobs=20")
            check("reports" in refused(502), "the full tube is not named")
            tool("schedule", "set", NAME, RARELY, "--overlap=skip", "--tube", "reports", "x")
            check("20" in refused(502), "the unfinished job is not named")
        equal(len(jobs(tool, "reports")), 20, "the jobs")


def only_in_its_namespace(options):
    with Cluster(options, "schedule-teams", nodes=1, tls=True) as c:
        tool = c.tool.using(c.via_nodes)
        tool("tubes", "--namespace", "shop", "--timeout", "30s")  # waits for the feature level of namespaces
        for name, tube, *flags in [("shop/own", "shop/mail"), ("nightly", "blog/mail"), ("shop/taken", "blog/mail"),
                                   ("blog/nightly", "blog/mail"), ("blog/paused", "blog/mail", "--paused")]:
            tool("schedule", "set", name, RARELY, "--tube", tube, *flags, "x")
        before = tool.text("schedule", "export")
        for role in "team", "viewer":
            c.tool("cluster", "bundle", "--dir", c.tls.ca, role, role, "--namespace", "shop")
        with tool.using(COOLBEANS_IDENTITY=c.tls.bundle("viewer")).dashboard() as url:
            for route in ROUTES:
                dashboard.call(url, "POST", route, 403, schedule="own", tube="mail")
        with tool.using(COOLBEANS_IDENTITY=c.tls.bundle("team")).dashboard() as url:
            for route in ROUTES:
                for name in "nightly", "taken", "shop/taken", "blog/nightly", "blog/paused":
                    for tube in "mail", "blog/mail":
                        dashboard.call(url, "POST", route, 502, schedule=name, tube=tube)
                equal(tool.text("schedule", "export"), before, f"the schedules after {route}")
            for route in ROUTES:
                dashboard.call(url, "POST", route, schedule="own", tube="mail")
        equal((len(jobs(tool, "shop/mail")), jobs(tool, "blog/mail")), (1, []), "the jobs of both namespaces")
        equal([audited(c, "/team/team", f"action={action}") for action in ("run-schedule", "set-schedules")], [1, 2],
              "the team's audit lines")


if __name__ == "__main__":
    testing.main([in_a_browser, two_dashboards_at_once, only_in_its_namespace])
