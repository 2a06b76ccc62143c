#!/usr/bin/env python3
"""An action has the same effect through the nodes and through a proxy, and its route is chosen each time."""

import json
import random

from cbtest import dashboard, testing
from cbtest.cluster import Cluster
from cbtest.jobs import read_jobs
from cbtest.testing import check, equal, say, until

STEPS = 15  # for each policy
LONG_S = 9000
POLICIES = ["dedup-window=1h", "dedup-window=1h max-attempts=1 dead-letter={}-dead",
            "unique=json:n group=json:n backoff=1h..2h"]
FATES = ["ready", "delayed", "buried", "reserved", "released"]
STATS = ["state", "pri", "reserves", "releases", "buries", "kicks", "attempts"]


def await_level(c):
    c.tool("tubes", "--namespace=any", "--timeout=30s", c.via_nodes)  # a namespace waits for feature level 7


def logged(c):
    return sum(len(c.lines(name, "operator.action")) for name in c.names)


def random_action(rng, tube, jobs):
    ids, state = rng.choices(jobs[-4:], k=rng.randint(1, 2)), rng.choice(["--state=buried", "--state=delayed"])
    return rng.choice([["delete", *ids]] * 4 + [["bury", *ids], ["kick", *ids], ["kick", *ids, state]] * 2
                      + [["kick", tube], ["kick", tube, state], ["pause", tube, rng.choice([0, LONG_S])]])


def play(c, tool, tube, rng):
    """Yields what a user can see after each action. Jobs are numbered in the order of their puts."""
    def put(n, delay=0):
        job = producer.put(json.dumps({"n": n}).encode(), delay=delay, ttr=LONG_S)
        keys.setdefault(job, n)
        return job

    def read():
        found = read_jobs(worker, list(keys))
        return [job and [job["tube"].removeprefix(tube), *map(job.get, STATS)] for job in map(found.get, keys)]

    keys = {}
    with c.client() as producer, c.client() as worker:
        producer.use(tube)
        for n in range(STEPS):
            fate = rng.choice(FATES)
            job = put(n, LONG_S * (fate == "delayed"))
            if fate in FATES[2:]:
                worker.reserve_job(job)
            if fate in ("buried", "released"):
                (worker.bury if fate == "buried" else worker.release)(job)
            words = random_action(rng, tube, list(keys))
            done = tool(*words, "--json", code=(0, 1))
            jobs = read()
            replies = [put(key) for key in list(keys.values())[-4:]]
            yield words[0], done.returncode, done.stdout, jobs, [list(keys).index(job) for job in replies]


def both_routes_have_the_same_effect(options):
    c = Cluster(options, "routes", nodes=1, tls=True)
    with c:
        await_level(c)
        tools = {"nodes": c.tool.using(c.via_nodes), "proxy": c.tool.using(c.via_proxy, COOLBEANS_IDENTITY="none")}
        for number, policy in enumerate(POLICIES):
            seen = []
            for route, tool in tools.items():
                tube = f"{route}{number}"
                tools["nodes"]("policy", "set", tube, *policy.format(tube).split())
                before, rng = logged(c), random.Random(f"{options.seed}/{number}")
                seen.append(list(play(c, tool, tube, rng)))
                equal(logged(c) > before, route == "nodes", f"whether the nodes logged actions by {route}")
            for step, (by_nodes, by_proxy) in enumerate(zip(*seen, strict=True)):
                equal(by_proxy, by_nodes, f"step {step} with {policy}")
            say(f"{policy}: {STEPS} actions are equal, of which {sum(step[1] for step in seen[0])} exit with 1")


@testing.long
def an_outage_selects_no_fallback(options):
    with Cluster(options, "outage", tls=True) as c:
        await_level(c)
        with c.client() as client:
            jobs = [client.put(b"job") for _ in range(3)]
        tool, stopped = c.tool.using(c.via_nodes), [c.leader(), c.followers()[0]]
        c.kill(*stopped)
        with tool.using("--timeout=1s").dashboard() as url:
            dashboard.call(url, "POST", "delete", status=502, id=jobs[0])
            tool("delete", jobs[1], "--timeout=3s", code=1)
            for name in stopped:
                c.start(name)
            with c.client() as client:
                equal([client.peek(job)[0] for job in jobs], jobs, "the jobs after the outage")
            c.kill("p1")
            before = logged(c)
            dashboard.call(url, "POST", "delete", id=jobs[0])
            check(logged(c) > before, "no node has logged the delete")


def selections_and_the_dashboard_need_no_proxy(options):
    with Cluster(options, "alone", nodes=1) as c:
        await_level(c)
        with c.client() as client:
            jobs = [client.put(body) for body in (b"a", b"b", b"c")]
        c.kill("p1")
        tool = c.tool.using(c.via_nodes)
        for words in ["bury"], ["kick"], ["clear", "--yes"]:
            equal(list(tool.json(*words, "default", "--grep=a").values()), [1], words[0])
        tool("delete", "--force", jobs[1])
        with tool.dashboard() as url:
            equal(dashboard.call(url, "GET", "job", id=jobs[2])["body"], "c", "the job's page")
            dashboard.call(url, "POST", "delete", id=jobs[2])
        equal(tool.json("jobs", "default")["jobs"], [], "the jobs left")


def delete_takes_an_ordered_job_of_a_crashed_proxy(options):
    with Cluster(options, "crashed", "--session-timeout=5m", proxies=2, tls=True) as c:
        await_level(c)
        tools = c.tool.using(c.via_nodes), c.tool.using(c.via_proxy, COOLBEANS_IDENTITY="none")
        tools[0]("policy", "set", "default", "group=json:0", "ordered=yes")
        with c.client() as client, c.client("p2") as worker:
            *ordered, plain = (worker.put(body, ttr=LONG_S) for body in (b"[1]", b"[2]", b"no group"))
            for job in *ordered, plain:
                worker.reserve_job(job)
            for tool in tools:
                tool("delete", *ordered, plain, code=1)
            equal(list(read_jobs(client, [*ordered, plain])), [*ordered, plain], "the jobs of a connected worker")
            c.kill("p2")
            for tool, job in zip(tools, ordered):
                until("the job is deleted", 30, lambda: tool("delete", job, code=(0, 1)).returncode == 0)
                tool("delete", plain, code=1)  # so the proxy's session has not expired meanwhile
            equal(list(read_jobs(client, [*ordered, plain])), [plain], "the jobs left")


if __name__ == "__main__":
    testing.main([both_routes_have_the_same_effect,
                  an_outage_selects_no_fallback,
                  selections_and_the_dashboard_need_no_proxy, delete_takes_an_ordered_job_of_a_crashed_proxy])
