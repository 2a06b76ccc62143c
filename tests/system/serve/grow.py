#!/usr/bin/env python3
"""Grows a `coolbeans serve` that began on loopback to three hosts, by the steps of docs/SERVE.md."""

from cbtest import lab, serve
from cbtest.beanstalk import connect
from cbtest.testing import equal, until


def grow(net, uses_tls):
    c = serve.rig(net, "grow")
    hosts = dict(zip(("n1", "n2", "n3"), net.hosts()))
    members = {name: f"{name}={host.address}:11301" for name, host in hosts.items()}
    if uses_tls:
        c.tool("cluster", "new", "shop", *members.values())
        c.tool.env["COOLBEANS_IDENTITY"] = c.dir / "shop/admin.bundle"

    def start(name, *args):
        serve.start(c, name, "-b", c.dir / name, *args, host=hosts[name])
        return f"{hosts[name].address}:11300"

    def start_member(name):
        security = ["--tls-cert", c.dir / f"shop/{name}.bundle"] if uses_tls else ["--insecure"]
        return start(name, "--name", name, "--cluster", ",".join(members.values()), *security)

    with connect(start("n1")) as client:
        job = client.put(b"from the single instance")
    c.stop("n1")
    addresses = {name: start_member(name) for name in ("n2", "n1", "n3")}
    for name in "n2", "n3":
        c.tool("member", "add", members[name], host=hosts["n1"])
    until("a fault tolerance of 1", 30, lambda: c.tool.json("status", code=None, host=hosts["n3"])["survives"] == 1)
    c.stop("n1")
    c.tool.refuses("one of 3 members", "serve", "-b", c.dir / "n1", host=hosts["n1"])
    with connect(addresses["n3"]) as client:
        equal(client.reserve(30), (job, b"from the single instance"), "the job without n1")
        second = client.put(b"second")
    start_member("n1")
    c.kill("n2")
    with connect(addresses["n1"]) as client:  # only n1 and n3 are left, so they must reach each other
        client.delete(second)
    c.tool("serve", "--health", host=hosts["n1"])
    c.tool.refuses("another network namespace", "status", "--dir", c.dir / "n1")
    c.stop("n1", "n3")
    c.end(False)


def without_tls(net):
    grow(net, uses_tls=False)


def with_tls(net):
    grow(net, uses_tls=True)


if __name__ == "__main__":
    lab.main([without_tls, with_tls])
