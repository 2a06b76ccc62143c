#!/usr/bin/env python3
"""Compares the figures that long tests print with the project's goals. The tests check only promised deadlines,
because these figures depend on the host. Run it on an idle one."""

import re
import subprocess
import sys

from cbtest import ROOT, testing
from cbtest.testing import check, say


def meets(options, script, **limits):
    name, *arguments = script.split()
    output = subprocess.run([sys.executable, ROOT / "tests/system" / name, *arguments, "--bin", options.bin],
                            stdout=subprocess.PIPE, text=True, check=True).stdout
    worst = {figure: max(map(float, re.findall(rf"figure {figure} (\S+)", output))) for figure in limits}
    for figure, limit in limits.items():
        say(f"{figure}: {worst[figure]:.1f}; the goal is at most {limit}")
    check(all(worst[figure] <= limit for figure, limit in limits.items()), "a goal was missed")


def backup(options):
    meets(options, "backup/under_load.py", backup_cost_percent=5)


def policies(options):
    meets(options, "policies/scale.py", wait_beside_policies_ms=100)


def schedules(options):
    meets(options, "schedules/scale.py", wait_beside_schedules_ms=100)


def slow_disks(options):
    meets(options, "resources/figures.py slow_leader slow_follower",
          wait_under_slow_leader_s=3, loss_by_slow_follower_percent=20)


def metrics(options):
    meets(options, "metrics/many_tubes.py", scrape_ms=100)


if __name__ == "__main__":
    testing.main([backup, policies, schedules, slow_disks, metrics])
