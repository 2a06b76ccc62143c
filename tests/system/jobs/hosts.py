#!/usr/bin/env python3
"""`coolbeans workers` and the dashboard put a broken host first, also if its connections have closed."""

import socket

from browser import Browser
from page import check_fits

from cbtest import releases, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until


def rows_of(tool, *words):
    return [(h["host"], h["workers"], h["runs"], h["failures"]) for h in tool.json("workers", *words)["hosts"]]


def a_crashing_host_comes_first(options):
    broken = "<i>broken"
    with Cluster(options, "hosts", nodes=1, proxies=2, start=False) as c:
        c.prefix["p2"] = ["unshare", "--uts", "sh", "-c",
                          'python3 -c "import socket, sys; socket.sethostname(sys.argv[1])" "$0" && exec "$@"', broken]
        c.start_all()
        tool, here = c.tool.using(c.via_nodes), socket.gethostname()
        with c.client() as sound, tool.dashboard() as url, Browser() as page:
            sound.use("shop/mail")
            for n in range(100):
                job, _ = sound.reserve_job(sound.put(b"x"))
                (sound.delete if n % 20 else sound.bury)(job)
            sound.use("blog/mail")
            sound.watch_only(["blog/mail"])
            for _ in range(3):
                with c.client("p2") as crashing:
                    crashing.reserve_job(sound.put(b"x"))
            until("both hosts", 30, lambda: rows_of(tool) == [(broken, 0, 3, 3), (here, 1, 100, 5)])
            equal(rows_of(tool, "blog/mail"), [(broken, 0, 3, 3), (here, 1, 0, 0)], "the hosts of a tube")
            equal(rows_of(tool, "--namespace", "shop"), [(here, 0, 100, 5)], "the hosts of a namespace")
            equal(tool.text("workers").splitlines()[1].split()[:4], [broken, "0", "3", "3"], "the first row")
            page.get(f"{url}#?view=workers")
            page.sees("#host-rows", broken)
            equal(page.texts("#host-rows [data-text=share]"), ["100%", "5%"], "the shares")
            check_fits(page)


@releases.needs("0.9.0")
def an_older_leader_leaves_them_unknown(options):
    with Cluster(options, "hosts-old", nodes=1, start=False) as c:
        c.bins["n1"] = releases.programs(options, "0.9.0")
        with c.start_all().client() as client:
            tool = c.tool.using(c.via_nodes)
            client.bury(client.reserve_job(client.put(b"x"))[0])
            found = tool.json("workers")
            equal((found["hosts"], len(found["workers"])), (None, 1), "the hosts and the workers")
            check("unknown" in tool("workers").stderr, "the table has no note")
            with tool.dashboard() as url, Browser() as page:
                page.get(f"{url}#?view=workers")
                page.sees("#hosts-note", "unknown")


if __name__ == "__main__":
    testing.isolate()
    testing.main([a_crashing_host_comes_first, an_older_leader_leaves_them_unknown])
