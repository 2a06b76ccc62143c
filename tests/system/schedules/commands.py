#!/usr/bin/env python3
"""Schedules put the jobs that they describe, and survive export, backup, restore and recover."""

import datetime
import json
import pathlib
import shutil
import struct
import subprocess
import sys
import time
import uuid

import read_backup
from cbtest import testing
from cbtest.clocks import fake_clock
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until

LINES = """\
nightly --cron '0 2 29 2 *' --zone Europe/Berlin --tube reports --priority 5 --ttr 1h --paused '{"due":"{{time}}"}'
poll --every 1s --tube feeds --ttr 1m --overlap skip $'\\x00{{time}}'
"""
STORED_BACKUP = pathlib.Path(__file__).with_name("format-4.backup")  # of a cluster with LINES
NEWER_LINES = """\
billing --cron '0 2 L * *' --tube invoices --ttr 1h x
open --cron '47 9 29 2 *' --tube orders --ttr 1h --max-late 10m x
"""
NEWER_BACKUP = STORED_BACKUP.with_name("format-5.backup")  # of a cluster with NEWER_LINES


def schedule(c, *words, **how):
    return c.tool("schedule", *words, c.via_nodes, "--timeout=30s", **how)


def show(c, name):
    return json.loads(schedule(c, "show", name, "--json").stdout)


def seconds(text):
    return int(datetime.datetime.fromisoformat(text).timestamp())


def jobs_are_as_described(options):
    with Cluster(options, "jobs", nodes=1, http=True) as c, c.client() as client:
        words = ["set", "s", "--every=1s", "--tube=default", "--priority=7", "--ttr=2m", "--overlap=skip"]
        body, before, uuids = b"{{time}} {{ uuid }} {{uuid}}", time.time(), set()
        schedule(c, *words, feed=body)
        for is_last in False, True:
            job, text = client.reserve(30)
            due, first, second = text.decode().split()
            check(before < seconds(due) <= time.time(), f"a job for {due}")
            equal((uuid.UUID(first).version, first), (4, second), "the UUIDs of one job")
            equal([client.stats_job(job)[key] for key in ("pri", "ttr")], [7, 120], "priority and TTR")
            uuids.add(first)
            if not is_last:
                client.delete(job)
        until("a skip", 30, lambda: c.samples("n1").get('coolbeans_schedule_behind{schedule="s",event="skipped"}'))
        equal(c.samples("n1")['coolbeans_schedule_events_total{event="run"}'], 2, "runs")
        schedule(c, "pause", "s")
        paused = show(c, "s")
        equal(json.loads(schedule(c, *words, "--json", feed=body).stdout), {"changes": []}, "a repeated set")
        schedule(c, "run", "s", code=1)
        equal(show(c, "s"), paused, "the schedule")
        client.delete(job)
        equal((paused["last_job_state"], show(c, "s")["last_job_state"]), ("reserved", "deleted"), "the last job")
        job = int(schedule(c, "run", "s").stdout)
        uuids.add(client.peek(job)[1].decode().split()[1])
        equal(len(uuids), 3, "different UUIDs")

        c.tool("policy", "set", "default", "max-attempts=2", "dead-letter=dead", "backoff=1h", c.via_nodes)
        schedule(c, "set", "a", "--cron=@yearly", "--tube=t", "x")
        for state, tube in ("retrying", "default"), ("failed", "dead"):
            client.release(client.reserve_job(job)[0], pri=7)
            listed = json.loads(schedule(c, "list", "--json").stdout)["schedules"]
            equal([(s["last_job_state"], s["last_job_tube"]) for s in listed], [(None, None), (state, tube)],
                  "last jobs")
        client.reserve_job(job)
        for words in ["list"], ["show", "s"]:
            check("failed" in schedule(c, *words).stdout, f"{words} hides the failure")

        c.tool("policy", "set", "ledger", "group=json:g", "ordered=yes", c.via_nodes)
        for flags, ttr, warns in (("--every=5s --tube=t", 60, False), ("--cron=@hourly --tube=t", 36000, False),
                                  ("--cron=@daily --tube=ledger", 86400, True),
                                  ("--cron=@daily --tube=ledger --ttr=1d", 86400, False)):
            done = schedule(c, "set", "s", *flags.split(), "x")
            equal((show(c, "s")["ttr"], "warning" in done.stderr), (ttr, warns), f"TTR and warning for {flags}")


def zone_data(folder, hours_west):
    block = b"TZif2" + bytes(15) + struct.pack(">6IiBB", 0, 0, 0, 0, 1, 4, -3600 * hours_west, 0, 0) + b"XST\0"
    folder.mkdir()
    (folder / "Here").write_bytes(block + block + b"\nXST%d\n" % hours_west)
    return str(folder)


def the_next_run_is_the_leaders(options):
    c = Cluster(options, "zones", nodes=1)
    c.env["n1"] = {"TZDIR": zone_data(c.dir / "old", 8)}
    with c:
        same, other = (c.tool.using(c.via_nodes, TZDIR=d) for d in (c.dir / "old", zone_data(c.dir / "new", 7)))
        words = ["schedule", "set", "s", "--cron=0 2 29 2 *", "--zone=Here", "--tube=t", "x"]
        first = other.json(*words)
        for shown in first["changes"][0]["after"], other.json("schedule", "show", "s"):
            equal([seconds(text) % 86400 for text in shown["next"]], [10 * 3600], "the time of day in UTC")
        for command in words, ["schedule", "list"], ["schedule", "show", "s"]:
            equal(["warning" in tool(*command).stderr for tool in (same, other)], [False, True],
                  f"warnings of {command}")

        shutil.copy(c.dir / "new/Here", c.dir / "old/Here")
        c.stop("n1")  # a running leader would need up to a minute
        c.start("n1")
        until("the new time", 30, lambda: seconds(show(c, "s")["next"][0]) % 86400 == 9 * 3600)
        check("warning" not in other("schedule", "list").stderr, "a warning after the update")


def the_column_chooses_the_tense_of_this_second(options):
    def list_at(date):
        clock = fake_clock(time.strftime("%F %T", time.gmtime(seconds(date))))
        on_terminal = [sys.executable, "-c", "import pty, sys; pty.spawn(sys.argv[1:])",
                       "env", "TZ=UTC", *(f"{name}={value}" for name, value in clock.items())]
        return schedule(c, "list", prefix=on_terminal).stdout

    with Cluster(options, "tense", nodes=1) as c:
        schedule(c, "set", "s", "--cron=0 2 29 2 *", "--tube=t", "x")
        check("in 0s" in list_at(show(c, "s")["next"][0]), "the next run is not ahead")
        schedule(c, "set", "s", "--every=1s", "--tube=t", "x")
        until("a run", 30, lambda: show(c, "s")["last_due"])
        schedule(c, "pause", "s")
        check("0s ago" in list_at(show(c, "s")["last_due"]), "the last run is not past")


def a_file_holds_any_body(options):
    bodies = [bytes(range(256)), b"-x", b"#", b"it's", rb'{"a":"b\\c $d"}', "ü\u202e".encode(), b"x" * 65535]
    with Cluster(options, "bodies", nodes=1) as c, c.client() as client:
        for i, body in enumerate(bodies):
            schedule(c, "set", f"s({i})", "--cron=@yearly", "--tube=a;b", feed=body)
        text = schedule(c, "export").stdout
        check(text.replace("\n", "").isprintable(), "the export has control characters")
        for line, body in list(zip(text.splitlines(), bodies))[1:]:
            equal(subprocess.check_output(["bash", "-c", f'set -- {line}; printf %s "${{@: -1}}"']), body, "for bash")
        schedule(c, "apply", "-", code=1)
        schedule(c, "apply", "-", feed=b"s --cron=@yearly --tube=a x\n's(0)' --cron=@yearly --tube=a x", code=1)
        schedule(c, "apply", "-", "--yes")
        edited = "\ufeff# comment\r\n" + text.replace(" --tube ", " \\\n\t--tube=").replace("\n", "\r\n")
        schedule(c, "apply", "-", "--dry-run", feed=edited.encode())
        equal(schedule(c, "export").stdout, "", "schedules after a dry run")
        schedule(c, "apply", "-", feed=edited.encode())
        equal([client.peek(int(schedule(c, "run", f"s({i})").stdout))[1] for i in range(len(bodies))], bodies, "bodies")
        schedule(c, "apply", "-", "--yes", feed=rb'''s --cron=@yearly --tube=$'a' "<\$x;\`" # costs $5''')
        equal(show(c, "s")["body"], "<$x;`", "a body in double quotes")
        schedule(c, "apply", "-", feed=b"s --cron=@yearly --tube=a '{{{ time}}\n{{ name }} {{ uuid'")
        equal(show(c, "s")["body"], "{{{time}}\n{{ name }} {{ uuid", "a body with placeholders")


def mistakes_change_nothing(options):
    with Cluster(options, "mistakes", nodes=1) as c:
        for rest in ("x", "--every 0s x", "--every 1s --cron @daily x", "--every 1d --zone Asia/Tokyo x", "--every 1s",
                     "--cron '0 0 30 2 *' x", "--cron 0 2 * * * x", "--cron @daily --zone Berlin x", "--every 1s 'x",
                     '--every 1s {"a":1}', "--every 1s “x”", "--every 1s x\u00a0", "--every 1s " + "{{uuid}}" * 2000,
                     "--every 1s <body.json", "--every 1s $BODY", '--every 1s "$(cat body.json)"', "--every 1s x;",
                     "--every 1s --max-late 0 x", "--every 1s --max-late 1.5s x", "--cron '0 0 LW * *' x"):
            done = schedule(c, "apply", "-", feed=f"{LINES}bad --tube t {rest}\n".encode(), code=1)
            check("input:3: " in done.stderr, done.stderr)
        too_many = "".join(f"s{i} --every 1d --tube t x\n" for i in range(10001))
        for text in LINES.encode() * 2, LINES.encode("utf-16"), too_many.encode():
            schedule(c, "apply", "-", feed=text, code=1)
        schedule(c, "set", "s", "--every=1s", "--tube=t", feed=b"", code=1)
        equal(schedule(c, "export").stdout, "", "schedules")

        blog = "a --cron @yearly --tube blog/t x\nb --cron @yearly --tube blog/t x\n"
        schedule(c, "apply", "-", feed=f"{blog}c --cron @yearly --tube shop/t x".encode())
        for text in blog, f"{blog}c --cron @yearly --tube blog/t x":
            check("shop" in schedule(c, "apply", "-", feed=text.encode(), code=1).stderr, "the namespace is not named")
        equal(show(c, "c")["tube"], "shop/t", "the other team's schedule")
        schedule(c, "apply", "-", feed=f"{blog}d --cron @yearly --tube shop/u x".encode())
        schedule(c, "apply", "-", "--yes", feed=blog.encode())


def a_file_within_the_limits_fits(options):
    """In the order of names, the first 4 MiB of the second file would exceed the number of schedules."""
    with Cluster(options, "limits", nodes=1) as c:
        for prefix, n, body in ("z", 9950, "x"), ("a", 70, "x" * 65000):
            lines = "".join(f"{prefix}{i} --every 1d --paused --tube t {body}\n" for i in range(n))
            schedule(c, "apply", "-", "--yes", feed=lines.encode())
        equal(schedule(c, "list").stdout.count("paused"), 70, "schedules")


def is_active(c, done, since):
    """Checks that the command named the schedules, and that they run without making up for the time before."""
    check("nightly" in done.stdout and "poll" in done.stdout, done.stdout)
    equal(schedule(c, "export").stdout, LINES, "schedules")
    job = until("a run", 30, lambda: show(c, "poll")["last_job"])
    with c.client() as client:
        check(seconds(client.peek(job)[1][1:].decode()) > since, "a run was made up")


def they_survive_every_copy(options):
    with Cluster(options, "old", nodes=2) as c, Cluster(options, "new", nodes=1) as new:
        schedule(c, "apply", "-", feed=LINES.encode())
        c.tool("policy", "set", "feeds", "max-attempts=3", c.via_nodes)
        c.tool("put", "tube-to-corrupt", "x", c.via_proxy)
        file = c.dir / "backup"
        equal(c.tool.json("backup", file, c.via_nodes)["schedules"], 2, "saved schedules")
        with file.open("rb") as stream:
            equal(list(list(read_backup.records(stream))[-1]), ["policies", "schedules"], "the last record")
        check("2 schedules" in c.tool("export", "binlog", "--from", file).stderr, "no warning")
        for flag in "--no-policies", "--no-schedules":
            check("2 schedules" in c.tool("backup", "plain", flag, c.via_nodes).stderr, "no warning")
            equal(c.tool.json("verify", "plain")["schedules"], 0, "schedules")

        # This also leaves the state of a restore that was interrupted after its last job.
        new.tool("restore", file, "--no-schedules", new.via_nodes)
        equal(schedule(new, "export").stdout, "", "schedules")
        since = time.time()
        is_active(new, new.tool("restore", file, new.via_nodes), since)
        schedule(new, "apply", "-", "--yes")
        equal(new.tool.json("restore", file, new.via_nodes)["schedules"], 0, "schedules of a repeated restore")
        equal(new.tool.json("restore", file, "--tube=reports", new.via_nodes)["schedules"], 1, "those of one tube")

        c.wait_caught_up()
        c.stop("p1", "n2")
        c.forget("n2")
        for flags in [], ["--salvage"]:
            c.stop_all()
            if flags:  # without one tube's record, salvage reads the other records one by one
                database = c.data["n1"] / "state/db/data.mdb"
                database.write_bytes(database.read_bytes().replace(b"tube-to-corrupt", b"?ube-to-corrupt"))
            done, since = c.tool("recover", "--data-dir", c.data["n1"], "--yes", *flags, code=len(flags)), time.time()
            is_active(c.start_all(), done, since)
            shutil.rmtree(next(c.data["n1"].glob("before-recover-*")))

        c.stop_all()
        equal(c.tool.json("backup", "offline", "--data-dir", c.data["n1"])["schedules"], 2, "saved schedules")
        shutil.rmtree(c.data["n1"])
        since = time.time()
        is_active(c, c.found("restore", STORED_BACKUP), since)


def only_newer_schedules_need_format_5(options):
    with Cluster(options, "newer", nodes=1) as c:
        c.tool("restore", NEWER_BACKUP, c.via_nodes)
        equal(schedule(c, "export").stdout, NEWER_LINES, "schedules")
        equal([show(c, name)["max_late"] for name in ("billing", "open")], [None, 600], "the limits")
        equal(time.gmtime(seconds(show(c, "billing")["next"][0]) + 86400).tm_mday, 1, "the day after the next run")
        billing, opening = NEWER_LINES.splitlines(keepends=True)
        for line, version in (billing, 5), (opening, 5), (opening.replace(" --max-late 10m", ""), 4):
            schedule(c, "apply", "-", "--yes", feed=line.encode())
            c.tool("backup", file := c.dir / "backup", c.via_nodes)
            equal(file.read_bytes()[8], version, f"the format for {line}")
        with NEWER_BACKUP.open("rb") as stream:
            equal([list(record) for record in read_backup.records(stream)], [["schedules"]], "the records")

        c.stop_all()
        shutil.rmtree(c.data["n1"])
        c.found("restore", NEWER_BACKUP)
        equal(schedule(c, "export").stdout, NEWER_LINES, "the schedules of a new data directory")


if __name__ == "__main__":
    testing.main([jobs_are_as_described, the_next_run_is_the_leaders, a_file_holds_any_body, mistakes_change_nothing,
                  a_file_within_the_limits_fits, they_survive_every_copy, only_newer_schedules_need_format_5,
                  the_column_chooses_the_tense_of_this_second])
