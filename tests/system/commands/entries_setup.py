"""Entries for the commands that write certificates, configuration and local clusters."""

import re
import shutil
import subprocess

from cbtest import dev, serve
from cbtest.beanstalk import connect
from cbtest.testing import check, equal
from entry import Entry, Result, expect, fill

PEM = re.compile(r"-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", re.S)


def certificate(text):
    return PEM.search(text)[0]


def check_bundles(c, ca, *names):
    """Each bundle is complete, comes from the directory's CA, and is renewed with the others."""
    for name in names:
        text = (ca / f"{name}.bundle").read_text()
        check(text.endswith("[end]\n") and certificate((ca / "ca.crt").read_text()) in text, f"{name} is invalid")
        equal(len(re.findall(rf"(?m)^\w+ = {name}\b", (ca / "holders.conf").read_text())), 1, f"lines of {name}")
    c.tool("cluster", "renew", "--dir", ca, *names)  # fails if the CA's key and certificate do not match


class ClusterNew(Entry):
    command, repeated = "cluster new", (0, 1)

    def arguments(self, nth):
        return [self.name, "n1=a", "n2=b", "n3=c"]

    def verify(self, results):
        check_bundles(self.c, self.c.dir / self.name, "n1", "n2", "n3", "admin")


class ClusterBundle(Entry):
    """Two runs at once are for two hosts, so that a lost update of the list of holders shows."""

    command = "cluster bundle"

    def host(self, nth):
        return f"{self.name}-{nth if self.way == 'at once' else 0}"

    def arguments(self, nth):
        return ["--dir", self.c.tls.ca, "proxy", self.host(nth)]

    def verify(self, results):
        check_bundles(self.c, self.c.tls.ca, *{self.host(nth) for nth in range(len(results))})


class ClusterRenew(Entry):
    command = "cluster renew"

    def __init__(self, c, way):
        super().__init__(c, way)
        self.words = ["--dir", c.tls.ca]
        self.before = {name: c.tls.bundle(name).read_text() for name in (*c.names, "admin")}

    def verify(self, results):
        check(all(self.c.tls.bundle(name).read_text() != text for name, text in self.before.items()), "an old bundle")
        check_bundles(self.c, self.c.tls.ca, *self.before)


class ClusterRevoke(Entry):
    """Two runs at once are for two names, so that a lost update of the list shows."""

    command = "cluster revoke"

    def __init__(self, c, way):
        super().__init__(c, way)
        self.ca = c.dir / self.name
        c.tool("cluster", "new", self.name, "n1=a", "n2=b", "n3=c")

    def holder(self, nth):
        return f"n{nth + 1 if self.way == 'at once' else 1}"

    def arguments(self, nth):
        return ["--dir", self.ca, self.holder(nth)]

    def verify(self, results):
        names = {self.holder(nth) for nth in range(len(results))}
        equal(set(re.findall(r"(?m)^revoked = (.*)", (self.ca / "holders.conf").read_text())), names, "revoked names")
        listed = subprocess.run(["openssl", "crl", "-text", "-in", self.ca / "revoked.crl"], check=True,
                                capture_output=True, text=True).stdout
        equal(listed.count("Serial Number"), len(names), "entries of the list")
        check_bundles(self.c, self.ca, "n3", "admin")


class Install(Entry):
    """Installs a renewed bundle on the host of a running member, which must then restart with its data."""

    command = "install"

    def __init__(self, c, way):
        super().__init__(c, way)
        self.host = c.followers()[0]
        self.id = c.status(self.host)["id"]
        c.tool("cluster", "renew", "--dir", c.tls.ca, self.host)
        self.words = [c.tls.bundle(self.host), "--root", c.dir / self.host]

    def verify(self, results):
        c, bundle = self.c, self.c.tls.bundle(self.host).read_text()
        for role in ("node", "proxy", "operator"):
            check(certificate(c.tls.identity(self.host, role).read_text()) in bundle, f"old {role} certificate")
        subprocess.run([c.bin / "coolbeans-proxy", "--check-config", "--config", c.tls.config(self.host, "proxy")],
                       check=True, stdout=subprocess.DEVNULL)
        equal([path.name for path in c.tls.data(self.host).parent.iterdir()], ["node"], "data directories")
        c.stop(self.host)
        c.start(self.host)
        c.wait_caught_up(self.host)
        equal(c.status(self.host)["id"], self.id, "the member's id")


class Dev(Entry):
    """Starts a stopped local cluster that has jobs."""

    command, repeated, local = "dev", (0, 1), None

    def __init__(self, c, way):
        super().__init__(c, way)
        Dev.local = Dev.local or c.cleanup.enter_context(dev.dev_cluster(c.options, "local", nodes=1))
        with self.local.client() as client:
            self.jobs = fill(client, self.name, 5)
        dev.stop(self.local)
        self.words = ["--detach", "--dir", self.local.dir, "--listen", self.local.listen, "--nodes", 1]

    def verify(self, results):
        check(all(dev.is_running(self.local, name) for name in dev.daemons(self.local)), "a daemon is not recorded")
        expect(self.local, self.name, **self.jobs)


class Serve(Entry):
    """Starts on a new copy of a binlog, and is stopped as soon as it is ready."""

    command, repeated, jobs = "serve", (0, 1), None

    def __init__(self, c, way):
        super().__init__(c, way)
        if not Serve.jobs:
            with c.beanstalkd("binlog", "-s", 65536) as client:
                Serve.jobs = fill(client, "old", 50, is_beanstalkd=True)
            c.kill("binlog")
        self.words = ["-b", shutil.copytree(c.dir / "binlog", c.dir / self.name), "-l", "127.0.0.1", "-p", 0]

    def drive(self, process):
        log = ""
        for line in process.stderr:
            log += line
            if line.startswith("serve.ready"):
                process.terminate()
        return Result(process.wait(), log)

    def verify(self, results):
        check(any(result.code == 0 for result in results), "no run has succeeded")
        with connect(serve.start(self.c, self.name, *self.words)) as client:
            counts = client.stats_tube("old")
        self.c.stop(self.name)
        for state, jobs in self.jobs.items():
            equal(counts[f"current-jobs-{state}"], len(jobs), f"{state} jobs")


ENTRIES = [ClusterNew, ClusterBundle, ClusterRenew, ClusterRevoke, Install, Dev, Serve]
