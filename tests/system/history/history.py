#!/usr/bin/env python3
"""The history says what happened to a job, with its worker's error text, and never disturbs a client."""

import json
import os
import pty
import shutil
import signal
import socket
import time

from cbtest import testing
from cbtest.beanstalk import Client
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.repairs import copy_disk
from cbtest.service import Service
from cbtest.testing import check, equal, until

HOSTILE = b"App\\Mail: \x1b[2Jcaf\xc3\xa9 \xff\n\tat line 7"


def keep(c, *words):
    until("feature level 7", 30, lambda: c.tool("policy", "set", *words, c.via_nodes, code=None).returncode == 0)


def send_error(client, job, text):
    used = client.list_tube_used()
    client.use("coolbeans.errors")
    equal(client.put(b"error %d %s" % (job, text)), job, "the id in the reply")
    client.use(used)


def run_job(client, body):
    job = client.put(body)
    client.delete(client.reserve_job(job)[0])
    return job


def finished(c, *words):
    return c.tool.json("jobs", "--finished", *words, c.via_nodes)


def ids(c, *words):
    return [job["id"] for job in finished(c, *words)["jobs"]]


def show(c, job):
    return c.tool.json("show", job, c.via_proxy)


def text_with_error(c, job):
    text = c.tool.text("show", job, c.via_proxy)
    return "Mail: " in text and text


def a_job_is_explained(options):
    with Cluster(options, "explained", nodes=1) as c, c.client() as client:
        keep(c, "mail*", "keep=1h", "group=json:tenant", "max-attempts=2", "dead-letter=dead")
        client.use("mail")
        sent = [run_job(client, b'{"tenant":%d,"order":"order-%d"}' % (7 + n % 2 * 63, n)) for n in range(4)]
        failed = client.put(b"x" * 5000)
        for text in b"first try", HOSTILE:
            client.reserve_job(failed)
            send_error(client, failed, text)
            client.release(failed)
        client.use("other")
        unrecorded = run_job(client, b"private")

        equal(ids(c), sent[::-1], "finished jobs")
        equal(ids(c, "mail", "--grep", "order-2"), [sent[2]], "jobs with a text")
        for words in ["--where", "tenant=7"], ["--group", 7], ["--group", 7, "--since", "1m"]:
            equal(ids(c, "mail", "--sort", "oldest", *words), sent[::2], f"jobs for {words}")
        equal((ids(c, "--until", "1m"), ids(c, "--since", "2100-01-01")), ([], []), "jobs of other times")
        equal(ids(c, "--start", finished(c, "-n", 1)["next"]), sent[2::-1], "the next page")
        c.tool("show", unrecorded, c.via_proxy, code=1)
        c.tool("jobs", "other", "--finished", c.via_nodes, code=1)

        done = show(c, sent[0])
        equal([step["step"] for step in done["timeline"]], ["put", "reserved", "deleted"], "the steps")
        equal((done["end"], done["timeline"][1]["host"]), ("deleted", socket.gethostname()[:40]), "end and host")
        equal(c.tool.text("show", sent[0], "--raw", c.via_proxy), done["body"], "the raw body")

        listed = c.tool.json("jobs", "--failed", "--grep", "at line 7", c.via_nodes)["jobs"]
        equal([job["error"] for job in listed], [HOSTILE.decode(errors="replace")], "the failed job's error")
        via_proxy = until("a leader that replies at once", 60, lambda: text_with_error(c, failed))
        for text in via_proxy, c.tool.text("show", failed, c.via_nodes), c.tool.text("jobs", "--failed", c.via_nodes):
            check("Mail: \\x1b[2Jcafé \\xff" in text and "\x1b" not in text, f"the error in {text!r}")
        c.tool("redrive", "dead", "--grep", "at line 7", c.via_nodes)
        c.tool("delete", failed, c.via_proxy)
        done = show(c, failed)
        equal([step["step"] for step in done["timeline"]],
              ["put", *["reserved", "error", "released"] * 2, "dead-lettered", "redriven", "deleted-by-other"],
              "the steps")
        equal((len(done["body"]), done["truncated"]), (4096, True), "the start of the body")
        equal(ids(c, "--grep", "first try"), [failed], "jobs with an earlier error")
        c.tool("show", failed, "--raw", c.via_proxy, code=1)

        equal(done["timeline"][-1]["host"], socket.gethostname()[:40], "the deleter's host")

        c.tool("policy", "apply", "-", c.via_nodes, code=1)
        c.tool("policy", "apply", "-", c.via_nodes, feed=b"mail* keep=30m\nother keep=1h\n")  # no record is so old
        c.tool("policy", "apply", "-", c.via_nodes, feed=b"mail* keep=30m\n")  # that tube has none
        equal(len(ids(c)), 5, "finished jobs after a file without the key was refused")
        check(c.tool("policy", "unset", "mail*", c.via_nodes).stderr, "no warning")
        equal(ids(c), [], "finished jobs without the key")
        until("no file", 30, lambda: not (c.data["n1"] / "history").exists())


@testing.e2e
def only_a_missing_keep_needs_confirmation(options):
    with Cluster(options, "keep", nodes=1) as c, c.client() as client:
        tool = c.tool.using(c.via_nodes)
        for tube in "abcd":
            keep(c, tube, "keep=1h")
            client.use(tube)
            run_job(client, b"x")
        keep(c, "*", "keep=1s")
        lower = b"* keep=1s\na keep=1s\nb keep=1h\nc keep=1h\nd keep=1h\n"
        until("records older than a second", 30, lambda: len(ids(c, "--until", "2s")) == 4)
        tool("policy", "apply", "-", feed=lower.replace(b"b keep=1h\n", b""), code=1)  # b would inherit 1s
        equal(len(ids(c)), 4, "records after the refusal")
        for text in lower, lower.replace(b"b keep=1h", b"b keep=none"):
            check("history" in tool("policy", "apply", "-", feed=text).stderr, "no warning")
        keyboard, terminal = pty.openpty()
        for words in ["set", "c", "keep=1s"], ["unset", "d", "keep"]:
            with tool.running("policy", *words, stdin=terminal) as process:
                equal(process.wait(30), 0, "the exit status on a terminal")
                check("history" in process.stderr.read(), "no warning")
        os.close(keyboard)
        os.close(terminal)
        until("no record", 30, lambda: not ids(c))


def errors_never_fail_a_worker(options):
    shop = free_address()
    with Cluster(options, "errors", "--max-jobs", 1, nodes=1, proxies=0) as c:
        keep(c, "unused", "keep=1s")
        c.add_proxy("p1")
        proxy = Service(c, "proxy", c.listen)
        proxy.configure(nodes=c.addresses(), listen=proxy.address, namespace=f"shop={shop},may=work")
        proxy.start()
        producer, worker = c.client(), Client(shop)
        producer.use("shop/default")
        job = producer.put(b"x")
        worker.reserve()
        worker.use("coolbeans.errors")
        for body in "", "a job", "error x", "error 0 x", "error 1x":
            worker.ask(f"put 0 0 1 {len(body)}\r\n{body}", "BAD_FORMAT")
        long = b"error %d %s" % (job, b"y" * 5_000_000)
        worker.send(b"put 0 0 1 %d\r\n%s" % (len(long), long[:100_000]))
        proxy.process.send_signal(signal.SIGUSR2)
        proxy.wait()
        proxy.start()
        worker.ask(long[100_000:].decode(), f"INSERTED {job}")
        worker.bury(job)
        send_error(producer, job, b"of a stranger")
        equal(producer.stats()["total-jobs"], 1, "jobs")
        equal(show(c, job)["error"], "y" * 4096, "the error")
        equal(c.counter("n1", "history_foreign_errors"), 1, "ignored errors")
        worker.delete(job)
        equal(ids(c), [], "finished jobs without keep")


def an_error_belongs_to_its_attempt(options):
    with Cluster(options, "attempts", nodes=1) as c, c.client() as worker:
        tool = c.tool.using(c.via_proxy)
        tool("tubes", "--namespace", "any", "--timeout", "30s")  # waits for feature level 7
        worker.bury(silent := worker.reserve_job(worker.put(b"x"))[0])
        for _ in range(3):  # the history is idle, and has missed nothing
            equal(tool("jobs", "--failed", "--grep", "cause").stderr, "", "the notes before the first text")
            tool("put", "other", "x")
        worker.delete(silent)
        job = worker.put(b"x")
        worker.use("coolbeans.errors")
        worker.reserve_job(job)
        worker.put(b"error %d first cause" % job)
        worker.bury(job)
        until("the text", 30, lambda: tool.json("jobs", "--failed", "--grep", "first cause")["jobs"])
        tool("redrive", "default")
        worker.bury(worker.reserve_job(job)[0])
        equal([found.get("error") for found in tool.json("jobs", "--failed")["jobs"]], [None],
              "the second failure's text")
        equal(tool("jobs", "--failed", "--grep", "first cause").stderr, "", "the notes of a complete search")
        shutil.rmtree(c.data["n1"] / "history")
        until("a note", 30,
              lambda: tool("put", "other", "x") and tool("jobs", "--failed", "--grep", "first cause").stderr)


@testing.e2e
def it_survives_failures(options):
    with Cluster(options, "survives") as c, c.client() as client:
        keep(c, "*", "keep=1h")
        jobs = [run_job(client, b"a")]
        since = finished(c, "default")["complete_since_ms"]
        for end in c.kill, c.stop, c.stop:
            end(leader := c.leader())
            jobs += [run_job(client, b"b") for _ in range(20)]
            c.start(leader)
            c.wait_caught_up()
        client.put(b"released")
        client.release(released := client.reserve()[0])
        c.stop(*c.names)
        c.start(*c.names)
        c.leader()
        c.wait_caught_up()
        found = finished(c, "default", "--limit", 0, "--sort", "oldest")
        equal([(job["id"], len(job["timeline"])) for job in found["jobs"]], [(job, 3) for job in jobs], "the records")
        check(found["complete_since_ms"] < since + 500, "the history is no longer complete")
        client.delete(released)
        c.wait_caught_up()
        equal(finished(c, "default")["jobs"][0]["end"], "deleted", "the end of a job that was held before the restart")


@testing.e2e
def a_broken_file_disturbs_nobody(options):
    with Cluster(options, "broken") as c, c.client() as client:
        keep(c, "*", "keep=1h")
        jobs = [run_job(client, b"a")]
        files = {name: c.data[name] / "history/jobs.db" for name in c.names}
        until("three files", 30, lambda: all(c.counter(name, "history_file_bytes") for name in files))
        files["n1"].unlink()
        c.stop("n2")
        files["n2"].write_bytes(os.urandom(50_000))
        c.start("n2")
        until("new files", 30,
              lambda: all(c.status(name) and c.counter(name, "history_restarts") for name in ("n1", "n2")))
        jobs.append(run_job(client, b"b"))
        c.wait_caught_up()
        equal(ids(c), jobs[::-1], "the jobs that some member has")
        c.stop("n3")
        c.leader()
        equal(ids(c, "-n", 1), jobs[1:], "the last job of the others")
        check(finished(c)["complete_since_ms"] > 0, "they claim to be complete")


def doctor_notes(c):
    return {(note["check"], note["subject"]) for note in c.tool.json("doctor", c.via_nodes, code=None)["findings"]}


@testing.e2e
def answers_name_what_they_lack(options):
    c = Cluster(options, "lacks")
    c.args["n3"] = ["--history-size", 500]
    with c, c.client() as client:
        keep(c, "*", "keep=1h")
        job = run_job(client, b"a")
        c.wait_caught_up()
        c.stop("n2")
        shutil.rmtree(c.data["n2"] / "history")
        time.sleep(2)  # doctor ignores records that are only a second older than the others
        run_job(client, b"b")
        c.start("n2")
        c.wait_caught_up()
        check(("history_stopped", "n3") in doctor_notes(c), "doctor does not name the history that is off")
        until("a note of the only copy", 30, lambda: ("history_single_copy", "n1") in doctor_notes(c))

        c.signal("n2", signal.SIGSTOP)
        c.leader()
        found = finished(c, "--timeout", "60s")
        check(found["history_recording"] and job in [job["id"] for job in found["jobs"]],
              f"beside a frozen member: {found}")
        equal([name in found["history_problems"] for name in c.names], [False, True, True], "the named members")
        c.signal("n2", signal.SIGCONT)

        c.stop("n1")
        shutil.rmtree(c.data["n2"] / "history", ignore_errors=True)
        c.stop("n2")
        check(not finished(c)["history_recording"], "a history that is off counts as complete")


@testing.e2e
def only_error_texts_need_the_history(options):
    """A command that reads the history names the member whose history it cannot read."""
    with Cluster(options, "counts") as c, c.client() as client:
        keep(c, "*", "keep=1h")
        for body in b"first", b"second":
            bury_job(client, body)
        c.stop(stopped := c.followers()[0])
        tool, redrive = c.tool.using(c.via_nodes), ("redrive", "default", "--failed", "--json")
        check(stopped in tool("jobs", "--failed").stderr, "a list has not read the history")
        searched, counted = tool(*redrive, "--grep", "first"), tool(*redrive)
        equal([json.loads(done.stdout) for done in (searched, counted)], [{"redriven": 1}] * 2, "the results")
        equal([stopped in done.stderr for done in (searched, counted)], [True, False], "which has read the history")


@testing.e2e
def a_burst_and_a_stop_drop_nothing(options):
    count = 60_000
    with Cluster(options, "burst", nodes=1) as c, c.client() as client:
        keep(c, "*", "keep=1h")
        since = finished(c, "default")["complete_since_ms"]
        for _ in range(count // 2000):
            last = max(int(words[1]) for words, _ in client.pipelined([b"put 0 3600 60 100\r\n" + bytes(100)] * 2000))
            # While the history is busy, `show` gives the job without its steps.
            until("the stored puts", 60, lambda: "timeline" in show(c, last))
        keep(c, "other", "keep=1h")
        equal(client.kick(count), count, "kicked jobs")
        until("the last kick", 60, lambda: len(show(c, last).get("timeline", [])) == 2)
        list(client.pipelined(b"delete %d" % (last - n) for n in range(2000)))
        equal(c.counter("n1", "history_dropped"), 0, "dropped steps")
        c.stop("n1")
        c.start("n1")
        c.leader()
        found = until("the list", 30, lambda: c.tool("jobs", "--finished", c.via_nodes, code=None).returncode == 0
                      and finished(c, "default", "--limit", 0))
        equal([len(job["timeline"]) for job in found["jobs"]], [3] * 2000, "the steps")
        check(found["complete_since_ms"] < since + 500, "the history is no longer complete")


def bury_job(client, body):
    job = client.reserve_job(client.put(body))[0]
    send_error(client, job, body)
    client.bury(job)
    return job


def lose_jobs_but_not_their_records(c):
    """Stops the cluster, and resets all but the histories to an earlier state. Returns the ids of the lost jobs."""
    keep(c, "*", "keep=1h")
    c.wait_caught_up()
    c.stop_all()
    for name in c.names:
        copy_disk(c.data[name], c.dir / f"{name}.copy")
    with c.start_all().client() as client:
        jobs = [end(client, b"lost") for end in (run_job, bury_job, run_job, bury_job)]
    c.wait_caught_up()
    equal((ids(c, "--grep", "lost"), show(c, jobs[1])["error"]), ([jobs[2], jobs[0]], "lost"), "the old records")
    c.stop_all()
    for name in c.names:
        data, copy = c.data[name], c.dir / f"{name}.copy"
        shutil.rmtree(copy / "history", ignore_errors=True)
        (data / "history").rename(copy / "history")
        shutil.rmtree(data)
        copy.rename(data)
    return jobs


def check_only_new_records(c, lost, restarted):
    """Makes two new jobs with other ends, and returns their ids. No reply may contain a part of a lost job."""
    def check_replies():
        questions = [("show", job) for job in lost] + [("jobs", "--finished"), ("jobs", "--failed")]
        for words in questions:  # a member refuses them until it has compared its history with its log
            text = c.tool(*words, "--json", c.via_proxy, code=(0, 1)).stdout
            check("lost" not in text, f"{words} printed {text}")

    def has_new_records():
        check_replies()
        job = run_job(client, b"new")
        c.wait_caught_up()
        done = c.tool("show", job, "--json", c.via_proxy, code=(0, 1))
        return done.returncode == 0 and all(c.counter(name, "history_restarts") for name in restarted)

    with c.client() as client:
        check_replies()
        new = [bury_job(client, b"new"), run_job(client, b"new")]
        until("new histories", 30, has_new_records)
        client.delete(new[0])
    c.wait_caught_up()
    check_replies()
    equal({job["body"] for job in finished(c)["jobs"]} - {""}, {"new"}, "the bodies of the finished jobs")
    equal(show(c, new[0])["end"], "deleted", "the end of the first new job")
    return new


@testing.e2e
def a_reset_cluster_shows_no_lost_job(options):
    with Cluster(options, "reset") as c:
        lost = lose_jobs_but_not_their_records(c)
        equal(check_only_new_records(c.start_all(), lost, c.names), lost[:2], "the ids that were issued again")


@testing.e2e
def a_recovered_cluster_shows_no_lost_job(options):
    with Cluster(options, "recovered") as c:
        lost = lose_jobs_but_not_their_records(c)
        c.tool("recover", "--data-dir", c.data["n1"], "--yes")
        c.forget("n2")
        c.forget("n3")
        check_only_new_records(c.start_all(), lost, [])
        equal(len(list(c.data["n1"].glob("*/history/jobs.db"))), 1, "histories with the old data")


if __name__ == "__main__":
    testing.main([an_error_belongs_to_its_attempt, a_job_is_explained, only_a_missing_keep_needs_confirmation,
                  errors_never_fail_a_worker, it_survives_failures, a_broken_file_disturbs_nobody,
                  a_reset_cluster_shows_no_lost_job, a_recovered_cluster_shows_no_lost_job,
                  answers_name_what_they_lack, only_error_texts_need_the_history, a_burst_and_a_stop_drop_nothing])
