"""Checks that the status names a problem whenever the cluster has refused or held back puts for 5 s.

A thread samples every node's /status. The history then shows between which samples puts were blocked."""

import bisect
import collections
import concurrent.futures
import http.client
import itertools
import json
import threading
import time

from rig.cluster import HTTP

NS = 1_000_000_000
LIMIT_S = 5
SAMPLE_S = 0.25
REFUSAL_NS = NS        # how long a refusal counts, because a refused producer pauses
RECONNECT_NS = 2 * NS  # how long a proxy may need after its fault

Sample = collections.namedtuple("Sample", "at problem")


class Monitor:
    def __init__(self, rig):
        self.rig, self.samples, self.over = rig, [], threading.Event()

    def __enter__(self):
        self.sampling = concurrent.futures.ThreadPoolExecutor(1).submit(self._sample)
        return self

    def __exit__(self, *_):
        self.over.set()
        self.sampling.result()

    def _status(self, name):
        connection = http.client.HTTPConnection(self.rig.net.hosts[name], HTTP, timeout=0.5)
        try:
            connection.request("GET", "/status")
            reply = connection.getresponse()
            return json.load(reply) if reply.status == 200 else None
        except (OSError, http.client.HTTPException):
            return None
        finally:
            connection.close()

    def _sample(self):
        with (self.rig.dir / "status.log").open("w") as log:
            while not self.over.wait(SAMPLE_S):
                leaders = [s for s in map(self._status, self.rig.nodes) if s and s["serving"]]
                problem = max(leaders, key=lambda s: s["term"])["problem"] if leaders else "no leader serves"
                self.samples.append(Sample(time.monotonic_ns(), problem))
                print(self.samples[-1].at, problem or "ok", file=log, flush=True)


def proxies(history):
    """Maps each connection to the host of its proxy."""
    with history.open(encoding="ascii") as lines:
        notes = (line.split() for line in lines if line.startswith(("# conn ", "# library ")))
        return {conn: address.split(":")[0] for _, _, conn, address in notes}


def blocked_samples(times, puts, excused):
    """The indexes of the samples at which a put waited or was refused, with none accepted since the previous one."""
    blocked, cleared = set(), set()

    def between(begin, end):
        return range(bisect.bisect_left(times, begin), bisect.bisect_left(times, end))

    for put in puts:
        waited = set(between(put.asked, put.answered + (REFUSAL_NS if put.result == "no-room" else 0)))
        for begin, end in excused.get(put.conn, ()) if waited else ():
            waited.difference_update(between(begin, end + RECONNECT_NS))
        blocked |= waited
        if put.result == "ok":
            cleared.add(bisect.bisect_left(times, put.answered))
    return blocked - cleared


def long_spans(times, indexes):
    """(begin, end) of each run of consecutive indexes that lasts LIMIT_S or more."""
    runs = (list(run) for inside, run in itertools.groupby(range(len(times)), indexes.__contains__) if inside)
    return [(times[run[0]], times[run[-1]]) for run in runs if times[run[-1]] - times[run[0]] >= LIMIT_S * NS]


def judge(samples, puts, excused):
    """Returns (problems, number of outages).

    `excused` maps a connection to the (begin, end) of its own proxy's faults, which the nodes cannot know of."""
    times = [s.at for s in samples]
    blocked = blocked_samples(times, puts, excused)
    problems = [f"the status named no problem while puts were refused or held back for {(end - begin) / NS:.1f} s "
                f"from {begin} (see status.log)"
                for begin, end in long_spans(times, {i for i in blocked if not samples[i].problem})]
    return problems, len(long_spans(times, blocked))
