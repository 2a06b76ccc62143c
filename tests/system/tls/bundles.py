#!/usr/bin/env python3
"""The commands of the TLS guide create a cluster, grow it, renew its certificates and change its CA under load.
A wrong bundle changes nothing."""

import datetime
import pathlib
import signal
import socket
import subprocess

from cbtest import testing
from cbtest.bundles import Bundles, days_ago
from cbtest.checker import check as violations
from cbtest.cluster import Cluster
from cbtest.load import Load
from cbtest.testing import check, equal, until


def files(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def says(text, *parts):
    check(all(part in text for part in parts), f"{parts} is not in: {text}")


def renew(c):
    for name in "n1", "p1":
        c.wait_for_line(name, "tls.expires", "coolbeans cluster renew")
    c.tls.identity("n1", "node").write_text("spoilt")
    c.process["n1"].send_signal(signal.SIGHUP)
    c.wait_for_line("n1", "holds no certificate")
    c.tls.whole()
    until("doctor names the file", 20, lambda: "holds no certificate" in c.tool("doctor", code=(0, 1, 3)).output)
    says(c.tool("can-stop", "n1").output, "yes", "but n1 would not start again")
    says(c.tool("stop-safely", "n1", "--", "true", code=1).output, "n1 would not start again", "holds no certificate")
    c.tool("cluster", "renew", "--dir", "shop")
    for name in c.names:
        before = (c.tls.etc(name) / "node.conf").read_text()
        c.tls.install(name)
        equal((c.tls.etc(name) / "node.conf").read_text(), before, "the settings after a renewal")
        c.tls.reload(name)
    c.tls.whole()
    equal(len(c.lines("n1", "tls.expires")), 1, "announcements of an expiry")


def change_ca(c):
    c.tool("cluster", "new", "shop", *(f"{n}={a}" for n, a in c.grpc.items()), "--dir", "next")
    old, c.tls.ca, trusted = c.tls.ca, c.dir / "next", c.dir / "trusted.crt"
    c.use_tls(c.tls)  # the tool becomes the operator of the new CA
    says(c.tls.install("n1", code=1), "another CA")
    trusted.write_text((old / "ca.crt").read_text() + (c.tls.ca / "ca.crt").read_text())
    for name in c.names:
        for conf in c.tls.etc(name).glob("*.conf"):
            conf.write_text(conf.read_text() + f"tls-ca = {trusted}\n")
        c.tls.reload(name)
    for name in c.names:
        c.tls.install(name)
        c.tls.reload(name)
    trusted.write_text((c.tls.ca / "ca.crt").read_text())
    for name in c.names:
        c.stop(name)
        c.start(name)
        c.tls.whole()
    c.tool("members", identity=old / "admin.bundle", code=1)


def grow(c):
    c.add_node("n4")
    c.tool("cluster", "bundle", "--dir", c.tls.ca, "node", f"n4={c.grpc['n4']}")
    c.start("n4")
    c.tool("cluster", "bundle", "--dir", c.tls.ca, "operator", "ann")
    c.tool("install", c.tls.bundle("ann"))
    c.tool("add", f"n4={c.grpc['n4']}", identity="")
    says(c.tool("members", identity=c.tls.identity("n4", "operator")).output, "n1", "n4")


def back_up(c):
    c.tool("backup", "jobs.backup")
    says(c.tool("verify", "jobs.backup").output, "is intact")
    c.tool("backup", "stolen", "--nodes", c.grpc["n1"], identity=c.tls.identity("n1", "proxy"), code=(1, 2))
    check(not (c.dir / "stolen").exists(), "a proxy's certificate got a backup")


def a_directory(options):
    with Cluster(options, "directory", nodes=1, proxies=0, tls=True) as c:
        use_a_directory(c)


def use_a_directory(c):
    """An identity in the layout of a Kubernetes Secret, whose files may lack the final newline."""
    secret = c.dir / "secret"
    secret.mkdir()
    for name, kind in ("tls.key", "pkey"), ("tls.crt", "x509"):
        (secret / name).write_bytes(subprocess.check_output(["openssl", kind, "-in", c.tls.bundle("admin")]).strip())
    c.tool.refuses("secret/ca.crt", "members", c.via_nodes, identity=secret)
    (secret / "ca.crt").write_bytes((c.tls.ca / "ca.crt").read_bytes())
    c.tool.refuses("lists no nodes", "members", identity=secret)
    (secret / "tool.conf").write_text(f"nodes = {c.grpc['n1']}")
    says(c.tool("members", "--timeout=10s", identity=secret).output, "n1")


def life(options):
    with Cluster(options, "bundles", start=False) as c:
        c.use_tls(Bundles(c, age_days=80))
        c.start_all()
        c.tls.whole()
        with Load(c.listen, options.seed, producers=2, consumers=2, pace=0.01) as load:
            for step in renew, change_ca, grow, back_up:
                step(c)
                load.wait_acked(20)
        equal(load.closed, 0, "connections of clients that ended")
        equal(violations(load.drain()), [], "violations")


def mistakes(options):
    with Cluster(options, "mistakes", tls=True, start=False) as c:
        make_mistakes(c)


def a_renewal_keeps_a_longer_lifetime(options):
    def days(*words):
        until_date = c.tool("cluster", *words, "--dir", "shop").stdout.split("valid until ")[1].split()[0]
        return round((datetime.date.fromisoformat(until_date) - datetime.date.today()).days, -1)  # midnight may pass

    with Cluster(options, "lifetime", nodes=1, tls=True, start=False) as c:
        c.tool("cluster", "bundle", "--dir", "shop", "operator", "backups", "--days", 3650, prefix=days_ago(500))
        equal([days("renew", "backups") for _ in range(2)], [3650, 3650], "the days without --days")
        equal(days("renew", "backups", "--days", 30), 30, "the days that were given")
        equal(days("renew", "backups"), 730, "the days after a shorter lifetime")
        for damage in pathlib.Path.unlink, lambda path: path.write_text("spoilt"):
            days("renew", "backups", "--days", 3650)
            damage(c.tls.bundle("backups"))
            equal(days("renew", "backups"), 730, "the days without the earlier bundle")


def install_checks_the_flags_of_the_service(options):
    with Cluster(options, "flags", nodes=1, tls=True, start=False) as c:
        c.tls.install("n1")
        for text, code in [("--bad\nPROXY_OPTIONS=-V", 0), ("-V\nPROXY_OPTIONS=--bad", 1), ('"-V \\\n --bad"', 1)]:
            (c.tls.etc("n1") / "proxy.env").write_text(f"PROXY_OPTIONS={text}\n")
            c.tls.install("n1", code=code)


def make_mistakes(c):
    c.tool("cluster", "bundle", "--dir", "shop", "proxy", "web")
    (c.dir / "half").write_bytes(c.tls.bundle("n1").read_bytes()[:-700])
    c.tls.etc("n1").mkdir(parents=True)
    (c.tls.etc("n1") / "node.conf").write_text("name = n1\nmax-jobs = 5 # ours\n")
    c.tls.etc("n3").mkdir(parents=True)
    (c.tls.etc("n3") / "node.env").write_text('NODE_OPTIONS="--data-dir /elsewhere"\n')
    before = files(c.dir)
    for words, why in [("new shop a=h", "has a CA already"), ("new ../x a=h", "is not a valid name"),
                       ("new x a", "NAME=HOST"),
                       ("new x a=h a=i", "already"), ("new x a=h b=h", "three ports"), ("new x a=0.0.0.0", "NAME=HOST"),
                       ("bundle --dir shop operator n1", "already"), ("bundle --dir shop king x", "not 'king'"),
                       ("renew", "--dir"), ("renew --dir shop nobody", "has no bundle")]:
        says(c.tool("cluster", *words.split(), code=(1, 2)).output, why)
    says(c.tls.install("n1", bundle=c.dir / "half", code=1), "is not a complete bundle")
    says(c.tls.install("n1", "--tls-mode", "maybe", code=1), "allow, prefer or require")
    says(c.tls.install("n3", code=1), "--tls-mode allow", "--fresh")
    equal(files(c.dir), before, "the files after commands that were refused")

    c.tls.install("n1")
    says((c.tls.etc("n1") / "node.conf").read_text(), "max-jobs = 5 # ours\n", "cluster = n1=")
    c.tls.install("web")
    equal(set(files(c.dir / "web")), {c.tls.etc("web") / "proxy.conf", c.tls.identity("web", "proxy")},
          "the files of a proxy's host")
    subprocess.run([c.bin / "coolbeans-proxy", "--check-config", "--config", c.tls.etc("web") / "proxy.conf"],
                   check=True)
    for path, content in files(c.dir).items():
        if b"PRIVATE KEY" in content and path.name != "half":
            equal(path.stat().st_mode & 0o777, 0o640 if path.parent.name in ("node", "proxy") else 0o600,
                  f"the mode of {path}")
        equal((c.tls.ca / "ca.key").read_bytes() in content, path.name == "ca.key", f"the CA's key is in {path}")
    with socket.create_server(("127.0.0.1", 0)) as silent:  # the tool ends while a handshake is under way
        c.tool("status", "--nodes", f"127.0.0.1:{silent.getsockname()[1]}", code=(1, 3))


if __name__ == "__main__":
    testing.main([life, a_directory, a_renewal_keeps_a_longer_lifetime, install_checks_the_flags_of_the_service,
                  mistakes])
