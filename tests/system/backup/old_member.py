#!/usr/bin/env python3
"""While a member runs release 0.2.0, import uses a proxy; with --nodes it fails and names that member."""

from cbtest import releases, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal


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
        with cluster.client() as client:
            equal(client.stats()["total-jobs"], 0, "jobs")
            done = cluster.tool("import", cluster.dir / "old", cluster.via_proxy)
            check("below feature level 3" in done.stderr and done.stdout.endswith("kept their ids\n"), done.output)
            cluster.tool.refuses("--add", "import", cluster.dir / "old", cluster.via_proxy)
            equal((client.peek(1)[1], client.stats()["total-jobs"]), (b"job", 1), "the job, and the number of jobs")


if __name__ == "__main__":
    testing.need("beanstalkd")
    testing.main([the_old_member_is_named])
