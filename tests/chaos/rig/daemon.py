"""Supervises a node or proxy of the rig's cluster, as systemd would."""

import signal
import subprocess
import time

RESTART_NS = 300_000_000  # as RestartSec= of a unit would be
START_NS = 2_000_000_000


class Daemon:
    """`wanted` is whether it should run: one that has ended while it should is started again, as systemd would."""

    def __init__(self, cluster, name):
        self.cluster, self.name = cluster, name
        self.log = cluster.dir / f"{name}.log"
        self.process = None
        self.wanted = False
        self.may_die = 0         # faults under way that are a reason to end,
        self.may_not_start = 0   # or to end right after the start
        self.started_ns = self.again_ns = 0
        self.ends = []           # (when, status) of ends that nobody asked for
        self.starts = 0

    def start(self):
        if self.is_alive():
            return
        self.wanted, self.again_ns = True, 0
        self.starts += 1
        self.started_ns = time.monotonic_ns()
        with self.log.open("ab") as log:
            log.write(f"--- start {self.starts} at {time.monotonic():.3f}\n".encode())
        self.cluster.start(self.name)
        self.process = self.cluster.process[self.name]

    def start_at(self, when_ns):
        """By a later watch()."""
        if not self.is_alive():
            self.wanted, self.again_ns = True, when_ns

    def is_alive(self):
        return self.cluster.is_alive(self.name)

    def kill(self):
        """SIGKILL; waits until the kernel has let go of it. The moment before."""
        self.wanted = False
        before = time.monotonic_ns()
        if self.is_alive():
            self.cluster.kill(self.name)
        return before

    def terminate(self, seconds=30):
        """SIGTERM, and waits; its exit status."""
        self.wanted = False
        if self.is_alive():
            self.resume()
            self.process.terminate()
            try:
                self.process.wait(seconds)
            except subprocess.TimeoutExpired:
                self.kill()
                return "SIGTERM had no effect"
        return self.process.returncode if self.process else 0

    def pause(self):
        self.cluster.signal(self.name, signal.SIGSTOP)

    def resume(self):
        self.cluster.signal(self.name, signal.SIGCONT)

    def watch(self):
        """Starts it again, soon, when it has ended by itself, and notes that."""
        now = time.monotonic_ns()
        if self.again_ns and now >= self.again_ns:
            self.again_ns = 0
            if self.wanted:
                self.start()
        elif self.wanted and not self.again_ns and self.process.poll() is not None:
            at_start = now - self.started_ns < START_NS
            self.ends.append({"name": self.name, "at_ns": now, "status": self.process.returncode,
                              "excused": self.may_die > 0 or (self.may_not_start > 0 and at_start),
                              "said": self.last_words()})
            self.again_ns = now + RESTART_NS

    def last_words(self):
        with self.log.open("rb") as log:
            log.seek(max(0, self.log.stat().st_size - 4000))
            lines = log.read().decode(errors="replace").splitlines()
        told = [line for line in lines if "BUG:" in line or "fatal:" in line or "cannot" in line] or lines
        return told[-1] if told else ""
