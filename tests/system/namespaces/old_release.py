#!/usr/bin/env python3
"""Release 0.3.0 cannot enforce a namespace, so neither its nodes nor its proxy serve a client of one."""

from cbtest import releases, testing
from cbtest.beanstalk import Client
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.service import Service
from cbtest.testing import check, equal, until

RELEASE = "0.3.0"
PUT = b"put 0 0 60 1\r\nx\r\n"


def roll_back_and_forth(proxy, old, shop, client):
    new = proxy.program
    proxy.program = old / new.name
    proxy.configure(listen=[proxy.address, shop], namespace=[])
    proxy.restart()
    check(client.is_closed(), "the old proxy serves a client of the namespace")
    proxy.program = new
    proxy.configure(listen=proxy.address, namespace=f"shop={shop}")
    proxy.restart()


@releases.needs(RELEASE)
def upgrade_and_rollback(options):
    c, shop = Cluster(options, "upgrade", nodes=1, proxies=0), free_address()
    old = c.bins["n1"] = releases.programs(options, RELEASE)
    with c:
        proxy = Service(c, "proxy", free_address())
        proxy.configure(nodes=c.addresses(), listen=proxy.address, namespace=f"shop={shop}")
        proxy.start()
        ordinary = Client(proxy.address)
        job = ordinary.put(b"foreign")
        commands = PUT + b"delete %d\r\n" % job

        (client := Client(shop)).send(commands)
        until("the proxy has the client", 30, lambda: ordinary.stats()["total-connections"] == 2)
        roll_back_and_forth(proxy, old, shop, client)
        (client := Client(shop)).send(commands)
        check(client.is_closed(), "a reply below feature level 6")
        c.wait_for_line("proxy", "namespace.unsupported")

        c.stop("n1")
        del c.bins["n1"]
        c.start("n1")
        c.leader()
        (client := Client(shop)).send(b"reserve\r\n" + commands)
        until("the client waits", 30, lambda: ordinary.stats()["current-waiting"] == 1)
        roll_back_and_forth(proxy, old, shop, client)
        ordinary = Client(proxy.address)
        equal([ordinary.stats()["total-jobs"], ordinary.stats_job(job)["reserves"]], [1, 0], "jobs and reservations")


if __name__ == "__main__":
    testing.main([upgrade_and_rollback])
