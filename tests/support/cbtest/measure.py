"""Measurements of running daemons."""

import collections
import datetime
import re
import time

from cbtest.background import Background

SAMPLE_S = 0.2
# With this flag a daemon logs each step that took long (src/common/sys/cb_trace.h).
TRACING = ("--log-level", "debug")
SLOW_STEP = re.compile(r"^trace\.slow time=(\S+) .*step=(\S+) us=(\d+)", re.M)


class Peaks(Background):
    """Records the most anonymous memory of each node during a `with` block."""

    def __init__(self, cluster):
        super().__init__()
        self.cluster, self.anon = cluster, {}

    def step(self):
        for name in self.cluster.names:
            self.anon[name] = max(self.anon.get(name, 0), self.cluster.memory(name)[0])
        time.sleep(SAMPLE_S)

    def most(self):
        return max(self.anon.values())


def slow_steps(cluster, since=0):
    """Returns {step: [(begin, end)]} by time.time(). The daemons must run with TRACING."""
    found = collections.defaultdict(list)
    for name in [*cluster.names, *cluster.proxies]:
        for when, step, us in SLOW_STEP.findall(cluster.log(name)):
            end = datetime.datetime.fromisoformat(when).timestamp()
            if end > since:
                found[f"proxy {step}" if name in cluster.proxies else step].append((end - int(us) / 1e6, end))
    return found
