#!/usr/bin/env python3
"""What the tool reads from the jobs of all tubes is complete, or is refused by a leader that cannot list them."""

import re

from cbtest import releases, testing
from cbtest.cluster import Cluster
from cbtest.testing import equal, until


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


if __name__ == "__main__":
    testing.main([expired_jobs_are_counted, an_older_leader_needs_the_upgrade])
