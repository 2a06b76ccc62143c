#!/usr/bin/env python3
"""`coolbeans doctor` finds settings that are unsafe, unequal or not in effect, and proxies that cannot serve."""

import shutil
import signal
import socket

from cbtest import testing
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.testing import check, equal, until

OF_THE_TEST_HOST = {"disk_slow", "disk_space", "too_few_members"}


def expect(c, *wanted):
    """Waits for exactly these findings, given as "CHECK SUBJECT". Returns {check: finding}."""
    last = []

    def findings():
        report = c.tool.json("doctor", c.via_nodes, code=None)
        found = [f for f in report["findings"] if f["check"] not in OF_THE_TEST_HOST]
        last[:] = sorted(f"{f['check']} {'proxy' if '/' in f['subject'] else f['subject']}" for f in found)
        has_profiles = all(p["version"] or not p["attached"] for p in report["proxies"])
        return last == sorted(wanted) and has_profiles and [{f["check"]: f for f in found}]

    try:
        return until("the findings", PATIENCE_S, findings, every=0.1)[0]
    except testing.Failure:
        equal(last, sorted(wanted), "the findings")
        raise


def append(path, line):
    with path.open("a") as conf:
        conf.write(line + "\n")


def settings_and_programs(options):
    with Cluster(options, "settings", tls=True, start=False) as c:
        c.bins["n3"] = c.dir
        shutil.copy(c.bin / "coolbeans-node", c.dir)
        c.start_all()
        c.tool("transfer-leader", "n1", c.via_nodes, "--force")
        expect(c)
        n2, proxy = c.tls.config("n2", "node"), c.tls.config("n1", "proxy")
        append(n2, "max-jobs = 5\ntls-mode = prefer\nbody-cache = 1m")
        append(proxy, "max-job-size = 100")
        (c.dir / "coolbeans-node").unlink()
        found = expect(c, "reload_pending n2", "restart_pending n2", "restart_pending n3", "proxy_reload_pending proxy")
        check("max-jobs" in found["reload_pending"]["seen"], found)
        c.signal("n2", signal.SIGHUP)
        c.signal("p1", signal.SIGHUP)
        expect(c, "unequal_limits n2", "tls_optional n2", "restart_pending n2", "restart_pending n3")
        append(n2, "max-jobs = 6")
        expect(c, "unequal_limits n2", "tls_optional n2", "config_invalid n2", "restart_pending n3")


def a_dead_proxy_is_found_by_its_host(options):
    """The new leader has never had a session with that proxy."""
    with Cluster(options, "dead", "--session-timeout", "5m") as c:
        expect(c)
        c.client().put(b"job")
        c.kill("p1")
        c.tool("transfer-leader", c.via_nodes)
        fix = expect(c, "proxy_detached proxy")["proxy_detached"]["fix"]
        check(fix.startswith(f"on {socket.gethostname()}, "), fix)


def a_proxy_of_the_former_cluster_is_locked_out(options):
    with Cluster(options, "locked") as c:
        c.client().put(b"job")
        c.wait_caught_up()
        c.kill(*c.names)
        c.forget("n2")
        c.forget("n3")
        c.tool("recover", "--data-dir", c.data["n1"], "--yes")
        c.start("n1")
        expect(c, "proxy_locked_out proxy")
        c.tool("doctor", c.via_nodes, code=3)
        c.kill("p1")
        c.start("p1")
        expect(c)


def an_unfinished_migration(options):
    with Cluster(options, "migration", nodes=1, start=False) as c, c.beanstalkd("old") as old:
        c.args["p1"] += ["--migrate-from", old.address]
        c.start_all()
        finding = expect(c, "migration_unfinished proxy")["migration_unfinished"]
        advice = f"coolbeans migrate finish {old.address}"
        check(advice in finding["fix"] and finding["see"] == "operations/troubleshooting.md#an-unfinished-migration",
              finding)
        for command in ("clear", "default", "--yes"), ("backup", "/dev/null"):
            warning = c.tool(*command, c.via_nodes).stderr
            check(advice in warning, warning)


def nodes_at_each_others_address(options):
    with Cluster(options, "swapped", proxies=0, start=False) as c:
        for name, place in ("n1", "n1"), ("n2", "n3"), ("n3", "n2"):
            c.start_node(name, "--cluster", c.members(), "--listen", c.grpc[place])
        texts = [f"n3 runs at {c.grpc['n2']}, which is the address of n2",
                 f"n2 runs at {c.grpc['n3']}, which is the address of n3"]
        for command in "status", "doctor":
            until(f"the cause in the output of {command}", PATIENCE_S,
                  lambda: all(map(c.tool.text(command, c.via_nodes, code=3).__contains__, texts)))


if __name__ == "__main__":
    testing.main([settings_and_programs, a_dead_proxy_is_found_by_its_host, a_proxy_of_the_former_cluster_is_locked_out,
                  an_unfinished_migration, nodes_at_each_others_address])
