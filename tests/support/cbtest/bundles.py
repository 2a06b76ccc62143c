"""A CA and one directory for each host, made by `coolbeans cluster new` and `coolbeans install --root`."""

import signal

import grpc

from cbtest.clocks import fake_clock
from cbtest.testing import Failure, until

SOON_S = 30


def days_ago(days):
    """Returns the command prefix that sets the clock back."""
    return ["env", *(f"{name}={value}" for name, value in fake_clock(f"-{days}d").items())]


class Bundles:
    """A host has the name of its node. The proxy p1 is on the host n1, and so on."""

    def __init__(self, cluster, days=100, age_days=0):
        self.cluster, self.dir, self.ca = cluster, cluster.dir, cluster.dir / "shop"
        cluster.tool("cluster", "new", "shop", *cluster.members().split(","), "--days", days,
                     prefix=days_ago(age_days) if age_days else ())

    def bundle(self, name):
        return self.ca / f"{name}.bundle"

    def etc(self, host):
        return self.dir / host / "etc/coolbeans"

    def data(self, host):
        return self.dir / host / "var/lib/coolbeans/node"

    def identity(self, host, role):
        return self.etc(host) / "tls" / role / "identity.pem"

    def credentials(self, name="admin"):
        """Returns the gRPC credentials of a bundle."""
        pem = self.bundle(name).read_bytes()
        return grpc.ssl_channel_credentials((self.ca / "ca.crt").read_bytes(), pem, pem)

    def install(self, host, *words, bundle=None, code=0):
        """Returns the tool's output."""
        self.data(host).parent.mkdir(parents=True, exist_ok=True)
        bundle = bundle or self.bundle(host)
        return self.cluster.tool("install", "--root", self.dir / host, bundle, *words, code=code).output

    def config(self, host, role):
        """Returns the path of a daemon's configuration. Installs the host's bundle first if necessary."""
        if not self.etc(host).exists():
            self.install(host)
        return self.etc(host) / f"{role}.conf"

    def reload(self, host):
        c = self.cluster
        for name in {host, host.replace("n", "p")} & set(c.process):
            before = len(c.lines(name, "tls.reloaded"))
            c.signal(name, signal.SIGHUP)
            until(f"{name} has reloaded", SOON_S, lambda: len(c.lines(name, "tls.reloaded")) > before)

    def whole(self, identity=None):
        """Returns the status once every member answers and the cluster survives the loss of one."""
        seen = []

        def look():
            seen[:] = [status := self.cluster.report("--nodes", self.cluster.grpc["n1"], identity=identity)]
            return status["survives"] >= 1 and all(m["role"] != "down" for m in status["members"]) and status

        try:
            return until("a whole cluster", SOON_S, look, every=0.1)
        except Failure as failure:
            raise Failure(f"{failure}; the last status: {seen}") from failure


class FleetBundles(Bundles):
    """All proxies use the certificate of the first host."""

    def config(self, host, role):
        return super().config("n1" if role == "proxy" else host, role)
