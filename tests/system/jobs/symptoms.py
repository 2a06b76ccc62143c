#!/usr/bin/env python3
"""The tool, the page and the metrics report the same symptoms, and name the broken worker and the blocked schedule."""

# runs: docs/operations/monitoring.md#say-how-long-jobs-may-wait

import contextlib
import shlex
import signal
import time

from browser import Browser
from cbtest import manual, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until

WARNING_S = 900


def symptom_of(tool, tube):
    return (tool.json("policy", "show", tube)["tube"]["diagnosis"] or {}).get("symptom")


def a_broken_worker(options):
    with (Cluster(options, "broken", nodes=1, http=True) as c, c.client() as sound, c.client() as broken,
          c.tool.using(c.via_proxy).dashboard() as url, Browser() as page):
        tool = c.tool.using(c.via_proxy)
        sound.use("mail")
        for client, runs, end_run in (sound, 3, sound.delete), (broken, 12, broken.release):
            for _ in range(runs):
                job, _ = client.reserve_job(sound.put(b"x"))
                end_run(job)
        equal([(w["runs"], w["failures"]) for w in tool.json("workers")["workers"]], [(3, 0), (12, 12)], "the workers")
        equal(symptom_of(tool, "mail"), "failing", "the symptom")
        check('coolbeans_tube_trouble{tube="mail",symptom="failing"}' in c.samples(c.leader()), "the gauge is missing")

        piped = tool("tubes")
        check("failing" in piped.stderr and "failing" not in piped.stdout, f"in a pipe: {piped.output}")
        advised = shlex.split(piped.stderr.rpartition("coolbeans ")[2])
        check(c.listen in advised, f"{advised} lacks the cluster")
        c.tool(*advised)

        page.get(f"{url}#?view=workers")
        until("the broken worker first", 30, lambda: page.texts("#worker-rows [data-text=failures]") == ["12", "0"])


def many_troubles_on_a_phone(options):
    def split_words(selector):
        return page.value("""[...document.querySelectorAll(arguments[0])]
          .filter(e => e.checkVisibility()).flatMap(e => {
            const texts = document.createTreeWalker(e, NodeFilter.SHOW_TEXT), split = [], range = new Range();
            while (texts.nextNode()) for (const word of texts.currentNode.data.matchAll(/\\S+/g)) {
                range.setStart(texts.currentNode, word.index);
                range.setEnd(texts.currentNode, word.index + word[0].length);
                if (range.getClientRects().length > 1) split.push(word[0]);
            }
            return split;
        })""", selector)

    with (Cluster(options, "many", nodes=1) as c, c.client() as client,
          c.tool.using(c.via_proxy).dashboard() as url, Browser() as page):
        for i in range(14):
            client.use("a" * (i + 1))  # the lengths move the end of the advice's line
            for _ in range(10):
                job = client.put(b"x")
                client.reserve_job(job)
                client.bury(job)
        client.use("paused")
        client.put(b"x")
        client.pause_tube("paused", 3600)
        client.watch_only(["notifications"])
        client.use("notifications")
        client.put(b"x")
        client.reserve(0)
        page.screen(360, 740)
        page.get(url)
        page.sees("#more-troubles", " 2 ")
        page.sees("#attention-note", " 1 ")
        equal(split_words("#troubles li .note"), [], "the split words of commands")
        page.get(f"{url}#?view=workers")
        page.sees("#worker-rows [data-text=tubes]", "notifications")
        equal(split_words("#worker-rows [data-text=tubes]"), [], "the split names of tubes")


def a_blocked_schedule(options):
    with Cluster(options, "schedule", nodes=1) as c, Browser() as page:
        tool = c.tool.using(c.via_proxy)
        tool("schedule", "set", "report", "--every", "1s", "--overlap", "skip", "--tube", "reports", "x")
        until("a skipped run", 60, lambda: tool.json("schedule", "show", "report")["last_event"] == "skipped")
        equal([f["severity"] for f in tool.json("doctor", code=None)["findings"] if "report" in f["seen"]], ["note"],
              "the findings about it")
        with tool.dashboard() as url:
            page.get(url)
            page.sees("#blocked-schedules", "report")


def warnings_of(tool):
    return [f["check"] for f in tool.json("doctor", "--tubes", code=None)["findings"]
            if f["check"].startswith(("tube_", "schedule_")) and f["severity"] == "warning"]


def new_failures(options):
    with Cluster(options, "failures", nodes=1, http=True) as c, c.client() as client:
        tool = c.tool.using(c.via_proxy)
        gauge = 'coolbeans_tube_warning{tube="mail",reason="failed"}'
        tool("policy", "set", "mail", "max-attempts=1", "dead-letter=failed")
        client.use("mail")
        for _ in range(5):
            equal(warnings_of(tool), [], "the warnings after a few failures")
            client.release(client.reserve_job(client.put(b"x"))[0], delay=1)
        client.use("default")  # the tube ends, and only its dead letters are left
        equal(warnings_of(tool), ["tube_failed"], "the warnings")
        samples = c.samples(c.leader())
        check(gauge in samples, "the gauge is missing")
        equal([samples[f'coolbeans_tube_own_jobs_failed{{tube="{name}"}}'] for name in ("mail", "failed")], [5, 0],
              "the dead letters by their origin")
        tool("redrive", "mail", "--failed")
        equal(warnings_of(tool), [], "the warnings after a redrive")
        check(gauge not in c.samples(c.leader()), "the gauge has stayed")


def late_jobs(options):
    with Cluster(options, "late", nodes=1, http=True) as c, c.client() as client:
        tool = c.tool.using(c.via_proxy)
        for line in manual.block("docs/operations/monitoring.md#say-how-long-jobs-may-wait").text.splitlines():
            tool(*shlex.split(line, comments=True)[1:])
        client.use("digest")
        job = client.put(b"x")
        until("a wait", 60, lambda: tool.json("policy", "show", "digest")["tube"]["longest_wait_ms"] > 1000)
        equal(tool.json("policy", "show", "digest")["tube"]["max_wait_ms"], 25 * 3600_000, "the limit")
        equal(warnings_of(tool), [], "the warnings within the limit")
        tool("policy", "set", "digest", "max-wait=1s")
        equal(warnings_of(tool), ["tube_late"], "the warnings")
        check('coolbeans_tube_warning{tube="digest",reason="late"}' in c.samples(c.leader()), "the gauge is missing")
        client.reserve_job(job)
        equal(warnings_of(tool), [], "the warnings once the job runs")
        [worker] = tool.json("workers")["workers"]
        check(worker["host"] and worker["host"] in tool("show", job).stdout, f"show lacks the host of {worker}")
        equal(tool.json("show", job)["holder_host"], worker["host"], "the host")
    manual.check_all_run()


def a_broken_host_of_many(options):
    with (Cluster(options, "fleet", nodes=1) as c, c.tool.using(c.via_proxy).dashboard() as url, Browser() as page,
          contextlib.ExitStack() as stack):
        for _ in range(205):
            client = stack.enter_context(c.client())
            job, _ = client.reserve_job(client.put(b"x"))
        client.bury(job)
        page.get(f"{url}#?view=workers")
        until("the last worker first", 30,
              lambda: page.value("[...document.querySelectorAll('#worker-rows [data-text=failures]')]"
                                 ".map(e => e.textContent)") == ["1"] + ["0"] * 199)


def a_failed_schedule(options):
    with Cluster(options, "dump", nodes=1, http=True) as c, c.client() as client, Browser() as page:
        tool = c.tool.using(c.via_proxy)
        tool("schedule", "set", "dump", "--every", "9h", "--tube", "dumps", "x")
        failed, later = (tool.json("schedule", "run", "dump")["id"] for _ in range(2))
        client.bury(client.reserve_job(failed)[0])
        equal(tool.json("schedule", "show", "dump")["failed_job"], failed, "the failed job")
        equal(warnings_of(tool), ["schedule_failed"], "the warnings")
        check('coolbeans_schedule_failed{schedule="dump"}' in c.samples(c.leader()), "the gauge is missing")
        with tool.dashboard() as url:
            page.get(url)
            page.sees("#failed-schedules", "dump")
        client.delete(client.reserve_job(later)[0])
        equal(warnings_of(tool), [], "the warnings after a good run")


@testing.long
def hung_commands(options):
    with (Cluster(options, "hung", http=True) as c, c.client() as client,
          c.tool.using(c.via_proxy).dashboard() as url, Browser() as page):
        tool = c.tool.using(c.via_proxy)
        tool("policy", "set", "pay", "concurrency=2")
        client.use("pay")
        with tool.running("work", "pay", "--parallel", 4, "--", "sh", "-c", "exec sleep $(cat)") as work:
            for _ in range(20):
                client.put(b"0", ttr=30)
            until("the first runs", 60, lambda: int(client.stats_tube("pay")["cmd-delete"]) == 20)
            began = time.monotonic()
            for _ in range(5):
                client.put(b"3600", ttr=30)
            page.get(url)
            until("trouble on the page", 120, lambda: page.texts("#troubles p a") == ["pay"], every=1)
            testing.figure("seconds until the page shows trouble", round(time.monotonic() - began))
            page.get("about:blank")
            equal(symptom_of(tool, "pay"), "stalled", "the symptom")
            c.kill(c.leader())
            stuck = 'coolbeans_tube_stuck{tube="pay"}'
            until("the gauge", WARNING_S + 120, lambda: stuck in c.samples(c.leader()), every=5)
            check(time.monotonic() - began > WARNING_S, "the warning came early")
            for flags, severity in ([], "note"), (["--tubes"], "warning"):
                findings = tool.json("doctor", *flags, code=None)["findings"]
                equal([f["severity"] for f in findings if f["subject"] == "pay"], [severity], f"doctor {flags}")
            for job in tool.json("jobs", "pay")["jobs"]:
                tool("delete", job["id"], "--force")
            until("the end of the trouble", 60, lambda: stuck not in c.samples(c.leader()))
            work.send_signal(signal.SIGTERM)
            work.wait(60)


if __name__ == "__main__":
    testing.main([a_broken_worker, many_troubles_on_a_phone, a_blocked_schedule, new_failures, a_failed_schedule,
                  late_jobs, a_broken_host_of_many, hung_commands])
