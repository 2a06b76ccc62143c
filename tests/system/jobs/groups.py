"""An operator finds a blocked group and the job that blocks it, in the tool and the metrics, whatever the group's
name. Lists and prompts predict what workers and `expire` then do. A selection changes only its own jobs."""

import base64
import json
import random
import re
import shlex

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.jobs import NASTY, NASTY_SHOWN, block_group, grouped_body
from cbtest.testing import check, equal, until


def ids(tool, *words):
    """Follows the pages."""
    found, page = [], {"next": 0}
    while True:
        page = tool.json("jobs", *words, "--start", page["next"])
        found += [job["id"] for job in page["jobs"]]
        if not page["next"]:
            return found


def check_views(tool, blocker):
    shown = tool.json("policy", "show", "t")
    (group,) = shown["groups"]["blocked"]
    equal(base64.b64decode(group["name_base64"]), NASTY, "the name")
    equal(group["blocker"], {"id": blocker, "state": "buried"}, "the blocker")
    equal([g["jobs"] for g in shown["groups"]["largest"]], list(range(14, 4, -1)), "the largest groups")
    for words in ("policy", "show", "t"), ("show", blocker + 1):
        text = tool.text(*words)
        check(any(NASTY_SHOWN in line and f" {blocker} (buried)" in line for line in text.splitlines()), text)
        check("\x1b" not in text, "a name can control the terminal")
    equal(tool.json("show", blocker + 1)["group_status"]["blocker"]["id"], blocker, "the blocker in show")
    check("policy show 't'" in tool("tubes").stderr, "tubes hides the blocked group")


def blocked(options):
    with Cluster(options, "blocked", nodes=1, http=True) as c, c.client() as client:
        def gauges():
            samples = c.samples("n1")
            names = 'groups{tube="t"}', 'groups_blocked{tube="t"}', 'throttled{tube="t",reason="group"}'
            return [samples[f"coolbeans_tube_{name}"] for name in names]

        tool = c.tool.using(c.via_proxy)
        tool("policy", "set", "t", "group=json:g", "ordered=yes")
        blocker = block_group(client, "t", NASTY)
        equal((tool.json("policy", "show", "t")["waits"], gauges()), ("group", [1, 1, 1]), "no job can run")

        jobs = {"é" * 9 * n: [client.put(grouped_body("é".encode() * 9 * n)) for _ in range(n + 3)] for n in range(12)}
        equal((tool.json("policy", "show", "t")["waits"], gauges()), ("busy", [13, 1, 0]), "other groups can run")
        check_views(tool, blocker)
        for name in "", "é" * 9, "é" * 99:
            equal(ids(tool, "t", "--group", name, "-n", 4), jobs[name], f"the jobs of {name!r}")
        equal(ids(tool, "t", "--group=none"), [], "the jobs of a missing group")
        equal(ids(tool, "t", "--sort=priority")[-1], blocker + 1, "the last job to run")
        tool("jobs", "--failed", "--group=x", code=2)

        check(c.samples("n1")['coolbeans_tube_group_blocked_seconds{tube="t"}'] > 0, "the time")
        tool("delete", blocker)
        equal((gauges(), tool.json("policy", "show", "t")["groups"]["blocked"]), ([13, 0, 0], []), "after the delete")

        blocker = block_group(client, "t", b"acme")
        check(f"job {blocker} " in tool("jobs", "t", "--group=acme").stderr, "jobs does not name the blocker")
        tool("backup", "backup")
        equal(ids(c.tool.using("--from=backup"), "t", "--group=acme"), [blocker, blocker + 1], "the group in a backup")


def next_to_run(options):
    rng = random.Random(1)
    with Cluster(options, "next", nodes=1) as c, c.client() as client:
        def work(n):
            for _ in range(n):
                client.delete(job := client.reserve(0)[0])
                yield job

        tool = c.tool.using(c.via_nodes)
        for setting in "ordered=no", "ordered=yes", "turns=no", "group=none":
            tool("policy", "set", "default", "group=json:g")
            for _ in range(120):
                client.put(json.dumps({rng.choice("ggggx"): rng.randrange(12)}).encode(), pri=rng.randrange(3))
            tool("policy", "set", "default", setting)
            list(work(20))
            listed, one = (ids(tool, "default", "--sort=priority", *more) for more in ((), ("--group=3",)))
            members = ids(tool, "default", "--group=3")
            equal(listed, list(work(100)), f"the order with {setting}")
            equal(one, [job for job in listed if job in members], f"one group's order with {setting}")


def changing_policies(options):
    with Cluster(options, "policies", nodes=1) as c, c.client() as client:
        def try_out(line):
            return tool("policy", "apply", "-", "--dry-run", feed=line.encode()).stderr

        tool = c.tool.using(c.via_nodes)
        ordered = "default group=json:g ordered=yes"
        for line, keys in {"t ordered=yes group-concurrency=1": ["group-concurrency", "ordered"],
                           f"{ordered} group-concurrency=2 dedup-window=1m": ["group-concurrency", "dedup-window"],
                           f"* max-attempts=3\n{ordered}": ["max-attempts"],
                           f"{ordered} max-attempts=3 dead-letter=failed": [],
                           "* ordered=yes\nt group=json:g": []}.items():
            equal(re.findall(r"^warning: \S+ ([\w-]+)=", try_out(line), re.M), keys, f"the warnings for {line}")
        check("Symfony" in try_out(ordered), "no note about retries")

        for _ in range(2):
            client.put(grouped_body(b"a"))
        check("2 existing jobs" in tool("policy", "set", "def*", "group=json:g").stderr, "the jobs are not counted")
        equal(tool("policy", "set", "def*", "group=json:g").stderr.count("existing"), 0, "notes without a change")
        last = [client.put(grouped_body(b"a")) for _ in range(5)][-1]
        until("old jobs", 30, lambda: client.stats_job(last)["age"] >= 1)
        check("deletes 7 " in try_out("default group=json:g expire=1s"), "without an order, all jobs expire")
        check("deletes 7 " in try_out(f"{ordered} expire=1s"), "an order spares jobs although none has failed")
        client.bury(client.reserve_job(last - 4)[0])
        check("deletes 2 " in try_out(f"{ordered} expire=1s"), "jobs expire behind a buried one")
        client.kick(1)
        tool("policy", "set", *ordered.split())
        check("deletes" not in try_out("default expire=1s"), "turning the order off restarts the time")

        def doctor_notes_it():
            return "group_missing" in tool("doctor", "--json", code=(0, 1)).stdout

        check(not doctor_notes_it(), "doctor blames the path for jobs from before the key")
        client.put(b"{}")
        check(doctor_notes_it(), "doctor ignores a body without the field")
        c.tool("clear", "default", "--yes", c.via_proxy)
        check(not doctor_notes_it(), "the note outlasts its jobs")


def selecting(options):
    with Cluster(options, "selecting", nodes=1) as c, c.client() as client:
        def put(n):
            return [client.put(json.dumps({"t": tenant}).encode()) for _ in range(n) for tenant in (7, 70)][::2]

        tool = c.tool.using(c.via_proxy)
        early = put(2)
        tool("policy", "set", "default", "group=json:t", "max-attempts=1", "dead-letter=failed")
        late = put(105) + [client.put(b'{"t":"7"}', delay=3600)]
        held = client.reserve_job(late.pop(0))[0]
        equal(ids(tool, "default", "--where=t=7"), [*early, held, *late], "the tenant's jobs")
        for words in (("bury", "default"), ("bury", early[0], "--state=ready"), ("kick", *early, "--group=7"),
                      ("clear", "default", "--where=t!=7", "--yes"), ("bury", "default", "--group=7", "--group=70"),
                      ("clear", "default", "--state=ready", "--state=delayed", "--yes"),
                      ("jobs", "default", "--since=1h", "--since=2h", "--failed"),
                      ("kick", "--tube=default", "--tube=other"), ("redrive", "failed", "--origin=a", "--origin=b")):
            tool(*words, code=2)
        tool("bury", early[0], "--group=70", code=1)

        done = tool("bury", "default", "--group=7", "--state=ready")
        check("--where" in done.stderr, "no note about the jobs without a group")
        equal(ids(tool, "default", "--state=buried"), late[:-1], "the group's ready jobs")
        done = tool("bury", "default", "--where=t=7", "--grep", '"t"', "--json")
        equal(json.loads(done.stdout), {"buried": 2, "skipped_delayed": 1}, "the tenant's other jobs")
        equal(client.stats_job(late[-1])["state"], "delayed", "the job that is not due")
        advised = shlex.split(done.stderr.splitlines()[-1])[1:]
        equal(c.tool.json(*advised), {"buried": 1}, "the advised command")
        equal(tool.json("bury", "default", "--where=t=70"), {"buried": 107}, "the other tenant's jobs")
        tool("kick", "default", "--group=7", "--limit=2")
        equal(ids(tool, "default", "--state=ready"), late[:2], "the group's first jobs")
        equal(tool.json("kick", "default", "--where=t=7"), {"kicked": len(early + late) - 2}, "the second kick")

        client.release(held)
        equal([tool.json("redrive", "failed", flag)["redriven"]
               for flag in ("--group=70", "--where=t=70", "--group=7")],
              [0, 0, 1], "redriven jobs")
        equal([tool.json("clear", "default", flag, "--yes")["deleted"] for flag in ("--group=7", "--where=t=7")],
              [len(late) + 1, len(early)], "deleted jobs")
        equal(len(ids(tool, "default", "--state=buried")), 107, "the other tenant's jobs")


def a_hanging_worker(options):
    with Cluster(options, "hanging", nodes=1) as c, c.client() as worker:
        tool = c.tool.using(c.via_proxy)
        tool("policy", "set", "default", "group=json:g", "ordered=yes", "max-attempts=1")
        first, second = (worker.put(grouped_body(b"a"), ttr=600) for _ in range(2))
        for command, state in ("kick", "ready"), ("bury", "buried"), ("delete", None):
            worker.reserve_job(first)
            (group,) = tool.json("policy", "show", "default")["groups"]["blocked"]
            equal(group["blocker"], {"id": first, "state": "reserved"}, "the blocker")
            tool(command, first, code=1)
            check(tool(command, "--force", first).stderr, "no note that the worker may still run the job")
            worker.ask(f"touch {first}", "NOT_FOUND")
            equal({job["id"]: job["state"] for job in tool.json("jobs", "default")["jobs"]}.get(first), state, command)
        equal(worker.reserve(0)[0], second, "the group's next job")


if __name__ == "__main__":
    testing.main([blocked, next_to_run, changing_policies, selecting, a_hanging_worker])
