"""System calls of a node fail with EIO from the nth on (strace). A node must end at once and say why; it is started
again, as systemd would."""

from rig.faults.base import Base
from rig.faults.tracer import Tracer


class Fault(Base):
    NAME = "io-error"
    WEIGHT = 1
    LOW, HIGH = 1.0, 4.0

    def draw(self, rng):
        self.call = rng.choice(("fdatasync", "pwrite64", "io_submit", "pwritev2"))
        self.when = rng.choice((1, 2, 10))

    def details(self):
        return f"{self.call} from call {self.when} on"

    def harm(self, rig):
        self.node = rig.nodes[self.target]
        self.node.may_die += 1
        self.tracer = Tracer(rig, self.target, [self.call], f"error=EIO:when={self.when}+")

    def mend(self, rig):
        self.tracer.end()
        rig.watch()
        self.node.may_die -= 1
