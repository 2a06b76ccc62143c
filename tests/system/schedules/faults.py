#!/usr/bin/env python3
"""Each due time has one job or is counted, through leader kills, with a wrong clock, and without zone files."""

import datetime
import random
import time

from cbtest import testing
from cbtest.clocks import fake_clock
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say, until
from commands import schedule, seconds, show


def every_second_through_leader_kills(options):
    rng, times = random.Random(options.seed), []
    c = Cluster(options, "kills")
    c.env["n1"] = fake_clock("+1d")
    with c, c.client() as client:
        def work(timeout):
            job, body = client.reserve(timeout)
            times.append(seconds(body.decode()))
            check(times[-1] <= time.time(), f"the job for {body} is early")
            client.delete(job)

        before = int(time.time())
        schedule(c, "set", "s", "--every=1s", "--tube=default", "{{time}}")
        after = int(time.time())
        c.tool("transfer-leader", "n1", c.via_nodes)
        for kill in range(options.kills):
            work(30)
            time.sleep(-time.time() % 1 + rng.uniform(0, 0.005))  # the next run is then in flight
            victims = c.names if kill % 10 == 9 else [c.leader()]
            c.kill(*victims)
            c.start(*victims)
            c.wait_caught_up()
        restarted = time.time()
        until("a run after the last kill", 30, lambda: work(30) or times[-1] > restarted)
        schedule(c, "pause", "s")
        for _ in range(client.stats()["current-jobs-ready"]):
            work(0)
        counts = show(c, "s")["counts"]
        say(f"{options.kills} kills: {counts}")
        equal(times, sorted(set(times)), "the due times")
        equal(counts["run"], len(times), "counted runs")
        start = times[-1] - len(times) - counts["missed"]
        check(before <= start <= min(after, times[0] - 1), f"the counts reach back to {start}, not to {after}")


def a_node_without_zone_files_makes_up_the_latest_night(options):
    year = datetime.date.today().year + 2
    with Cluster(options, "zone", nodes=1) as c:
        schedule(c, "set", "s", "--cron=0 2 29 2,7 *", "--zone=Asia/Kathmandu", "--tube=default", "{{time}}")
        schedule(c, "set", "t", "--every=1s", "--tube=other", "x")
        until("the schedules have started", 30, lambda: show(c, "t")["last_job"])
        c.stop_all()
        c.env["n1"] = {**fake_clock(f"@{year}-08-01 00:00:00"), "TZDIR": c.dir}
        with c.start_all().client() as client:
            equal(client.reserve(30)[1].decode(), f"{year}-07-28T20:15:00Z", "the due time")
        equal([show(c, "s")["counts"][event] for event in ("run", "late")], [1, 1], "runs, and late ones")


if __name__ == "__main__":
    p = testing.parser(__doc__)
    p.add_argument("--kills", type=int, default=3)
    tests = [every_second_through_leader_kills, a_node_without_zone_files_makes_up_the_latest_night]
    testing.main(tests, testing.parse(p))
