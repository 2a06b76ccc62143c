#!/usr/bin/env python3
"""A group's pause and the keys of gates are listed, and survive a backup and each kind of restore.
A change of the policies warns if new jobs escape a pause.

--make writes the stored backup, with the programs in --bin.
"""

import pathlib

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal

STORED = pathlib.Path(__file__).with_name("format-6.backup")
LONGEST = 2**32 - 1
ODD = "a \x1b[2J\tb"


def closed(c, tube="default"):
    groups = c.tool.json("policy", "show", tube, c.via_nodes)["groups"]["closed"]
    return {group["name"]: group["closed"]["cause"] for group in groups}


def take_all(client):
    return [int(words[1]) for words, body in client.pipelined([b"reserve-with-timeout 0"] * 5) if body]


def fill(c, client):
    tool = c.tool.using(c.via_nodes)
    tool("pause", "default", "1h", "--group=1", code=1)
    tool("policy", "set", "*", "group=json:0", "group-rate=1/d", "group-backoff=1h")
    for group in 1, 2, 2, 3, 3:
        client.put(b"[%d]" % group)
    check("warning" not in tool("pause", "default", LONGEST, "--group=1").stderr, "a needless warning")
    check("warning" in tool("pause", "empty", LONGEST, "--group", ODD).stderr, "no warning of an unknown group")


def check_gates(c):
    equal(closed(c, "empty"), {ODD: "pause"}, "the pauses of a tube without jobs")
    check("\x1b" not in c.tool.text("policy", "show", "empty", c.via_nodes), "a name reaches the terminal")
    with c.client() as client:
        equal(take_all(client), [2, 4], "the jobs that may run")
        client.release(4, delay=600)
        equal(closed(c), {"1": "pause", "2": "group-rate", "3": "group-backoff"}, "the closed groups")
        c.tool("pause", "default", 0, "--group=1", c.via_nodes)
        equal(take_all(client), [1], "the jobs after the pause")


def a_backup_holds_them(options):
    with Cluster(options, "gates", nodes=1) as c, c.client() as client:
        fill(c, client)
        backup, plain = STORED if options.make else c.dir / "backup", c.dir / "plain"
        c.tool("backup", backup, "--overwrite", c.via_nodes)
        c.tool("backup", plain, "--no-policies", c.via_nodes)
        equal([path.read_bytes()[8] for path in (backup, plain)], [6, 1], "the formats")
        check_gates(c)
        c.tool("policy", "set", "default", "expire=1h", c.via_nodes)
        check("warning" in c.tool("pause", "default", "2h", "--group=2", c.via_nodes).stderr, "no warning of expiry")
        seeded = Cluster(options, "gates-seeded", nodes=1)
        c.tool("restore", backup, "--data-dir", seeded.dir / "n1", "--as", seeded.members("n1"))
    with seeded:
        check_gates(seeded)


def the_stored_backup_restores_once(options):
    with Cluster(options, "gates-restored", nodes=1) as c:
        c.tool("restore", STORED, c.via_nodes)
        check_gates(c)
        c.tool("restore", STORED, c.via_nodes)
        check(closed(c).get("1") != "pause", "a repeated restore has paused the group again")


def a_change_of_group_warns_of_pauses(options):
    def warned(*words, feed=b""):
        lines = [line for line in tool(*words, feed=feed).stderr.splitlines() if "pause" in line]
        return [tube for tube in ("exports", "mail", "unpaused") if any(tube in line for line in lines)]

    with Cluster(options, "regroup", nodes=1) as c:
        tool, backup = c.tool.using(c.via_nodes), c.dir / "backup"
        tool("policy", "set", "exports", "group=json:b")
        tool("backup", backup)
        tool("policy", "apply", "-", feed=b"* group=json:a\n")
        tool("pause", "exports", "1h", "--group=x", "--group=y")
        equal(closed(c, "exports"), {"x": "pause", "y": "pause"}, "the paused groups")
        tool("pause", "shop/mail", "1h", "--group=x")
        tool("put", "unpaused", "{}", c.via_proxy)
        equal(warned("policy", "set", "*", "max-attempts=3"), [], "another key")
        equal(warned("policy", "set", "unpaused", "group=json:b"), [], "a tube without a pause")
        equal(warned("policy", "apply", "-", "--dry-run", feed=b"* group=json:/a\n"), [], "the same path")
        equal(warned("policy", "apply", "-", "--dry-run", feed=b"* max-attempts=3\n"), ["exports", "mail"], "no key")
        equal(warned("policy", "set", "mail", "group=none", "--namespace=shop"), ["mail"], "an inherited key")
        equal(warned("policy", "unset", "mail", "--namespace=shop"), [], "the key's return")
        equal(warned("restore", backup, "--add"), ["exports"], "a restored policy")
        tool("pause", "exports", 0, "--group=x", "--group=y")
        equal(warned("policy", "unset", "exports"), [], "a tube whose groups are resumed")


if __name__ == "__main__":
    p = testing.parser(__doc__)
    p.add_argument("--make", action="store_true")
    testing.main([a_backup_holds_them, the_stored_backup_restores_once, a_change_of_group_warns_of_pauses],
                 testing.parse(p))
