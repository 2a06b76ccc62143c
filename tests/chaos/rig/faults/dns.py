"""The DNS server is silent or knows no names. With this fault, members are addressed by name."""

from rig.faults.base import Base


class Fault(Base):
    NAME = "dns"
    WEIGHT = 3
    LOW, HIGH = 4.0, 20.0
    HITS_ALL = SPANS = NAMES = True

    def draw(self, rng):
        self.mode = rng.choice(("silent", "nxdomain"))

    def details(self):
        return self.mode

    def harm(self, rig):
        rig.names.fail(self.mode)

    def mend(self, rig):
        rig.names.recover(self.mode)
