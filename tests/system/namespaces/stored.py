#!/usr/bin/env python3
"""A node continues with the namespace in a stored data directory of feature level 6.

--make writes the archive, with the programs in --bin.
"""

import lzma
import pathlib
import subprocess

from cbtest import testing
from cbtest.beanstalk import Client
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.testing import equal, until

ARCHIVE = pathlib.Path(__file__).with_name("level-6.tar.xz")


def stored_node(options):
    shop = free_address()
    c = Cluster(options, "stored", nodes=1, proxy_args=[f"--namespace=shop={shop}"])
    c.grpc["n1"] = "127.0.29.32:11301"  # a member is known by its address, and no other test has this one
    return c, shop


def make(options):
    c, address = stored_node(options)
    with c, Client(address) as shop:
        foreign = c.client().put(b"foreign")
        shop.use("mail")
        late, kicked = shop.put(b"late", ttr=1), shop.put(b"kicked", delay=10**9)
        shop.reserve_job(late)
        until("the TTR expires", 30, lambda: shop.stats()["job-timeouts"])
        c.stop("n1")  # what follows is only in the log
        c.start("n1")
        shop.kick_job(kicked)
        shop.delete(shop.reserve_job(late)[0])
        shop.ask(f"delete {foreign}", "NOT_FOUND")
        c.kill("n1")
        subprocess.run(["tar", "-cSJf", ARCHIVE, "--exclude=ballast", "--exclude=clock", "--sort=name", "--owner=0",
                        "--group=0", "-C", c.dir, "n1"], check=True)


def the_namespace_continues(options):
    c, address = stored_node(options)
    subprocess.run(["tar", "-x", "-C", c.dir], input=lzma.decompress(ARCHIVE.read_bytes()), check=True)
    with c, Client(address) as shop:
        equal(shop.list_tubes(), ["default", "mail"], "the tubes")
        equal([shop.stats()[key] for key in ("total-jobs", "job-timeouts", "current-jobs-ready")], [2, 1, 1], "stats")
        equal(c.client().peek(1)[1], b"foreign", "the foreign job")


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--make", action="store_true")
    arguments = testing.parse(parser)
    testing.main([make if arguments.make else the_namespace_continues], arguments)
