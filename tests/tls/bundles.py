#!/usr/bin/env python3
"""The commands of docs/SECURITY.md make a cluster, let it grow, renew its certificates and change its CA while it runs; the wrong
bundle changes nothing."""

import signal
import socket
import subprocess

from hosts import Hosts
from lib import testing
from lib.checker import check as violations
from lib.load import Load
from lib.testing import check, equal


def files(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def says(text, *parts):
    check(all(part in text for part in parts), f"{parts} is not in: {text}")


def renew(c):
    for name in "n1", "p1":
        c.wait_for_line(name, "tls.expires", "coolbeans cluster renew")
    c.identity("n1", "node").write_text("spoilt")
    c.process["n1"].send_signal(signal.SIGHUP)
    c.wait_for_line("n1", "holds no certificate")
    c.whole()
    c.run("cluster", "renew", "--dir", "shop")
    for name in c.names:
        before = (c.etc(name) / "node.conf").read_text()
        c.install(name)
        equal((c.etc(name) / "node.conf").read_text(), before, "the settings after a renewal")
        c.reload(name)
    c.whole()
    equal(len(c.lines("n1", "tls.expires")), 1, "announcements of an expiry")


def change_ca(c):
    c.run("cluster", "new", "shop", *(f"{n}={a}" for n, a in c.grpc.items()), "--dir", "next")
    old, c.ca, trusted = c.ca, c.dir / "next", c.dir / "trusted.crt"
    says(c.install("n1", codes=(1,)), "another CA")
    trusted.write_text((old / "ca.crt").read_text() + (c.ca / "ca.crt").read_text())
    for name in c.names:
        for conf in c.etc(name).glob("*.conf"):
            conf.write_text(conf.read_text() + f"tls-ca = {trusted}\n")
        c.reload(name)
    for name in c.names:
        c.install(name)
        c.reload(name)
    trusted.write_text((c.ca / "ca.crt").read_text())
    for name in c.names:
        c.stop(name)
        c.start(name)
        c.whole()
    c.run("members", identity=old / "admin.bundle", codes=(1,))


def grow(c):
    c.grpc["n4"] = c.free_address()
    c.run("cluster", "bundle", "--dir", c.ca, "node", f"n4={c.grpc['n4']}")
    c.start("n4")
    c.run("cluster", "bundle", "--dir", c.ca, "operator", "ann")
    c.run("install", c.bundle("ann"))
    c.run("add", f"n4={c.grpc['n4']}", identity="")
    says(c.run("members", identity=c.identity("n4", "operator")), "n1", "n4")


def back_up(c):
    c.run("backup", "jobs.backup")
    says(c.run("verify", "jobs.backup"), "is whole")
    c.run("backup", "stolen", "--nodes", c.grpc["n1"], identity=c.identity("n1", "proxy"), codes=(1, 2))
    check(not (c.dir / "stolen").exists(), "a proxy's certificate got a backup")


def life(options):
    with Hosts(options, "bundles", age_days=80) as c:
        c.whole()
        with Load(f"127.0.0.1:{c.ports[0]}", options.seed, producers=2, consumers=2, pace=0.01) as load:
            for step in renew, change_ca, grow, back_up:
                step(c)
                load.wait_acked(20)
        equal(load.closed, 0, "connections of clients that ended")
        equal(violations(load.drain()), [], "violations")


def mistakes(options):
    c = Hosts(options, "mistakes")
    c.run("cluster", "bundle", "--dir", "shop", "proxy", "web")
    (c.dir / "half").write_bytes(c.bundle("n1").read_bytes()[:-700])
    (c.data("n1") / "state").mkdir(parents=True)
    c.etc("n1").mkdir(parents=True)
    (c.etc("n1") / "node.conf").write_text("name = n1\nmax-jobs = 5 # ours\n")
    c.etc("n3").mkdir(parents=True)
    (c.etc("n3") / "node.env").write_text('NODE_OPTIONS="--data-dir /elsewhere"\n')
    before = files(c.dir)
    for words, why in [("new shop a=h", "has a CA already"), ("new ../x a=h", "will not do"), ("new x a", "NAME=HOST"),
                       ("new x a=h a=i", "already"), ("new x a=h b=h", "three ports"), ("new x a=0.0.0.0", "NAME=HOST"),
                       ("bundle --dir shop operator n1", "already"), ("bundle --dir shop king x", "not 'king'"),
                       ("renew", "--dir"), ("renew --dir shop nobody", "has no bundle")]:
        says(c.run("cluster", *words.split(), codes=(1, 2)), why)
    says(c.install("n1", bundle=c.dir / "half", codes=(1,)), "not all of one")
    says(c.install("n1", bundle=c.bundle("n2"), codes=(1,)), "the bundle is for n2")
    says(c.install("n1", "--tls-mode", "maybe", codes=(1,)), "allow, prefer or require")
    for host in "n1", "n3":
        says(c.install(host, codes=(1,)), "--tls-mode allow", "--fresh")
    equal(files(c.dir), before, "the files after commands that were refused")

    c.install("n1", "--fresh")
    check(not c.data("n1").exists() and list(c.data("n1").parent.glob("node.*/state")), "the old data is set aside")
    says((c.etc("n1") / "node.conf").read_text(), "max-jobs = 5 # ours\n", "cluster = n1=")
    c.install("web")
    equal(set(files(c.dir / "web")), {c.etc("web") / "proxy.conf", c.identity("web", "proxy")}, "the files of a proxy's host")
    subprocess.run([c.bin / "coolbeans-proxy", "--check-config", "--config", c.etc("web") / "proxy.conf"], check=True)
    for path, content in files(c.dir).items():
        if b"PRIVATE KEY" in content and path.name != "half":
            equal(path.stat().st_mode & 0o777, 0o640 if path.parent.name in ("node", "proxy") else 0o600, f"the mode of {path}")
        equal((c.ca / "ca.key").read_bytes() in content, path.name == "ca.key", f"the CA's key is in {path}")
    with socket.create_server(("127.0.0.1", 0)) as silent:  # the tool ends while a handshake is under way
        c.run("status", "--nodes", f"127.0.0.1:{silent.getsockname()[1]}", codes=(1, 3))
    c.end(False)


if __name__ == "__main__":
    testing.main([life, mistakes], testing.parse(testing.parser(__doc__)))
