#!/usr/bin/env python3
"""A full cluster refuses puts, stays ready, can be drained, and returns its disk space."""

import os
import signal
import subprocess

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.measure import Peaks
from cbtest.testing import check, equal, until
from workload import MIB, delete_many, drain, put_many, wait_healthy


def memory_limit(options):
    with Cluster(options, "memory", "--memory-limit", "192m") as c, Peaks(c) as peaks:
        client = c.client()
        ids = put_many(client, 1000000, 100)
        check(50000 < len(ids) < 1000000, f"{len(ids)} jobs were accepted")
        check("no memory" in c.status(wait_healthy(c))["problem"], "the status names memory")
        delete_many(client, ids)
        until("a put", 20, lambda: put_many(client, 1, 100))
        check(peaks.most() < 192 * MIB, f"a node used {peaks.most() // MIB} MiB")


def compaction_on_demand(options):
    with Cluster(options, "compact", proxy_args=("-z", MIB)) as c:
        client = c.client()
        ids = put_many(client, 40, MIB)

        def sizes(counter):
            return [c.counter(name, counter) for name in c.names]
        until("stored jobs", 30, lambda: min(sizes("store_live_bytes")) > 40 * MIB)
        delete_many(client, ids[3:])
        until("stored deletes", 30, lambda: max(sizes("store_live_bytes")) < 5 * MIB)
        command = [c.bin / "coolbeans", "compact", "--nodes", c.grpc["n1"]]
        both = [subprocess.Popen(command) for _ in range(2)]
        equal([tool.wait(120) for tool in both], [0, 0], "exit codes of two commands at once")
        check(max(sizes("store_file_bytes")) < 8 * MIB, f"files of {sizes('store_file_bytes')} bytes")
        for name in c.names:
            c.kill(name)
        for name in c.names:
            c.start(name)
        drain(client, ids[:3], MIB)


def probes_while_loading(options):
    """A named pipe in place of a file keeps the node in its load."""
    with Cluster(options, "loading", nodes=1, http=True) as c:
        wait_healthy(c)
        c.stop("n1")
        identity = c.dir / "n1/state/identity"
        identity.unlink()
        subprocess.run(["mkfifo", identity], check=True)
        c.start("n1")
        until("/livez", 20, lambda: c.get("n1", "/livez")[0] == 200)
        equal(c.get("n1", "/readyz")[0], 503, "/readyz")
        c.process["n1"].send_signal(signal.SIGHUP)
        c.stop("n1")


def the_tool_sees_a_load(options):
    """The node continues once the named pipe has given it the file's contents."""
    for tls in False, True:
        with Cluster(options, f"seen-{tls}", nodes=1, tls=tls) as c:
            c.stop("n1")
            identity = next(c.dir.rglob("state/identity"))
            original = identity.rename(c.dir / "identity")
            os.mkfifo(identity)
            c.start("n1")
            until("the role", 20, lambda: c.tool.json("status", c.via_nodes, code=3)["members"][0]["role"] == "loading")
            findings = c.tool.json("doctor", c.via_nodes, code=3)["findings"]
            equal([f["check"] for f in findings], ["no_leader", "loading"], "the findings")
            with identity.open("wb") as pipe:
                pipe.write(original.replace(identity).read_bytes())
            with c.client() as client:
                equal(client.peek(client.put(b"a"))[1], b"a", "a job after the load")


if __name__ == "__main__":
    testing.main([memory_limit, compaction_on_demand, probes_while_loading, the_tool_sees_a_load])
