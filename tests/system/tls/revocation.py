#!/usr/bin/env python3
"""A revoked name loses all its bundles and connections, others notice nothing, and `doctor` shows what is left."""
# runs: docs/operations/tls.md#revoke-a-bundle:1,2 #undo-a-revocation:1,2

import os
import shutil
import subprocess

from cbtest import manual, releases, testing
from cbtest.bundles import SOON_S
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until

PAGE = "docs/operations/tls.md#revoke-a-bundle"
CHECKS = ("revocation_", "several_cas")


def team(c, name):
    c.tool("cluster", "bundle", "--dir", c.tls.ca, "team", name, "--namespace", "shop")
    return c.tls.bundle(name)


def revoke(c, name, *words, **how):
    c.tool("cluster", "revoke", "--dir", c.tls.ca, name, *words, **how)
    return c.tls.ca / "revoked.crl"


def follow(c, number, replace, page=PAGE):
    def run(command):
        done = subprocess.run(["sh", "-ec", command], cwd=c.dir, capture_output=True, text=True, check=False)
        return done.returncode, done.stdout + done.stderr

    manual.follow(page, run, number, {"(sudo )?coolbeans ": f"{c.bin}/coolbeans ", **replace})


def is_served(c, bundle, node="n1"):
    def verdict():
        done = c.tool("status", "--nodes", c.grpc[node], identity=bundle, code=None)
        return (done.returncode == 0 or "revoked" in done.output) and done

    return until("a reply or a refusal", SOON_S, verdict, every=0.2).returncode == 0


def read(process):
    os.set_blocking(process.stdout.fileno(), False)
    return (process.stdout.buffer.read() or b"").decode()


def expect(c, *wanted):
    """Waits for exactly these findings about trust, given as "CHECK SUBJECT"."""
    def findings():
        return sorted(f"{f['check']} {'proxy' if '/' in f['subject'] else f['subject']}"
                      for f in c.tool.json("doctor", c.via_nodes, code=None)["findings"]
                      if f["check"].startswith(CHECKS))

    until(f"the findings {wanted}", SOON_S, lambda: findings() == sorted(wanted), every=0.2)


def a_team_and_a_node(options):
    with Cluster(options, "revoke", tls=True) as c, c.client() as client:
        leaked, other = shutil.copy(team(c, "shop-ci"), c.dir / "leaked"), team(c, "shop-web")
        c.tool("cluster", "renew", "--dir", c.tls.ca, "shop-ci")
        c.tool("tubes", "--timeout", "30s", c.via_nodes, identity=leaked)  # waits for the feature level of teams
        client.use("shop/mail")
        with (c.tool.running("tail", "mail", c.via_nodes, identity=leaked) as stolen,
              c.tool.running("tail", "mail", c.via_nodes, identity=other) as kept):
            for tail in stolen, kept:
                until("the tail", SOON_S, lambda t=tail: client.put(b"before") and "before" in read(t), every=0.1)
            follow(c, 1, {"prod": "shop"})
            follow(c, 2, {"revoked.crl": "shop/revoked.crl --root n2"})
            expect(c, "revocation_missing n1", "revocation_missing n3", "revocation_missing proxy")
            for host in "n1", "n3":
                c.tls.install(host, bundle=c.tls.ca / "revoked.crl")
            for name in *c.names, "p1":
                c.wait_for_line(name, "tls.reloaded", "revoked=1")
            client.put(b"secret")
            until("the other team's tail", SOON_S, lambda: "secret" in read(kept))
            until("the closed connection", SOON_S, lambda: any(c.lines(n, "tls.refused", "shop-ci") for n in c.names))
            check("secret" not in read(stolen), "the revoked tail still gets events")
        for node in c.names:
            equal([is_served(c, bundle, node) for bundle in (leaked, c.tls.bundle("shop-ci"), other)],
                  [False, False, True], f"the bundles that {node} serves")
        expect(c)

        # A node's bundle is also its host's proxy and operator. Its Raft connections are open at that time.
        gone = next(name for name in c.followers() if name != "n1")
        for host in set(c.names) - {gone}:
            c.tls.install(host, bundle=revoke(c, gone))
        until("the node is cut off", SOON_S, lambda: c.report("--nodes", c.grpc["n1"])["survives"] == 0, every=0.2)
        check(not is_served(c, c.tls.identity(gone, "operator")), "the revoked host's tool is served")
        client.put(b"on the same connection")


def the_quorum_is_kept(options):
    with Cluster(options, "quorum", tls=True) as c:
        def refuses(host, file):
            before = {path: path.read_bytes() for path in c.tls.etc(host).rglob("*.*")}
            c.tls.install(host, "--timeout=30s", bundle=file, code=1)
            equal({path: path.read_bytes() for path in before}, before, f"the files of {host}")

        job, leaked = c.client().put(b"kept"), team(c, "shop-ci")
        c.tool("cluster", "bundle", "--dir", c.tls.ca, "proxy", "web")
        c.tls.install("web")
        c.tls.whole()
        c.stop("n3")
        c.tls.install("n1", bundle=revoke(c, "shop-ci"))
        for host in "n1", "n3":  # one name is too many while another voter is down
            refuses(host, revoke(c, "n2"))
        c.start("n3")
        c.tls.whole()

        both = revoke(c, "n1")
        c.tool("cluster", "renew", "--dir", c.tls.ca)
        for host in "n3", "web":
            refuses(host, both)
            refuses(host, c.tls.bundle(host))
        blind = c.tool("install", "--root", "web", both, identity="none")
        check("warning" in blind.stderr and both.read_text() in c.tls.identity("web", "proxy").read_text(),
              "a host that cannot learn the members must warn and install")

        for host in c.names:
            c.tls.install(host, "--force", bundle=both)
            c.wait_for_line(host, "tls.reloaded", "revoked=3")
        until("the outage", SOON_S, lambda: c.tool("status", c.via_nodes, code=None).returncode == 3)
        page = "docs/operations/tls.md#undo-a-revocation"
        follow(c, 1, {r"\bprod\b": "shop", "n1=a": c.members("n1"), "n2=b": c.members("n2")}, page)
        for host in c.names:
            follow(c, 2, {"sudo ": "", "/etc/": f"{host}/etc/", "n1.bundle": f"shop/{host}.bundle --root {host}"}, page)
        c.tls.whole()
        expect(c)
        equal(c.client().peek(job), (job, b"kept"), "the job")
        until("the team stays revoked", SOON_S, lambda: "revoked" in c.tool("tubes", "--timeout=1s", identity=leaked,
                                                                            code=None).output)


def a_revocation_is_never_undone(options):
    with Cluster(options, "final", nodes=1, proxies=0, tls=True, start=False) as c:
        first, second = team(c, "first"), team(c, "second")
        c.tls.install("n1")
        revoke(c, "frist", code=1)
        revoke(c, "n1", code=1)  # the only node
        older = shutil.copy(revoke(c, "first"), c.dir / "older.crl")
        holders = c.tls.ca / "holders.conf"
        holders.write_text(holders.read_text().replace("team = shop/second\n", ""))
        newer = revoke(c, "second", "--force")
        c.tool("cluster", "bundle", "--dir", c.tls.ca, "viewer", "first", code=2)
        c.tool("cluster", "renew", "--dir", c.tls.ca, "first", code=1)

        c.tls.install("n1", bundle=newer)
        installed = [c.tls.identity("n1", role).read_text() for role in ("node", "proxy", "operator")]
        c.tool("cluster", "new", "shop", "--dir", "next", c.members())
        c.tool("cluster", "revoke", "--dir", "next", "admin")
        c.tls.install("n1", bundle=c.dir / "next/revoked.crl", code=1)
        c.tls.install("empty", bundle=newer, code=1)
        for file in newer, older, c.tls.bundle("n1"):
            c.tls.install("n1", bundle=file)
        equal([c.tls.identity("n1", role).read_text() for role in ("node", "proxy", "operator")], installed,
              "the files")

        # A host that is set up later gets the list with its bundle.
        before = first.read_text()
        c.tool("cluster", "renew", "--dir", c.tls.ca)
        equal(first.read_text(), before, "a revoked bundle after a renewal of all")
        shutil.rmtree(c.tls.etc("n1"))
        c.start_all()
        check(not is_served(c, first) and not is_served(c, second), "a revoked bundle is served")

        # The list of a CA that is not trusted does not prevent a start, and has no effect.
        trusted = c.dir / "trusted"
        trusted.write_text((c.tls.ca / "ca.crt").read_text() + (c.dir / "next/revoked.crl").read_text())
        c.stop("n1")
        c.args["n1"] += ["--tls-ca", trusted]
        c.start_all()
        c.wait_for_line("n1", "tls.crl_ignored")
        expect(c, "revocation_ignored n1")
        trusted.write_text(trusted.read_text() + (c.dir / "next/ca.crt").read_text())
        expect(c, "several_cas n1")
        check(is_served(c, c.tls.bundle("admin")) and not is_served(c, first), "a list applies to another CA's names")


@testing.long
@releases.needs(releases.LAST)
def beside_the_last_release(options):
    with Cluster(options, "mixed", tls=True, start=False) as c:
        old = c.bins["n3"] = c.bins["p1"] = releases.programs(options, releases.LAST)
        subprocess.run([old / "coolbeans", "cluster", "bundle", "--dir", c.tls.ca, "operator", "ann"], check=True)
        for host in c.names:
            c.tls.install(host)
            c.tls.install(host, bundle=revoke(c, "ann"))
        c.start_all()
        c.tls.whole()
        expect(c)
        check(not is_served(c, c.tls.bundle("ann")), "a bundle of that release is served")


if __name__ == "__main__":
    testing.main([a_team_and_a_node, the_quorum_is_kept, manual.check_all_run, a_revocation_is_never_undone,
                  beside_the_last_release])
