#!/usr/bin/env python3
"""Upgrades the last release's cluster with --insecure to the current programs with TLS, host by host and under load.
No job is lost, no client sees an error, and only the clients of a restarted proxy reconnect."""

from cbtest import releases, testing
from cbtest.bundles import Bundles
from cbtest.checker import check as violations
from cbtest.cluster import Cluster
from cbtest.load import Loads
from cbtest.testing import check, equal, say

PUT_MAX_S = 5


def restart_upgraded(c, tls, name, host, role):
    """The daemon keeps its flags, as it does in node.env and proxy.env."""
    c.stop(name)
    del c.bins[name]
    c.args[name] += ["--config", tls.config(host, role)]
    c.start(name)


def exchange(c, tls, load, i, name):
    closed = load.closed()
    tls.install(name, "--tls-mode", "allow")
    restart_upgraded(c, tls, name, name, "node")
    c.wait_caught_up(name)
    equal(load.closed(), closed, f"connections that ended while {name} was exchanged")
    if i < len(c.proxies):
        restart_upgraded(c, tls, f"p{i + 1}", name, "proxy")
    load.work_on()


@releases.needs(releases.LAST)
def going_over(options):
    with Cluster(options, "going-over", "--insecure", proxies=2, start=False) as c:
        tls = Bundles(c)
        c.bins = dict.fromkeys([*c.names, *c.proxies], releases.programs(options, releases.LAST))
        for name in c.names:
            c.data[name] = tls.data(name)
            c.data[name].parent.mkdir(parents=True)
        c.start_all()
        with Loads(c, options.seed) as load:
            for each in load.each:
                each.pace = 0.02  # the consumers keep up, so little is left to drain
            load.work_on()
            for i, name in enumerate(c.names):
                exchange(c, tls, load, i, name)
            tls.whole(tls.identity("n1", "operator"))
            closed = load.closed()
            for mode in "prefer", "require":
                for name in c.names:
                    tls.install(name, "--tls-mode", mode)
                    tls.reload(name)
                    load.work_on()
                    tls.whole(tls.identity(name, "operator"))
            equal(load.closed(), closed, "connections that ended while TLS was turned on")
        c.tool("members", "--nodes", ",".join(c.grpc.values()), identity="none", code=1)
        say(f"{sum(each.acked for each in load.each)} puts, the longest took {load.longest_put():.3f} s")
        check(load.longest_put() < PUT_MAX_S, "that is a stop")
        equal(violations(load.each[0].drain()), [], "violations")


if __name__ == "__main__":
    testing.main([going_over])
