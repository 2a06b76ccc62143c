#!/usr/bin/env python3
"""A team does its work inside its namespace with the same files as any other, and each change names who made it."""
# runs: docs/operations/namespaces.md#give-a-team-its-own-key
# runs: docs/operations/namespaces.md#retire-a-namespace

import json
import re

from cbtest import manual, testing
from cbtest.beanstalk import Client
from cbtest.cluster import DIRECT, Cluster
from cbtest.ports import free_address
from cbtest.testing import check, equal, until

POLICIES = b"* max-attempts=1 dead-letter=failed keep=1h\nfailed dead-letter=none\n"
SCHEDULES = b"nightly --cron @daily --tube mail report\nweekly --cron @weekly --tube mail digest\n"


def wait_for_level(c):
    c.tool("tubes", "--namespace", "shop", "--timeout", "30s", c.via_nodes)  # waits for feature level 7


def names(tool, kind, *words):
    return [line.split()[0] for line in tool.text(kind, "export", *words).splitlines() if not line.startswith("#")]


def the_same_files_serve_two_namespaces(options):
    with Cluster(options, "files", nodes=1) as c, c.client() as client:
        wait_for_level(c)
        tool = c.tool.using(c.via_proxy)
        shop, staging = tool.using("--namespace", "shop"), tool.using(COOLBEANS_NAMESPACE="shop-staging")
        tool("schedule", "set", "nightly", "--cron", "@daily", "--tube", "shop/mail", "report")
        tool("policy", "set", "*", "expire=9d")
        tool("policy", "set", "shop/old", "max-attempts=2", "dead-letter=elsewhere")
        tool("policy", "set", "elsewhere", "expire=none")
        shop("policy", "apply", "-", feed=shop.text("policy", "export").encode() + POLICIES)
        check("dead-letter=elsewhere" in tool.text("policy", "export"), "an outside dead-letter tube was lost")
        for team in shop, staging, shop:
            team("policy", "apply", "-", feed=POLICIES)
            team("schedule", "apply", "-", feed=SCHEDULES)
            equal((names(team, "policy"), names(team, "schedule")), (["*", "failed"], ["nightly", "weekly"]), "inside")
        equal(names(tool, "schedule"), ["nightly", "shop-staging/nightly", "shop-staging/weekly", "shop/weekly"], "all")
        equal(names(tool, "policy"),
              ["*", "elsewhere", "shop-staging/*", "shop-staging/failed", "shop/*", "shop/failed"],
              "all policies")
        equal(shop.json("policy", "show", "mail")["policy"]["expire"]["value"], "9d", "an inherited key")
        shop("schedule", "set", "x" * 199, "--every", "1d", "--tube", "mail", "x", code=1)

        job = int(staging.text("schedule", "run", "nightly"))
        client.release(client.reserve_job(job)[0], pri=1024)
        equal(client.stats_job(job)["tube"], "shop-staging/failed", "the dead letter's tube")
        equal([(j["tube"], j["origin"]) for j in staging.json("jobs", "--failed")["jobs"]], [("failed", "mail")],
              "failed")
        tool("policy", "set", "legacy", "max-attempts=1", "dead-letter=shop-staging/failed")
        client.release(client.reserve_job(guest := int(tool.text("put", "legacy", "x")))[0], pri=1024)
        check("operator" in staging("redrive", "failed").stderr, "no advice for a dead letter from outside")
        equal(client.stats_job(guest)["tube"], "shop-staging/failed", "the tube of that dead letter")
        equal(client.stats_job(job)["tube"], "shop-staging/mail", "the tube after the redrive")
        staging("delete", job)
        until("the run", 30, lambda: staging.json("jobs", "--finished", "--schedule", "nightly")["jobs"])
        equal([step.get("tube") for step in staging.json("show", job)["timeline"] if "tube" in step],
              ["failed", "mail"],
              "the moves")

        equal(client.stats_job(job := int(shop.text("put", "mail", "x")))["tube"], "shop/mail", "the tube of a put")
        with shop.running("work", "mail", "--", "true"):
            until("the job has run", 30, lambda: shop.json("show", job)["state"] == "finished")
        shop("schedule", "apply", "-", "--yes")
        equal(names(tool, "schedule"), ["shop-staging/nightly", "shop-staging/weekly"], "the other's schedules")


def the_last_entries_are_for_small_namespaces(options):
    def entries(kind, n, prefix=""):
        line = "{0}p{1} max-jobs=1\n" if kind == "policy" else "{0}s{1} --every 1d --paused --tube {0}t x\n"
        return "".join(line.format(prefix, i) for i in range(n)).encode()

    with Cluster(options, "crowded", nodes=1) as c, Cluster(options, "restored", nodes=1) as new:
        for cluster in c, new:
            wait_for_level(cluster)
            cluster.tool("namespace", "set", "shop", "max-jobs=9", cluster.via_nodes)
        tool = c.tool.using(c.via_nodes, "--timeout=30s")
        for kind, limit in ("policy", 4096), ("schedule", 10000):
            large, small = limit // 8 * 7 + 2, -(-limit // 64)
            tool(kind, "apply", "-", feed=entries(kind, large, "shop/"))
            steps = ("shop", large + 1, 1), ("shop", large - 1, 0), ("blog", small + 1, 1), ("blog", small, 0)
            for name, n, code in steps:
                tool(kind, "apply", "-", "--yes", "--namespace", name, feed=entries(kind, n), code=code)
        tool("backup", file := c.dir / "backup")
        new.tool("restore", file, "--timeout=30s", new.via_nodes)
        for kind in "policy", "schedule":
            check(names(new.tool.using(new.via_nodes), kind) == names(tool, kind), f"a {kind} was not restored")


def the_dashboard_names_foreign_dead_letters(options):
    with Cluster(options, "guests", nodes=1) as c, c.client() as client:
        wait_for_level(c)
        for tube in "blog/mail", "shop/mail":
            c.tool("policy", "set", tube, "max-attempts=1", "dead-letter=shop/dead", c.via_nodes)
            client.use(tube)
            client.release(client.reserve_job(client.put(b"x"))[0])
        with (c.tool.using(c.via_nodes, "--namespace=shop").dashboard() as url,
              DIRECT.open(url + "redrive-count?tube=dead", timeout=30) as reply):
            counted = json.load(reply)
        equal([counted[key] for key in ("count", "from_outside", "of_symfony")], [1, 1, 0], "the counts")


def a_retired_namespace_is_omitted(options):
    listener = free_address()
    with Cluster(options, "retire", nodes=1, proxy_args=["--namespace", f"shop={listener}"]) as c:
        wait_for_level(c)
        tool = c.tool.using(c.via_nodes)
        shop = tool.using("--namespace", "shop")
        tool("policy", "apply", "-", feed=POLICIES)
        tool("namespace", "set", "shop", "max-jobs=10")
        shop("policy", "set", "mail", "backoff=1s")
        shop("schedule", "apply", "-", feed=SCHEDULES)
        with Client(listener) as client:
            client.use("reports")
            client.put(b"stays")
            client.release(client.reserve_job(client.put(b"becomes a dead letter"))[0])
        shop("pause", "reports", "7d")

        def listed():
            return tool.text("namespace", "list")
        check("shop" in listed(), "the namespace is not listed")
        for command in manual.block("docs/operations/namespaces.md#retire-a-namespace").text.splitlines():
            tool(*command.split()[1:])
        until("the namespace is omitted", 10, lambda: "shop" not in listed())
        rows = tool.json("namespace", "list")["namespaces"]
        equal({row["name"]: row["idle"] for row in rows}, {None: False, "shop": True}, "the namespaces in JSON")
        check("shop" in shop.text("namespace", "list"), "a selected namespace is omitted")


def actions(c, who):
    return [re.search(r"action=(\S+)", line)[1] for node in c.names for line in c.lines(node, "operator.action", who)]


def each_change_names_its_author(options):
    shop, blog = free_address(), free_address()
    listeners = ["--namespace", f"shop={shop}", "--namespace", f"blog={blog}"]
    with Cluster(options, "audit", tls=True, proxy_args=listeners) as c, Client(shop) as client:
        wait_for_level(c)
        c.tool(*manual.block("docs/operations/namespaces.md#give-a-team-its-own-key").text.replace(
            "prod", str(c.tls.ca)).replace("shop-ci", "ci").split()[1:])
        for words in ["viewer", "vera", "--namespace=shop"], ["operator", "alice"]:
            c.tool("cluster", "bundle", "--dir", c.tls.ca, *words)
        for words in ["team", "all"], ["proxy", "p", "--namespace=shop"], ["team", "ci", "--namespace=blog"]:
            c.tool("cluster", "bundle", "--dir", c.tls.ca, *words, code=2)
        c.tool("cluster", "renew", "--dir", c.tls.ca, "ci", "vera")
        team, viewer, alice = (c.tool.using(COOLBEANS_IDENTITY=c.tls.bundle(name)) for name in ("ci", "vera", "alice"))

        team("put", "mail", "x", "--proxy", blog, code=1)
        jobs = [int(team.text("put", "mail", "x", "--proxy", at)) for at in (shop, c.listen, shop)]
        equal([job["id"] for job in viewer.json("jobs", "mail")["jobs"]], jobs, "what the viewer sees")
        viewer("delete", jobs[0], code=1)
        team("bury", *jobs[:2])
        team("kick", jobs[0])
        team("kick", jobs[0], code=1)
        c.kill(c.leader())  # the next command meets the election
        equal(team.json("kick", "mail"), {"kicked": 1}, "the kick of a tube")
        equal([client.stats_job(job)["kicks"] for job in jobs], [1, 1, 0], "kicks")
        team("pause", "mail", "1h")
        equal(client.stats_tube("mail")["pause"], 3600, "the pause")
        client.reserve_job(jobs[2])
        team("delete", jobs[2], code=1)
        team("delete", jobs[2], "--force")
        equal(team.json("clear", "mail", "--yes"), {"deleted": 2}, "the clear")
        equal(sorted(actions(c, "/team/ci")), ["bury"] * 2 + ["delete"] * 2 + ["kick"] * 2 + ["pause"],
              "the team's lines")

        alice("delete", client.put(b"x"))
        alice("policy", "set", "mail", "expire=1d")
        alice("schedule", "set", "s", "--every", "1d", "--tube", "mail", "x")
        alice("backup", "backup", "--member", c.leader())  # a follower that is behind gets a second request
        equal(sorted(actions(c, "/operator/alice")), ["backup", "delete", "set-policies", "set-schedules"], "her lines")


if __name__ == "__main__":
    testing.main([the_same_files_serve_two_namespaces, the_last_entries_are_for_small_namespaces,
                  the_dashboard_names_foreign_dead_letters, a_retired_namespace_is_omitted,
                  each_change_names_its_author, manual.check_all_run])
