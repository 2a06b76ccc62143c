#!/usr/bin/env python3
"""Jobs move from Debian's beanstalkd service to a cluster, back, and in again through the binlog, by the manual."""
# runs: docs/operations/migration.md#first-check-whether-beanstalkd-has-a-binlog #live-migration:1,2,3,4
# runs: docs/operations/migration.md#import-a-binlog:1,2
# runs: docs/operations/export.md#export-the-jobs:1,2

import re

import hosts
from cbtest.jobs import SETTINGS, populate, read_jobs, same_jobs
from cbtest.testing import check, equal, until

LIVE = "operations/migration.md#live-migration"
PROXY_PORT = 11400
jobs = {}


def check_jobs(host, port):
    with host.client(port) as client:
        same_jobs(read_jobs(client, jobs), jobs, SETTINGS)


def live(a):
    with a.client() as client:
        ids = populate(client, 620, 1)
    with a.client() as client:
        until("the closed connection's jobs are ready", 60, lambda: client.stats()["current-jobs-reserved"] == 0)
        jobs.update(read_jobs(client, ids))
        client.pause_tube("mail", 3600)
    printed = a.follow("operations/migration.md#first-check-whether-beanstalkd-has-a-binlog")
    equal(printed.split()[-1], "0", "the binlog index of Debian's default")
    hosts.install_cluster([a])
    a(f"echo 'port = {PROXY_PORT}' >>/etc/coolbeans/proxy.conf; systemctl enable --now coolbeans-proxy")
    a.follow(LIVE, 1)
    a.follow(LIVE, 2)
    check_jobs(a, PROXY_PORT)
    a.follow(LIVE, 3, replace={"migrate finish": "migrate finish --quiet 3s"})
    a.follow(LIVE, 4)
    check_jobs(a, PROXY_PORT)


def go_back(a):
    printed = a.follow("operations/export.md#export-the-jobs", 1)
    check(re.search(r"-b /var/lib/beanstalkd-new\b", printed), printed)
    a.follow("operations/export.md#export-the-jobs", 2)
    check_jobs(a, 11300)


def import_the_binlog(a):
    """Into a new cluster, where the jobs keep their ids."""
    a("systemctl stop coolbeans-node coolbeans-proxy; rm -r /var/lib/coolbeans/node/* /var/lib/coolbeans-proxy/*")
    a("systemctl start coolbeans-node coolbeans-proxy")
    a.follow("operations/migration.md#import-a-binlog", 1)
    a.follow("operations/migration.md#import-a-binlog", 2, replace={"/var/lib/beanstalkd": "/var/lib/beanstalkd-new"})
    check_jobs(a, PROXY_PORT)


if __name__ == "__main__":
    hosts.main([live, go_back, import_the_binlog])
