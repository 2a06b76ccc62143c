#!/usr/bin/env python3
"""`recover` picks no worse survivor, creates no second cluster, and survives being repeated or killed."""

import contextlib
import random
import re
import shutil
import signal
import time

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.jobs import EVERYTHING, fill, populate, read_jobs, same_jobs
from cbtest.repairs import copy_disk
from cbtest.testing import check, equal, until


def recover(c, name, *flags):
    return "recover", "--data-dir", c.tls.data(name) if c.tls else c.data[name], "--yes", *flags


def wait_for_log(c, name):
    until(f"{name} has opened its log", 30, lambda: (s := c.status(name)) and "log_last_index" in s["counters"])


def a_restarted_survivor_is_judged_by_its_log(options):
    with Cluster(options, "survivor", nodes=5) as c, c.client() as client:
        fill(client, ["default"], 20)
        c.wait_caught_up()
        worse, lost, better = c.followers()[:3]
        c.kill(worse, lost)  # each of the other three now has every acknowledged job
        fill(client, ["default"], 200)
        c.kill(*c.process)
        c.start(better)
        wait_for_log(c, better)
        c.tool.refuses(f"Stop {better}, and run", *recover(c, worse))
        c.tool.refuses(f"Stop {better}, and run", *recover(c, worse, "--assume-lost", better))
        (c.data[lost] / "state/identity").unlink()
        c.tool.refuses(f"Stop {better}, and run", *recover(c, lost, "--salvage"))

        file = c.dir / "backup"
        done = c.tool("backup", file, "--nodes", c.grpc[better], "--member", better, code=(0, 1))
        if done.returncode == 0:  # its database had the last entry when it was killed
            check("saved 220 jobs" in done.stdout and "may lack" in done.stderr, done.output)
        else:
            check("--data-dir" in done.stderr and not file.exists(), done.output)
        c.start(worse)
        wait_for_log(c, worse)
        c.tool.refuses(f"use --member {better}", "backup", file, "--nodes", c.grpc[worse], "--member", worse)
        c.tool.refuses("in use", "backup", file, "--data-dir", c.data[better])
        c.signal(better, signal.SIGSTOP)  # so soon after its start, it may still rename new log files
        copy_disk(c.data[better], c.dir / "copy")  # as for a pod, whose node cannot be shut down
        c.signal(better, signal.SIGCONT)
        equal(c.tool.json("backup", file, "--data-dir", c.dir / "copy")["jobs"], 220, "jobs in the copy")
        c.stop(better)
        equal(c.tool.json("backup", file, "--data-dir", c.data[better])["jobs"], 220, "jobs in the directory")

        check("recovered 220 jobs" in c.tool.text(*recover(c, better)), "the better survivor lacks jobs")
        c.stop(worse)
        c.start(better)
        equal(c.leader(), better, "the leader")
        c.tool.refuses("already recovered there", *recover(c, worse))


def a_failed_handshake_is_not_a_lost_member(options):
    with Cluster(options, "handshake", tls=True, proxies=0) as c:
        c.wait_caught_up()
        c.stop("n3")
        c.leader()
        c.tool("cluster", "new", "--dir", "other", "shop", c.members("n1"))
        for identity in c.dir / "other/admin.bundle", "none":
            c.tool.refuses("n1 may not be lost", *recover(c, "n3"), identity=identity)
        c.tool.refuses("n2 may not be lost", *recover(c, "n3", "--assume-lost=n1"), identity="none")
        c.tool.refuses("no member named n9", *recover(c, "n3", "--assume-lost=n9"))
        both = "--assume-lost=n1", "--assume-lost=n2"
        c.tool.refuses("a majority is left", *recover(c, "n3", *both))
        c.tool(*recover(c, "n3", *both), identity="none")


def no_command_discards_the_last_copy(options):
    with Cluster(options, "copy", nodes=1) as c:
        data, file = c.data["n1"], c.dir / "backup"
        job = c.client().put(b"job")
        for _ in range(2):
            c.tool("backup", file, c.via_nodes)
        c.tool.refuses("in use", "set-aside", "n1", "--data-dir", data)
        c.stop("p1", "n1")
        c.tool.refuses("not of n2", "set-aside", "n2", "--data-dir", data)
        equal(c.tool.json("export", "binlog", "--data-dir", data)["jobs"], 1, "exported jobs")
        save = re.search(r"coolbeans (backup .*)'", c.tool.text("set-aside", "n1", "--data-dir", data))[1].split()
        equal(c.tool.json(*save)["jobs"], 1, "jobs that were set aside")

        c.start("n1")  # as a new, empty cluster
        c.leader()
        c.tool.refuses("--overwrite", "backup", file, c.via_nodes)
        equal([row["id"] for row in c.tool.json("jobs", "default", "--from", file)["jobs"]], [job], "the old backup")
        equal(c.tool.json("backup", file, "--overwrite", c.via_nodes)["jobs"], 0, "jobs of the new cluster")

        c.stop("n1")
        c.tool(*recover(c, "n1", "--salvage"))
        for is_repeated in False, True:
            text = c.tool.text(*recover(c, "n1", "--as", "new=127.0.0.1:9"))
            equal(("already recovered" in text, "--name new" in text), (is_repeated, True), text)


def kill_at_random(c, words, work, rng):
    """Kills the command some time after it has begun to write, and every other time during its last renames."""
    late = rng.random() < 0.5
    with c.tool.running(*words) as process:
        until("the command writes", 60, every=0.0002,
              condition=lambda: process.poll() is not None or (work / ("unfinished" if late else "partial")).exists())
        time.sleep(rng.uniform(0, 0.003 if late else 0.05))


def run_twice_at_once(c, words):
    """Returns the outputs of the runs that exited with 0."""
    with contextlib.ExitStack() as stack:
        both = [stack.enter_context(c.tool.running(*words)) for _ in range(2)]
        outputs = ["".join(process.communicate(timeout=120)) for process in both]
    for process, text in zip(both, outputs):
        check(process.returncode == 0 or "in use by another" in text or "holds a node's data" in text, text)
    return [text for process, text in zip(both, outputs) if process.returncode == 0]


def repeating_or_killing_it_loses_nothing(options):
    rng = random.Random(options.seed)
    with Cluster(options, "repeat") as c:
        with c.client() as client:
            ids = populate(client, 200, options.seed)
            began, jobs = time.monotonic(), read_jobs(client, ids)
            c.tool("backup", "backup", c.via_nodes)
            c.wait_caught_up()
            c.kill(*c.process)
        data, original = c.data["n1"], c.dir / "original"
        data.rename(original)

        def has_all_jobs():
            c.start("n1", "p1")
            with c.client() as client:
                same_jobs(read_jobs(client, ids), jobs, EVERYTHING, time.monotonic() - began + 5)
                equal(client.put(b"new") > ids[-1], True, "the next id is new")
            c.kill("n1", "p1")

        def reset(with_data):
            shutil.rmtree(data, ignore_errors=True)
            if with_data:
                shutil.copytree(original, data)

        restore = "restore", "backup", "--data-dir", data, "--as", c.members("n1")
        for _ in range(options.kills):
            for words in recover(c, "n1"), restore:
                reset(words != restore)
                kill_at_random(c, words, data, rng)
                if (data / "unfinished").exists():
                    c.start("n1")
                    equal(c.process["n1"].wait(30), 78, "exit status of a node on a half-replaced directory")
                is_done = (data / "raft").exists() and not (data / "unfinished").exists()
                c.tool(*words, code=1 if words == restore and is_done else 0)
                has_all_jobs()

        reset(False)
        equal(len(run_twice_at_once(c, restore)), 1, "restores that succeed")
        has_all_jobs()
        reset(True)
        equal(sum("recovered 200 jobs" in text for text in run_twice_at_once(c, recover(c, "n1"))), 1, "recoveries")
        has_all_jobs()
        for flags in (), ("--salvage",):
            again = c.tool.text(*recover(c, "n1", *flags))
            check("already recovered" in again and "Next:" in again, again)
        equal(sorted(path.name[:14] for path in data.iterdir() if path.is_dir()),
              ["before-recover", "raft", "state"], "the folders")


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--kills", type=int, default=2, help="of each command")
    testing.main([a_restarted_survivor_is_judged_by_its_log, a_failed_handshake_is_not_a_lost_member,
                  no_command_discards_the_last_copy, repeating_or_killing_it_loses_nothing],
                 testing.parse(parser))
