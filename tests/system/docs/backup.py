#!/usr/bin/env python3
"""Every procedure of the page on backups, on three hosts. After each restore or recovery the jobs are compared."""
# runs: docs/operations/backup.md#back-up #schedule-backups:1,2,3 #verify #restore:1,2 #without-a-leader
# runs: docs/reference/restore.md#tube-policies
# runs: docs/operations/recovery.md#lost-quorum #restore-to-a-new-cluster #salvage-a-corrupt-data-directory

import hosts
from cbtest import manual, repairs
from cbtest.jobs import SETTINGS, populate, read_jobs, same_jobs
from cbtest.testing import check, equal, until

DATA = "/var/lib/coolbeans/node"
VICTIM = b"a body that the disk will corrupt"
jobs = {}


def check_jobs(host):
    with host.client() as client:
        same_jobs(read_jobs(client, jobs), jobs, SETTINGS)
    equal(host.job_count(), len(jobs), "jobs")


def clear(host):
    with host.client() as client:
        tubes = client.list_tubes()
    for tube in tubes:
        host(f"coolbeans clear '{tube}' --yes")


def start_the_new_cluster(printed, *cluster):
    repairs.follow_steps(printed, cluster)
    hosts.wait_healthy(cluster[0], len(cluster) // 2)


def back_up(a, b, c):
    hosts.install_cluster([a, b, c])
    with a.client() as client:
        ids = list(populate(client, 1000, 1))
        client.use("default")
        ids.append(client.put(VICTIM))
    with a.client() as client:
        until("the closed connection's jobs are ready", 60, lambda: client.stats()["current-jobs-reserved"] == 0)
        jobs.update(read_jobs(client, ids))
    hosts.lead(a)
    a.follow("operations/backup.md#back-up")
    a.follow("operations/backup.md#verify")


def schedule(a, *_):
    for number in 1, 2:
        unit = manual.block("docs/operations/backup.md#schedule-backups", number).text
        (a.root / unit.splitlines()[0].removeprefix("# /")).write_text(unit)
    a.follow("operations/backup.md#schedule-backups", 3)
    check(f"{len(jobs)} jobs" in a("coolbeans verify /var/lib/coolbeans-backups/hour-[0-2][0-9].backup"), "the backup")
    check("coolbeans-backup.service" in a("systemctl list-timers"), "the timer is not running")
    a("systemctl disable --now coolbeans-backup.timer")


def restore(a, *_):
    clear(a)
    a.follow("operations/backup.md#restore", 1)
    equal(a.job_count(), len(jobs), "jobs")
    a("coolbeans backup jobs.backup")  # the cluster would not load the same backup twice
    a.follow("operations/backup.md#restore", 2)
    check(a.job_count() >= 2 * len(jobs), "the jobs were not added")
    a("mv jobs.backup kept.backup")


def expired_jobs(a, *_):
    clear(a)
    a("coolbeans put push old; coolbeans policy set push expire=3s; coolbeans backup jobs.backup")
    a("coolbeans policy unset push; coolbeans put push own")
    a.wait_for("coolbeans jobs push --older-than 4s | grep own")
    before = a.job_count()
    a.follow("reference/restore.md#tube-policies", typed="n\n", codes={"restore": [1]})
    equal(a.job_count(), before, "jobs after declining")


def new_cluster(a, b, c):
    for host in b, c:
        host("systemctl stop coolbeans-node")
    a("cp /var/lib/coolbeans-backups/hour-* jobs.backup")
    start_the_new_cluster(a.follow("operations/recovery.md#restore-to-a-new-cluster"), a, b, c)
    a("mv jobs.backup earlier.backup")
    check_jobs(c)


def lost_quorum(a, b, c):
    hosts.lead(a)
    for host in b, c:
        host("systemctl stop coolbeans-node")
    a.follow("operations/backup.md#without-a-leader")
    check(f"{len(jobs)} jobs" in a("coolbeans verify jobs.backup"), "the backup of the stopped node")
    start_the_new_cluster(a.follow("operations/recovery.md#lost-quorum", typed="yes\n"), a, b, c)
    check_jobs(b)


def salvage(a, b, c):
    for host in b, c, a:
        host("systemctl stop coolbeans-node")
    database = a.root / DATA[1:] / "state/db/data.mdb"
    database.write_bytes(database.read_bytes().replace(VICTIM, VICTIM.upper()))
    printed = a.follow("operations/recovery.md#salvage-a-corrupt-data-directory", typed="yes\n",
                       codes={"--salvage": [1]})
    start_the_new_cluster(printed, a, b, c)
    del jobs[max(jobs)]
    check_jobs(a)


if __name__ == "__main__":
    hosts.main([back_up, schedule, restore, expired_jobs, new_cluster, lost_quorum, salvage])
