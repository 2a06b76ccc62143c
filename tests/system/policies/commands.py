#!/usr/bin/env python3
"""The commands policy and redrive, --grep, and what show and tubes tell about policies."""

import contextlib
import os
import pty
import socket
import time

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until

POLICIES_MAX = 4096


@contextlib.contextmanager
def cluster(options, name, **how):
    with Cluster(options, name, nodes=1, **how) as c, c.client() as client:
        yield c, c.tool.using(c.via_nodes), client


def values(tool):
    return {p["pattern"]: p["values"] for p in tool.json("policy", "list")["policies"]}


def ids(tool, *words):
    return [job["id"] for job in tool.json("jobs", *words)["jobs"]]


def fail(client, job):
    client.reserve_job(job)
    client.release(job)


def keys_are_set_inherited_and_removed(options):
    with cluster(options, "keys") as (_, tool, _):
        tool("policy", "set", "mail*", "max-attempts=5", "backoff=10..3600s")
        equal(tool.text("policy", "set", "mail*", "dead-letter=failed"),
              "- mail* max-attempts=5 backoff=10s..1h\n+ mail* max-attempts=5 dead-letter=failed backoff=10s..1h\n",
              "the differences")
        done = tool("policy", "set", "mail-eu", "backoff=none", "unique=json:user.id")
        check("only the jobs that are put from now on" in done.stderr, done.stderr)
        done = tool("policy", "set", "mail-eu", "unique=json:user.id")
        check(done.stdout == "no change\n" and "unique" not in done.stderr, done.output)
        shown = tool.json("policy", "show", "mail-eu")["policy"]
        equal({key: (entry["value"], entry["pattern"]) for key, entry in shown.items()},
              {"max-attempts": ("5", "mail*"), "dead-letter": ("failed", "mail*"), "backoff": ("none", "mail-eu"),
               "unique": ("json:user.id", "mail-eu")}, "the effective policy")
        check("No policy" in tool.text("policy", "show", "other"), "a tube without a policy")

        before = tool.json("policy", "list")
        tool.refuses("did you mean 'max-attempts'", "policy", "set", "a", "rate=1/s", "max-atempts=1", code=2)
        tool.refuses("expire cannot be '500ms'", "policy", "set", "a", "expire=500ms", code=2)
        tool.refuses("is not a pattern", "policy", "set", "*a", "rate=1/s", code=2)
        tool.refuses("did you mean 'backoff'", "policy", "unset", "mail*", "backof", code=2)
        tool.refuses("coolbeans policy set failed dead-letter=none", "policy", "set", "*", "dead-letter=failed")
        check("no policy for 'mail'" in tool("policy", "unset", "mail").stderr, "a pattern that is not there")
        equal(tool.json("policy", "list"), before, "the policies after refused changes")

        tool("policy", "set", "failed", "dead-letter=none")
        tool("policy", "set", "*", "dead-letter=failed")
        tool.refuses("cycle", "policy", "unset", "failed")
        tool("policy", "unset", "mail*", "backoff", "dead-letter")
        equal(tool.json("policy", "unset", "*")["changes"],
              [{"pattern": "*", "before": {"dead-letter": "failed"}, "after": None}], "the changes")
        equal(values(tool)["mail*"], {"max-attempts": "5"}, "the keys that are left")


def files_replace_all_policies(options):
    with cluster(options, "files") as (c, tool, _):
        file = c.dir / "policies.txt"
        tool("policy", "set", "old", "rate=1/h")
        tool("policy", "set", "kept", "max-bytes=1.5m")
        exported = tool.text("policy", "export")
        file.write_text("kept max-bytes=1536k\n\nnew* concurrency=2 # a comment\nbad rate=fast\n")
        tool.refuses(f"{file}:4: rate cannot be 'fast'", "policy", "apply", file)
        tool.refuses("No such file", "policy", "apply", c.dir / "missing")
        tool.refuses("removes all policies", "policy", "apply", "-")
        file.write_text(file.read_text().replace("bad", "# bad"))
        differences = "+ new* concurrency=2\n- old rate=1/h\n"
        equal(tool.text("policy", "apply", file, "--dry-run"), differences, "a dry run")
        check("nothing was changed" in tool("policy", "apply", file, "--dry-run").stderr, "it looks like a real run")
        equal(tool.text("policy", "export"), exported, "the policies after errors and a dry run")
        equal(tool.text("policy", "apply", file), differences, "the differences")
        tool("policy", "apply", "-", feed=exported.encode())
        equal(tool.text("policy", "export"), exported, "the policies after applying an export")

        teams = b"blog/* max-jobs=1\nshop/a max-jobs=1\nshop/b max-jobs=1\n"
        tool("policy", "apply", "-", feed=teams, code=1)
        tool("policy", "apply", "-", "--yes", feed=teams)
        tool.refuses("shop", "policy", "apply", "-", feed=b"blog/* max-jobs=2\nshop* max-jobs=2\nshop2/* max-jobs=2")
        equal(list(values(tool)), ["blog/*", "shop/a", "shop/b"], "the policies after one team's file")
        tool("policy", "apply", "-", feed=b"blog/a max-jobs=2\nshop/* max-jobs=2")

        keys = f"dead-letter={'d' * 200} unique=json:{'p' * 200}"
        file.write_text("".join(f"{i:0200} {keys}\n" for i in range(POLICIES_MAX)))
        tool("policy", "apply", file, "--yes")
        equal(len(values(tool)), POLICIES_MAX, "the largest set")
        tool.refuses(f"at most {POLICIES_MAX}", "policy", "set", "more", "rate=1/s")


def deleting_jobs_needs_confirmation(options):
    with cluster(options, "expire") as (_, tool, client):
        for tube in ("a1", "a2", "moved"):
            client.use(tube)
            client.put(b"overdue")
        client.use("a1")
        kept = [client.put(b"not due", delay=3600), client.put(b"buried"), last := client.put(b"reserved")]
        client.bury(client.reserve_job(kept[1])[0])
        client.reserve_job(last)
        until("the jobs are a second old", 30, lambda: client.stats_job(last)["age"] >= 1)
        tool("policy", "set", "a*", "expire=1h")
        tool.refuses("deletes 2 expired jobs of a1 and 1 other tube", "policy", "set", "a*", "expire=1s")
        tool.refuses("deletes 1 expired job of a2 at", "policy", "apply", "-", feed=b"a2 expire=1s")
        tool("policy", "set", "moved", "expire=1s", "dead-letter=failed")
        tool("policy", "set", "a1", "expire=none")
        tool("policy", "set", "a*", "expire=1s", "--yes")
        tool.refuses("deletes 1 expired job of a1 at", "policy", "unset", "a1")
        tool("policy", "unset", "a1", "--yes")
        until("the overdue job is deleted", 30, lambda: ids(tool, "a1") == kept)
        until("both deletions are counted", 30, lambda: "expired 2" in tool.text("policy", "list"))


def dead_letters_count_only_where_expire_deletes_them(options):
    with cluster(options, "spared") as (_, tool, client):
        lines = b"* max-attempts=1 dead-letter=mail-failed resend-window=1m\nmail-failed dead-letter=none"
        tool("policy", "apply", "-", feed=lines)
        for tube in "mail", "other":
            client.use(tube)
            fail(client, client.put(b"fails"))
        until("both dead letters are a second old", 30, lambda: "deletes 2 " in tool(
            "policy", "apply", "-", "--dry-run", feed=b"mail-failed expire=1s").stderr)
        done = tool("policy", "set", "mail*", "expire=1s", "--yes")
        check("deletes 1 expired job of mail-failed" in done.stderr, done.stderr)
        until("the other tube's dead letter is deleted", 30, lambda: len(ids(tool, "mail-failed")) == 1)
        tool.refuses("deletes 1 expired job of mail-failed", "policy", "set", "mail-failed", "expire=1s")


def policies_that_cannot_work_get_a_warning(options):
    with cluster(options, "advice") as (_, tool, client):
        equal(tool("policy", "set", "a*", "backoff=30s").stderr.count("warning"), 0, "warnings about a sound policy")
        for words in (("set", "ab", "expire=10s"), ("show", "ab"), ("show", "ab", "--json")):
            check("warning: ab: expire=10s" in tool("policy", *words).stderr, words)
        done = tool("policy", "apply", "-", feed=b"default unique=json:items[0].id resend-window=1m dead-letter=f")
        check("warning: default: dead-letter=f" in done.stderr, done.stderr)
        client.put(b"{}")
        equal(tool.json("policy", "show", "default")["counts"]["default"]["key_missing"], 1, "bodies without the field")
        check("unique_key_missing" in tool("doctor", "--json", code=(0, 1)).stdout, "doctor has no note")
        equal(client.put(b'{"items":[{"id":4}]}'), client.put(b'{"items":[{"id":4},5]}'), "the id for a duplicate")


def failed_jobs_are_found_and_redriven(options):
    with cluster(options, "redrive") as (_, tool, client):
        tool("policy", "set", "mail", "max-attempts=2", "dead-letter=failed")
        client.use("mail")
        body = b'{"job":"App\\\\Send","pad":"%s","to":"user%d"}'
        jobs = [client.put(body % (b"x" * 300, i)) for i in range(4)]
        for job in jobs * 2:
            fail(client, job)
        client.use("failed")
        native = client.put(b"put here")
        for words in (("show", jobs[0]), ("jobs", "failed")):
            found = tool.json(*words)
            found = found.get("jobs", [found])[0]
            equal((found["attempts"], found["last_failure"], found["origin"]), (2, "release", "mail"), words[0])
        shown = tool.text("show", jobs[0])
        for text in ("attempts  2", "failure   release", "origin    mail", (body % (b"x" * 300, 0)).decode()):
            check(text in shown, shown)
        equal(tool.json("policy", "show", "mail")["counts"]["mail"]["dead_lettered"], 4, "the count")

        for command in ("jobs", "clear", "redrive"):
            tool.refuses("--grep is empty", command, "failed", "--grep", "", code=2)
        equal(tool.json("clear", "failed", "--grep", "user3", "--yes"), {"deleted": 1}, "clear --grep")
        equal(tool.json("redrive", "failed", "--grep", "user1", "--to", "slow"), {"redriven": 1}, "redrive --to")
        equal(ids(tool, "slow"), [jobs[1]], "the jobs of the target")
        check("are in failed" in tool("redrive", "mail", code=(0, 1)).stderr, "the note on dead letters")
        keyboard, terminal = pty.openpty()
        with tool.running("clear", "failed", "--grep", "user", stdin=terminal) as clear:
            next(line for line in clear.stderr if "This deletes 2 " in line)
            equal(tool.text("redrive", "failed"), "redrove 2 jobs\n", "redrive")
            os.write(keyboard, b"y\n")
            equal(clear.stdout.read(), "deleted 0 jobs\n", "a clear that was confirmed after the redrive")
        equal((ids(tool, "mail"), ids(tool, "failed")), ([jobs[0], jobs[2]], [native]), "the tubes' jobs")
        found = tool.json("show", jobs[0])
        equal([found[key] for key in ("attempts", "reserves", "releases", "origin")], [0, 0, 0, None], "the history")
        client.delete(native)
        client.use("default")
        equal(tool.json("redrive", "failed"), {"redriven": 0}, "an empty dead-letter tube")
        tool.refuses("there is no tube", "redrive", "faild")

        # Each job fails again at once, while the command still runs.
        tool("policy", "set", "default", "max-attempts=1")
        jobs = [client.put(b"fails") for _ in range(6)]
        for job in jobs:
            fail(client, job)
        began = time.monotonic()
        with tool.running("redrive", "default", "--rate", 10) as process:
            for _ in jobs:
                client.release(client.reserve(30)[0])
            equal(process.communicate(timeout=30)[0], "redrove 6 jobs\n", "a paced redrive")
        check(time.monotonic() - began >= 0.5, "the redrive was faster than its rate")
        equal({(s["state"], s["kicks"]) for s in map(client.stats_job, jobs)}, {("buried", 1)}, "the jobs")


def grep_pages_through_whole_bodies(options):
    with cluster(options, "grep") as (_, tool, client):
        bodies = [b"\0" * 60000 + (b"needle" if i % 7 == 0 else b"hay") for i in range(40)]
        matching = [job for body in bodies if (job := client.put(body)) and body.endswith(b"needle")]
        for order, wanted in (("oldest", matching), ("newest", matching[::-1]), ("priority", matching)):
            found, start = [], 0
            while start != 0 or not found:
                page = tool.json("jobs", "default", "--grep", "needle", "--sort", order, "-n", 2, "--start", start)
                check(len(page["jobs"]) <= 2 and all(len(job["body"]) == 200 for job in page["jobs"]), page)
                found, start = found + [job["id"] for job in page["jobs"]], page["next"]
            equal(found, wanted, order)


def holders_and_limits_are_shown(options):
    with cluster(options, "holder", tls=True) as (c, tool, client):
        tool("policy", "set", "default", "concurrency=1")
        job, _ = client.put(b"first"), client.put(b"second")
        client.reserve(30)
        address = "{}:{}".format(*client.sock.getsockname())
        found = c.tool.json("show", job, c.via_proxy)
        equal((found["holder"], found["holder_proxy"]), (address, c.listen), "the holder")
        line = f"holder    {address} on {socket.gethostname()[:40]}, through the proxy at {c.listen}"
        check(line in tool.text("show", job), "the holder as text")
        found = c.tool.json("show", job, c.via_proxy, identity="none")
        equal((found["state"], found["holder"]), ("reserved", None), "show without access to the nodes")
        equal(tool.json("tubes")["tubes"][0]["throttle"], "concurrency", "the throttle")
        check(tool.text("tubes").splitlines()[1].split()[9] == "concurrency", "the column THROTTLED")
        check("as concurrency allows" in tool.text("policy", "show", "default"), "why the jobs wait")
        client.delete(job)
        equal(tool.json("policy", "show", "default")["waits"], "busy", "why the job waits below the limit")


if __name__ == "__main__":
    testing.main([keys_are_set_inherited_and_removed, files_replace_all_policies, deleting_jobs_needs_confirmation,
                  dead_letters_count_only_where_expire_deletes_them, policies_that_cannot_work_get_a_warning,
                  failed_jobs_are_found_and_redriven, grep_pages_through_whole_bodies, holders_and_limits_are_shown])
