#!/usr/bin/env python3
"""The last release is upgraded and rolled back by the manual: half-way, and after the feature level rose.
It is then upgraded with all hosts stopped."""
# runs: docs/operations/upgrade.md#upgrade-the-hosts:1,2 #from-a-release-before-090:1,2
# runs: docs/operations/rollback.md#while-a-member-still-runs-the-old-release #after-all-members-are-upgraded:1,2,3,4

import hosts
from cbtest import releases
from cbtest.jobs import SETTINGS, populate, read_jobs, same_jobs
from cbtest.testing import equal

UPGRADE = "operations/upgrade.md#upgrade-the-hosts"
HALF_WAY = "operations/rollback.md#while-a-member-still-runs-the-old-release"
ROLL_BACK = "operations/rollback.md#after-all-members-are-upgraded"
ALL_STOPPED = "operations/upgrade.md#from-a-release-before-090"
jobs = {}


def check_old_release(*cluster):
    hosts.wait_healthy(cluster[0])
    equal(cluster[0]("coolbeans doctor || true").count(f"version {releases.LAST}"), 2 * len(cluster),
          "daemons of the old release")
    with cluster[0].client() as client:
        same_jobs(read_jobs(client, jobs), jobs, SETTINGS)
    equal(cluster[0].job_count(), len(jobs), "jobs")


def upgrade(host):
    host.follow(UPGRADE, 2, replace={r"\bn1\b": host.member})


def wait_for_new_level(host):
    level = releases.TABLE[releases.LAST].level
    host.wait_for(f"coolbeans status --json | grep -o '\"level\": *[0-9]*' | grep -vw {level}")


def set_up(a, b, c):
    hosts.install_cluster([a, b, c], hosts.OLD)
    with a.client() as client:
        jobs.update(read_jobs(client, populate(client, 100, 1)))


def half_way(a, b, c):
    upgrade(a)
    hosts.lead(b)
    a.follow(UPGRADE, 1)  # on the upgraded host, because the page shows today's output
    a.follow(HALF_WAY, 1)
    hosts.lead(a)
    check_old_release(a, b, c)


def after_the_upgrade(a, b, c):
    for host in a, b, c:
        upgrade(host)
    wait_for_new_level(a)
    a("coolbeans policy set mail max-attempts=5")
    a.follow(ROLL_BACK, 1)
    for host in a, b, c:
        host.follow(ROLL_BACK, 2)
    a.follow(ROLL_BACK, 3)
    for host in b, c:
        host.follow(ROLL_BACK, 4, replace={"n2=b": f"{host.member}={host.name}"})
    check_old_release(a, b, c)


def with_all_hosts_stopped(a, b, c):
    for block in 1, 2:
        for host in a, b, c:
            host.follow(ALL_STOPPED, block)
    hosts.wait_healthy(a)
    wait_for_new_level(a)
    with a.client() as client:
        same_jobs(read_jobs(client, jobs), jobs, SETTINGS)


if __name__ == "__main__":
    hosts.main([set_up, half_way, after_the_upgrade, with_all_hosts_stopped])
