"""SIGTERM of a node and its start: what an operator does to install a new version."""

from cbtest.testing import check
from rig.faults.base import Base


class Fault(Base):
    NAME = "restart"
    LOW, HIGH = 0.05, 1.0

    def harm(self, rig):
        daemon = rig.daemon(self.target)
        is_down = not daemon.wanted or daemon.again_ns != 0  # by another fault, whose exit status it still has
        status = daemon.terminate()
        check(is_down or status == 0, f"{self.target} ended with {status} after SIGTERM: {daemon.last_words()}")

    def mend(self, rig):
        rig.daemon(self.target).start()
