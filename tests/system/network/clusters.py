#!/usr/bin/env python3
"""Clusters whose nodes have the same names, one of which runs where a proxy looks for the other."""

from cbtest import lab
from cbtest.beanstalk import connect
from cbtest.cluster import Cluster
from cbtest.testing import equal


def term(c):
    """Its term, once it leads."""
    return c.status(c.leader())["term"]


def a_host_went_to_another_cluster(net):
    """It still stands in the proxy's --nodes, and its term is higher."""
    a, b, c = net.hosts()
    ours = Cluster(net, "ours", hosts=[a]).start_all()
    other = Cluster(net, "other", "--election-ms", 100, "--heartbeat-ms", 20, hosts=[b], proxies=0).start_all()
    ours.spawn("p2", "coolbeans-proxy", "--nodes", f"{ours.addresses()},{other.addresses()}", "-l", c.address, host=c)
    own = term(ours)
    client, worker = connect(f"{c.address}:11300"), ours.client()
    client.list_tubes()
    while term(other) <= own:
        other.stop("n1")
        other.start("n1")
    for i in range(10):
        job = client.put(b"%d" % i)
        equal(worker.reserve(5), (job, b"%d" % i), "the job, at a worker of the proxy's own cluster")
        worker.delete(job)


lab.main([a_host_went_to_another_cluster])
