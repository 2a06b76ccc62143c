#!/usr/bin/env python3
"""For random jobs and selections, each action and each route of the dashboard takes exactly the jobs that `jobs` lists,
and the list agrees with a model. The operator and a team take turns, so each has the other's jobs as bystanders."""

import collections
import dataclasses
import json
import random
import time

from cbtest import dashboard, testing
from cbtest.cluster import Cluster
from cbtest.jobs import read_jobs
from cbtest.ports import free_address
from cbtest.testing import check, equal, say, until

ROUNDS = 8  # of each action, for the operator and for the team
JOBS = 150
LONG_S = 9000
TEAM = "shop/"
TUBES = ["mail", "grouped", "dead"]
DEAD_LETTERS = {"mail": "dead", "grouped": "dead", "shop/mail": "shop/dead", "shop/grouped": "dead"}
FATES = ["ready", "delayed", "buried", "reserved", "retrying", "dead", "dead buried", "dead reserved"]
VALUES = ["zoë", "a/b", 'say "hi"', "timeout"]
ERRORS = ["timeout", "refused by zoë", ""]
# Half of the searches match error texts, which only some selections may cover.
TEXTS = ["a/b", 'say "hi"', r"\u00eb", r"a\/b", "o", *["timeout", "zoë"] * 2, "refused"]
# The states that an action can change. A redrive also takes dead letters that are not buried.
CHANGES = {"kick": ("delayed", "buried"), "bury": ("ready", "delayed"), "clear": ("ready", "delayed", "buried"),
           "redrive": ("buried",)}
COUNTS = {"kick": "kicked", "bury": "buried", "clear": "deleted", "redrive": "redriven"}


@dataclasses.dataclass
class Job:
    tube: str
    fields: dict  # empty if the body is not JSON
    body: str
    decoded: str
    state: str = "ready"
    origin: str = ""
    error: str = ""  # of its last attempt
    error_in_origin: str = ""
    was_released: bool = False

    @property
    def condition(self):
        if self.state == "buried" or (self.state == "ready" and self.origin):
            return "failed"
        return "retrying" if self.state == "delayed" and self.was_released else None


@dataclasses.dataclass(frozen=True)
class Selection:
    tube: str
    state: str | None = None
    condition: str | None = None
    group: str | None = None
    grep: str | None = None
    where: tuple = ()

    def words(self):
        options = [f"--{key}={value}" for key in ("state", "group", "grep") if (value := getattr(self, key))]
        options += [f"--where={key}={value}" for key, value in self.where]
        return [self.tube] * bool(self.tube) + options + [f"--{self.condition}"] * bool(self.condition)

    def query(self):
        return {key: value for key, value in dataclasses.asdict(self).items() if value}


def random_job(rng, tube):
    tenant, value = str(rng.randrange(3)), rng.choice(VALUES)
    if rng.random() < 0.1:
        return Job(tube, {}, value, value)
    body = json.dumps({"tenant": int(tenant), "to": value}, ensure_ascii=rng.random() < 0.5)
    body = body.replace("/", rng.choice(["/", r"\/"]))  # PHP escapes slashes
    return Job(tube, {"tenant": tenant, "to": value}, body, f'{{"tenant": {tenant}, "to": "{value}"}}')


def random_selection(rng, states, has_where):
    def sometimes(share, values):
        return rng.choice(values) if rng.random() < share else None

    tube = rng.choice(TUBES)
    fields = [("tenant", str(rng.randrange(3))), ("to", rng.choice(VALUES))]
    condition = sometimes(0.5, ["failed", "failed", "retrying"])
    return Selection(tube, sometimes(0.15 if condition else 0.3, states), condition,
                     sometimes(0.4, "012") if tube == "grouped" else None, sometimes(0.6, TEXTS),
                     tuple(field for field in fields if has_where and rng.random() < 0.15))


class Queue:
    """The cluster's jobs, and their model."""

    def __init__(self, c, worker, rng):
        self.tool, self.worker, self.rng, self.jobs = c.tool.using(c.via_proxy), worker, rng, {}
        self.tool("policy", "set", "*", "keep=1h")
        for tube, target in DEAD_LETTERS.items():
            self.tool("policy", "set", tube, "max-attempts=2", f"dead-letter={target}",
                      *["group=json:tenant"] * tube.endswith("grouped"))
        self.tubes = TUBES + [TEAM + tube for tube in TUBES]
        worker.watch_only(self.tubes)  # an empty tube would end, and its name would be refused

    def attempt(self, number):
        """Reserves the job, and may send an error text. Returns its id."""
        self.worker.reserve_job(number)
        error = self.jobs[number].error = self.rng.choice(ERRORS)
        if error:
            self.worker.use("coolbeans.errors")
            self.worker.put(f"error {number} {error}".encode())
        return number

    def put(self):
        w, job = self.worker, random_job(self.rng, self.rng.choice(self.tubes))
        fate = self.rng.choice([fate for fate in FATES if job.tube in DEAD_LETTERS or "dead" not in fate]).split()
        w.use(job.tube)
        number = w.put(job.body.encode(), delay=LONG_S * (fate == ["delayed"]), ttr=LONG_S)
        self.jobs[number] = job
        if fate[0] in ("ready", "delayed"):
            job.state = fate[0]
            return
        if fate[0] == "dead":
            for _ in range(2):
                w.release(self.attempt(number))
            job.origin, job.tube, job.error_in_origin = job.tube, DEAD_LETTERS[job.tube], job.error
        if fate != ["dead"]:
            self.attempt(number)
        if fate[-1] == "buried":
            w.bury(number)
        elif fate[-1] == "retrying":
            w.release(number, delay=LONG_S)
            job.was_released = True
        job.state = {"dead": "ready", "retrying": "delayed"}.get(fate[-1], fate[-1])

    def refill(self):
        """Replaces some jobs, because the actions would otherwise leave only ready ones."""
        for number in self.rng.sample(sorted(self.jobs), min(3, len(self.jobs))):
            self.worker.delete(number)
            del self.jobs[number]
        while len(self.jobs) < JOBS:
            self.put()
        wanted = {n: job.error for n, job in self.jobs.items() if job.condition and job.error}

        def errors():
            return {job["id"]: job["error"] for condition in ("--failed", "--retrying")
                    for job in self.tool.json("jobs", condition, "--limit", 0)["jobs"] if job.get("error")}

        until("the history has the error texts", 30, lambda: errors() == wanted)

    def read(self):
        return {number: [job[key] for key in ("tube", "state", "kicks", "buries", "reserves", "body")]
                for number, job in read_jobs(self.worker, list(self.jobs)).items()}

    def check_action(self, action, before, what):
        """Returns the ids of the jobs that differ from `before`. Checks that the action explains each difference."""
        after = self.read()
        changed = [number for number in before if after.get(number) != before[number]]
        for number in changed:
            job = self.jobs[number]
            if action == "clear":
                check(number not in after, f"{what}: job {number} still exists")
                del self.jobs[number]
                continue
            job.state = "buried" if action == "bury" else "ready"
            if action == "redrive":
                job.tube, job.origin, job.error = job.origin or job.tube, "", ""
            equal(after.get(number, [])[:2], [job.tube, job.state], f"{what}: job {number}")
        return changed


class User:
    """The operator if `prefix` is empty, and otherwise the team."""

    def __init__(self, queue, prefix, tool, url):
        self.queue, self.prefix, self.tool, self.url, self.rng = queue, prefix, tool, url, queue.rng
        self.changed = collections.Counter()

    def is_outside(self, job):
        return not job.tube.startswith(self.prefix)

    def selects(self, s, job):
        """The model of a list."""
        tube = self.prefix + s.tube
        names = [job.tube] + [job.origin] * (s.condition == "failed")
        error = job.error_in_origin if self.is_outside(job) else job.error
        texts = [job.body, job.decoded] + [error] * bool(s.condition)
        return (any(name == tube if s.tube else name and name.startswith(tube) for name in names)
                and s.state in (None, "ready" if self.is_outside(job) else job.state)
                and s.condition in (None, job.condition)
                and (not s.group or (job.tube == tube and job.fields.get("tenant") == s.group))
                and (not s.grep or any(s.grep in text for text in texts))
                and all(job.fields.get(key) == value for key, value in s.where))

    def list(self, s):
        rows = self.tool.json("jobs", *s.words(), "--limit", 0)["jobs"]
        equal([row["id"] for row in rows], [n for n, job in self.queue.jobs.items() if self.selects(s, job)],
              f"{self.prefix} jobs {s.words()}")
        return rows

    def can_change(self, action, row):
        job = self.queue.jobs[row["id"]]
        if self.is_outside(job):
            return action in ("clear", "redrive")
        return job.state in CHANGES[action] or (action == "redrive" and job.origin and job.state != "reserved")

    def changeable(self, action, s):
        return [row["id"] for row in self.list(s) if self.can_change(action, row)]

    def command(self, action):
        s = random_selection(self.rng, CHANGES["clear" if action == "redrive" else action], has_where=True)
        if action == "bury" and s == Selection(s.tube, s.state):  # it refuses to bury a whole tube
            s = dataclasses.replace(s, grep="o")
        is_default = action == "kick" and not s.state and not s.condition
        wanted = self.changeable(action, dataclasses.replace(s, state="buried") if is_default else s)
        if action == "bury" and s.state != "delayed":  # it spares the jobs that are not due, unless they are retrying
            jobs = self.queue.jobs
            wanted = [n for n in wanted if jobs[n].state != "delayed" or jobs[n].condition == "retrying"]
        if action == "redrive" and not s.condition:  # it takes only failed jobs, so it always searches error texts
            failed = self.changeable(action, dataclasses.replace(s, condition="failed"))
            wanted = sorted({*wanted, *(n for n in failed if self.queue.jobs[n].tube == self.prefix + s.tube)})
        limit = self.rng.choice([None, 1, 3]) if action == "kick" else None
        words = [action, *s.words(), *["--yes"] * (action == "clear"), *[f"--limit={limit}"] * bool(limit)]
        what, before = f"{self.prefix} {words}", self.queue.read()
        count = self.tool.json(*words)[COUNTS[action]]
        changed = self.queue.check_action(action, before, what)
        equal((count, len(changed)), (len(wanted[:limit]),) * 2, f"{what}: the printed and the real count")
        equal(set(changed) - set(wanted), set(), f"{what}: changed jobs that were not listed")
        self.changed[action] += count

    def pages(self, route, **query):
        rows, page = [], {}
        while not page or page["next"] or page.get("next_tube"):
            start = {"from": page.get("next", 0), "filter": page.get("next_tube", "")}
            page = dashboard.call(self.url, "GET", route, **query, **start)
            rows += page["jobs"]
        return rows

    def button(self, action):
        s = random_selection(self.rng, CHANGES["clear"], has_where=False)
        if action == "kick":
            s = Selection(s.tube, "buried")
        wanted, what, before = self.changeable(action, s), f"{self.prefix} dashboard {action} {s}", self.queue.read()
        if action == "kick":
            count = dashboard.call(self.url, "POST", "kick-buried", tube=s.tube)["kicked"]
        else:
            counted = dashboard.call(self.url, "GET", "count" if action == "clear" else "redrive-count", **s.query())
            equal(counted["count"], len(wanted), f"{what}: the count")
            while (batch := dashboard.call(self.url, "POST", action, list=counted["list"]))["has_more"]:
                pass
            count = batch["done"]
        equal((count, self.queue.check_action(action, before, what)), (len(wanted), wanted), what)
        self.changed[f"dashboard {action}"] += count

    def views(self):
        s = random_selection(self.rng, [*CHANGES["clear"], "reserved"], has_where=False)
        if s.condition and not s.group and self.rng.random() < 0.5:
            s = dataclasses.replace(s, tube="")
        listed = [row["id"] for row in self.list(s)]
        equal([row["id"] for row in self.pages("jobs", **s.query())], listed, f"the page of {s}")
        equal([row["id"] for row in self.tool.json("jobs", *s.words(), "--limit", 2)["jobs"]], listed[:2],
              f"two of {s}")

        failed = dataclasses.replace(s, condition="failed")
        rows, failures = self.list(failed)[::-1], self.pages("failures", **failed.query())
        equal([(f["tube"], f["error"]) for f in failures], [(row["tube"], row.get("error")) for row in rows],
              f"the failures of {s}")
        for key in ("by_error", "by_group") if failures else ():
            kind = self.rng.choice(failures)[key]
            equal([row["id"] for row in self.pages("jobs", **failed.query(), kind=kind, order="newest")],
                  [row["id"] for row, f in zip(rows, failures) if f[key] == kind], f"one kind {key} of {s}")

        plain = dataclasses.replace(s, condition=None)
        tubes = [s.tube] if s.tube else TUBES if self.prefix else self.queue.tubes
        equal(sorted(row["id"] for row in self.pages("unfinished", **plain.query())),
              sorted(row["id"] for tube in tubes for row in self.list(dataclasses.replace(plain, tube=tube))
                     if not self.queue.jobs[row["id"]].condition), f"the unfinished jobs of {s}")

        finished = Selection(s.tube, group=s.group, grep=s.grep)
        until(f"the same finished jobs of {finished}", 30,  # the history records a delete a little later
              lambda: [row["id"] for row in self.pages("finished", **finished.query())]
              == [row["id"] for row in self.tool.json("jobs", *finished.words(), "--finished", "--limit", 0)["jobs"]])


def actions_take_the_listed_jobs(options):
    with Cluster(options, "selections", nodes=1, proxy_args=["--namespace", f"shop={free_address()}"]) as c:
        operator = c.tool.using(c.via_proxy)
        team = c.tool.using(c.via_nodes, "--namespace", "shop")
        team("tubes", "--timeout", "30s")  # waits for feature level 7
        with c.client() as worker, operator.dashboard() as url, team.dashboard() as team_url:
            queue = Queue(c, worker, random.Random(options.seed))
            users = User(queue, "", operator, url), User(queue, TEAM, team, team_url)
            for user in users * ROUNDS:
                queue.refill()
                user.views()
                steps = [(user.command, action) for action in CHANGES]
                steps += [(user.button, action) for action in ("kick", "clear", "redrive")]
                queue.rng.shuffle(steps)
                for step, action in steps:
                    step(action)
        for user in users:
            say(f"changed by {user.prefix or 'the operator'}: {dict(user.changed)}")
            check(user.changed.total() > ROUNDS, "the selections were nearly all empty")


@testing.long
def by_age_and_by_id(options):
    def put_all(name):
        """Returns a ready job, a delayed one, a dead letter with a key, and a ready job with a key."""
        client.use("plain")
        jobs = [client.put(f"{name} now".encode()), client.put(f"{name} later".encode(), delay=LONG_S)]
        client.use("keyed")
        jobs += [client.put(json.dumps({"id": f"{name}{n}"}).encode()) for n in range(2)]
        client.release(client.reserve_job(jobs[2])[0])
        return jobs

    def listed(*words):
        return [job["id"] for job in tool.json("jobs", *words)["jobs"]]

    def between():
        """Returns an age in the middle of the gap."""
        return f"{round(time.monotonic() - middle)}s"

    gap_s = 12
    c = Cluster(options, "age", nodes=1)
    with c, c.client() as client:
        tool = c.tool.using(c.via_nodes)
        tool("policy", "set", "keyed", "unique=json:id", "max-attempts=1", "dead-letter=dead")
        old, middle = put_all("old"), time.monotonic() + gap_s / 2
        time.sleep(gap_s)  # only time makes jobs older, and a loaded host needs the margin
        new = put_all("new")
        equal(listed("plain", "--older-than", between()), old[:2], "the old jobs")
        equal(listed("plain", "--newer-than", between(), "-n", 1), new[:1], "the first new job")
        equal(listed("plain", "--grep=old", "--grep=later"), [old[1]], "the job with both texts")
        done = tool.json("clear", "keyed", "--state=ready", "--older-than", between(), "--yes")
        equal((listed("keyed"), done["skipped_unique"]), ([old[3], new[3]], 1), "the jobs with keys")
        tool("clear", "keyed", "--failed", "--older-than", between(), "--yes")
        equal(listed("dead"), [new[2]], "the dead letters")
        equal(tool.json("redrive", "dead", "--failed", "--older-than", between()), {"redriven": 0}, "old ones")
        equal(tool.json("redrive", "--id", new[2], "--id", new[2], code=1), {"redriven": 1}, "an id, twice")
        equal(client.stats_job(new[2])["tube"], "keyed", "its tube")
        tool("bury", "plain", "--state=ready", "--newer-than", between())
        equal(listed("plain", "--failed"), [new[0]], "the buried jobs")
        tool("kick", "plain", "--state=delayed", "--older-than", between())
        equal(listed("plain", "--state=delayed"), [new[1]], "the delayed jobs")
        check(" 1 delayed" in tool("bury", "plain", "--state=delayed", "--grep=later").stderr,
              "bury does not count the delayed job")


if __name__ == "__main__":
    testing.main([actions_take_the_listed_jobs, by_age_and_by_id])
