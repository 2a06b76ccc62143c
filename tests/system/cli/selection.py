#!/usr/bin/env python3
"""Runs every command beside two clusters and a beanstalkd, under each way to select a cluster.

The commands come from `coolbeans help --json`, so a new command fails this test until it has a row below.
The test has its own network and its own /etc.
"""

import contextlib
import json
import os
import pathlib
import pty
import shutil
import subprocess
import tempfile
import types

from cbtest import dev, testing
from cbtest.beanstalk import connect
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say

ETC = pathlib.Path("/etc/coolbeans")
BEANSTALKD = "127.0.0.1:11300"
MIGRATED = "127.0.0.1:11299"
ENDLESS = None

# name: (arguments, exit statuses, text in the output). Tube and member names differ between the servers.
ROWS = {
    "serve": ("--health -b missing", [1], "missing"),
    "dev": ("stop --dir missing", [1], "no cluster"),
    "cluster new": ("ca n1=127.0.0.1", [0], "n1.bundle"),
    "cluster bundle": ("--dir ca proxy web", [0], "web.bundle"),
    "cluster renew": ("--dir ca", [0], "web.bundle"),
    "cluster revoke": ("--dir ca admin", [0], "revoked.crl"),
    "install": ("ca/web.bundle --root .", [0], "Using cluster ca"),
    "tubes": ("", [0], "{tube}"),
    "jobs": ("{tube}", [0], "{tube}"),
    "show": ("1", [0], "{tube}"),
    "workers": ("", [0], "CLIENT"),
    "top": ("-n 1 --interval 100ms", [0], "{tube}"),
    "tail": ("new -n 1", [0], "{tube}"),
    "dashboard": ("", ENDLESS, "http://"),
    "put": ("new body", [0], ""),
    "work": ("to-work -- ../run-once", [0], "{tube}"),
    "delete": ("{job}", [0], "deleted 1"),
    "kick": ("1", [0], "kicked 1"),
    "move": ("{waiting} --priority 5", [0], "moved 1"),
    "bury": ("1", [0], "buried 1"),
    "pause": ("{tube} 0", [0], "resumed"),
    "pauses": ("", [0], "PATTERN"),
    "clear": ("new --yes", [0], "deleted"),
    "redrive": ("{tube} --grep absent", [0], "redrove 0"),
    "policy set": ("{tube} max-jobs=1000", [0], "+ {tube} max-jobs=1000"),
    "policy list": ("", [0], "{tube}"),
    "policy show": ("{tube}", [0], "max-jobs"),
    "policy export": ("", [0], "{tube} max-jobs=1000"),
    "policy unset": ("{tube}", [0], "- {tube} max-jobs=1000"),
    "policy apply": ("/dev/null", [0], "no change"),
    "schedule set": ("{tube} --every 30000d --tube new x", [0], "+ {tube} --every"),
    "schedule list": ("", [0], "{tube}"),
    "schedule show": ("{tube}", [0], "{tube} --every"),
    "schedule export": ("", [0], "{tube} --every"),
    "schedule run": ("{tube} --json", [0], "id"),
    "schedule pause": ("{tube}", [0], "+ {tube} --every"),
    "schedule resume": ("{tube}", [0], "+ {tube} --every"),
    "schedule remove": ("{tube}", [0], "- {tube} --every"),
    "schedule apply": ("/dev/null", [0], "no change"),
    "namespace set": ("{tube} max-jobs=1000 --json", [0], '"max_jobs":1000'),
    "namespace list": ("", [0], "{tube}"),
    "status": ("", [0], "{member} leads"),
    "doctor": ("", [0, 1], "node {member}: leader"),
    "can-stop": ("{member}", [1], "needs every member"),
    "stop-safely": ("{member} -- false", [1], "needs every member"),
    "upgrade-plan": ("", [0], "stop-safely {member}"),
    "compact": ("", [0], "{member}: compacted"),
    "backup": ("saved --json", [0], '"source_cluster":"{id}"'),
    "verify": ("../saved", [0], "3 jobs"),
    "restore": ("../saved --tube new", [0], "restored 1"),
    "recover": ("--data-dir missing", [1], "missing"),
    "set-aside": ("n1 --data-dir missing", [0], "missing"),
    "migrate start": (MIGRATED, [0], "reserved for its jobs"),
    "migrate finish": (MIGRATED + " --quiet 0s", [0], "can be disabled"),
    "import": ("../binlog --tube new", [0], "imported 1"),
    "export": ("binlog --json", [0], '"source_cluster":"{id}"'),
    "member list": ("--json", [0], '"{member}"'),
    "member add": ("{member}=127.0.0.1:9", [1], "there is a member {member}"),
    "member remove": ("{member}", [1], ""),
    "member move": ("nobody={node}", [1], "nobody"),
    "member replace": ("nobody {member}=127.0.0.1:9", [1], "is another member"),
    "transfer-leader": ("{member} --json", [0], "{member} leads"),
    "bench": ("cycle -n 2 -P 1 -C 1", [0], "{proxy}"),
    "help": ("", [0], "usage"),
}


def isolate(folder):
    """Replaces /etc and the user's directories. testing.isolate has made the mount namespace private."""
    etc = folder / "etc"
    (etc / "coolbeans").mkdir(parents=True)
    shutil.copy("/etc/ld.so.cache", etc)
    subprocess.run(["mount", "--bind", etc, "/etc"], check=True)
    os.environ.update(XDG_CONFIG_HOME=str(folder / "config"), XDG_STATE_HOME=str(folder), COOLBEANS_IDENTITY="")
    os.chdir(folder)


class Site:
    def __init__(self, options):
        self.tool, self.dir, self.servers = options.bin / "coolbeans", options.dir, []
        self.commands = json.loads(self.run("help", "--json"))["commands"]
        equal({c["name"] for c in self.commands} ^ set(ROWS), set(), "commands without a row, or rows without one")

    def run(self, *words):
        return subprocess.run([self.tool, *words], stdout=subprocess.PIPE, text=True, check=True, timeout=60).stdout

    def add(self, tube, proxy, **facts):
        client = connect(proxy)
        client.use(tube)
        client.bury(client.reserve_job(client.put(tube.encode()))[0])
        client.use("to-move")
        waiting = client.put(b"to be moved")
        client.use("new")
        job = client.put(b"x")
        server = types.SimpleNamespace(tube=tube, proxy=proxy, client=client, job=job, waiting=waiting, **facts)
        if facts:
            server.id = client.body(int(client.ask("coolbeans-cluster", r"OK (\d+)")[1])).decode().split('"')[1]
        self.servers.append(server)
        return server

    def traces(self, but=None):
        keys = "total-jobs cmd-delete cmd-kick cmd-bury cmd-pause-tube cmd-peek current-jobs-buried".split()
        return [[stats[k] for k in keys] for stats in (s.client.stats() for s in self.servers if s is not but)]

    def call(self, command, server, flags, folder):
        arguments, statuses, _ = ROWS[command["name"]]
        words = [self.tool, *command["name"].split(), *flags, *arguments.format(**vars(server)).split()]
        with subprocess.Popen(words, cwd=folder, text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE) as process:
            url = process.stdout.readline() if statuses is ENDLESS else ""
            first = process.stderr.readline() if command["name"] == "tail" else ""
            if url:
                process.terminate()
            if first.startswith("Waiting"):
                server.client.put(server.tube.encode())
            try:
                out, err = process.communicate(timeout=60)
            finally:
                process.kill()
        check("Sanitizer" not in err, err)
        return process.returncode, url + out, first + err

    def selects(self, way, server, *flags, only=lambda command: True):
        say(way)
        (self.dir / way).mkdir()
        server.client.use("to-work")
        server.client.put(server.tube.encode())
        server.client.use("new")
        server.job = server.client.put(b"to be deleted")
        before = self.traces(but=server)
        for command in filter(only, self.commands):
            status, out, err = self.call(command, server, flags if needs_cluster(command) else (), way)
            _, statuses, text = ROWS[command["name"]]
            what = f"{way}: {command['name']} exited with {status}: {out}{err}"
            check((statuses is ENDLESS or status in statuses) and text.format(**vars(server)) in out + err, what)
            waits_for_its_proxy = command["name"] == "work" and "--proxy" in flags
            if needs_cluster(command) and command["effect"] != "reads" and not waits_for_its_proxy:
                check(f"Using cluster {server.id} " in err, what)
            equal(self.traces(but=server), before, f"the other servers after {what}")

    def refuses(self, way, reason, *flags, only=lambda command: True):
        say(way)
        (self.dir / way).mkdir()
        before = self.traces()
        for command in filter(only, filter(needs_cluster, self.commands)):
            status, _, err = self.call(command, self.servers[0], flags, way)
            check(status == 1 and reason in err, f"{way}: {command['name']} exited with {status}: {err}")
        equal(self.traces(), before, f"the servers after {way}")


def needs_cluster(command):
    return command["needs_nodes"] or command["needs_proxy"]


@contextlib.contextmanager
def installed(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    yield
    path.unlink()


def without_an_identity(site, prod, trial):
    site.refuses("only a beanstalkd", "plain beanstalkd")
    site.refuses("a named beanstalkd", "plain beanstalkd", "-a", BEANSTALKD, only=lambda c: not c["accepts_beanstalkd"])
    check("in-old" in site.run("show", "1", "-a", BEANSTALKD), "a beanstalkd can be named explicitly")
    site.refuses("flags that disagree", "another cluster", "--nodes", trial.node, "--proxy", prod.proxy)
    site.selects("nodes flag", trial, "--nodes", trial.node)
    site.selects("proxy flag", trial, "--proxy", trial.proxy)
    with installed(ETC / "proxy.conf", (site.dir / "host/etc/coolbeans/proxy.conf").read_text() + "port = 11400\n"):
        site.selects("proxy-only host", prod, only=lambda c: not c["needs_nodes"])


def with_an_identity(site, prod, trial, local):
    bundle = site.dir / "prod/admin.bundle"
    (site.dir / "coolbeans-dev").symlink_to(local.dir)
    os.environ["COOLBEANS_IDENTITY"] = str(bundle)
    site.selects("environment", prod)
    site.selects("dir flag", trial, "--dir", local.dir)
    site.refuses("identity and a foreign proxy", "another cluster", "--proxy", trial.proxy,
                 only=lambda c: c["name"] != "work")
    os.environ["COOLBEANS_IDENTITY"] = ""
    with installed(site.dir / "config/coolbeans/identity.pem", bundle.read_text()):
        site.selects("running dev cluster", trial)
        site.servers.remove(trial)
        dev.stop(local)
        site.selects("user bundle", prod)
    done = subprocess.run([site.tool, "status"], capture_output=True, text=True, timeout=60, check=False)
    check(done.returncode != 0 and "the stopped dev cluster in" in done.stderr, done.stderr)
    with installed(ETC / "tls/operator/identity.pem", bundle.read_text()):
        site.selects("host bundle", prod)


def one_machine(site, rig):
    """As in the package, the node advertises an address on which it does not listen."""
    rig.spawn("solo", "coolbeans-node", "--name", "solo", "--data-dir", rig.dir / "solo",
              "--cluster", "solo=127.0.1.1:11301", "--listen", "127.0.0.1:11301")
    rig.spawn("solo-proxy", "coolbeans-proxy", "--nodes", "127.0.0.1:11301", "-l", "127.0.0.1", "-p", 11500)
    solo = site.add("in-solo", "127.0.0.1:11500", member="solo", node="127.0.0.1:11301")
    with installed(ETC / "proxy.conf", "nodes = 127.0.0.1:11301\nlisten = 127.0.0.1\nport = 11500\n"):
        site.selects("one-machine package", solo)
    rig.kill("old")
    site.servers = [s for s in site.servers if s.proxy != BEANSTALKD]
    rig.spawn("default-proxy", "coolbeans-proxy", "--nodes", solo.node, "-l", "127.0.0.1")
    connect(BEANSTALKD).peek(1)
    solo.proxy = BEANSTALKD
    site.selects("default port", solo)


def a_terminal_is_prompted(site):
    keyboard, terminal = pty.openpty()
    os.write(keyboard, b"n\n")
    subprocess.run([site.tool, "remove", "solo"], stdin=terminal, stderr=terminal, timeout=60, check=False)
    os.close(terminal)
    shown = b""
    while b"[y/N] coolbeans member remove: nothing was changed" not in shown:
        shown += os.read(keyboard, 4096)  # raises at the end of the output


def every_command_uses_the_selected_cluster(options):
    options.dir = pathlib.Path(tempfile.mkdtemp(prefix="selection-", dir=options.work))
    isolate(options.dir)
    site = Site(options)
    os.mkdir("host")
    pathlib.Path("run-once").write_text("#!/bin/sh\ncat\nkill $PPID\n")
    os.chmod("run-once", 0o755)
    site.run("cluster", "new", "prod", "alpha=127.0.0.1:11401")
    site.run("install", "prod/alpha.bundle", "--root", "host")
    rig = Cluster(options, "selection", nodes=0, proxies=0)
    with dev.dev_cluster(options, "trial", nodes=1) as local, rig:
        rig.beanstalkd("old", address=BEANSTALKD, binlog=False).close()
        rig.beanstalkd("migrated", address=MIGRATED, binlog=False).close()
        rig.spawn("alpha", "coolbeans-node", "--config=host/etc/coolbeans/node.conf", "--data-dir", rig.dir / "alpha")
        rig.spawn("alpha-proxy", "coolbeans-proxy", "--config=host/etc/coolbeans/proxy.conf", "-p", 11400)
        prod = site.add("in-prod", "127.0.0.1:11400", member="alpha", node="127.0.0.1:11401")
        trial = site.add("in-trial", local.listen, member="n1", node=local.grpc["n1"])
        site.add("in-old", BEANSTALKD)
        site.run("backup", "saved", "--dir", local.dir)
        site.run("export", "binlog", "--from", "saved")
        without_an_identity(site, prod, trial)
        with_an_identity(site, prod, trial, local)
        one_machine(site, rig)
        a_terminal_is_prompted(site)
    shutil.rmtree(options.dir)


if __name__ == "__main__":
    testing.isolate()
    testing.main([every_command_uses_the_selected_cluster])
