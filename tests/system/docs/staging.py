#!/usr/bin/env python3
"""The manual's script makes staging a copy of production, each time, and never changes production."""
# runs: docs/operations/staging.md#copy-production-to-staging

import shutil

import shell
from cbtest import manual, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until

PLACE = "docs/operations/staging.md#copy-production-to-staging"


def contents(c):
    """Returns each tube's numbers of jobs, and the policies."""
    states = "ready", "delayed", "buried"
    tubes = {tube["name"]: [tube[state] for state in states] for tube in c.tool.json("tubes")["tubes"]}
    policies = [line for line in c.tool.text("policy", "export").splitlines() if not line.startswith("#")]
    return {name: jobs for name, jobs in tubes.items() if any(jobs)}, policies


def fill(c, name):
    until("the newest feature level", 60,
          lambda: c.tool("policy", "set", name, "max-attempts=3", code=None).returncode == 0)
    c.tool("policy", "set", "mail", f"max-attempts={len(name)}")
    c.tool("schedule", "set", name, "--cron", "0 0 1 1 *", "--tube", name, "body")
    with c.client() as client:
        for tube in "mail", f"shop/{name}":
            client.use(tube)
            client.put(b"ready")
            client.put(b"delayed", delay=3600)
            client.reserve_job(job := client.put(b"buried"))
            client.bury(job)


def refresh(options):
    with Cluster(options, "production", nodes=1, tls=True) as production, \
            Cluster(options, "staging", nodes=1, tls=True) as staging:
        def run(script):
            """The reader's shell selects production."""
            return shell.run(production, f"cd {staging.dir}\n{script}")

        def refuses(why):
            before = contents(production), contents(staging)
            check(run(manual.block(PLACE).text)[0] != 0, f"the script accepts {why}")
            equal((contents(production), contents(staging)), before, f"the clusters after {why}")

        fill(production, "production")
        fill(staging, "staging")
        backup, bundle = staging.dir / "jobs.backup", staging.dir / "staging.bundle"
        production.tool("backup", backup)
        wanted, schedules = contents(production), staging.tool.text("schedule", "export")
        refuses("a missing bundle")
        shutil.copy(production.tls.bundle("admin"), bundle)
        refuses("production's bundle")

        shutil.copy(staging.tls.bundle("admin"), bundle)
        for _ in range(2):
            manual.follow(PLACE, run)
            equal(contents(staging), wanted, "staging")
            equal(staging.tool.text("schedule", "export"), schedules, "staging's schedules")
            staging.tool("put", "mail", "from a test", staging.via_proxy)
        equal(contents(production), wanted, "production")

        backup.write_bytes(backup.read_bytes()[:-10])
        refuses("a truncated backup")


if __name__ == "__main__":
    shell.isolate()
    testing.main([refresh, manual.check_all_run])
