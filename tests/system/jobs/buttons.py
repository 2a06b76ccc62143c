#!/usr/bin/env python3
"""In a real browser, each button changes exactly the jobs that its prompt counts, and none outside its list or row.
Three tubes share a dead-letter tube and their errors."""

import collections
import re

from browser import PATIENCE_S, Browser
from cbtest import dashboard, testing
from cbtest.cluster import Cluster
from cbtest.jobs import read_jobs
from cbtest.testing import check, equal, say, until
from page import check_fits

LONG_S = 9000
TUBES = {"webhooks": 1, "emails": 2, "payments": 3}  # the jobs of each fate with the common error
FATES = ["ready", "planned", "reserved", "retrying", "buried", "dead"]
FAILED = {"buried", "dead"}
TAKES = {"retry": FAILED | {"retrying"}, "bury": {"ready", "retrying", "dead"}, "clear": set(FATES) - {"reserved"}}
Job = collections.namedtuple("Job", "tube fate error")
# The address, the buttons, and the jobs of each list.
LISTS = [
    ("emails", "retry bury clear", lambda j: j.tube == "emails" and j.fate != "dead"),
    ("emails?state=delayed", "retry bury clear", lambda j: j.tube == "emails" and j.fate in ("planned", "retrying")),
    ("emails?state=buried&grep=Refused", "retry clear", lambda j: j == ("emails", "buried", "Refused")),
    ("emails?state=reserved", "", lambda j: j.tube == "emails" and j.fate == "reserved"),
    ("dead", "retry bury clear", lambda j: j.fate == "dead"),
    ("webhooks?view=failed", "retry clear", lambda j: j.tube == "webhooks" and j.fate in FAILED),
    ("dead?view=failed", "retry clear", lambda j: j.fate == "dead"),
    ("?view=failed", "retry", lambda j: j.fate in FAILED),
    ("emails?view=retrying", "retry bury clear", lambda j: j.tube == "emails" and j.fate == "retrying"),
    ("?view=retrying", "retry bury", lambda j: j.fate == "retrying"),
]


class Scene:
    def __init__(self, c, worker, url, page):
        self.worker, self.url, self.page, self.jobs, self.clicks = worker, url, page, {}, 0
        for tube in TUBES:
            c.tool("policy", "set", tube, "max-attempts=2", "dead-letter=dead", "keep=1h", c.via_nodes)
        self.add(Job(tube, fate, error) for tube, n in TUBES.items() for fate in FATES
                 for error in ["Timeout"] * n + ["Refused"])

    def add(self, jobs):
        w = self.worker
        for job in jobs:
            w.use(job.tube)
            number = w.put(f"{job.fate} {job.error}".encode(), delay=LONG_S * (job.fate == "planned"), ttr=LONG_S)
            self.jobs[number] = job
            w.use("coolbeans.errors")
            for _ in range({"ready": 0, "planned": 0, "dead": 2}.get(job.fate, 1)):
                w.reserve_job(number)
                w.put(f"error {number} {job.error}".encode())
                if job.fate == "buried":
                    w.bury(number)
                elif job.fate != "reserved":
                    w.release(number, delay=LONG_S * (job.fate == "retrying"))
        for condition in "failed", "retrying":
            until("the error texts", PATIENCE_S, lambda condition=condition: all(
                row["error"] for row in dashboard.call(self.url, "GET", "failures", condition=condition)["jobs"]))

    def read(self):
        return {n: [job[key] for key in ("tube", "state", "kicks", "buries")]
                for n, job in read_jobs(self.worker, list(self.jobs)).items()}

    def ids(self, is_wanted):
        return {n for n, job in self.jobs.items() if is_wanted(job)}

    def shows(self, ids):
        until(f"a list of {ids}", PATIENCE_S, lambda: set(map(int, self.page.texts("[id$=job-rows] button"))) == ids)
        return ids

    def open(self, address, is_listed):
        self.page.get(f"{self.url}?{self.clicks}#{address}")  # a new query makes the page load again
        return self.shows(self.ids(is_listed))

    def row(self, tube):
        """Returns the selector of the tube's row for the common error."""
        self.page.sees("#kind-rows .name", tube)
        if self.page.texts("#kinds-more"):
            self.page.find("#kinds-more").click()
        rows = list(zip(self.page.texts("#kind-rows .name"), self.page.texts("#kind-rows a")))
        return f"#kind-rows tr:nth-child({rows.index((tube, 'Timeout')) + 1})"

    def click(self, selector, name, wanted, number=None):
        """Agrees to the prompt, checks all jobs, and replaces the changed ones."""
        before = self.read()
        self.page.find(selector).click()
        prompt = self.page.find("#question-title").text
        say(prompt)
        equal(int(re.search(r"\d+", prompt)[0]), number or len(wanted), "the number in the prompt")
        equal({tube for tube in TUBES if tube in self.page.find("#question").text},
              {self.jobs[n].tube for n in wanted}, "the tubes in the prompt")
        self.page.find("#yes").click()
        self.page.sees("#toast", "job")
        after = self.read()
        equal({n for n in before if after.get(n) != before[n]}, wanted, "the changed jobs")
        for n in wanted:
            effects = {"retry": [self.jobs[n].tube, "ready"], "bury": [before[n][0], "buried"], "clear": []}
            equal(after.get(n, [])[:2], effects[name], f"job {n}")
            if n in after:
                self.worker.delete(n)
        self.add([self.jobs.pop(n) for n in wanted])
        self.clicks += 1


def counts(s):
    s.open(*LISTS[0][::2])
    for tube in [*TUBES, "dead"]:
        wanted = s.ids(lambda j, t=tube: j.fate == "dead" if t == "dead" else j.tube == t and j.fate in FAILED)
        equal(s.page.texts(f'#tube-rows [data-key="{tube}"] .failed'), [str(len(wanted))], f"failed jobs of {tube}")
    equal(s.page.texts("#totals .failed span"), [str(len(s.ids(lambda j: j.fate in FAILED)))], "the total")


def bars(s):
    for address, names, is_listed in LISTS:
        s.open(address, is_listed)
        equal(len(s.page.texts(".actions button")), len(names.split()), f"the buttons of {address}")
        s.page.screen(360, 740)
        check_fits(s.page)
        s.page.screen(1280, 720)
        for name in names.split():
            wanted = {n for n in s.open(address, is_listed) if s.jobs[n].fate in TAKES[name]}
            s.click(f"section:not([hidden]) .actions [value={name}]", name, wanted)


def rows(s):
    for address, names, is_listed in (entry for entry in LISTS if "view=" in entry[0]):
        tube = "emails" if "retrying" in address else "webhooks"
        for name in None, names.split()[-1]:
            wanted = s.open(address, is_listed) & s.ids(lambda j, t=tube: (j.tube, j.error) == (t, "Timeout"))
            row = s.row(tube)
            equal(s.page.texts(f"{row} td")[0], str(len(wanted)), "the row's count")
            if name:
                s.page.find(f"{row} a").click()
                s.click(f"#failure-actions [value={name}]", name, s.shows(wanted))
            else:
                s.click(f"{row} button", "retry", wanted)


def taking(s):
    job = min(s.ids(lambda j: j.fate == "reserved"))
    shown = dashboard.call(s.url, "GET", "job", id=job)
    s.worker.release(job)
    s.worker.reserve_job(job)
    dashboard.call(s.url, "POST", "take", status=502,
                   **{key: shown[key] for key in ("id", "tube", "state", "kicks", "reserves", "fingerprint")})
    s.page.get(f"{s.url}?take#?job={job}")
    s.click("#job-take", "bury", {job}, number=job)


def each_button_takes_its_jobs(options):
    c = Cluster(options, "buttons", nodes=1)
    with c, c.client() as worker, c.tool.using(c.via_nodes).dashboard() as url, Browser() as page:
        scene = Scene(c, worker, url, page)
        for step in counts, bars, rows, taking:
            step(scene)
        check(not (log := page.get_log("browser")), f"the browser's console has {log}")
        say(f"{scene.clicks} buttons took their jobs, of {len(scene.jobs)}")


if __name__ == "__main__":
    testing.main([each_button_takes_its_jobs])
