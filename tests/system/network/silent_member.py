#!/usr/bin/env python3
"""A frozen member hardly delays the tool, wherever it is in --nodes, also after its removal."""

import signal
import time

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import check, say, until

SHOW_MISSING = "show 999999"


def took(tool, command, *flags):
    began = time.monotonic()
    tool(*command.split(), *flags, code=1 if command == SHOW_MISSING else 0)
    return time.monotonic() - began


def commands_do_not_wait_for_a_frozen_member(options):
    with Cluster(options, "silent", tls=True) as c:
        c.tool("policy", "set", "default", "keep=1h", c.via_nodes)
        with c.client() as client:
            job = client.put(b"order")
        frozen, (second, third) = c.leader(), c.followers()
        commands = ("put default x", "tubes", f"show {job}", SHOW_MISSING, "policy list", "policy set mail keep=1h")
        before = {command: min(took(c.tool.using(c.via_nodes), command) for _ in range(2)) for command in commands}
        c.signal(frozen, signal.SIGSTOP)
        until("another leader", 60, lambda: any(c.status(name).get("serving") for name in (second, third)))

        def check_all_are_quick():
            for order in (frozen, second, third), (second, frozen, third), (third, frozen, second):
                tool = c.tool.using("--nodes", c.addresses(*order))
                for command in commands:
                    # A loaded host delays single runs, but a wait for that member would delay each by over a second.
                    def is_quick():
                        seconds = took(tool, command)
                        say(f"{','.join(order)}: {command}: {seconds:.2f} s; before: {before[command]:.2f} s")
                        return seconds < before[command] + 0.9
                    until(f"a quick '{command}'", 60, is_quick)

        check_all_are_quick()
        waited = took(c.tool.using(c.via_nodes), SHOW_MISSING, "--timeout", "3s")
        check(waited >= 3, f"--timeout gave the member's history only {waited:.2f} s")
        c.tool("member", "remove", frozen, "--force", "--nodes", c.addresses(second, third))
        check_all_are_quick()
        c.kill(frozen)


if __name__ == "__main__":
    testing.main([commands_do_not_wait_for_a_frozen_member])
