#!/usr/bin/env python3
"""A rolling upgrade from the last release under load, in which each node is replaced during a large kick."""

import random

from upgrade import LEVEL, Kept, restart_upgraded
from with_policies import check_equal_states, levels

from cbtest import releases, testing
from cbtest.checker import check as violations
from cbtest.cluster import Cluster
from cbtest.load import Loads
from cbtest.testing import check, equal, say, until

JOBS = 200_000  # of each kick
HOUR_S = 3600
PATIENCE_S = 300


def fill(client, tube):
    """The due times are scattered, so that the kick changes pages all over the database. Returns {id: body}."""
    client.use(tube)
    bodies = [b"%s %d" % (tube.encode(), i) for i in range(JOBS)]
    puts = (b"put 9 %d 60 %d\r\n%s" % (HOUR_S + i * 7919 % HOUR_S, len(body), body) for i, body in enumerate(bodies))
    return {int(words[1]): body for (words, _), body in zip(client.pipelined(puts), bodies)}


def check_kicked(c, tube, bodies):
    listed = c.tool.json("jobs", tube, "--limit=0", c.via_nodes, timeout=PATIENCE_S)["jobs"]
    equal({(job["state"], job["kicks"]) for job in listed}, {("ready", 1)}, f"the states and kicks in {tube}")
    check({job["id"]: job["body"].encode() for job in listed} == bodies, f"{tube} has other jobs than were put")
    c.tool("clear", tube, "--yes", c.via_nodes, timeout=PATIENCE_S)


@releases.needs(releases.LAST)
def upgrade(options):
    with Cluster(options, "during-kick", proxies=2, start=False) as c:
        c.bins = dict.fromkeys([*c.names, *c.proxies], releases.programs(options, releases.LAST))
        c.start_all()
        c.tool("policy", "set", "flood-*", "expire=24h", c.via_nodes)  # so that a kick changes each job's record
        kept = Kept(c)
        with c.client(timeout=PATIENCE_S) as client:
            floods = {f"flood-{name}": fill(client, f"flood-{name}") for name in c.names}
            with Loads(c, options.seed) as load:
                for name in random.Random(options.seed).sample(c.names, len(c.names)):
                    client.use(f"flood-{name}")
                    equal(client.kick(JOBS), JOBS, "the kicked jobs")
                    restart_upgraded(c, name)
                    load.work_on()
                    say(f"{name} is upgraded")
                until(f"feature level {LEVEL}", PATIENCE_S, lambda: levels(c) == {LEVEL})
                kept.compare()
                equal(load.closed(), [0, 0], "connections that closed")
        check_equal_states(c, PATIENCE_S)
        for tube, bodies in floods.items():
            check_kicked(c, tube, bodies)
        kept.delete()
        found = violations(load.each[0].drain())
        check(not found, "\n".join(found))


if __name__ == "__main__":
    testing.main([upgrade])
