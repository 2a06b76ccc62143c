"""Three hosts as directories, set up by 'coolbeans cluster new' and 'coolbeans install --root', with their daemons on loopback."""

import json
import glob
import os
import pathlib
import signal
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))

from lib.cluster import free_port, is_free
from lib.nodes import Nodes
from lib.testing import check, until

SOON_S = 30


def days_ago(days):
    """Returns the command prefix that sets the clock back."""
    return ["env", "LD_PRELOAD=" + glob.glob("/usr/lib/*/faketime/libfaketime.so.1")[0], f"FAKETIME=-{days}d"]


class Hosts(Nodes):
    """The proxy p1 is on the host of n1, and so on."""

    def __init__(self, options, name, days=100, proxies=1, age_days=0):
        super().__init__(options, name, proxies=proxies)
        self.tool, self.ca, self.taken = options.bin / "coolbeans", self.dir / "shop", set(self.ports)
        self.grpc = {name: self.free_address() for name in self.names}
        self.run("cluster", "new", "shop", *(f"{n}={a}" for n, a in self.grpc.items()), "--days", days,
                 prefix=days_ago(age_days) if age_days else ())

    def free_address(self):
        while True:
            port = free_port()
            ports = {port, port + 1, port + 2}
            if is_free(port + 2) and not ports & self.taken:
                self.taken |= ports
                return f"127.0.0.1:{port}"

    def port(self, name):
        return int(self.grpc[name].rpartition(":")[2])

    def run(self, *words, identity=None, codes=(0,), prefix=()):
        """All that the tool says. It is the operator 'admin'; with identity="", whoever is installed in the home."""
        env = dict(os.environ, HOME=self.dir, XDG_CONFIG_HOME="", XDG_STATE_HOME=self.dir,
                   COOLBEANS_IDENTITY=self.bundle("admin") if identity is None else identity)
        done = subprocess.run([*prefix, self.tool, *map(str, words)], env=env, cwd=self.dir, capture_output=True, text=True,
                              timeout=120, check=False)
        check(done.returncode in codes, f"{done}")
        return done.stdout if "--json" in words else done.stdout + done.stderr

    def bundle(self, name):
        return self.ca / f"{name}.bundle"

    def etc(self, host):
        return self.dir / host / "etc/coolbeans"

    def data(self, host):
        return self.dir / host / "var/lib/coolbeans/node"

    def identity(self, host, role):
        return self.etc(host) / "tls" / role / "identity.pem"

    def install(self, host, *words, bundle=None, codes=(0,)):
        self.data(host).parent.mkdir(parents=True, exist_ok=True)
        return self.run("install", "--root", self.dir / host, bundle or self.bundle(host), *words, codes=codes)

    def start(self, name):
        if not self.etc(name).exists():
            self.install(name)
        self.spawn(name, "coolbeans-node", "--config", self.etc(name) / "node.conf", "--data-dir", self.data(name))

    def start_proxy(self, i):
        self.spawn(f"p{i + 1}", "coolbeans-proxy", "--config", self.etc(f"n{i + 1}") / "proxy.conf", "--name", f"p{i + 1}",
                   "-p", self.ports[i])

    def lines(self, name, *parts):
        return [line for line in (self.dir / f"{name}.log").read_text().splitlines() if all(part in line for part in parts)]

    def wait_for_line(self, name, *parts):
        until(f"{name} logs {parts}", SOON_S, lambda: self.lines(name, *parts))

    def reload(self, host):
        for name in {host, host.replace("n", "p")} & set(self.process):
            before = len(self.lines(name, "tls.reloaded"))
            self.process[name].send_signal(signal.SIGHUP)
            until(f"{name} has reloaded", SOON_S, lambda: len(self.lines(name, "tls.reloaded")) > before)

    def whole(self, identity=None):
        """The status, once every member answers and the cluster survives the loss of one."""
        def look():
            status = json.loads(self.run("status", "--json", "--nodes", self.grpc["n1"], identity=identity, codes=(0, 1, 3)))
            return status["survives"] >= 1 and all(m["role"] != "down" for m in status["members"]) and status

        return until("a whole cluster", SOON_S, look, every=0.1)

    def serves(self):
        with self.client() as client:
            body = os.urandom(60000)
            client.use("probe")
            job = client.put(body)
            check(client.reserve_job(job) == (job, body), "a job came back changed")
            client.delete(job)
