#!/usr/bin/env python3
"""`coolbeans move`, `coolbeans-move` and `debounce`: what they change, skip and refuse, what the history and the audit
log say, and what a failover, a backup and an older cluster make of them.

--make writes the stored backup, with the programs in --bin.
"""

import json
import pathlib
import re
import time

from cbtest import testing
from cbtest.cluster import DIRECT, PATIENCE_S, Cluster
from cbtest.testing import check, equal, until

STORED = pathlib.Path(__file__).with_name("format-8.backup")
LONGEST = 2**32 - 1
HOUR = 3600
MOVED, SETTLING = 1, 2


def stats(client, job, *keys):
    found = client.stats_job(job)
    return [found[key] for key in keys]


def fail(client, job):
    client.release(client.reserve_job(job)[0], pri=stats(client, job, "pri")[0])


def check_due(client, job, seconds):
    left = client.stats_job(job)["time-left"]
    check(seconds - 120 < left <= seconds, f"job {job} is due in {left} s, not {seconds}")


def by_id_on_both_routes(options):
    with Cluster(options, "move-ids") as c, c.client() as client:
        c.tool("policy", "set", "*", "max-attempts=1", "keep=1h", c.via_nodes)
        for route in c.via_proxy, c.via_nodes:
            tool = c.tool.using(route, TZ="UTC")
            job, held = client.put(b"x", pri=9), client.reserve_job(client.put(b"held"))[0]
            equal(tool.json("move", job, "--delay=2h"), {"moved": 1}, "the result")
            tool("move", job, "--priority=3")
            check_due(client, job, 2 * HOUR)
            at = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(time.time() + HOUR))
            check(f"{at} UTC" in tool.text("move", job, "--at", at), "the output lacks the due time")
            tool.refuses("in the past", "move", job, "--at=2020-01-01", code=2)
            tool.refuses("reserved", "move", held, "--delay=0")
            check_due(client, job, HOUR)
            equal(stats(client, job, "pri", "reserves", "releases", "kicks"), [3, 0, 0, 0], "the moved job")
        c.tool("move", job, "--to=slow", c.via_nodes)
        check(c.lines(c.leader(), "operator.action", "action=move", "to=slow"), "the audit log lacks the move")
        steps = until("the moves in the history", PATIENCE_S, lambda: (
            found := c.tool.json("show", job, c.via_nodes)["timeline"])[4:] and found)
        equal([(s["step"], s.get("priority"), s.get("tube")) for s in steps[1:]],
              [("moved", 9, None), ("moved", 3, None), ("moved", 3, None), ("moved", 3, "slow")], "the timeline")
        c.kill(c.leader())
        check_due(client, job, HOUR)
        client.ask(f"coolbeans-move {job} - 0", "MOVED")
        equal(stats(client, job, "tube", "state", "pri"), ["slow", "ready", 3], "the job after a failover")


def the_history_follows_a_job_into_a_tube_without_keep(options):
    """A team sees none of the steps that the job had before it entered the namespace."""
    with Cluster(options, "move-history", nodes=1) as c, c.client() as client:
        tool = c.tool.using(c.via_nodes)
        tool("policy", "set", "default", "keep=1h")
        job = client.reserve_job(client.put(b"order"))[0]
        client.use("coolbeans.errors")
        client.put(b"error %d a secret of the operator" % job)
        client.release(job)
        tool("move", job, "--to=slow")
        client.bury(client.reserve_job(job)[0])
        tool("redrive", f"--id={job}", "--to=shop/slower")
        client.delete(client.reserve_job(job)[0])

        def steps(*flags):
            return [step["step"] for step in tool.json("show", job, *flags)["timeline"]]

        until("the end in the history", PATIENCE_S, lambda: tool.json("jobs", "default", "--finished")["jobs"])
        equal(steps(), ["put", "reserved", "error", "released", "moved", "reserved", "buried", "redriven", "reserved",
                        "deleted"], "the timeline")
        equal(steps("--namespace=shop"), ["redriven", "reserved", "deleted"], "the timeline in the namespace")


def a_selection_prompts_and_skips(options):
    with Cluster(options, "move-many", nodes=1) as c, c.client() as client:
        tool = c.tool.using(c.via_nodes)
        jobs = [client.put(b'{"tenant":%d}' % (n % 2), delay=n * HOUR) for n in range(6)]
        client.bury(client.reserve_job(client.put(b'{"tenant":1}'))[0])
        client.reserve_job(client.put(b'{"tenant":1}'))
        tool.refuses("2 of them would run earlier, and 1 later", "move", "default", "--where=tenant=1", "--delay=2h",
                     code=(1, 2))
        check_due(client, jobs[5], 5 * HOUR)
        equal(tool.json("move", "default", "--where=tenant=1", "--to=slow"), {"moved": 3, "skipped_not_waiting": 2},
              "the result")
        equal([stats(client, job, "tube")[0] for job in jobs], ["default", "slow"] * 3, "the tubes")
        check_due(client, jobs[5], 5 * HOUR)
        tool("move", "slow", "--delay=0", "--yes")
        equal(client.stats_tube("slow")["current-jobs-ready"], 3, "the ready jobs")
        tool.refuses("redrive --to", "move", "default", "--state=buried", "--to=slow", code=2)
        for words in ["--help"], ["default", "--to=slow", "--since=1h"], ["default", "--to=slow", "--older-than=1h"]:
            check("--failed" not in tool("move", *words, code=(0, 2)).output, f"{words} offers --failed")


def policies_limit_a_new_tube(options):
    with Cluster(options, "move-policies", nodes=1) as c, c.client() as client:
        tool = c.tool.using(c.via_nodes)
        tool("policy", "set", "ledger", "group=json:id", "ordered=yes")
        tool("policy", "set", "latest*", "unique=json:id", "on-duplicate=update")
        jobs = {}
        for tube in "ledger", "latest-a", "latest-b":
            client.use(tube)
            jobs[tube] = client.put(b'{"id":1}')
        equal(tool.json("move", "ledger", "--to=other", "--yes", code=1), {"moved": 0, "skipped_ordered": 1}, "ordered")
        equal(tool.json("move", "latest-a", "--to=latest-b"), {"moved": 0, "skipped_duplicate": 1}, "a waiting key")
        for what in "latest-a", jobs["latest-a"]:
            tool.refuses("other has unique=", "move", what, "--to=other", code=(1, 2))
        equal({tube: stats(client, job, "tube")[0] for tube, job in jobs.items()}, dict(zip(jobs, jobs)), "the tubes")


def no_job_leaves_a_pause_unnoticed(options):
    with Cluster(options, "move-pauses", nodes=1) as c, c.client() as client:
        def put(tube, group):
            client.use(tube)
            return client.put(b'["%s"]' % group.encode())

        def check_prompts(job, *selection):
            tube = stats(client, job, "tube")
            for words in [job], [*tube, *selection]:
                tool.refuses("--yes", "move", *words, "--to=new", code=(1, 2))
            equal(stats(client, job, "tube"), tube, "the tube after a refusal")
            query = f"move-caveats?id={job}&tube={tube[0]}&to=new"
            check(json.load(DIRECT.open(url + query, timeout=PATIENCE_S))["caveats"], "the dashboard does not ask")

        tool = c.tool.using(c.via_nodes)
        url = c.cleanup.enter_context(tool.dashboard())
        tool("policy", "set", "*", "group=json:0")
        tool("policy", "set", "old", "max-attempts=1", "dead-letter=dead")
        buried, dead, unpaused = put("old", "a"), put("old", "a"), put("old", "b")
        for job in buried, unpaused:
            client.bury(client.reserve_job(job)[0])
        fail(client, dead)
        held, stopped = put("old", "a"), put("stopped", "b")
        put("old", "b")
        tool("pause", "old", "1h", "--group=a")
        tool("pause", "stopped", "1h")
        check_prompts(held)
        check_prompts(stopped)
        equal(tool.json("move", "old", "--group=b", "--to=new")["moved"], 1, "the moved jobs of another group")
        for words, warns in (["--id", unpaused], False), (["--id", buried], True), (["dead"], True):
            done = tool("redrive", *words, "--to=new", "--json")
            equal([json.loads(done.stdout), "warning" in done.stderr], [{"redriven": 1}, warns], f"redrive {words}")
        tool("pause", "new", "1m", "--group=a")
        check_prompts(held)
        equal(tool.json("move", stopped, "--to=new", "--yes"), {"moved": 1}, "a confirmed move")

        crowd = [put("crowded", f"g{n}") for n in range(7 * 16)]  # more than the leader lists
        for first in range(0, len(crowd), 16):
            tool("pause", "crowded", "1h", *(f"--group=g{n}" for n in range(first, first + 16)))
        listed = {group["name"] for group in tool.json("policy", "show", "crowded")["groups"]["closed"]}
        hidden = next(n for n in range(len(crowd)) if f"g{n}" not in listed)
        check_prompts(crowd[hidden], f"--group=g{hidden}")


def pauses_of_many_origins_are_found(options):
    """The tool asks for a few tubes one by one, and lists the tubes if there are more."""
    with Cluster(options, "move-origins", nodes=1) as c, c.client() as client:
        tool = c.tool.using(c.via_nodes)
        tool("policy", "set", "old-*", "group=json:0", "max-attempts=1", "dead-letter=dead")
        for n in range(60):
            client.use(f"old-{n}")
            job = client.put(b'["a"]')
            fail(client, job)
        for n in 0, 30, 59:
            tool("pause", f"old-{n}", "1h")
        for n, group in (1, "a"), (40, "a"), (41, "b"):
            tool("pause", f"old-{n}", "1h", f"--group={group}")
        done = tool("redrive", "dead", "--to=new", "--json")
        equal(json.loads(done.stdout), {"redriven": 60}, "the result")
        equal(re.findall(r"\b(\d+) jobs?\b", done.stderr), ["3", "2"], "the jobs that leave paused tubes and groups")


def a_pattern_that_holds_both_tubes_is_not_left(options):
    with Cluster(options, "move-pattern", nodes=1) as c, c.client() as client:
        tool = c.tool.using(c.via_nodes)
        tool("policy", "set", "old-*", "group=json:0", "max-attempts=1", "dead-letter=dead")
        for n in range(20):
            client.use(f"old-{n}")
            fail(client, client.put(b'["a"]'))
        job = client.put(b'["a"]')
        tool("pause", "old-*", "1h")
        tool.refuses("paused tube", "move", job, "--to=new", code=(1, 2))
        tool("pause", "*", "2h")
        check("pause" not in tool("move", job, "--to=new", "--yes").stderr, "a warning for a job that stays paused")
        for n in 0, 17, 18:
            tool("pause", f"old-{n}", "3h")
        for n in 1, 19:
            tool("pause", f"old-{n}", "3h", "--group=a")
        equal(re.findall(r"\b(\d+) jobs?\b", tool("redrive", "dead", "--to=new", "--json").stderr), ["3", "2"],
              "the jobs that leave longer pauses of tubes and groups")


def a_dead_letter_outside_the_namespace_has_its_group(options):
    with Cluster(options, "move-outside", nodes=1) as c, c.client() as client:
        c.tool("policy", "set", "shop/old", "group=json:0", "max-attempts=1", "dead-letter=outside", c.via_nodes)
        client.use("shop/old")
        job = client.put(b'["a"]')
        fail(client, job)
        tool = c.tool.using(c.via_nodes, "--namespace=shop")
        client.put(b'["a"]')
        equal({key: value for key, value in tool.json("show", job).items() if key.startswith("group")}, {"group": "a"},
              "the group, without the status of the one in its origin")
        tool("pause", "old", "1h", "--group=a")
        check("warning" in tool("redrive", f"--id={job}", "--to=new").stderr, "the paused group went unnoticed")


def a_team_learns_of_dead_letters_that_it_does_not_bury(options):
    """The list cannot tell one that is back in its origin from one that has left the namespace."""
    with Cluster(options, "bury-returned", nodes=1) as c, c.client() as client:
        client.use("shop/a")
        job = client.put(b"")
        for tube, dead_letter in ("shop/a", "shop/b"), ("shop/b", "shop/a"):
            c.tool("policy", "set", tube, "max-attempts=1", f"dead-letter={dead_letter}", c.via_nodes)
            fail(client, job)
            c.tool("policy", "set", tube, "dead-letter=none", c.via_nodes)
        tool = c.tool.using(c.via_nodes, "--namespace=shop")
        check(" 1 " in tool("bury", "a", "--failed").stderr, "the skipped job went unnoticed")
        equal(tool.json("bury", "a", "--failed"), {"buried": 0, "skipped_outside": 1}, "the JSON")
        with tool.dashboard() as url, DIRECT.open(url + "bury-count?tube=a&condition=failed", timeout=30) as reply:
            equal(json.load(reply)["skipped_outside"], 1, "the dashboard's count")
        tool("bury", job)
        equal(stats(client, job, "state"), ["buried"], "the state after a bury by id")


def check_restored(c):
    check("max-wait=5m debounce=3660d" in c.tool.text("policy", "export", c.via_nodes), "the policy is lost")
    with c.client() as client:
        equal(stats(client, MOVED, "tube", "state", "pri", "reserves"), ["slow", "ready", 3, 0], "the moved job")
        waits = {tube["name"]: tube["oldest_ready_ms"] for tube in c.tool.json("tubes", c.via_nodes)["tubes"]}
        check(stats(client, MOVED, "age")[0] - waits["slow"] // 1000 >= 2, "the job has waited since its put")
        client.use("settling")
        equal(client.put(b"x", delay=LONGEST), SETTLING, "the id of a debounced put")
        check(stats(client, SETTLING, "time-left")[0] > HOUR, "the put has not postponed the job")


def a_backup_holds_them(options):
    with Cluster(options, "moves", nodes=1) as c, c.client() as client:
        c.tool("policy", "set", "settling", "unique=body", "on-duplicate=update", "debounce=3660d", "max-wait=5m",
               c.via_nodes)
        client.put(b"moved", delay=HOUR)
        client.use("settling")
        client.put(b"x", delay=3000 * 24 * HOUR)
        until("the job is older", PATIENCE_S, lambda: stats(client, MOVED, "age")[0] >= 4)
        c.tool("move", MOVED, "--delay=0", "--priority=3", "--to=slow", c.via_nodes)
        backup = STORED if options.make else c.dir / "backup"
        c.tool("backup", backup, "--overwrite", c.via_nodes)
        equal(backup.read_bytes()[8], 8, "the format")
        seeded = Cluster(options, "moves-seeded", nodes=1)
        c.tool("restore", backup, "--data-dir", seeded.dir / "n1", "--as", seeded.members("n1"))
    with seeded:
        check_restored(seeded)


def the_stored_backup_restores(options):
    with Cluster(options, "moves-restored", nodes=1) as c:
        c.tool("restore", STORED, c.via_nodes)
        check_restored(c)


if __name__ == "__main__":
    p = testing.parser(__doc__)
    p.add_argument("--make", action="store_true")
    testing.main([by_id_on_both_routes, the_history_follows_a_job_into_a_tube_without_keep,
                  a_selection_prompts_and_skips, policies_limit_a_new_tube,
                  no_job_leaves_a_pause_unnoticed, pauses_of_many_origins_are_found,
                  a_pattern_that_holds_both_tubes_is_not_left, a_dead_letter_outside_the_namespace_has_its_group,
                  a_team_learns_of_dead_letters_that_it_does_not_bury, a_backup_holds_them,
                  the_stored_backup_restores], testing.parse(p))
