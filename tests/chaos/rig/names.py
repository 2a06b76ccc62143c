"""DNS for the daemons: a stub on the clients' host, and a resolv.conf that only the daemons see."""

from cbtest.dns_stub import DnsStub

DOMAIN = "chaos.test"


class Names:
    def __init__(self, rig):
        server = rig.net.hosts["client"]
        self.records = {f"{name}.{DOMAIN}": address for name, address in rig.net.hosts.items()}
        self.failures = []
        self.config = rig.dir / "resolv.conf"
        self.config.write_text(f"nameserver {server}\n")
        # The rig's own commands must find the members during an outage.
        self.hosts = rig.dir / "hosts"
        self.hosts.write_text("".join(f"{address} {name}\n" for name, address in self.records.items()))
        self.stub = rig.net.call("client", DnsStub, server)
        self._update()

    def prefix(self, host):
        """Runs a command with that host's resolver files, in a private mount namespace."""
        files = [self.config, self.hosts] if host == "client" else [self.config]
        script = "".join(f'mount --bind "$0/{file.name}" /etc/{file.name} && ' for file in files) + 'exec "$@"'
        return ["unshare", "--mount", "--propagation", "slave", "sh", "-c", script, str(self.config.parent)]

    def fail(self, mode):
        self.failures.append(mode)
        self._update()

    def recover(self, mode):
        self.failures.remove(mode)
        self._update()

    def _update(self):
        self.stub.silent = "silent" in self.failures
        self.stub.records = {} if "nxdomain" in self.failures else self.records
