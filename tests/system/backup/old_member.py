#!/usr/bin/env python3
"""While a member runs release 0.2.0, import fails and names that member."""

from cbtest import releases, testing
from cbtest.cluster import Cluster
from cbtest.testing import equal


@releases.needs("0.2.0")
def the_old_member_is_named(options):
    with Cluster(options, "old-member", start=False) as cluster:
        cluster.bins["n3"] = releases.programs(options, "0.2.0")
        with cluster.beanstalkd("old") as client:
            client.put(b"job")
        cluster.kill("old")
        cluster.start_all()
        for leader in "n3", "n1":
            if cluster.leader() != leader:
                cluster.tool("transfer-leader", leader, cluster.via_nodes)
            cluster.tool.refuses("upgrade n3", "import", cluster.dir / "old", cluster.via_nodes, timeout=30)
        cluster.tool.refuses("upgrade n3", "import", cluster.dir / "old", cluster.via_proxy, timeout=30)
        with cluster.client() as client:
            equal(client.stats()["total-jobs"], 0, "jobs")


if __name__ == "__main__":
    testing.need("beanstalkd")
    testing.main([the_old_member_is_named])
