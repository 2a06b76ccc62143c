#!/usr/bin/env python3
"""The maintenance lease keeps stops and removals apart; stop-safely and `member add` refuse what would go wrong."""

import contextlib
import subprocess

from cbtest import slow_disks, testing
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.testing import check, equal, until

# Announces itself, and runs until the test closes its input.
COMMAND = ["--", "sh", "-c", "echo running; cat"]


def wait_healthy(c, survives=1):
    until("a healthy cluster", PATIENCE_S, lambda: c.report()["survives"] >= survives)


def stopping(c, name, *flags):
    return c.tool.running("stop-safely", name, c.via_nodes, *flags, *COMMAND, stdin=subprocess.PIPE)


def wait_for_text(stream, text):
    check(any(text in line for line in stream), f"the command ended without printing {text!r}")


def finish(tool, code, text):
    output = "".join(tool.communicate(timeout=PATIENCE_S))
    check(tool.returncode == code and text in output, f"exit {tool.returncode}: {output}")


def the_lease_excludes_other_commands(options):
    with Cluster(options, "lease", proxies=0) as c:
        wait_healthy(c)
        first, second = c.followers()
        with stopping(c, first) as tool:
            wait_for_text(tool.stdout, "running")
            held = f"maintenance lease to stop or remove {first}"
            for words in (["stop-safely", second, "--force", *COMMAND], ["stop-safely", first, *COMMAND],
                          ["remove", second, "--force"]):
                c.tool.using(c.via_nodes, "--timeout", "1s").refuses(held, *words)
            leader = c.leader()
            c.kill(leader)
            c.start(leader)
            wait_healthy(c)
            check(held in c.tool.text("can-stop", second, c.via_nodes, code=1), "the lease was lost in a failover")
            c.stop(first)
            finish(tool, 0, f"{first} is stopped")
        status = c.status(c.leader())
        check(first in status["unhealthy"], "the lease was released before the leader missed the member")
        check("maintenance_member" not in status["counters"], "the lease was not released")


def only_one_of_several_hooks_passes(options):
    with Cluster(options, "prepare", proxies=0) as c:
        wait_healthy(c)
        tool, names = c.tool.using(c.via_nodes, "--timeout", "5s"), [c.leader(), *c.followers()]
        tool.refuses("stops nothing", "stop-safely", "n1", "--prepare", *COMMAND, code=2)
        tool.refuses("--lease", "stop-safely", "n1", "--prepare", "--lease", "3.5s", code=2)
        with contextlib.ExitStack() as stack:
            hooks = {name: stack.enter_context(tool.running("stop-safely", name, "--prepare", "--lease", "5m"))
                     for name in names}
            passed = [name for name, hook in hooks.items() if hook.wait(PATIENCE_S) == 0]
        equal(len(passed), 1, f"hooks that passed, of {passed}")
        check(all(map(c.is_alive, names)), "a member was stopped")
        check(c.leader() != passed[0], "the member that is to stop still leads")


def a_restart_waits_for_the_new_process(options):
    """The command returns at once here, as `reboot` does."""
    with Cluster(options, "restart", proxies=0) as c:
        wait_healthy(c)
        name = c.followers()[0]
        with c.tool.running("stop-safely", name, "--restart", c.via_nodes, "--", "true") as tool:
            wait_for_text(tool.stderr, "has not restarted")
            c.stop(name)
            c.start(name)
            finish(tool, 0, "is back and healthy")


def an_invalid_configuration_stops_nothing(options):
    with Cluster(options, "config", proxies=0, tls=True) as c:
        wait_healthy(c)
        with c.tls.config("n2", "node").open("a") as conf:
            conf.write("max-jbos = 5\n")
        tool = c.tool.using(c.via_nodes)
        done = tool.refuses("unknown key 'max-jbos'", "stop-safely", "n2", "--restart", "--force", *COMMAND)
        equal(done.stdout, "", "the output of a command that must not run")
        tool.refuses("false failed", "stop-safely", "n2", "--skip-config-check", "--", "false")


def add_gives_up_without_progress(options):
    """The new node receives no entry, because its Raft log hangs."""
    with Cluster(options, "add", proxies=0) as c:
        known, tool = c.followers()[0], c.tool.using(c.via_nodes)
        c.add_node("n4")
        slow_disks.make_slowable(c, "n4")
        c.start_node("n4", "--join", c.grpc[known], "--listen", c.grpc["n4"])
        c.wait_for_line("n4", "join.found")
        slow_disks.slow(c, "n4", log=slow_disks.HUNG)
        tool.refuses("has made no progress", "add", c.members("n4"), "--timeout", "2s", code=4)
        slow_disks.slow(c, "n4")
        tool("add", c.members("n4"))


if __name__ == "__main__":
    testing.main([the_lease_excludes_other_commands, only_one_of_several_hooks_passes,
                  a_restart_waits_for_the_new_process, an_invalid_configuration_stops_nothing,
                  add_gives_up_without_progress])
