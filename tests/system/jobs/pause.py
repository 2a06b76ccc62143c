#!/usr/bin/env python3
"""The tool's pause holds on an empty tube, also in a namespace and in copies of the cluster. Older servers get
pause-tube."""

import shutil

from cbtest import testing
from cbtest.beanstalk import Client
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.testing import check, equal, until


def pause_after_a_visit(c, tube):
    """Returns the seconds left after a worker has polled the tube and left it, as Laravel's does."""
    with c.client() as worker:
        poll = "reserve-with-timeout 0"
        for line in f"watch {tube}", poll, f"ignore {tube}", poll, f"use {tube}":
            worker.ask(line, ".*")
        return worker.stats_tube(tube)["pause-time-left"]


def pauses_without_warning(c, tube):
    with c.client() as producer:
        producer.use(tube)
        return "warning" not in c.tool("pause", tube, "1h", c.via_proxy).stderr


def it_holds(options):
    shop = free_address()
    with Cluster(options, "pause", nodes=1, proxy_args=[f"--namespace=shop={shop}"]) as c:
        until("a pause without a warning", 30, lambda: pauses_without_warning(c, "known"))
        check("warning" in c.tool("pause", "unknown", "1h", c.via_proxy).stderr, "no warning")
        with c.client() as worker:
            worker.use("busy")
            worker.delete(worker.reserve_job(worker.put(b"x"))[0])
            worker.use("default")
        equal(c.tool("pause", "busy", "0", c.via_proxy).stderr.count("warning"), 0, "warnings for a tube with runs")
        c.tool("pause", "mail", "1h", "--proxy", shop)
        tubes = "known", "unknown", "shop/mail"
        equal([pause_after_a_visit(c, tube) > 3000 for tube in (*tubes, "mail")], [True] * 3 + [False], "pauses")
        c.tool("backup", file := c.dir / "backup", c.via_nodes)
        for tube in *tubes, "known":
            c.tool("pause", tube, "0", c.via_proxy)
        equal(sorted(Client(c.listen).list_tubes()), ["default", "shop/default"], "the tubes after their resumes")

        c.tool("restore", file, c.via_nodes)
        check(all(pause_after_a_visit(c, tube) > 3000 for tube in tubes), "a restore has lost a pause")
        c.stop_all()
        shutil.rmtree(c.data["n1"])
        c.found("restore", file)
        check(all(pause_after_a_visit(c, tube) > 3000 for tube in tubes), "a new data directory lacks a pause")


if __name__ == "__main__":
    testing.main([it_holds])
