#!/usr/bin/env python3
"""The tool works over a round trip of 400 ms with TLS. --timeout waits for slow members, but not for dead ones."""

import signal
import time

from cbtest import distance, lab
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.testing import equal, say, until


def with_a_finished_job(net, **where):
    c = Cluster(net, "tool", tls=True, start=False, **where)
    c.args["p1"] = ["-l", "0.0.0.0"]
    c.start_all()
    c.tool("policy", "set", "default", "keep=1h", "--timeout=30s", c.via_nodes)
    with c.client() as client:
        client.put(b"order")
        client.delete(client.reserve()[0])
    until("the record", 30, lambda: "order" in c.tool.text("jobs", "default", "--finished", c.via_nodes))
    c.tls.whole()
    return c


def defaults_work_far_away(net):
    c, laptop = with_a_finished_job(net, hosts=net.hosts()), net.host(20)
    laptop.far(0.4)
    tool = c.tool.using(c.via_nodes)
    tool("status", "--timeout=10s", host=laptop)  # this cable also delays ARP, unlike a nearby router
    equal(tool.json("status", host=laptop)["survives"], 1, "fault tolerance")
    found = tool.json("jobs", "default", "--finished", host=laptop)
    equal((len(found["jobs"]), found["history_problems"]), (1, None), "the history")
    tool("doctor", code=(0, 1), host=laptop)
    tool("put", "default", "x", c.via_proxy, host=laptop)
    tool("backup", c.dir / "file", host=laptop)  # a host's commands start in the root directory
    for command in ("tubes", "member list", "can-stop n1", "clear default --yes",
                    "policy set mail keep=1h", "transfer-leader", "stop-safely n2 --prepare --skip-config-check"):
        say(command)
        tool(*command.split(), host=laptop)


def the_timeout_covers_a_slow_leader(net):
    c, slow = with_a_finished_job(net, nodes=3), free_address()
    c.stop("p1")
    leader = c.leader()
    distance.relay(c, "slow", slow, c.grpc[leader], 2)
    until("the relay", 30, lambda: c.report("--nodes", slow, "--timeout=20s")["leader"] == leader)
    c.tool("status", "--nodes", slow, code=3)
    tool = c.tool.using("--nodes", slow, "--timeout=20s")
    tool("tubes")
    equal(tool.json("jobs", "default", "--finished")["history_problems"], None, "problems")


def dead_members_do_not_cost_the_timeout(net):
    c = with_a_finished_job(net, hosts=net.hosts())
    dead = c.leader()
    tool = c.tool.using("--nodes", c.addresses(dead, *c.followers()))
    for fault, cause in (("frozen", lambda: c.signal(dead, signal.SIGSTOP)), ("refusing", lambda: c.kill(dead)),
                         ("silent", c.hosts[dead].cut)):
        cause()
        for flags in ["--timeout=10m"], []:
            for command in "tubes", "status", "jobs default --finished", "policy set mail keep=1h":
                began = time.monotonic()
                tool(*command.split(), *flags, timeout=60)
                say(f"{fault}: {command} {flags}: {time.monotonic() - began:.1f} s")
    tool("member", "remove", dead, "--force", "--timeout=10m", timeout=60)


lab.main([defaults_work_far_away, the_timeout_covers_a_slow_leader, dead_members_do_not_cost_the_timeout])
