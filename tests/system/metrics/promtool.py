"""Runs Prometheus's checker."""

import subprocess

from cbtest.testing import equal


def promtool(*words, text=None):
    run = subprocess.run(["promtool", *words], input=text, capture_output=True, text=True, check=False)
    equal(run.returncode, 0, f"promtool {words}: {run.stdout}{run.stderr}")
