#!/usr/bin/env python3
"""`coolbeans doctor`, `can-stop`, `stop-safely` and `upgrade-plan` against real daemons."""

import json
import re
import resource
import socket
import subprocess

from cbtest import ROOT, checker, testing
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.load import Load
from cbtest.testing import check, equal, until

# The test is the service manager: this tells it what is wanted, and waits until that is done.
SYSTEMCTL = '#!/bin/sh\necho "systemctl $*"\nread -r status\nexit "$status"\n'


def begin(c, command, *words):
    """The tool, with no systemctl in its reach but the test's own."""
    stand_in = c.dir / "systemctl"
    if not stand_in.exists():
        stand_in.write_text(SYSTEMCTL)
        stand_in.chmod(0o755)
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    return c.spawn("tool", "coolbeans", command, c.via_nodes, *words, env={**c.tool.env, "PATH": c.dir}, text=True, **pipes)


def finish(tool, status, text):
    said = "".join(tool.communicate("0\n", timeout=PATIENCE_S))
    check(tool.returncode == status and text in said, f"{tool.args}: exit {tool.returncode}: {said}")
    return said


def expect_findings(c, *wanted):
    """These and no others, apart from those about the machine that runs the test. Returns the report."""
    def report():
        r = json.loads(begin(c, "doctor", "--json").communicate()[0])
        found = {f["check"] for f in r["findings"]} - {"disk_slow", "disk_space"}
        return found == set(wanted) and all(p["version"] for p in r["proxies"]) and r

    return until(f"findings {wanted}", PATIENCE_S, report, every=0.1)


def check_counters(c):
    """A line in the node's table is all that the tool needs to show a counter."""
    names = re.findall(r"(?m)^COUNTER\((\w+), true", (ROOT / "src/node/report/report_counters.def").read_text())
    members = json.loads(finish(begin(c, "status", "--json"), 0, "counters"))["members"]
    table = finish(begin(c, "status", "--counters"), 0, names[0])
    for name in names:
        equal([name in m["counters"] for m in members], [True, True, False], f"{name} in JSON")
        equal(len(re.findall(rf"(?m)^{name} +\d+ +\d+ +-$", table)), 1, f"rows of {name}")


def the_doctor_finds_what_is_wrong(options):
    with Cluster(options, "doctor", http=True) as c, socket.socket() as nobody:
        c.client().put(b"job")
        report = expect_findings(c)
        equal([(p["name"], p["host"]) for p in report["proxies"]], [("p1", socket.gethostname())], "proxies")
        for m in report["members"]:
            check(m["fsync_mean_us"] > 0 and 0 < m["memory_bytes"] < m["memory_limit_bytes"], f"measured: {m}")

        nobody.bind(("127.0.0.1", 0))
        stale = f"127.0.0.1:{nobody.getsockname()[1]}"
        c.stop("p1")
        c.spawn("p1", "coolbeans-proxy", "--name", "p1", "--nodes", ",".join([*c.grpc.values(), stale]),
                "-l", "127.0.0.1", "-p", c.listen.rpartition(":")[2], "--http", c.http("p1"))
        resource.prlimit(c.process["n1"].pid, resource.RLIMIT_NOFILE, (777, 777))
        c.stop("n3")
        report = expect_findings(c, "no_failure_left", "down", "proxy_stale_node")
        equal(report["members"][0]["descriptors_limit"], 777, "limit of n1")
        print(finish(begin(c, "doctor"), 3, f"lists {stale}"))
        check_counters(c)
        c.kill("n2")
        expect_findings(c, "no_leader", "down", "does_not_count")  # n1 reports why it is not ready


def the_plan_restarts_all_under_load(options):
    with Cluster(options, "rolling", http=True) as c:
        expect_findings(c)
        with Load(c.listen, options.seed, producers=2, consumers=2) as load:
            load.wait_acked(10)
            plan = finish(begin(c, "upgrade-plan"), 0, "the proxy")
            print(plan)
            order = re.findall(r"stop-safely (\w+) --restart", plan)
            equal(sorted(order), c.names, "members in the plan")
            for name in order:
                tool = begin(c, "stop-safely", name, "--restart")
                equal(tool.stdout.readline(), "systemctl restart coolbeans-node\n", "the command")
                check(not c.status(name)["serving"], f"{name} still leads")
                c.stop(name)
                c.start(name)
                finish(tool, 0, f"{name} is back")
                load.wait_acked(10)
        equal((load.closed, checker.check(load.drain())), (0, []), "closed connections and violations")


def a_stop_waits_until_it_is_safe(options):
    with Cluster(options, "stop", http=True) as c:
        expect_findings(c)
        finish(begin(c, "can-stop", "n1"), 0, "yes")
        finish(begin(c, "stop-safely", "n9"), 1, "no member n9")
        finish(begin(c, "stop-safely", "n3", "--", "/bin/false"), 1, "/bin/false failed")
        c.kill("n3")
        finish(begin(c, "can-stop", "n1"), 1, "n3 is unhealthy")  # even before the leader has noticed
        finish(begin(c, "stop-safely", "n1", "--timeout", "1s"), 1, "nothing was stopped")
        tool = begin(c, "stop-safely", "n1")
        check(tool.stderr.readline().startswith("Using cluster "), "it does not name the cluster")
        check(tool.stderr.readline().startswith("waiting:"), "it does not wait")
        c.start("n3")
        equal(tool.stdout.readline(), "systemctl stop coolbeans-node\n", "the command")
        c.stop("n1")
        finish(tool, 0, "n1 is stopped")
        c.client().put(b"still served")


def a_boot_without_the_data_disk_is_reported(options):
    with Cluster(options, "disk", nodes=1, start=False) as c:
        c.args["p1"] += ["--state-dir", c.dir / "proxy"]

        def boot():
            attached = len(c.lines("p1", "upstream.attached"))
            c.start("n1", "p1")
            until("the proxy has a session", PATIENCE_S, lambda: len(c.lines("p1", "upstream.attached")) > attached)
            with c.client() as client:
                client.put(b"job")
            return "proxy_changed_cluster" in c.tool("doctor", "--json", c.via_nodes, code=None).stdout

        def shut_down():
            cluster = re.search(r"cluster=(\w+)", c.lines("n1", "node.cluster")[-1])[1]
            until("the proxy remembers it", PATIENCE_S, lambda: cluster in (c.dir / "proxy/proxy.state").read_text())
            c.stop("p1")
            c.stop("n1")

        check(not boot(), "a finding after the first boot")
        shut_down()
        c.data["n1"].rename(c.dir / "unmounted")
        check(boot(), "no finding without the disk")
        equal(len(c.lines("p1", "upstream.cluster_changed", "previous=")), 1, "log lines")
        shut_down()
        check(not boot(), "a finding after the proxy's restart")


testing.main([the_doctor_finds_what_is_wrong, the_plan_restarts_all_under_load, a_stop_waits_until_it_is_safe,
              a_boot_without_the_data_disk_is_reported])
