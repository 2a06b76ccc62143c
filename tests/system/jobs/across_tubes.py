#!/usr/bin/env python3
"""What the tool reads from the jobs of all tubes is complete, or is refused by a leader that cannot list them."""

import re

from cbtest import dashboard, releases, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until


def fill(c, jobs):
    """Puts {tube: number of jobs}, and waits until each is two seconds old. Returns {id: tube}."""
    tubes = {}
    with c.client() as client:
        for tube, n in jobs.items():
            client.use(tube)
            tubes |= {client.put(b'{"to":"M\\u00fcller\\/%d"}' % i): tube for i in range(n)}
        until("old jobs", 30, lambda: client.stats_job(max(tubes))["age"] >= 2)
    until("policies", 60, lambda: c.tool("policy", "set", "x", "group=json:a", c.via_proxy, code=None).returncode == 0)
    return tubes


def expired(tool, pattern):
    """Returns the numbers in the warning of a policy that is not confirmed."""
    warning = re.search(r"deletes .* at once", tool("policy", "set", pattern, "expire=1s", code=1).output)[0]
    return [int(number) for number in re.findall(r"\d+", warning)]


def expired_jobs_are_counted(options):
    with Cluster(options, "across", nodes=1) as c:
        fill(c, {"mail-a": 1, "mail-b": 2, "mail-kept": 4, "other": 8, "shop/a": 16, "shop/b": 32})
        tool = c.tool.using(c.via_proxy)
        tool("policy", "set", "mail-kept", "expire=1d")
        equal(expired(tool, "mail-*"), [3, 1], "the jobs and the further tubes of a pattern")
        equal(expired(tool, "other"), [8], "the jobs of one tube")
        equal(expired(tool.using("--namespace=shop"), "*"), [48, 1], "the jobs and further tubes of a namespace")


def unfinished(url, **query):
    """Returns {id: tube}, as a client that continues while `next_tube` is not empty."""
    jobs, page = [], {"next": 0, "next_tube": ""}
    while True:
        page = dashboard.call(url, "GET", "unfinished", **query, filter=page["next_tube"], **{"from": page["next"]})
        jobs += [(job["id"], job["tube"]) for job in page["jobs"]]
        if not page["next_tube"]:
            equal(len(dict(jobs)), len(jobs), "the number of different jobs")
            return dict(jobs)


def the_dashboard_searches_all_tubes(options):
    with Cluster(options, "across-page", nodes=1) as c:
        tool = c.tool.using(c.via_proxy)
        until("groups", 60, lambda: tool("policy", "set", "*", "group=json:to", code=None).returncode == 0)
        tubes = fill(c, {"b": 30, "a": 2, "shop/a": 30})
        with tool.dashboard() as url:
            equal(unfinished(url, search="Müller"), tubes, "all jobs")
            equal(unfinished(url, tube="b"), {job: tube for job, tube in tubes.items() if tube == "b"}, "those of b")
            for query in {"search": "to=Müller/1"}, {"group": "Müller/1"}:
                equal(unfinished(url, **query), {2: "b", 32: "a", 34: "shop/a"}, f"those with {query}")
        with tool.using("--namespace=shop").dashboard() as url:
            equal(unfinished(url), {job: "a" for job, tube in tubes.items() if tube == "shop/a"}, "a namespace's jobs")


@releases.needs("0.9.0")
def an_older_leader_needs_the_upgrade(options):
    with Cluster(options, "across-old", nodes=1, start=False) as c:
        c.bins["n1"] = releases.programs(options, "0.9.0")
        fill(c.start_all(), {"a": 3, "b": 2})
        tool = c.tool.using(c.via_proxy)
        tool.refuses("upgrade", "policy", "set", "*", "expire=1s")
        equal(expired(tool, "a"), [3], "the jobs of one tube")
        for search in "--where=to=Müller/1", "--grep=ller/1":
            equal([job["id"] for job in tool.json("jobs", "a", search)["jobs"]], [2], search)
        with tool.dashboard() as url:
            check("upgrade" in dashboard.call(url, "GET", "unfinished", status=502, search="ller"), "the advice")
            equal(unfinished(url, tube="b", search="ller"), {4: "b", 5: "b"}, "the search of one tube")
        # Beside a large tube, a few others are listed one by one, which this leader can do.
        tool("put", "large", "--lines", feed=b"x\n" * 4096)
        tool("policy", "set", "large", "expire=1d")
        equal(expired(tool, "*"), [5, 1], "the jobs and the further tubes beside a large one")


if __name__ == "__main__":
    testing.main([expired_jobs_are_counted, the_dashboard_searches_all_tubes, an_older_leader_needs_the_upgrade])
