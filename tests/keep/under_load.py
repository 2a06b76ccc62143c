#!/usr/bin/env python3
"""What the backup of a large backlog costs a cluster under load; then it is restored into new nodes, and every job compared."""

import random
import time

from rig import Rig, pipelined
import read_backup
from lib import testing
from lib.testing import check, equal, say, until


def backlog(options):
    rng = random.Random(options.seed)
    return ((job, rng.getrandbits(32), rng.randbytes(50).hex().encode()) for job in range(1, options.jobs + 1))


def rate(client, meanwhile):
    """Jobs a second, and for how long."""
    before, began = client.stats()["cmd-delete"], time.monotonic()
    meanwhile()
    took = time.monotonic() - began
    return (client.stats()["cmd-delete"] - before) / took, took


def a_backup_under_load(options):
    with Rig(options, "restored", count=0, proxies=0) as new:
        file = new.dir / "backup"
        with Rig(options, "loaded") as rig, rig.client() as c:
            puts = (b"put %d 0 60 100\r\n%b" % (pri, body) for _, pri, body in backlog(options))
            equal({words[0] for words, _ in pipelined(c, puts)}, {"INSERTED"}, "replies")
            rig.spawn("load", "coolbeans", "bench", "cycle", "-a", f"127.0.0.1:{rig.ports[0]}", "--time", "10m")
            until("load", 60, lambda: c.stats()["cmd-delete"] > options.jobs / 20)
            before, _ = rate(c, lambda: time.sleep(options.seconds))
            during, took = rate(c, lambda: rig.tool("backup", file, rig.nodes(), "--rate", options.rate))
            after, _ = rate(c, lambda: time.sleep(options.seconds))
        say(f"jobs a second: {before:.0f} before, {during:.0f} during {took:.1f} s of backup, {after:.0f} after: "
            f"it costs {100 - 200 * during / (before + after):.1f} % (the aim is 5), with the tool on the same cores")
        say(new.tool("verify", file).stdout.decode() + f"{file.stat().st_size} bytes")
        new.found("restore", file)
        new.grow("n2", "n3")
        new.tool("backup", file, new.nodes(), "--member=n3", "--rate=1g")
        with file.open("rb") as f:
            got = ((j["id"], j["pri"], j["body"]) for j in read_backup.jobs(f) if (j["tube"], j["state"]) == ("default", "ready"))
            check(all(a == b for a, b in zip(got, backlog(options), strict=True)), "a job differs")
        say(f"the node that joined last has all {options.jobs} jobs as they were put")


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--jobs", type=int, default=1000000)
    parser.add_argument("--seconds", type=int, default=10, help="of load alone, before and after")
    parser.add_argument("--rate", default="16m")
    testing.main([a_backup_under_load], testing.parse(parser))
