#!/usr/bin/env python3
"""What mutual TLS costs: 'coolbeans bench cycle' against a cluster with it and one without, by turns. The verdict is the median of the
rounds' ratios. Clients speak to the proxy without TLS in both."""

import json
import statistics

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say

RATIO_MIN = 0.85


def cost(options):
    with Cluster(options, "cost-tls", tls=True) as secure, Cluster(options, "cost-plain") as plain:
        secure.tls.whole()
        plain.leader()

        def measure(c):
            """Cycles a second, and microseconds of the daemons' CPU for each."""
            report = json.loads(c.tool.text("bench", "cycle", "--json", "-a", c.listen, "-t", options.seconds,
                                           "--server", ",".join(str(p.pid) for p in c.process.values()), *options.bench.split()))
            equal(report["errors"], 0, "errors")
            cycles = report["commands"]["delete"]
            return cycles["rate"], 1000 * sum(s["user_ms"] + s["system_ms"] for s in report["servers"]) / cycles["count"]

        ratios = []
        for i in range(options.rounds):
            got = {c: measure(c) for c in ((plain, secure) if i % 2 else (secure, plain))}
            ratios.append(got[secure][0] / got[plain][0])
            say("without TLS {:.0f} cycles/s at {:.1f} us of CPU, with TLS {:.0f} at {:.1f}".format(*got[plain], *got[secure]))
    ratio = statistics.median(ratios)
    say(f"with TLS {ratio:.2f} of the cycles without it (rounds: {min(ratios):.2f} to {max(ratios):.2f})")
    check(ratio >= RATIO_MIN, f"less than {RATIO_MIN}")


if __name__ == "__main__":
    p = testing.parser(__doc__)
    p.add_argument("--rounds", type=int, default=7)
    p.add_argument("--seconds", type=int, default=3)
    p.add_argument("--bench", default="", help="further options of 'coolbeans bench', as one word")
    testing.main([cost], testing.parse(p))
