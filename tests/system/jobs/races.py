#!/usr/bin/env python3
"""clear, kick and bury change only jobs that are in the expected state when the command is applied."""

import itertools
import json
import os
import pty
import select
import signal
import threading
import time
import urllib.error
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from cbtest import testing
from cbtest.cluster import DIRECT, Cluster
from cbtest.jobs import fill
from cbtest.slow_disks import make_slowable, slow
from cbtest.testing import equal, until

MONTH = 30 * 86400


def states(client):
    stats = client.stats_tube("default")
    return [int(stats[f"current-jobs-{state}"]) for state in ("ready", "delayed", "buried")]


def put_buried(client, count):
    jobs = [client.put(b"buried") for _ in range(count)]
    for job in jobs:
        client.reserve_job(job)
        client.bury(job, 0)
    return jobs


def set_policy(c, *keys):
    c.tool("policy", "set", "default", *keys, c.via_nodes)


def call(url, method, path):
    """Returns None if the dashboard refuses."""
    try:
        with DIRECT.open(urllib.request.Request(url + path, method=method), timeout=30) as reply:
            return json.load(reply)
    except urllib.error.HTTPError:
        return None


def shown(url, job):
    """Returns the arguments with which a job's page sends an action."""
    page = call(url, "GET", f"job?id={job}")
    return urllib.parse.urlencode({key: page[key] for key in ("id", "tube", "state", "kicks", "fingerprint")})


def clear_deletes_only_what_it_counted(options):
    with Cluster(options, "clear", nodes=1) as c, c.client() as client:
        kicked, *_ = put_buried(client, 3)
        late = client.put(b"buried after the count")
        with c.tool.asking("This deletes 3 ", "clear", "default", "--state", "buried", c.via_proxy) as (clear, agree):
            client.kick_job(kicked)
            c.tool("bury", late, c.via_proxy)
            agree()
            equal(clear.stdout.read(), "deleted 2 jobs\n", "its output")
        equal([client.stats_job(job)["state"] for job in (kicked, late)], ["ready", "buried"], "the others")
        until("feature level 7", 30, lambda: c.status("n1")["level"] >= 7)
        equal(cleared_after(c, lambda: (client.kick_job(late), c.tool("bury", late, c.via_proxy)), "--failed",
                            c.via_proxy), (0, "deleted 0 jobs\n"), "a job that has failed again")


def cleared_after(c, change, *words):
    """Makes the change during the prompt, and returns the exit status and the output."""
    with c.tool.asking("This deletes ", "clear", "default", *words) as (clear, agree):
        change()
        agree()
        output = clear.stdout.read()
        return clear.wait(), output


def clear_keeps_a_job_that_got_another_body(options):
    """The body changes during the prompt: after a new policy, after a kick, after a reserve-job, and of a retry."""
    def is_kept(change, *words, delay=0):
        def update():
            change()
            equal(client.put(b'{"id":0,"v":"good"}', delay=delay), updated, "the id of the updated job")
            if not delay:
                client.bury(client.reserve_job(updated)[0])

        equal(cleared_after(c, update, *words), (0, "deleted 0 jobs\n"), "the result")
        equal(c.tool.json("clear", "default", *words, "--yes"), {"deleted": 0}, "another run")
        equal(client.peek(updated)[1], b'{"id":0,"v":"good"}', "the body")
        client.delete(updated)

    with Cluster(options, "update", nodes=1) as c, c.client() as client:
        until("feature level 7", 30, lambda: c.status("n1")["level"] >= 7)
        for via in c.via_nodes, c.via_proxy:
            bad = "--where", "v=bad", via
            set_policy(c, "unique=json:id", "on-duplicate=none")
            updated = client.put(b'{"id":0,"v":"bad"}')
            is_kept(lambda: set_policy(c, "on-duplicate=update"), *bad)
            client.bury(client.reserve_job(updated := client.put(b'{"id":0,"v":"bad"}'))[0])
            is_kept(lambda: client.kick_job(updated), *bad)
            client.bury(client.reserve_job(updated := client.put(b'{"id":0,"v":"bad"}'))[0])
            is_kept(lambda: client.release(client.reserve_job(updated)[0]), *bad)
            client.release(client.reserve_job(updated := client.put(b'{"id":0,"v":"bad"}'))[0], delay=MONTH)
            is_kept(lambda: None, "--retrying", via, delay=MONTH)
            client.put(b'{"id":0,"v":"bad"}')
            equal(cleared_after(c, lambda: client.put(b'{"id":0,"v":"bad"}'), via), (0, "deleted 0 jobs\n"),
                  "a whole tube")
            equal(c.tool.json("clear", "default", *bad, "--yes"), {"deleted": 1}, "a job without an update")


def the_dashboard_deletes_only_the_body_that_it_showed(options):
    """The second update is still unapplied when the dashboard checks the job."""
    with make_slowable(Cluster(options, "shown", nodes=1, start=False)) as c, c.start_all().client() as client:
        until("feature level 7", 30, lambda: c.status("n1")["level"] >= 7)
        c.tool("policy", "set", "default", "unique=json:id", "on-duplicate=update", c.via_nodes)
        for via in c.via_nodes, c.via_proxy:
            with c.tool.using(via).dashboard() as url:
                job = client.put(b'{"id":0,"v":1}')
                seen = shown(url, job)
                client.put(b'{"id":0,"v":2}')
                equal(call(url, "POST", f"delete?{seen}"), None, "a delete after an update")
                seen = shown(url, job)
                slow(c, "n1", added_s=1)
                client.send(b'put 0 0 60 14\r\n{"id":0,"v":3}\r\n')
                time.sleep(0.2)  # until the leader has the put
                equal(call(url, "POST", f"delete?{seen}"), None, "a delete during an update")
                client.reply(f"INSERTED {job}")
                slow(c, "n1")
                equal(client.peek(job)[1], b'{"id":0,"v":3}', "the body")
                equal(call(url, "POST", f"delete?{shown(url, job)}"), {}, "a delete of the current body")
                equal(states(client), [0, 0, 0], "the jobs left")


def clears_of_keyed_jobs_run_together_and_stop_anywhere(options):
    jobs, updated = 6000, range(0, 6000, 7)

    def put(numbers, value):
        for n in numbers:
            body = json.dumps({"id": n, "v": value}).encode()
            client.send(b"put 0 0 60 %d\r\n%s\r\n" % (len(body), body))
        return {int(client.line().split()[1]) for _ in numbers}

    with Cluster(options, "together", nodes=1) as c, c.client() as client:
        until("feature level 7", 30, lambda: c.status("n1")["level"] >= 7)
        c.tool("policy", "set", "default", "unique=json:id", "on-duplicate=update", c.via_nodes)
        for first in range(0, jobs, 500):
            put(range(first, first + 500), "bad")
        words = f"This deletes {jobs} ", "clear", "default", "--where", "v=bad"
        with (c.tool.asking(*words, c.via_nodes) as killed, c.tool.asking(*words, c.via_nodes) as first,
              c.tool.asking(*words, c.via_proxy) as second):
            good = put(updated, "good")
            killed[1]()
            until("the first batch", 30, lambda: states(client)[0] < jobs)
            killed[0].kill()
            first[1]()
            second[1]()
            equal((first[0].wait(), second[0].wait()), (0, 0), "the exit statuses")
        left = c.tool.json("jobs", "default", "--limit", 0, c.via_nodes)["jobs"]
        equal({job["id"] for job in left}, good, "the jobs left")


def clear_does_not_overtake_a_change_of_the_policies(options):
    """A slow disk keeps the change and the put unapplied while the delete arrives."""
    with make_slowable(Cluster(options, "overtake", nodes=1, start=False)) as c, c.start_all().client() as client:
        until("feature level 7", 30, lambda: c.status("n1")["level"] >= 7)
        for via in c.via_nodes, c.via_proxy:
            c.tool("policy", "set", "default", "unique=json:id", "on-duplicate=none", c.via_nodes)
            job, changes = client.put(b'{"id":0,"v":"bad"}'), len(c.lines("n1", "set-policies"))
            with c.tool.asking("This deletes ", "clear", "default", "--where", "v=bad", via) as (clear, agree):
                slow(c, "n1", added_s=1.5)
                with c.tool.running("policy", "set", "default", "on-duplicate=update", c.via_nodes) as change:
                    until("the change", 30, lambda count=changes: len(c.lines("n1", "set-policies")) > count)
                    client.send(b'put 0 0 60 19\r\n{"id":0,"v":"good"}\r\n')
                    time.sleep(0.2)  # until the leader has the put
                    agree()
                    client.reply(f"INSERTED {job}")
                    slow(c, "n1")
                    equal((change.wait(), clear.wait()), (0, 0), "the exit statuses")
            equal(client.peek(job)[1], b'{"id":0,"v":"good"}', "the body")
            client.delete(job)


def clear_keeps_a_job_that_is_updated_meanwhile(options):
    bodies, stop = {}, threading.Event()

    def alternate(client):
        """Uses each key until its job is gone, so that no later put supersedes a job."""
        key, last = 0, None
        for value in itertools.takewhile(lambda _: not stop.is_set(), itertools.cycle(["bad", "good"])):
            job = client.put(json.dumps({"id": key, "v": value}).encode())
            bodies[job] = value
            key, last = (key, job) if last in (None, job) else (key + 1, None)

    def clear_bad_jobs(via):
        c.tool("clear", "default", "--where", "v=bad", "--yes", via)

    with Cluster(options, "updating", nodes=1) as c, c.client() as client:
        until("feature level 7", 30, lambda: c.status("n1")["level"] >= 7)
        c.tool("policy", "set", "default", "unique=json:id", "on-duplicate=update", c.via_nodes)
        with ThreadPoolExecutor() as pool:
            producer = pool.submit(alternate, client)
            try:
                for via in [c.via_nodes, c.via_proxy] * 20:
                    clear_bad_jobs(via)
            finally:
                stop.set()
            producer.result()
        clear_bad_jobs(c.via_nodes)
        left = c.tool.json("jobs", "default", "--limit", 0, c.via_nodes)["jobs"]
        equal({job["id"] for job in left}, {job for job, value in bodies.items() if value == "good"}, "the jobs left")


def a_resent_batch_is_counted(options):
    resend(options, "kick", "kicked")
    resend(options, "redrive", "redriven")


def resend(options, command, key):
    with make_slowable(Cluster(options, "resent", start=False)) as c:
        c.start_all()
        with c.client() as client:
            put_buried(client, 5)
            until("the feature level", 30, lambda: c.tool("kick", "default", "--grep", "other", c.via_nodes,
                                                          code=None).returncode == 0)
        leader = c.leader()
        for name in c.names:
            slow(c, name, added_s=2)
        words = command, "default", "--grep", "buried", "--json", "--timeout=30s", c.via_nodes
        with c.tool.running(*words) as kick:
            c.wait_for_line(leader, "count=5")
            time.sleep(0.5)  # the followers get the entry at once, but acknowledge it only after their sync
            c.kill(leader)
            for name in c.names:
                slow(c, name)
            equal(json.loads(kick.stdout.read()), {key: 5}, "its output")


def two_movers_count_a_job_once(options):
    """One has listed the jobs when the other moves them. Then it loses the reply that says so."""
    with make_slowable(Cluster(options, "movers", start=False)) as c, c.start_all().client() as client:
        until("feature level 10", 30, lambda: c.status(c.leader())["level"] >= 10)
        fill(client, ["default"], 5, b"x")
        client.pause_tube("default", 600)  # for a prompt
        leader, words = c.leader(), ("move", "default", "--to=other", "--timeout=30s", c.via_nodes)
        with c.tool.asking("5 jobs", *words, "--json") as (mover, agree):
            equal(c.tool.json(*words, "--yes"), {"moved": 5}, "the result of the faster one")
            for name in c.names:
                slow(c, name, added_s=5)
            agree()
            until("the second request", 30, lambda: len(c.lines(leader, "action=move")) == 2)
            c.kill(leader)
            for name in c.names:
                slow(c, name)
            equal(json.loads(mover.stdout.read()), {"moved": 0, "unconfirmed": 5}, "the result of the other")


def the_dashboard_counts_in_steps(options):
    def first_step(query):
        """A slow node makes the dashboard stop after the first page of jobs."""
        c.signal("n1", signal.SIGSTOP)
        resume = threading.Timer(0.4, c.signal, ("n1", signal.SIGCONT))
        resume.start()
        counted = call(url, "GET", query)
        resume.join()
        return counted["has_more"] and counted

    jobs = 5000  # more than a page
    with Cluster(options, "steps", nodes=1) as c, c.client() as client, c.tool.using(c.via_proxy).dashboard() as url:
        fill(client, ["mail"], jobs, b'{"t":1}')
        until("feature level 7", 30, lambda: c.status("n1")["level"] >= 7)
        c.tool("bury", "mail", "--where", "t=1", c.via_proxy)
        for name, action in ("redrive-count", "redrive"), ("count", "clear"):
            query = f"{name}?tube=mail&partial=1"
            counted = until("an unfinished count", 30, lambda query=query: first_step(query))
            number = counted["list"]
            equal(call(url, "POST", f"{action}?list={number}"), None, f"a {action} before the count's end")
            equal(call(url, "GET", f"{name}?tube=default&partial=1&list={number}"), None, "a step for another tube")
            late = client.put(b"after the count began")
            while counted["has_more"]:
                counted = call(url, "GET", f"{query}&list={number}")
            while (batch := call(url, "POST", f"{action}?list={number}"))["has_more"]:
                pass
            equal((counted["count"], batch["done"]), (jobs, jobs), f"the jobs of the {action}")
            client.delete(late)


def a_slow_search_shows_progress(options):
    """A full pipe holds up the first of two pages."""
    def read_screen():
        shown.extend(os.read(screen, 4096) if select.select([screen], [], [], 0)[0] else b"")
        return shown

    shown = bytearray()
    screen, terminal = pty.openpty()
    with Cluster(options, "progress", nodes=1) as c, c.client() as client:
        fill(client, ["mail"], 5000, b"x")
        prefix = "sh", "-c", f'exec "$@" 2>{os.ttyname(terminal)}', "sh"
        with c.tool.running("jobs", "mail", "--grep=x", "--limit=0", c.via_nodes, prefix=prefix) as search:
            search.stdout.readline()
            time.sleep(0.6)  # progress begins after half a second
            equal(len(search.stdout.readlines()), 5000, "the listed jobs")
        until("the progress's end", 30, lambda: read_screen().endswith(b"\r\x1b[K"))


def two_kicks_leave_delayed_jobs(options):
    with Cluster(options, "kick", nodes=1, http=True) as c, c.client() as client:
        put_buried(client, 5)
        for _ in range(5):
            client.put(b"next month", delay=MONTH)
        before = c.samples("p1")["coolbeans_proxy_clients_accepted_total"]
        c.signal("n1", signal.SIGSTOP)  # so that both commands see the buried jobs
        kick = ("kick", "default", "--timeout", "60s", c.via_proxy)
        with c.tool.running(*kick) as first, c.tool.running(*kick) as second:
            until("both commands", 30, lambda: c.samples("p1")["coolbeans_proxy_clients_accepted_total"] >= before + 2)
            c.signal("n1", signal.SIGCONT)
            equal((first.wait(), second.wait()), (0, 0), "their exit status")
        equal(states(client), [5, 5, 0], "ready, delayed and buried jobs")
        equal(c.tool.json("kick", "default", "--state", "delayed", "-n", 2, c.via_proxy), {"kicked": 2}, "delayed")


def bury_never_reserves(options):
    with Cluster(options, "bury", nodes=1) as c, c.client() as client:
        job = client.put(b"next month", delay=MONTH)
        c.tool("bury", job, c.via_proxy)
        stats = client.stats_job(job)
        equal((stats["state"], stats["reserves"], stats["buries"]), ("buried", 0, 1), "the job")


def beanstalkd_has_no_conditional_commands(options):
    with Cluster(options, "plain", nodes=0, proxies=0) as c, c.beanstalkd("old") as client:
        address = "{}:{}".format(*client.sock.getpeername())
        jobs = [client.put(b"next month", delay=MONTH) for _ in range(4)]
        equal(c.tool.json("bury", *jobs[:2], "-a", address), {"buried": 2}, "bury")
        equal([c.tool.json("kick", "default", "-a", address)["kicked"] for _ in range(2)], [2, 0], "two kicks")
        equal(states(client), [2, 2, 0], "ready, delayed and buried jobs")
        equal(c.tool.json("kick", "default", "--state=delayed", "-n", 1, "-a", address), {"kicked": 1}, "delayed")
        equal(c.tool.json("delete", *jobs, jobs[0], "-a", address, code=1), {"deleted": 4}, "delete")


if __name__ == "__main__":
    testing.main([clear_deletes_only_what_it_counted, clear_keeps_a_job_that_got_another_body,
                  clear_does_not_overtake_a_change_of_the_policies, clear_keeps_a_job_that_is_updated_meanwhile,
                  the_dashboard_deletes_only_the_body_that_it_showed,
                  clears_of_keyed_jobs_run_together_and_stop_anywhere,
                  a_resent_batch_is_counted, two_movers_count_a_job_once, the_dashboard_counts_in_steps,
                  a_slow_search_shows_progress, two_kicks_leave_delayed_jobs, bury_never_reserves,
                  beanstalkd_has_no_conditional_commands])
