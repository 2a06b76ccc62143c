"""Proves the commands about jobs as a person uses them, with nothing but a proxy's address."""

import base64
import os
import pty
import socket

from cbtest import testing
from cbtest.beanstalk import Client
from cbtest.cluster import Cluster
from cbtest.dev import dev_cluster
from cbtest.jobs import NASTY, NASTY_SHOWN, fill
from cbtest.testing import check, equal, say, until
from cbtest.tool import Tool


def ids(tool, *words):
    return [job["id"] for job in tool.json("jobs", *words)["jobs"]]


def bodies_stay_text(tool, _client):
    job = tool.json("put", "nasty", feed=NASTY)["id"]
    for words in ("jobs", "nasty"), ("show", job):
        check(tool.text(*words).endswith(NASTY_SHOWN + "\n"), f"{words} shows another text")
    equal(tool("show", job, "--raw", binary=True).stdout, NASTY, "--raw")
    equal(base64.b64decode(tool.json("show", job)["body_base64"]), NASTY, "--json")


def listing_and_steering(tool, client):
    a, b, c, held = (int(tool.text("put", "mail", "hello", "--priority", p)) for p in (9, 5, 7, 1))
    late = tool.json("put", "mail", "", "--delay", "2d")["id"]
    client.reserve_job(held)
    equal(ids(tool, "mail", "--sort", "priority"), [b, c, a], "by priority")
    equal(ids(tool, "mail", "--sort", "newest", "--priority-below", 8), [held, c, b], "the urgent ones")
    equal(ids(tool, "mail", "--older-than", "1h"), [], "the old ones")
    equal(ids(tool, "mail", "--newer-than", "1h", "--grep=he", "--grep=lo"), [a, b, c, held], "the new ones")
    equal(ids(tool, "mail", "--start", tool.json("jobs", "mail", "-n", 3)["next"]), [held, late], "the second page")
    equal(tool.json("bury", a, b), {"buried": 2}, "bury")
    equal([(j["id"], j["priority"]) for j in tool.json("jobs", "mail", "--state", "buried")["jobs"]], [(a, 9), (b, 5)], "buried")
    equal(tool.text("tubes", "ail").splitlines()[1].split()[:5], ["mail", "1", "1", "1", "2"], "the table")
    equal([tool.json("kick", "mail")["kicked"] for _ in range(2)], [2, 0], "a second kick leaves delayed jobs")
    equal(tool.text("kick", late), "kicked 1 job\n", "by id")
    tool("bury", a)
    tool("kick", a, "--state=delayed", code=1)
    equal(tool.json("kick", a, "--state=any"), {"kicked": 1}, "by id, in any state")
    tool.refuses("'x' is not a job's id", "delete", a, "x", code=2)
    client.peek(a)
    tool.refuses(f"job {held} is reserved", "delete", held, a)
    tool.refuses(f"there is no job {a}", "show", a)
    tool("pause", "mail", "2h")
    equal(int(client.stats_tube("mail")["pause"]), 7200, "the pause")


def a_tube_with_recent_runs_has_a_worker(tool, client):
    job = tool.json("put", "polled", "x")["id"]
    equal(tool.json("policy", "show", "polled")["waits"], "unwatched", "the reason before the first run")
    client.delete(client.reserve_job(job)[0])
    check("polled" not in client.list_tubes(), "the tube still exists")
    equal([tube["activity"]["runs"] for tube in tool.json("tubes", "polled")["tubes"]], [1], "its runs")
    job = tool.json("put", "polled", "x")["id"]
    equal(tool.json("policy", "show", "polled")["waits"], "busy", "the reason after a run")
    client.delete(job)


def bad_input(tool, _client):
    tool.refuses(r"'a\r\nkick 1' is not a tube's name", "put", "a\r\nkick 1", "x", code=2)
    tool.refuses("expected TUBE", "clear", code=2)
    tool.refuses("expected job ids", "kick", code=2)
    tool.refuses("not one of", "clear", "mail", "--state", "burried", "--yes", code=2)
    for words in (["clear", "mail", "--yes", "--older-than=0"], ["bury", "mail", "--newer-than=1h", "--state=any"],
                  ["kick", "mail", "--older-than=1h"], ["clear", "mail", "--yes", "--failed", "--newer-than=0"],
                  ["clear", "mail", "--yes", "--grep=", "--grep=x"], ["jobs", "--finished", "--newer-than=1h"],
                  ["clear", "mail", "--yes", "--state=ready", "--newer-than=1772375400"],
                  ["clear", "mail", "--yes", "--state=ready", "--newer-than=2100-01-01"],
                  ["clear", "mail", "--yes", "--state=buried", "--until=1h"], ["kick", "1", "--since=1h"],
                  ["jobs", "mail", "--since=1h"], ["jobs", "--finished", "--older-than=2026-03-01"],
                  ["redrive", "--id=1", "--until=1h"],
                  ["redrive"], ["redrive", "mail", "--id=1"], ["redrive", "--id=x"]):
        tool(*words, code=2)
    tool.refuses("there is no tube nosuch", "jobs", "nosuch")
    tool.refuses("-z", "put", "mail", feed=bytes(70000))
    tool.refuses("no job can hold", "put", "mail", feed=bytes(5 << 20))


def clearing(tool, client):
    fill(client, ["full"], 4500)
    jobs = ids(tool, "full", "--limit", 0)
    equal(jobs, list(range(jobs[0], jobs[0] + 4500)), "all pages")
    client.reserve_job(jobs[7])
    tool("bury", jobs[-1])
    tool.refuses("add --yes", "clear", "full")
    equal(tool.json("clear", "full", "--state", "buried", "--yes"), {"deleted": 1}, "one state")
    keyboard, terminal = pty.openpty()
    for answer, count, output in (b"\n", 4498, ""), (b"y\n", 4499, "deleted 4499 jobs\n"):
        with tool.running("clear", "full", stdin=terminal) as clear:
            check(clear.stderr.readline().startswith("Using cluster "), "it does not name the cluster")
            check(f"This deletes {count} " in clear.stderr.readline(), "it does not say how many")
            newer = client.put(b"after the count")
            os.write(keyboard, answer)
            equal(clear.stdout.read(), output, f"after {answer}")
    equal(ids(tool, "full"), [jobs[7], newer], "what stays")


def top_shows_what_moves(tool, client):
    client.use("moving")
    with tool.running("top", "--interval", "100ms") as top:
        def leads_with_a_rate():
            client.put(b"x")
            next(line for line in top.stdout if line.startswith("TUBE"))
            row = top.stdout.readline().split()
            return row[0] == "moving" and float(row[6]) > 0

        until("the busy tube at the top", 30, leads_with_a_rate)


def tail_through_a_failover(tool, client, cluster):
    client.use("fast")
    client.watch_only(["fast"])
    with tool.running("tail", "fast", "--limit", 51) as tail:
        tail.stderr.readline()
        jobs = []
        for _ in range(50):
            jobs.append(client.put(NASTY))
            client.delete(client.reserve()[0])
        equal([tail.stdout.readline() for _ in jobs], [f"{job}  {NASTY_SHOWN}\n" for job in jobs], "short-lived jobs")
        cluster.kill(cluster.leader())
        job = client.put(b"later")
        equal((tail.stdout.read(), tail.wait()), (f"{job}  later\n", 0), "after the failover")


def three_nodes(options):
    with Cluster(options, "jobs") as cluster, Client(cluster.listen) as client:
        tool = Tool(options, "--proxy", cluster.listen, "--patience", "30s")
        for step in (bodies_stay_text, listing_and_steering, bad_input, clearing, top_shows_what_moves,
                     a_tube_with_recent_runs_has_a_worker):
            say(step.__name__)
            step(tool, client)
        follower = cluster.grpc[cluster.followers()[0]]
        equal(len(ids(Tool(options, "--nodes", follower), "nasty")), 1, "jobs with --nodes")
        with dev_cluster(options, "jobs-other", nodes=1) as other:
            other.tool("put", "nasty", "x", other.via_proxy)
            equal(len(ids(Tool(options, "--dir", other.dir), "nasty")), 1, "jobs with --dir")
            Tool(options, "--proxy", other.listen, "--nodes", follower).refuses("another cluster", "clear", "nasty", "--yes")
            Tool(options, "--proxy", other.listen, "--nodes", follower).refuses("another cluster", "redrive", "--id=1")
        tail_through_a_failover(tool, client, cluster)
        cluster.kill(*cluster.followers())
        # It may still believe that it leads, but must not answer from that belief.
        Tool(options, "--proxy", cluster.listen).refuses("no leader replies", "tubes", "--patience", "1s")


def bodies_from_the_disk(options):
    with Cluster(options, "jobs-disk", "--body-cache", "1m", nodes=1) as nodes, nodes.client() as client:
        for i in range(60):
            client.put(b"%05d" % i * 12000)
        leader = nodes.leader()
        until("bodies to leave memory", 30, lambda: nodes.counter(leader, "bodies_away") > 30)
        jobs = Tool(options, "--proxy", nodes.listen).json("jobs", "default", "-n", 0, "--body", 5)["jobs"]
        equal([job["body"] for job in jobs], [f"{i:05}" for i in range(60)], "their starts")


def no_proxy(options):
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        Tool(options, "--proxy", f"127.0.0.1:{held.getsockname()[1]}").refuses("cannot connect to the proxy", "tubes")


if __name__ == "__main__":
    testing.main([three_nodes, bodies_from_the_disk, no_proxy])
