#!/usr/bin/env python3
"""The manual's example files are valid, and its table of host sizes agrees with the node."""
# runs: docs/reference/configuration.md
# runs: docs/operations/monitoring.md#write-your-own-queries #prometheus:2 #alert-on-a-hung-worker
# runs: docs/operations/monitoring.md#scale-your-workers
# runs: docs/operations/namespaces.md#add-the-listeners

import json
import pathlib
import re
import shutil
import subprocess
import tempfile

from cbtest import ROOT, manual, testing
from cbtest.cluster import Cluster
from cbtest.jobs import fill
from cbtest.testing import check, equal, say, until

UNITS = {"MiB": 2 ** 20, "GiB": 2 ** 30}
SAMPLE = 5000  # jobs


def scaling_test(reservable, jobs):
    """Returns a test for promtool, of a tube with 3 reserved and 500 ready jobs."""
    series = {'serving{': 1, 'tube_jobs{tube="emails",state="ready",': 500,
              'tube_jobs{tube="emails",state="reserved",': 3,
              'tube_reservable_jobs{tube="emails",': reservable}
    return {"interval": "1m",
            "input_series": [{"series": f'coolbeans_{s}instance="a"}}', "values": str(v)} for s, v in series.items()],
            "promql_expr_test": [{"expr": manual.block("docs/operations/monitoring.md#scale-your-workers").text,
                                  "eval_time": "1m",
                                  "exp_samples": [{"labels": "{}", "value": jobs}]}]}


def hung_worker_test():
    """Returns a test for promtool, in which a follower and the leader report a stalled tube."""
    stalled = 'coolbeans_tube_trouble{tube="emails",symptom="stalled",instance="%s"}'
    series = {'coolbeans_serving{instance="a"}': 1, 'coolbeans_serving{instance="b"}': 0, stalled % "a": 1,
              stalled % "b": 1}
    query = manual.block("docs/operations/monitoring.md#alert-on-a-hung-worker").text
    return {"interval": "1m", "input_series": [{"series": s, "values": str(v)} for s, v in series.items()],
            "promql_expr_test": [{"expr": query, "exp_samples": [{"labels": stalled % "a", "value": 1}]}]}


def example_files(options):
    testing.need("promtool")
    with tempfile.TemporaryDirectory(dir=options.work) as name:
        folder = pathlib.Path(name)
        query = manual.block("docs/operations/monitoring.md#write-your-own-queries").text
        (folder / "node.conf").write_text(manual.block("docs/reference/configuration.md#syntax").text)
        (folder / "proxy.conf").write_text(manual.block("docs/operations/namespaces.md#add-the-listeners").text)
        subprocess.run([options.bin / "coolbeans-proxy", "--check-config", "--config", folder / "proxy.conf"],
                       check=True)
        (folder / "prometheus.yml").write_text(manual.block("docs/operations/monitoring.md#prometheus", 2).text)
        shutil.copy(ROOT / "deploy/prometheus/coolbeans.rules.yml", folder)
        series = {'coolbeans_serving{instance="a"}': 1, 'coolbeans_tube_jobs{instance="a"}': 7,
                  'coolbeans_serving{instance="b"}': 0, 'coolbeans_tube_jobs{instance="b"}': 6}
        leaders = {"labels": 'coolbeans_tube_jobs{instance="a"}', "value": 7}
        (folder / "query.yml").write_text(json.dumps({"tests": [{
            "interval": "1m", "input_series": [{"series": s, "values": str(v)} for s, v in series.items()],
            "promql_expr_test": [{"expr": query, "exp_samples": [leaders]}]},
            scaling_test(500, 503), scaling_test(0, 3), scaling_test(20, 23), hung_worker_test()]}))
        for command in ([options.bin / "coolbeans-node", "--check-config", "--config", "node.conf"],
                        ["promtool", "check", "config", "prometheus.yml"], ["promtool", "test", "rules", "query.yml"]):
            subprocess.run(command, cwd=folder, check=True)


def host_sizes(options):
    """Extrapolates from a sample of jobs. A row is left out if this host has less memory than it names."""
    page = (ROOT / "docs/operations/sizing.md").read_text()
    rows = re.findall(r"^\| ([\d,]+) jobs \| [\d,]+ jobs \| (\d+) (\w+) \| (\d+) GiB \|$", page, re.M)
    equal(len(rows), 3, "rows of the table")
    for count, memory, unit, disk_gib in rows:
        count, limit = int(count.replace(",", "")), int(memory) * UNITS[unit]
        with Cluster(options, "sizes", "--memory-limit", limit, nodes=1, http=True) as c, c.client() as client:
            if c.samples("n1")["coolbeans_memory_limit_bytes"] < limit:
                continue
            fill(client, ["mail"], SAMPLE, bytes(1000))
            until("the jobs are stored", 60, lambda: c.counter("n1", "store_live_bytes") > SAMPLE * 1300)
            samples = c.samples("n1")
            budget = samples["coolbeans_memory_budget_bytes"]
            capacity = budget * SAMPLE / (budget - samples["coolbeans_memory_free_bytes"])
            needed_gib = 3 * count * c.counter("n1", "store_live_bytes") / SAMPLE / UNITS["GiB"] + 1
            say(f"{memory} {unit}: {capacity:.0f} jobs fit, and {count} need {needed_gib:.1f} GiB of disk space")
            check(count <= capacity < 1.25 * count and needed_gib <= int(disk_gib), "the row is wrong")


if __name__ == "__main__":
    testing.main([example_files, host_sizes, manual.check_all_run])
