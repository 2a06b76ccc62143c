"""SIGSTOP of a proxy. When it wakes up too late, what its clients held may be with others: it must close them before it
says anything (design D3)."""

import pathlib
import platform

from cbtest.testing import until
from rig.faults import pause
from rig.faults.base import ProxyFault

EPOLL_WAITS = {"x86_64": ("232", "281"), "aarch64": ("22",)}  # system call numbers


def is_stopped_in_poll(pid: int) -> bool:
    """Waits until the main thread has stopped. Returns whether it was waiting for events."""
    proc = pathlib.Path(f"/proc/{pid}")
    until("the stop of the proxy", 30, lambda: (proc / "stat").read_text().rpartition(")")[2].split()[0] == "T", every=0.001)
    return (proc / "syscall").read_text().split()[0] in EPOLL_WAITS[platform.machine()]


class Fault(ProxyFault, pause.Fault):
    NAME = "proxy-pause"
    WEIGHT = 2

    def harm(self, rig):
        def try_to_stop():
            pause.Fault.harm(self, rig)
            # A process that stops between its lease check and a write completes that write. fence.py allows no late
            # reply at all, so it needs a stop between two turns of the event loop.
            if not rig.has_fence or is_stopped_in_poll(self.process.pid):
                return True
            self.mend(rig)
            return False
        until("a stop between two turns", 30, try_to_stop, every=0.002)
