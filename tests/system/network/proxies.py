#!/usr/bin/env python3
"""A proxy keeps a distinct identity on cloned hosts, in recreated containers, and after all nodes were replaced."""

import contextlib
import shutil
import signal

from cbtest import lab
from cbtest.beanstalk import Client, Closed
from cbtest.cluster import Cluster
from cbtest.testing import check, say, until

SOON = 5  # seconds; a session that nobody takes over ends after 30


def proxy(c, host, nodes, state=None):
    """Without --name, and on all addresses: nothing tells it from one on another host."""
    env = {"STATE_DIRECTORY": str(host.dir / state)} if state else None
    return c.spawn(f"proxy-{host.device}", "coolbeans-proxy", "--nodes", nodes, "-l", "::", env=env, host=host)


def client_of(host):
    """As soon as its proxy serves."""
    def served():
        with contextlib.suppress(Closed):
            client = Client(f"{host.address}:11300")
            return client.list_tubes() and client

    return until(f"the proxy of {host.address} serves", 30, served)


class Worker:
    """Has the only job until its proxy ends; the next worker must get it soon."""

    def __init__(self, host):
        self.client = client_of(host)
        self.client.reserve(SOON)


def end(program, how=signal.SIGKILL):
    program.send_signal(how)
    program.wait()


def names_of_proxies(net):
    c = Cluster(net, "names", hosts=[net.host(11)], proxies=0).start_all()
    nodes = c.addresses()
    one, two = net.host(12, "debian"), net.host(13, "debian")

    say("without a state directory")
    first, second = proxy(c, one, nodes), proxy(c, two, nodes)
    client_of(one).put(b"job")
    worker = Worker(two)
    end(second)
    second = proxy(c, two, nodes)
    worker = Worker(two)
    end(second, signal.SIGTERM)
    worker = Worker(one)
    check(first.poll() is None, "a proxy on a host of the same name has ended this one")
    end(first, signal.SIGTERM)

    say("a container made anew, with its state")
    first = proxy(c, one, nodes, "state")
    worker = Worker(one)
    end(first)
    one.shell("hostname another")
    first = proxy(c, one, nodes, "state")
    worker = Worker(one)
    worker.client.close()

    say("a copy of the state")
    (two.dir / "state").mkdir()
    shutil.copy(one.dir / "state/proxy.state", two.dir / "state")  # the running proxy may rename its temporary file
    second = proxy(c, two, nodes, "state")
    check(first.wait(SOON) != 0, "two proxies have one name")
    first = proxy(c, one, nodes, "state")
    for host in one, two:
        client_of(host).put(b"job")
    check(first.poll() is None and second.poll() is None, "the copy has the same name still")


def all_nodes_were_replaced(net):
    old, new = net.host(14), net.host(15)
    at = [f"{host.address}:11301" for host in (old, new)]
    c = Cluster(net, "replaced", hosts=[old], proxies=0).start_all()
    first = proxy(c, old, at[0], "state")
    client_of(old).put(b"job")
    c.add_node("n2", new)
    c.start("n2")
    for words in (["add", f"n2={at[1]}"], ["remove", "n1"]):
        c.tool(*words, c.via_nodes, host=new)
    until("the proxy has heard of it", SOON, lambda: at[0] not in (old.dir / "state/proxy.state").read_text())
    end(first)
    c.kill("n1")
    proxy(c, old, at[0], "state")
    Worker(old)


def the_cluster_was_made_anew(net):
    """At the same addresses: what the proxy remembers of the old one does not keep it out."""
    host = net.host(16)
    at = f"{host.address}:11301"
    c = Cluster(net, "anew", hosts=[host], proxies=0)
    for _ in range(2):
        c.start("n1")
        program = proxy(c, host, at, "state")
        client_of(host).put(b"job")
        end(program)
        c.kill("n1")
        shutil.rmtree(c.data["n1"])


lab.main([names_of_proxies, all_nodes_were_replaced, the_cluster_was_made_anew])
