#!/usr/bin/env python3
"""Each kind of stuck tube gets its cause in the tool and on the page, and loses it after the remedy. Healthy traffic
is never marked as trouble."""

# runs: docs/operations/monitoring.md#without-prometheus

import collections
import contextlib
import time

from browser import Browser
from cbtest import manual, testing
from cbtest.background import Background
from cbtest.beanstalk import Refused
from cbtest.jobs import block_group, fill, grouped_body
from cbtest.laravel import application
from cbtest.testing import check, equal, until

DEADLINE_S = 90
HEALTHY_S = 600


class Tube(Background):
    """A producer and a polling worker, which take a turn twice a second."""

    def __init__(self, c, name):
        super().__init__()
        self.c, self.name, self.tool = c, name, c.tool.using(c.via_proxy)
        self.puts, self.takes, self.pri, self.body = 1, 50, 1000, grouped_body(b"acme")
        self.client, self.producer, self.worker = self.connect(), self.connect(), self.connect()
        self.handle = self.succeed

    def connect(self):
        client = self.c.client()
        client.use(self.name)
        return client

    def policy(self, *keys):
        self.tool("policy", "set", self.name, *keys)

    def succeed(self, job):
        self.worker.delete(job)

    def step(self):
        with contextlib.suppress(Refused):  # the tube is full
            for _ in range(self.puts):
                self.producer.put(self.body, pri=self.pri)
        with contextlib.suppress(Refused):  # it has no job for a worker
            for _ in range(self.takes):
                self.worker.watch_only([self.name])
                self.handle(self.worker.reserve(0)[0])
        time.sleep(0.5)  # the pace of the traffic


# Each incident sets up its fault, yields the label, the concern and a detail of the facts, and then applies the remedy.
# All workers are also repaired then.

def paused(t):
    t.tool("pause", t.name, "1h")
    yield "paused", "notice", ""
    t.tool("pause", t.name, 0)


def rate(t):
    t.policy("rate=5/10s")
    yield "limited", "notice", "rate"
    t.policy("rate=none")


def concurrency(t):
    t.policy("concurrency=1")
    t.takes, t.handle = 1, lambda job: (time.sleep(2), t.succeed(job))  # a slow job
    fill(t.client, [t.name], 100)
    yield "limited", "notice", "concurrency"
    t.policy("concurrency=none")


def blocked_group(t):
    t.policy("group=json:g", "ordered=yes")
    job = block_group(t.client, t.name, b"acme")
    yield "blocked", "trouble", f" {job}"
    t.tool("redrive", t.name)


def closed_gate(t):
    t.policy("group=json:g")
    t.tool("pause", t.name, "1h", "--group=acme")
    yield "groups closed", "notice", "pause"
    t.tool("pause", t.name, 0, "--group=acme")


def mistyped_tube(t):
    t.takes = 0
    yield "no workers", "trouble", "name"


def dead_workers(t):
    t.step()
    t.worker.close()
    t.takes = 0
    yield "no workers", "trouble", ""
    equal(t.tool.json("policy", "show", t.name)["waits"], "unwatched", "the released word")
    t.worker = t.connect()


def hung_worker(t):
    t.puts = t.takes = 0  # without a growing backlog or a known run, this may be a long job
    job, _ = t.client.reserve_job(t.client.put(b"x", ttr=3600))
    t.client.put(b"x")
    yield "held", "notice", "{}:{}".format(*t.client.sock.getsockname())
    t.tool("delete", job, "--force")


def poison_job(t):
    def crash(_job):
        t.worker.close()
        t.worker = t.connect()

    job = t.client.put(b"poison")
    t.takes, t.handle = 1, crash
    yield "looping", "trouble", f" {job} "


def urgent_jobs(t):
    fill(t.client, [t.name], 40)
    t.takes, t.pri = 1, 0
    yield "behind", "trouble", "urgent"


def full_tube(t):
    t.policy("max-jobs=20")
    t.puts, t.takes = 5, 1
    yield "full", "trouble", "max-jobs"
    t.policy("max-jobs=none")


def flood(t, detail="grows"):
    t.puts, t.takes = 5, 1
    yield "behind", "trouble", detail


def flood_of_a_group(t):
    t.policy("group=json:g")
    yield from flood(t, "acme")


def dead_letters(t):
    t.policy("max-attempts=1", f"dead-letter={t.name}-2")
    fill(t.client, [t.name], 220)
    t.handle = t.worker.release
    yield "failed", "trouble", ""
    t.handle = t.succeed
    until("a success", 60, lambda: t.client.stats_tube(t.name)["cmd-delete"])
    t.tool("redrive", f"{t.name}-2")


def retries(t):
    fill(t.client, [t.name], 210)
    t.handle = lambda job: t.worker.release(job, delay=3600)
    yield "retrying", "trouble", "first run"
    t.handle = t.succeed
    until("the last kick", 60, lambda: t.client.kick(9999) == 0, every=1)


INCIDENTS = [paused, rate, concurrency, blocked_group, mistyped_tube, dead_workers, hung_worker, poison_job,
             urgent_jobs, full_tube, flood, flood_of_a_group, dead_letters, retries, closed_gate]


def diagnoses(tool):
    return {t["name"]: t["diagnosis"] for t in tool.json("tubes", "--timeout=30s")["tubes"] if t["diagnosis"]}


def await_all(what, wanted, tool, page, began):
    """`wanted` has None for a tube that must have no state."""
    def are_all_right():
        in_tool = {name: ("full" if d["full"] else (d["state"] or d["symptom"]).replace("_", " "), d["concern"],
                          d["facts"]) for name, d in diagnoses(tool).items()}
        on_page = dict(page.value("[...document.querySelectorAll('#tube-rows small:not(:empty)')]"
                                  ".map(e => [e.closest('tr').dataset.key, [e.textContent.split(', ').at(-1), "
                                  "e.className, e.title]])"))
        wrong = {name: got for name, want in wanted.items() for got in (in_tool.get(name), on_page.get(name))
                 if not (tuple(got[:2]) == want[:2] and want[2] in got[2] if got and want else got == want)}
        check(time.monotonic() < began + DEADLINE_S, f"{what}: {wrong}")
        return not wrong

    until(what, 2 * DEADLINE_S, are_all_right, every=1)
    testing.figure(f"seconds until {what}", round(time.monotonic() - began))


def incidents(options):
    with (application(options, nodes=3) as app, app.tool.dashboard() as url, Browser() as page,
          contextlib.ExitStack() as stack):
        tool = app.tool
        page.get(url)
        page.sees("#welcome", app.c.listen)
        plans = {**{incident.__name__: incident for incident in INCIDENTS}, "default": dead_workers}
        tubes = {name: Tube(app.c, name) for name in plans}
        steps = {name: plans[name](tube) for name, tube in tubes.items()}
        began = time.monotonic()
        wanted = {name: next(step) for name, step in steps.items()}
        for tube in tubes.values():
            stack.enter_context(tube)
        await_all("every cause is shown", wanted, tool, page, began)

        troubles = sorted(name for name in wanted if wanted[name][1] == "trouble")
        equal(sorted(page.texts("#troubles p a")), troubles, "the tubes that need attention")
        others = sorted({"dead_letters-2", *wanted} - set(troubles))
        equal(page.texts("#tube-rows a"), troubles + others, "the order of the rows")
        cron = manual.block("docs/operations/monitoring.md#without-prometheus").text
        for words, severity in (["doctor"], "note"), (cron.split("$(coolbeans ")[1].split(" 2>")[0].split(), "warning"):
            found = tool.json(*words, code=1 if severity == "warning" else None)["findings"]
            equal({f["subject"]: f["severity"] for f in found if f["subject"] in tubes},
                  dict.fromkeys(["full_tube", "poison_job", "dead_letters"], severity), f"the findings of {words}")
        for name in "rate", "blocked_group", "closed_gate", "mistyped_tube", "urgent_jobs":
            job = tool.json("jobs", name, "--state=ready", "--limit=20")["jobs"][-1]
            check(wanted[name][2] in tool.json("show", job["id"])["wait_reason"], f"show lacks the cause of {name}")
        page.find('#troubles [data-key="poison_job"] > a').click()
        page.sees("#job-body", "poison")
        page.get(url)

        began = time.monotonic()
        for name, tube in tubes.items():
            next(steps[name], None)
            tube.puts, tube.takes, tube.handle = 1, 200, tube.succeed
        await_all("no cause is left", dict.fromkeys([*wanted, "dead_letters-2"]), tool, page, began)
        equal(page.get_log("browser"), [], "the browser's console")
    manual.check_all_run()


TRAFFIC = """
    for ($second = 0; true; $second++, sleep(1)) { // the pace of the traffic
        Queue::pushOn('polled', new Task('a'));
        Queue::pushOn('ordered', new Task('a', messageGroup: $second % 3, seconds: $second % 200 == 9 ? 70 : 0));
        $second % 45 || Queue::laterOn('rare', 40, new Task('a'));
        $second % 20 || Queue::pushOn('second', new Task('a'));
        $second % 150 == 30 && Queue::pushOn('first', new Task('a', seconds: 80));
        $second % 250 || Queue::bulk(array_fill(0, 3, new Task('a', seconds: 75)), '', 'long');
        $second % 200 || Queue::bulk(array_fill(0, 100, new Task('a')), '', 'rated');
    }"""


def healthy_traffic(options):
    with application(options, nodes=3) as app:
        app.tool("policy", "set", "ordered", "group=json:group", "ordered=yes")
        app.tool("policy", "set", "rated", "rate=30/45s")
        queues = ["polled", "rare", "ordered", "ordered", "first,second", "long", "rated"]
        for i, queue in enumerate(queues):
            app.start(f"worker{i}", "queue:work", f"--queue={queue}", "--timeout=85")
        app.start("producer", "eval", TRAFFIC)
        seen = collections.Counter()
        for half in range(2):
            if half:
                app.c.kill(app.c.leader())
            end = time.monotonic() + HEALTHY_S / 2
            while time.monotonic() < end:
                for name, d in diagnoses(app.tool).items():
                    check(d["concern"] != "trouble", f"{name} is marked: {d}")
                    seen[name, d["state"]] += 1
                seen["samples"] += 1
                time.sleep(0.5)  # shorter than a worker's poll
        testing.say(str(seen))
        for fact in ("long", "held"), ("ordered", "blocked"), ("rated", "limited"), ("second", "behind"):
            check(seen[fact], f"the traffic never caused {fact}")
        for name in "producer", *(f"worker{i}" for i in range(len(queues))):
            check(app.c.is_alive(name), f"{name} has exited")
            app.c.kill(name)


if __name__ == "__main__":
    testing.main([incidents, healthy_traffic])
