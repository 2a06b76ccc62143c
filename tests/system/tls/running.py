#!/usr/bin/env python3
"""A cluster warns of an expiry, replaces an expired leader, and works with an issuing CA without its root."""

import subprocess

from cbtest import dashboard, testing
from cbtest.bundles import SOON_S, Bundles, days_ago
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until

LIFE_S = 20
DAY_S = 86400


def an_expiry(options):
    with Cluster(options, "expiry", start=False) as c:
        c.use_tls(Bundles(c, age_days=2))
        c.start_all()
        c.tls.whole()
        c.tool("transfer-leader", "n3", c.via_nodes)
        c.tool("cluster", "renew", "--dir", "shop", "--days", 1, "n3", prefix=days_ago(1 - LIFE_S / DAY_S))
        c.tls.install("n3")
        c.wait_for_line("n3", "tls.reloaded")

        def is_reported():
            status = c.report("--nodes", c.grpc["n1"])
            n3 = next(m for m in status["members"] if m["name"] == "n3")
            return status["leader"] in ("n1", "n2") and status["survives"] == 0 and "expired" in (n3["trouble"] or "")

        until("another leader names the expiry", LIFE_S + SOON_S, is_reported, every=0.5)
        until("n3 is not ready", SOON_S, lambda: c.get("n3", "/readyz")[0] == 503)
        c.tool("cluster", "renew", "--dir", "shop", "n3")
        c.tls.install("n3")
        c.tls.whole()


def an_issuing_ca_without_its_root(options):
    with Cluster(options, "issuing", tls=True, start=False) as c:
        for words in ("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=root "
                      "-out root.crt -keyout root.key",
                      "x509 -in shop/ca.crt -CA root.crt -CAkey root.key -days 100 -out issuing.crt"):
            subprocess.run(["openssl", *words.split()], cwd=c.dir, check=True, capture_output=True)
        for name in c.names:
            for role in "node", "proxy":
                with c.tls.config(name, role).open("a") as conf:
                    conf.write(f"tls-ca = {c.dir / 'issuing.crt'}\n")
        c.start_all()
        c.client().put(b"job")
        c.tls.whole()


def a_warning_comes_first(options):
    with Cluster(options, "warning", nodes=1, start=False) as c:
        c.use_tls(Bundles(c, age_days=98))
        c.start_all()
        address = f"unix:{c.dir}/socket"
        dashboard.start(c, "--listen", address, "--user-header=User", identity=c.tls.bundle("admin"))
        user = dashboard.Visitor(address, {"User": "bob"})

        def warnings():
            status = c.tool("status", c.via_nodes).output
            return "certificate" in status, bool(user.get("overview")["cluster"]["expiry"])

        until("both warn", SOON_S, lambda: warnings() == (True, True), every=0.5)
        equal(c.get("n1", "/readyz")[0], 200, "the status of /readyz")
        c.tool("cluster", "renew", "--dir", "shop")
        c.tls.install("n1")
        until("neither warns", 2 * SOON_S, lambda: warnings() == (False, False), every=0.5)

        for name, years in ("n1", 10), ("admin", 2):
            for days, status in (365 * years - 1, 0), (365 * years + 1, 1):
                words = ["openssl", "x509", "-in", c.tls.bundle(name), "-checkend", str(days * DAY_S)]
                done = subprocess.run(words, capture_output=True, check=False)
                equal(done.returncode, status, f"{name} after {days} days")


def a_persons_bundle_and_the_ca(options):
    def fixes():
        findings = c.tool.json("doctor", c.via_nodes, code=None)["findings"]
        return {f["check"]: f["fix"] for f in findings if f["check"].endswith("_expires")}

    def renew(*words, **how):
        return c.tool("cluster", "renew", "--dir", "shop", *words, **how).stderr

    with Cluster(options, "ca", nodes=1, start=False) as c:
        c.use_tls(Bundles(c, days=7300, age_days=7290))
        c.start_all()
        check("Changing the CA" in c.tool("status", c.via_nodes).stdout, "status does not name the procedure")
        check("#changing-the-ca" in fixes()["certificate_expires"], "doctor does not name the procedure")
        check("Changing the CA" in renew(), "the renewal does not name the procedure")
        equal(renew("admin", "--days", 100, prefix=days_ago(95)), "", "the warning for a bundle that ends earlier")
        check("admin" in c.tool("status", c.via_nodes).stdout, "status does not name the person")
        check("renew admin" in fixes()["identity_expires"], "doctor does not name the person")
        with c.tool.using(c.via_nodes).dashboard() as url:
            check("admin" in dashboard.call(url, "GET", "overview")["cluster"]["expiry"], "the page does not warn")
            renew("admin")
            until("the page uses the renewed bundle", SOON_S, every=0.5,
                  condition=lambda: "admin" not in dashboard.call(url, "GET", "overview")["cluster"]["expiry"])


def each_command_warns_of_its_own_bundle(options):
    def run(words, days, age_days):
        c.tool("cluster", "renew", "--dir", "shop", "--days", days, "admin", prefix=days_ago(age_days))
        done = c.tool(*words, c.via_nodes, code=None)
        return done.returncode, done.stdout, done.stderr.splitlines()

    with Cluster(options, "own", nodes=1, start=False) as c:
        c.use_tls(Bundles(c, days=3650, age_days=800))
        c.start_all()
        until("policies can be set", SOON_S,
              lambda: c.tool("policy", "set", "mail", "max-attempts=3", c.via_nodes, code=None).returncode == 0)
        for words in ["backup", c.dir / "backup"], ["policy", "list", "--json"], ["pause", "default", "0"], ["show", 9]:
            code, output, errors = run(words, 730, 690)
            due = run(words, 730, 715)
            equal((due[0], due[1], due[2][1:]), (code, output, errors), f"{words[0]} apart from the warning")
            check(due[2] and "admin" in due[2][0], f"{words[0]} does not warn: {due}")
        equal(run(["tubes"], 7, 1)[2], [], "the warning for a new short-lived bundle")


def a_follower_without_a_proxy(options):
    with Cluster(options, "follower", start=False) as c:
        c.use_tls(Bundles(c, days=200, age_days=98))
        c.start_all()
        c.tls.whole()
        c.tool("transfer-leader", "n1", c.via_nodes)
        c.tool("cluster", "renew", "--dir", "shop", "--days", 100, "n3", prefix=days_ago(98))
        c.tls.install("n3")
        c.wait_for_line("n3", "tls.reloaded")
        with c.tool.using(c.via_nodes).dashboard() as url:
            def warning():
                return (dashboard.call(url, "GET", "overview")["cluster"] or {}).get("expiry") or ""

            until("the dashboard names n3", 2 * SOON_S, lambda: "n3" in warning(), every=0.5)


if __name__ == "__main__":
    testing.main([an_expiry, a_warning_comes_first, a_persons_bundle_and_the_ca, a_follower_without_a_proxy,
                  each_command_warns_of_its_own_bundle, an_issuing_ca_without_its_root])
