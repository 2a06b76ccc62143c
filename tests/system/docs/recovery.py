#!/usr/bin/env python3
"""With the packages, the commands that the programs print repair a cluster and keep all jobs."""
# runs: docs/operations/recovery.md#jobs-that-were-set-aside

import hosts
from cbtest import repairs
from cbtest.testing import equal


def printed_repairs(*cluster):
    hosts.install_cluster(cluster)
    scenarios = repairs.Scenarios(cluster)
    scenarios.lost_disk()
    scenarios.diverged_member()
    scenarios.corrupt_disk()
    scenarios.lost_quorum()
    scenarios.reset_majority()


def jobs_that_were_set_aside(a, b, _c):
    b("coolbeans put mail job")
    b("coolbeans backup /dev/null --member n2")  # waits until n2 has the job
    before = a.job_count()
    b.stop()
    aside = b("coolbeans set-aside n2 --data-dir /var/lib/coolbeans/node").split("--data-dir ")[1].split("'")[0]
    b.follow("operations/recovery.md#jobs-that-were-set-aside", replace={"ASIDE": aside})
    equal(a.job_count(), before + 1, "jobs")


if __name__ == "__main__":
    hosts.main([printed_repairs, jobs_that_were_set_aside])
