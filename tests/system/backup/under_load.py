#!/usr/bin/env python3
"""What the backup of a large backlog costs a cluster under load; then it is restored into new nodes, and every job compared.

The speed of a shared machine drifts by more than that cost. So the tool is halted every two seconds, and each halt is compared with
the time before it. That leaves out what the follower's open snapshot costs; the rates before and after the backup have that too.
"""

import random
import signal
import statistics
import subprocess
import time

import read_backup
from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say, until


def backlog(options):
    rng = random.Random(options.seed)
    return ((job, rng.getrandbits(32), rng.randbytes(50).hex().encode()) for job in range(1, options.jobs + 1))


def rate(client, seconds):
    """Jobs a second."""
    before, began = client.stats()["cmd-delete"], time.monotonic()
    time.sleep(seconds)  # what is measured
    return (client.stats()["cmd-delete"] - before) / (time.monotonic() - began)


def rates_beside(client, words):
    """While that command runs, and while it is halted."""
    running, halted = [], []
    with subprocess.Popen(words) as tool:
        try:
            while tool.poll() is None or len(running) < 2:
                running.append(rate(client, 2))
                tool.send_signal(signal.SIGSTOP)
                halted.append(rate(client, 1))
                tool.send_signal(signal.SIGCONT)
        finally:
            tool.kill()
    equal(tool.returncode, 0, "the exit status of the backup")
    return running, halted


def a_backup_under_load(options):
    with Cluster(options, "restored", nodes=1, start=False) as new:
        file = new.dir / "backup"
        with Cluster(options, "loaded") as rig, rig.client() as c:
            puts = (b"put %d 0 60 100\r\n%b" % (pri, body) for _, pri, body in backlog(options))
            equal({words[0] for words, _ in c.pipelined(puts)}, {"INSERTED"}, "replies")
            rig.spawn("load", "coolbeans", "bench", "cycle", "-P", 32, "-a", rig.listen, "--time", "10m")
            until("load", 60, lambda: c.stats()["cmd-delete"] > options.jobs / 50)
            before = rate(c, options.seconds)
            running, halted = rates_beside(c, [options.bin / "coolbeans", "backup", file, rig.via_nodes, "--rate", options.rate])
            after = rate(c, options.seconds)
        losses = [100 * (b - a) / statistics.mean(halted) for a, b in zip(running, halted)]
        say(f"jobs a second: {before:.0f} before, {statistics.mean(running):.0f} during {2 * len(running)} s of backup, "
            f"{statistics.mean(halted):.0f} in its halts, {after:.0f} after")
        say(f"standard error of the cost: {statistics.stdev(losses) / len(losses) ** 0.5:.1f} %")
        testing.figure("backup_cost_percent", statistics.mean(losses))
        say(new.tool("verify", file).stdout + f"{file.stat().st_size} bytes")
        new.found("restore", file)
        new.grow("n2", "n3")
        new.tool("backup", file, new.via_nodes, "--member=n3", "--rate=1g", "--overwrite")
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
