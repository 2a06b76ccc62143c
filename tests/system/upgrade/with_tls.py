#!/usr/bin/env python3
"""A cluster with TLS is upgraded from the last release under load, rolled back while one member is still old, and
upgraded again. Its proxy is replaced each time. No job is lost, and no client is closed."""

import re
import shutil

from upgrade import LEVEL, restart_upgraded
from with_policies import levels

from cbtest import releases, testing
from cbtest.checker import check as violations
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.load import Load
from cbtest.service import Service
from cbtest.testing import equal, say, until


def start_proxy(c, old):
    proxy = Service(c, "proxy", c.proxies.pop("p1"))
    proxy.program = old / "coolbeans-proxy"
    installed = dict(re.findall(r"^([\w-]+) = (.*)", c.tls.config("n1", "proxy").read_text(), re.M))
    proxy.configure(**installed | {"listen": proxy.address})
    proxy.start()
    return proxy


def roll_back(c, name, old):
    """As in rollback.md, the node joins again with an empty directory."""
    c.stop(name)
    c.bins[name] = old
    shutil.rmtree(c.tls.data(name))
    conf, others = c.tls.config(name, "node"), c.addresses(*(other for other in c.names if other != name))
    conf.write_text(re.sub(r"^(cluster|join) = .*", f"join = {others}", conf.read_text(), flags=re.M))
    c.start(name)
    c.tool("member", "replace", name, c.members(name), c.via_nodes)


@releases.needs(releases.LAST)
def upgrade_and_rollback(options):
    old, old_level = releases.programs(options, releases.LAST), releases.TABLE[releases.LAST].level
    with Cluster(options, "with-tls", tls=True, start=False) as c:
        c.bins = dict.fromkeys(c.names, old)
        c.start(*c.names)
        until(f"feature level {old_level}", PATIENCE_S, lambda: levels(c) == {old_level})
        proxy = start_proxy(c, old)
        with Load(proxy.address, options.seed, producers=3, consumers=9, pace=0.02) as load:
            def replace_proxy(programs):
                proxy.program = programs / "coolbeans-proxy"
                proxy.restart()
                load.wait_acked(50)

            def upgrade(names):
                replace_proxy(c.bin)
                for name in names:
                    restart_upgraded(c, name)
                    c.tool("transfer-leader", name, "--force", c.via_nodes)
                    load.wait_acked(50)

            load.wait_acked(50)
            upgrade(c.names[:-1])
            replace_proxy(old)
            for name in c.names[:-1]:
                roll_back(c, name, old)
                load.wait_acked(50)
            equal(levels(c), {old_level}, "the feature levels after the rollback")
            upgrade(c.names)
            until(f"feature level {LEVEL}", PATIENCE_S, lambda: levels(c) == {LEVEL})
            load.wait_acked(50)
        equal(load.closed, 0, "connections that closed")
        equal(violations(load.drain()), [], "violations")
        say(f"{load.acked} puts")


if __name__ == "__main__":
    testing.main([upgrade_and_rollback])
