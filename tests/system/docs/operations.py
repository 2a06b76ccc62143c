#!/usr/bin/env python3
"""Daily operation and troubleshooting by the manual, on five hosts. tests/package/operate.sh runs the rest."""
# runs: README.md#three-hosts
# runs: docs/operations/routine.md#check-health:1,2,3 #maintenance:1,2,3
# runs: docs/operations/members.md#grow-and-shrink:1,2 #change-a-hosts-address
# runs: docs/operations/troubleshooting.md#troubleshooting #no-leader
# runs: docs/operations/recovery.md#a-member-has-lost-its-data
# runs: docs/reference/limits.md#disk-space
# runs: docs/operations/tls.md#bundles:1,2

import json
import shutil

import hosts
from cbtest import manual
from cbtest.jobs import fill
from cbtest.testing import check, equal

JOBS = 100


def members(host):
    return json.loads(host("coolbeans status --json 2>/dev/null"))["members"]


def set_up(a, b, c, *_):
    create, *install = manual.block("README.md#three-hosts").text.splitlines()
    a("apt install ./coolbeans_*.deb; " + create.replace("host-", ""))
    for host in a, b, c:
        shutil.copy(a.cwd / f"prod/{host.member}.bundle", host.cwd)
        host("\n".join(install).replace("n1", host.member))
    hosts.wait_healthy(a)
    with a.client() as client:
        fill(client, ["mail"], JOBS)


def check_health(a, b, *_):
    hosts.lead(a)
    a.follow("operations/troubleshooting.md#troubleshooting", codes={"doctor": [0, 1]})  # the disk may be slow
    a.follow("operations/routine.md#check-health", 1)
    b("sed -i 's/^http = .*/http = :11303/' /etc/coolbeans/node.conf")
    a.follow("operations/routine.md#check-health", 2, codes={"doctor": [1]})
    b("coolbeans stop-safely n2 --restart")
    check("coolbeans-node" in a.follow("operations/routine.md#check-health", 3), "the journal has no line of the node")


def maintenance(a, *_):
    a.follow("operations/routine.md#maintenance", 1)
    a.follow("operations/routine.md#maintenance", 2)
    equal(a.run("systemctl is-active coolbeans-node")[1], "inactive\n", "the node")
    a.follow("operations/routine.md#maintenance", 3)
    hosts.wait_healthy(a)
    a.follow("reference/limits.md#disk-space")


def operator_elsewhere(a, _b, _c, d, _e):
    a.follow("operations/tls.md#bundles", 1)
    shutil.copy(a.cwd / "prod/admin.bundle", d.cwd)
    d("apt install ./coolbeans_*.deb")
    check("n3" in d.follow("operations/tls.md#bundles", 2), "the status lacks the members")
    d("rm -r ~/.config/coolbeans")


def no_leader(a, b, c, *_):
    hosts.lead(a)
    for host in b, c:
        host("systemctl stop coolbeans-node")
    a.wait_for("! coolbeans status")
    a.follow("operations/troubleshooting.md#no-leader", codes={"doctor": [3]})
    for host in b, c:
        host("systemctl start coolbeans-node")
    hosts.wait_healthy(a)


def dead_disk(a, b, *_):
    """First with an empty disk, then with the corrupt data that the same commands must set aside."""
    for damage in "rm -r /var/lib/coolbeans/node/*", "truncate -s 100 /var/lib/coolbeans/node/state/db/data.mdb":
        b(f"systemctl stop coolbeans-node; {damage}")
        b.run("systemctl start coolbeans-node")
        b.follow("operations/recovery.md#a-member-has-lost-its-data")
        hosts.wait_healthy(a)


def grow_and_shrink(a, _b, _c, d, e):
    for host in d, e:
        a(f"coolbeans cluster bundle --dir prod node {host.member}={host.name}")
        host.install(a)
        host.follow("operations/members.md#grow-and-shrink", 1, replace={"n4=d": f"{host.member}={host.name}"})
    hosts.wait_healthy(a, 2)
    hosts.lead(a)
    a.follow("operations/members.md#grow-and-shrink", 2, codes={"remove n5 --force": [0], "remove n5": [1]})
    for host in d, e:
        host("systemctl disable --now coolbeans-node")
    equal(sorted(member["name"] for member in members(a)), ["n1", "n2", "n3"], "the members")


def change_an_address(a, b, c, *_):
    for host in a, b, c:
        host("sed -i 's/ c$/ c c.example.org/' /etc/hosts")
    a.follow("operations/members.md#change-a-hosts-address")
    hosts.wait_healthy(a)
    check("c.example.org:11301" in a("coolbeans member list"), "the address did not change")
    hosts.lead(b)  # its copy was replaced twice
    equal(c.job_count(), JOBS, "jobs")


if __name__ == "__main__":
    hosts.main([set_up, check_health, maintenance, operator_elsewhere, no_leader, dead_disk, grow_and_shrink,
                change_an_address])
