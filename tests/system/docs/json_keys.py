#!/usr/bin/env python3
"""The reference has exactly the keys that the tool's JSON has, and the dashboard's routes."""
# runs: docs/reference/json.md#tubes #jobs #show #status #doctor

import re

import shell
from cbtest import ROOT, manual, testing
from cbtest.cluster import Cluster
from cbtest.testing import equal, until

PAGE = "docs/reference/json.md"
OPEN_ENDED = "members.counters"  # its keys are data


def documented(section):
    """Returns the names in the first column of a section's tables."""
    text = (ROOT / PAGE).read_text().partition(f"\n## {section}\n")[2].partition("\n## ")[0]
    return {name for cell in re.findall(r"^\| (`.*?) \|", text, re.M) for name in re.findall(r"`(.+?)`", cell)}


def keys(value, prefix=""):
    """Returns the paths of all keys, in the page's notation."""
    if isinstance(value, list):
        return {path for item in value for path in keys(item, prefix)}
    if not isinstance(value, dict) or prefix == f"{OPEN_ENDED}.":
        return set()
    return {path for key, item in value.items() for path in (prefix + key, *keys(item, f"{prefix}{key}."))}


def compare(section, found):
    equal((sorted(found - documented(section)), sorted(documented(section) - found)), ([], []),
          f"what {PAGE}#{section} lacks, and what only the page has")


def set_policy(c, *words):
    until("the policy", 60, lambda: c.tool("policy", "set", *words, c.via_nodes, code=None).returncode == 0)


def put(client, tube, body):
    client.use(tube)
    return client.put(body)


def bury(client, job):
    client.reserve_job(job)
    put(client, "coolbeans.errors", b"error %d no such address" % job)
    client.bury(job)


def samples(options):
    with Cluster(options, "samples", nodes=1) as c, c.client() as client:
        set_policy(c, "emails", "keep=1h")
        bury(client, put(client, "emails", b"fail"))
        put(client, "emails", b"hello")
        until("the error text", 60, lambda: c.tool.json("show", 1, c.via_nodes).get("error"))
        for section in "tubes", "jobs", "show", "status", "doctor":
            manual.follow(f"{PAGE}#{section}", lambda script: shell.run(c, script),
                          replace={"--json": f"--json {c.via_nodes}"})


def make_jobs(c, client):
    """Returns the ids of jobs that have every optional key between them."""
    set_policy(c, "ledger", "keep=1h", "group=json:account", "ordered=yes")
    set_policy(c, "mail", "keep=1h", "max-attempts=1", "dead-letter=ledger")
    blocker, *others = (put(client, "ledger", b'{"account":"%s"}' % name) for name in (b"a", b"a", b"\xff"))
    bury(client, blocker)
    c.tool("pause", "ledger", "1h", "--group", "a", c.via_nodes)
    dead_letter = put(client, "mail", b"x")
    client.release(client.reserve_job(dead_letter)[0])
    edited = client.put(b"later", delay=3600)
    client.release(client.reserve_job(edited)[0], delay=7200)
    c.tool("schedule", "set", "daily", "--every", "1d", "--tube", "mail", "x", c.via_nodes)
    finished = int(c.tool.text("schedule", "run", "daily", c.via_nodes))
    client.delete(finished)
    until("the history", 60, lambda: c.tool.json("jobs", "--finished", c.via_nodes)["jobs"])
    set_policy(c, "imports", "group=json:batch", "group-last=json:last")
    others.append(put(client, "imports", b'{"batch":1,"last":true}'))
    return blocker, *others, dead_letter, edited, finished


def every_key(options):
    with Cluster(options, "keys", nodes=1) as c, c.client() as client, Cluster(options, "other", nodes=1) as other:
        shown = [c.tool.json("show", job, c.via_nodes) for job in make_jobs(c, client)]
        lists = [c.tool.json("jobs", *words, c.via_nodes)
                 for words in (["ledger", "--group", "a"], ["--failed"], ["--finished"])]
        c.tool("backup", c.dir / "backup", c.via_nodes)
        lists.append(c.tool.json("jobs", "--failed", "--since", "1h", "--from", c.dir / "backup"))
        compare("jobs", {key for listed in lists for key in listed})
        groups = [{"group_status": listed["group_status"]} for listed in lists if "group_status" in listed]
        compare("show", keys([*shown, *groups, *(listed["jobs"] for listed in lists)]))
        tubes = c.tool.json("tubes", c.via_nodes)
        compare("tubes", {*tubes, *keys(tubes["tubes"])})
        compare("workers", {key for key in keys(c.tool.json("workers", c.via_nodes)) if key.startswith("hosts")})
        c.tool("pause", "other*", "1h", c.via_nodes)
        compare("pauses", keys(c.tool.json("pauses", c.via_nodes)) - {"pauses"})
        compare("doctor", keys(c.tool.json("doctor", c.via_nodes, code=None)))
        compare("status", keys(c.tool.json("status", f"--nodes={c.grpc['n1']},{other.grpc['n1']}", code=None)))


def every_route(_options):
    api, login = ((ROOT / f"src/ctl/dashboard/server/dashboard_{name}.c").read_text() for name in ("api", "login"))
    routes = [*re.findall(r'\{"(GET|POST)", "([\w-]+)"', api),
              *(("POST", name) for name in re.findall(r'is_post\(call, "([\w-]+)"', login)),
              *(("GET", name) for name in re.findall(r'strcmp\(call->name, "([\w-]+)"', login))]
    compare("The dashboard's routes", {" ".join(route) for route in routes})


if __name__ == "__main__":
    testing.main([samples, every_key, every_route, manual.check_all_run])
