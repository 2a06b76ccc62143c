#!/usr/bin/env python3
"""restore and import change nothing unless they reach a node as an operator, even if a proxy would accept the jobs."""

from cbtest import lab, testing
from cbtest.cluster import Cluster
from cbtest.jobs import fill
from cbtest.testing import equal


def write_sources(cluster):
    """Returns the arguments of an import and of a restore, each of three jobs."""
    with cluster.beanstalkd("binlog", "-F") as client:
        fill(client, ["mail"], 3)
    cluster.kill("binlog")
    cluster.tool("import", "binlog", "--data-dir=seeded", "--as=s=127.0.0.1:1")
    cluster.tool("backup", "backup", "--data-dir=seeded")
    return ("import", "binlog"), ("restore", "backup", "--tube=mail")


def without_a_certificate(net):
    with Cluster(net, "tls", nodes=1, tls=True) as cluster, cluster.client() as client:
        loads = write_sources(cluster)
        (cluster.dir / "unusable").write_text("no certificate\n")
        tool = cluster.tool.using(cluster.via_proxy, "--timeout=1s")
        client.stats()  # the proxy has attached
        for words in loads:
            tool.using(COOLBEANS_IDENTITY="none").refuses("COOLBEANS_IDENTITY", *words)
            tool.using(COOLBEANS_IDENTITY=cluster.dir / "unusable").refuses("unusable", *words)
        equal(client.stats()["total-jobs"], 0, "jobs after the refusals")
        result = cluster.tool.json(*loads[0], cluster.via_proxy)
        equal((result["jobs"], result["ids_kept"]), (3, True), "an operator's import")


def with_unreachable_nodes(net):
    """As in a container, the node listens on its host's loopback, and only the proxy can be reached from outside."""
    host = net.host(11)
    with Cluster(net, "hidden", nodes=1, proxy_hosts=[host], start=False) as cluster:
        cluster.hosts["n1"] = host
        cluster.start("n1", "p1")
        with cluster.client() as client:
            client.stats()
            for words in write_sources(cluster):
                cluster.tool.refuses("docker exec", *words, cluster.via_proxy, "--timeout=1s")
            equal(client.put(b"new"), 1, "the first id after the refusals")


if __name__ == "__main__":
    testing.need("beanstalkd")
    lab.main([without_a_certificate, with_unreachable_nodes])
