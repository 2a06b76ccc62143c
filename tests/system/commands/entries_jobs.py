"""Entries for the commands that change jobs."""

import contextlib
import http.client
import json
import signal
import urllib.request

from cbtest.cluster import DIRECT
from cbtest.testing import check, until
from entry import KILLED, Entry, Result, WithJobs, expect, take_all


class Put(Entry):
    """Every run puts its own job; that of a killed run exists once or not at all."""

    command = "put"

    def arguments(self, nth):
        return [self.name, f"run {nth}", self.c.via_proxy]

    def verify(self, results):
        found = take_all(self.c, self.name)
        for nth, result in enumerate(results):
            count = found["ready"].count(f"run {nth}".encode())
            check(count == 1 or (count == 0 and result.code == KILLED), f"run {nth} has put {count} jobs")


class PutLines(Entry):
    """Every run puts its own lines once and in order. A killed run has put at least those whose ids it printed."""

    command, count = "put", 3000

    def arguments(self, nth):
        return [self.name, "--lines", "--timeout=30s", self.c.via_proxy]

    def lines(self, nth):
        return [f"run {nth} line {i}".encode() for i in range(self.count)]

    def feed(self, nth):
        return b"\n".join(self.lines(nth))

    def verify(self, results):
        found = take_all(self.c, self.name)["ready"]
        for nth, result in enumerate(results):
            own, printed = [body for body in found if body.startswith(b"run %d " % nth)], result.output.split("\n")
            least = sum(map(str.isdigit, printed))
            check(own == self.lines(nth)[:len(own)], f"run {nth} has lost, repeated or reordered a line")
            check(len(own) == least == self.count or (result.code == KILLED and len(own) >= least),
                  f"run {nth} has put {len(own)} jobs and printed {least} ids")


class Work(WithJobs):
    """It runs until it is stopped. A job runs twice only if `work` was killed."""

    command, each = "work", 20

    def arguments(self, nth):
        return [self.name, "--proxy", self.c.listen, "--", "sh", "-c", 'echo "$(cat)" >>"$0"', self.c.dir / self.name]

    def drive(self, process):
        def is_done():
            stats = client.stats_tube(self.name)
            return stats["current-waiting"] > 0 and stats["current-jobs-ready"] + stats["current-jobs-reserved"] == 0

        with self.c.client() as client:
            until("an idle worker", 60, lambda: process.poll() is not None or is_done())
        process.terminate()
        result = super().drive(process)
        return result._replace(code=0) if result.code == -signal.SIGTERM else result  # it had not started yet

    def verify(self, results):
        runs = (self.c.dir / self.name).read_bytes().split()
        check(set(runs) == set(self.ready), "a job has not run")
        check(len(runs) <= self.each + sum(result.code == KILLED for result in results), "a job has run twice")
        expect(self.c, self.name, buried=self.buried, delayed=self.delayed)


class Delete(WithJobs):
    command, repeated, each = "delete", (0, 1), 10

    def arguments(self, nth):
        return [*self.jobs["ready"].values(), *self.jobs["delayed"].values(), self.c.via_proxy]

    def verify(self, results):
        expect(self.c, self.name, buried=self.buried)


class Bury(WithJobs):
    command, repeated, each = "bury", (0, 1), 20

    def arguments(self, nth):
        return [*self.jobs["ready"].values(), self.c.via_proxy]

    def verify(self, results):
        expect(self.c, self.name, buried=self.ready + self.buried, delayed=self.delayed)


class Kick(WithJobs):
    """A second plain kick would take the delayed jobs."""

    command = "kick"

    def arguments(self, nth):
        return [self.name, self.c.via_proxy]

    def verify(self, results):
        expect(self.c, self.name, ready=self.ready + self.buried, delayed=self.delayed)


class KickSelected(WithJobs):
    """`bury` with a selection has the same code."""

    command = "kick"

    def arguments(self, nth):
        return [self.name, "--grep=buried-1", "--grep=t", "--failed", "--newer-than=1h", self.c.via_proxy]

    def verify(self, results):
        kicked = [body for body in self.buried if b"buried-1" in body]
        left = [body for body in self.buried if body not in kicked]
        expect(self.c, self.name, self.ready + kicked, left, self.delayed)


class Move(WithJobs):
    command, each = "move", 600

    def arguments(self, nth):
        return [self.name, "--to", f"{self.name}-new", self.c.via_nodes]

    def verify(self, results):
        expect(self.c, self.name, buried=self.buried)
        expect(self.c, f"{self.name}-new", ready=self.ready, delayed=self.delayed)


class MoveIds(WithJobs):
    command, each = "move", 10

    def arguments(self, nth):
        return [*self.jobs["ready"].values(), "--delay=1d", self.c.via_proxy]

    def verify(self, results):
        expect(self.c, self.name, buried=self.buried, delayed=self.ready + self.delayed)


class DeleteByForce(Entry):
    """`bury --force` and `kick --force` have the same code."""

    command, repeated = "delete", (0, 1)

    def __init__(self, c, way):
        super().__init__(c, way)
        self.worker = self.c.client()
        self.worker.use(self.name)
        self.held = [self.worker.put(b"held", ttr=600) for _ in range(10)]
        for job in self.held:
            self.worker.reserve_job(job)

    def arguments(self, nth):
        return ["--force", *self.held, self.c.via_proxy]

    def verify(self, results):
        self.worker.close()
        expect(self.c, self.name)


class Pause(WithJobs):
    command, each = "pause", 5

    def arguments(self, nth):
        return [self.name, "1h", self.c.via_proxy]

    def verify(self, results):
        with self.c.client() as client:
            check(3000 < client.stats_tube(self.name)["pause-time-left"] <= 3600, "the tube is not paused for an hour")
        expect(self.c, self.name, self.ready, self.buried, self.delayed)


class PauseUnknown(Pause):
    def arguments(self, nth):
        return [f"{self.name}-unknown", "1h", self.c.via_proxy]

    def verify(self, results):
        with self.c.client() as client:
            check(client.stats_tube(f"{self.name}-unknown")["pause-time-left"] > 3000, "the tube is not paused")
        expect(self.c, self.name, self.ready, self.buried, self.delayed)


class PauseGroup(Pause):
    def __init__(self, c, way):
        super().__init__(c, way)
        c.tool("policy", "set", self.name, "group=json:tenant", c.via_nodes)

    def arguments(self, nth):
        return [self.name, "1h", "--group=acme", self.c.via_nodes]

    def verify(self, results):
        [group] = self.c.tool.json("policy", "show", self.name, self.c.via_nodes)["groups"]["closed"]
        check(3_000_000 < group["closed"]["left_ms"] <= 3_600_000, "the group is not paused for an hour")
        expect(self.c, self.name, self.ready, self.buried, self.delayed)


class PausePattern(Pause):
    def arguments(self, nth):
        return [f"{self.name}*", "1h", "--wait", self.c.via_nodes]

    def verify(self, results):
        pauses = self.c.tool.json("pauses", self.c.via_nodes)["pauses"]
        [left_ms] = [p["left_ms"] for p in pauses if p["pattern"] == f"{self.name}*"]
        check(3_000_000 < left_ms <= 3_600_000, "the pattern is not paused for an hour")
        self.c.tool("pause", f"{self.name}*", "0", self.c.via_nodes)
        expect(self.c, self.name, self.ready, self.buried, self.delayed)


class Clear(WithJobs):
    command, each = "clear", 600

    def arguments(self, nth):
        return [self.name, "--state", "buried", "--yes", self.c.via_proxy]

    def verify(self, results):
        expect(self.c, self.name, ready=self.ready, delayed=self.delayed)


class Dashboard(Kick):
    """Starts the server, kicks all buried jobs, and stops the server."""

    command = "dashboard"

    def arguments(self, nth):
        return [self.c.via_proxy]

    def action(self, _url):
        return f"kick-buried?tube={self.name}"

    def drive(self, process):
        url, code = process.stdout.readline().strip(), 1
        with contextlib.suppress(OSError, ValueError, http.client.HTTPException):
            with DIRECT.open(urllib.request.Request(url + self.action(url), b""), timeout=60):
                code = 0
        process.terminate()
        result = super().drive(process)
        return result if result.code == KILLED else Result(code, result.output)


class DashboardRetry(Dashboard):
    """Bury and Delete have the same code."""

    def action(self, url):
        with DIRECT.open(f"{url}retry-count?tube={self.name}", timeout=60) as counted:
            return f"retry?list={json.load(counted)['list']}"


class Bench(Entry):
    """It must leave no job behind unless it is killed."""

    command = "bench"

    def arguments(self, nth):
        return ["cycle", "-n", 40, "-P", 2, "-C", 2, self.c.via_proxy]

    def verify(self, results):
        with self.c.client() as client:
            tubes = [tube for tube in client.list_tubes() if tube.startswith("coolbeans-bench-")]
        left = sum(len(bodies) for tube in tubes for bodies in take_all(self.c, tube).values())
        check(left == 0 or any(result.code == KILLED for result in results), f"{left} jobs are left in {tubes}")


ENTRIES = [Put, Work, Delete, Bury, Kick, KickSelected, Move, MoveIds, DeleteByForce, Pause, PauseUnknown, PauseGroup,
           PausePattern, PutLines, Clear, Dashboard, DashboardRetry, Bench]
