"""DNS for the daemons. The rig's own commands use /etc/hosts, so they find the members during an outage."""

import functools

from cbtest.dns_stub import DnsStub
from rig.shell import run

DOMAIN = "chaos.test"


@functools.cache
def stub():
    """A stub keeps its port until the process exits, so all experiments share one."""
    return DnsStub("0.0.0.0")


class Names:
    def __init__(self, rig):
        self.records = {f"{name}.{DOMAIN}": address for name, address in rig.net.hosts.items()}
        self.failures = []
        hosts = rig.dir / "hosts"
        hosts.write_text("".join(f"{address} {name}\n" for name, address in self.records.items()))
        run("mount", "--bind", hosts, "/etc/hosts")
        rig.cluster.cleanup.callback(run, "umount", "/etc/hosts")
        self._update()

    def fail(self, mode):
        self.failures.append(mode)
        self._update()

    def recover(self, mode):
        self.failures.remove(mode)
        self._update()

    def _update(self):
        stub().silent = "silent" in self.failures
        stub().records = {} if "nxdomain" in self.failures else self.records
