#!/usr/bin/env python3
"""A cluster replaces a leader whose certificate expires, and works with an issuing CA without its root."""

import subprocess

from cbtest import testing
from cbtest.bundles import SOON_S, Bundles, days_ago
from cbtest.cluster import Cluster
from cbtest.testing import until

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


if __name__ == "__main__":
    testing.main([an_expiry, an_issuing_ca_without_its_root])
