#!/usr/bin/env python3
"""`coolbeans work` warns if its default for --tries overrides the tube's policy. It needs no access to the nodes."""

import signal
import subprocess

from cbtest import testing
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.testing import check, equal, until
from history import keep

ADVICE = "--tries 0"
FEW_FILES = 16
# A stop ends the policy's reader, so the command first waits until its guard is the only child of `work`.
AWAITS_READER = """work=$(cut -d' ' -f4 /proc/$PPID/stat)
                   until [ "$(cat /proc/$work/task/*/children)" = "$PPID " ]; do sleep 0.01; done"""


def warns(c, tube, *flags, prefix="", **how):
    """Runs one job. `prefix` is that of the namespace's tubes."""
    with c.client() as client:
        client.use(prefix + tube)
        client.put(b"x")
    done = c.tool("work", tube, *flags, "--", "sh", "-c", f"{AWAITS_READER}; echo ran; kill $PPID", **how)
    equal(done.stdout, "ran\n", "the output")
    return ADVICE in done.stderr


def expect_warning(c, tube, *flags, **how):
    """On a loaded host, `work` can give up on the nodes."""
    until(f"a warning for {tube} {flags}", 60, lambda: warns(c, tube, *flags, **how))


def it_warns_of_max_attempts(options):
    with Cluster(options, "warning", nodes=1, tls=True) as c:
        keep(c, "mail*", "max-attempts=3", "dead-letter=failed")
        keep(c, "mail-off", "max-attempts=none")
        keep(c, "mail-twice", "max-attempts=2")
        keep(c, "mail-polls", "count-releases=no")
        keep(c, "shop/orders", "max-attempts=3")
        for target in c.via_proxy, c.via_nodes:
            expect_warning(c, "mail", target, c.via_proxy)
            expect_warning(c, "orders", "--namespace=shop", target, c.via_proxy, prefix="shop/")
        for tube, *flags in ["mail", "--tries=3"], ["mail-off"], ["mail-twice"], ["mail-polls"], ["orders"]:
            check(not warns(c, tube, c.via_proxy, *flags), f"a warning for {tube} {flags}")
        check(not warns(c, "mail", c.via_proxy, "--namespace=shop", prefix="shop/"), "a warning in a namespace")
        c.tool("cluster", "bundle", "--dir", c.tls.ca, "team", "team", "--namespace", "shop")
        team = c.tls.bundle("team")
        expect_warning(c, "orders", c.via_nodes, c.via_proxy, prefix="shop/", identity=team)
        check(not warns(c, "orders", c.via_proxy, identity=team), "a warning for a tube outside the team's namespace")
        check(not warns(c, "mail", c.via_proxy, identity="none"), "a warning without a certificate")


def a_silent_node_does_not_stop_it(options):
    with Cluster(options, "silent") as c:
        keep(c, "mail", "max-attempts=3")
        c.signal(c.followers()[0], signal.SIGSTOP)
        expect_warning(c, "mail", c.via_proxy)


def the_read_leaves_no_trace(options):
    with Cluster(options, "trace", nodes=1) as c, c.client() as client:
        def run(*flags, files=1024):
            client.put(b"x")
            return subprocess.run(["prlimit", f"--nofile={files}", options.bin / "coolbeans", "work", "default",
                                   c.via_proxy, *flags, "--", "sh", "-c", "env | cut -d= -f1; kill $PPID"],
                                  capture_output=True, timeout=PATIENCE_S, check=True).stdout

        without_read = run("--tries=3", files=FEW_FILES)
        equal(run(), without_read, "the command's variables")
        equal(run(c.via_nodes), without_read, "the command's variables after the worker itself has used gRPC")
        equal(run(files=FEW_FILES), without_read, "the output with too few descriptors for gRPC")


if __name__ == "__main__":
    testing.main([it_warns_of_max_attempts, a_silent_node_does_not_stop_it, the_read_leaves_no_trace])
