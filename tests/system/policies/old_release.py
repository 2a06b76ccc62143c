#!/usr/bin/env python3
"""The tool works with members of release 0.3.0, and neither side takes policies that the other cannot read."""

import read_backup
from cbtest import releases, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal

RELEASE = "0.3.0"
NEWER = ("rate=1000/d", "resend-window=1m", "on-duplicate=update", "group=json:0")


def old_tool(c, options):
    tool = c.tool.using()
    tool.bin = releases.programs(options, RELEASE)
    return tool


@releases.needs(RELEASE)
def backups_have_the_lowest_format(options):
    with Cluster(options, "formats", nodes=1) as c:
        old = old_tool(c, options)
        c.tool("policy", "set", "t", "rate=100/min", "backoff=30s", "expire=1h30m", c.via_nodes)
        c.tool("backup", "older", c.via_nodes)
        equal(old.json("verify", "older")["policies"], 1, "policies")
        c.tool("policy", "set", "u", *NEWER, c.via_nodes)
        c.tool("backup", "newer", c.via_nodes)
        old.refuses("needs a later release", "verify", "newer")
        old.refuses("cannot read", "verify", "-", feed=c.tool("backup", "-", c.via_nodes, binary=True).stdout)
        with (c.dir / "newer").open("rb") as file:
            equal([list(record) for record in read_backup.records(file)], [["policies"]], "records")
        with Cluster(options, "seeded", nodes=1, start=False) as new:
            new.found("restore", c.dir / "newer")
            equal(new.tool.text("policy", "export", new.via_nodes), c.tool.text("policy", "export", c.via_nodes),
                  "policies")


@releases.needs(RELEASE)
def an_old_member_is_named(options):
    with Cluster(options, "source", nodes=1) as source, Cluster(options, "mixed", start=False) as c:
        source.tool("policy", "set", "t", *NEWER, source.via_nodes)
        with source.client() as client:
            client.use("t")
            client.put(b"[1]")
        source.tool("backup", file := source.dir / "backup", source.via_nodes)
        c.bins["n3"] = releases.programs(options, RELEASE)
        c.start_all()
        tool = c.tool.using(c.via_nodes)
        old_tool(c, options)("policy", "set", "old", "unique=json:items[0].id", c.via_nodes)
        for leader in "n3", "n1":
            c.wait_caught_up()
            if c.leader() != leader:
                tool("transfer-leader", leader)
            for setting in NEWER:
                tool.refuses("upgrade n3", "policy", "set", "t", setting)
            tool.refuses("upgrade n3", "policy", "apply", "-", "--dry-run", feed=b"t rate=1/5s")
            tool.refuses("upgrade n3", "restore", file)
            check("literally" in tool("policy", "set", "old", "rate=1/min").stderr, "no warning about the path")
            exported = tool.text("policy", "export").encode()
            equal(tool.text("policy", "apply", "-", feed=exported), "no change\n", "a round trip")
            equal(tool.json("policy", "show", "old")["counts"]["old"]["forgotten"], 0, "a count that the release lacks")
            check("level" in tool("doctor", code=(0, 1)).stdout, "doctor does not report the old member")
        tool("policy", "set", "*", "expire=1h")
        check("expire=none" in tool("policy", "set", "t", "dead-letter=failed").stderr, "no warning about dead letters")
        with c.client() as client:
            equal(client.stats()["total-jobs"], 0, "jobs after the refusals")
        equal(tool.json("restore", file, "--no-policies")["jobs"], 1, "jobs without their policies")


@releases.needs(RELEASE)
def an_old_leader_lists_no_failures(options):
    with Cluster(options, "old", nodes=1, start=False) as c:
        c.bins["n1"] = releases.programs(options, RELEASE)
        c.start_all()
        for words in ("jobs", "--failed"), ("jobs", "default", "--retrying"), ("workers",), ("tubes", "--activity"):
            c.tool.refuses("upgrade", *words, c.via_nodes)


if __name__ == "__main__":
    testing.main([backups_have_the_lowest_format, an_old_member_is_named, an_old_leader_lists_no_failures])
