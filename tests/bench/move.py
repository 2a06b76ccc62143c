"""Measures `move --to` against a redrive of as many jobs, and the puts beside it. Wants an idle machine.

Then it interrupts a move, and runs it twice at once for the rest.
"""

import json
import signal
import time

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.jobs import fill
from cbtest.testing import check, equal, say, until

RATIO, PUT_P99_MS = 1.2, 250
PATIENCE_S = 3600


def measure(c, *words):
    """Returns the command's result and seconds, and the 99th percentile of the puts beside it."""
    waits = []
    with c.client() as client, c.tool.running(*words, "--json", c.via_nodes) as process:
        client.use("other")
        began = time.monotonic()
        while process.poll() is None:
            sent = time.monotonic()
            client.put(b"x")
            waits.append(time.monotonic() - sent)
            time.sleep(0.005)  # the puts are a probe, not a load
        seconds, p99_ms = time.monotonic() - began, 1000 * sorted(waits)[len(waits) * 99 // 100]
        say(f"{words[0]}: {seconds:.1f} s; {len(waits)} puts beside it, with a p99 of {p99_ms:.0f} ms")
        equal(process.returncode, 0, f"the exit status after {process.stderr.read()}")
        return json.load(process.stdout), seconds, p99_ms


def moving(options):
    with Cluster(options, "move") as c, c.client() as client:
        def ready(tube):
            return client.stats_tube(tube)["current-jobs-ready"] if tube in client.list_tubes() else 0

        fill(client, ["a"], options.jobs, b"x" * 100)
        c.tool("bury", "a", "--grep=x", c.via_nodes, timeout=PATIENCE_S)
        redriven, redrive_s, _ = measure(c, "redrive", "a", "--to=b")
        moved, move_s, p99_ms = measure(c, "move", "b", "--to=c")
        equal([redriven, moved], [{"redriven": options.jobs}, {"moved": options.jobs}], "the results")

        words = "move", "c", "--to=d", c.via_nodes
        with c.tool.running(*words) as process:
            until("the first batch", PATIENCE_S, lambda: ready("d"), every=0.01)
            process.send_signal(signal.SIGINT)
            process.wait()
        say(f"interrupted with {ready('c')} jobs left")
        with c.tool.running(*words) as first, c.tool.running(*words) as second:
            equal([first.wait(), second.wait()], [0, 0], "the exit statuses")
        equal([ready(tube) for tube in "abcd"], [0, 0, 0, options.jobs], "the ready jobs")
    say(f"the move took {move_s / redrive_s:.2f} times as long as the redrive")
    check(move_s <= RATIO * redrive_s, f"that is more than {RATIO}")
    check(p99_ms < PUT_P99_MS, f"the puts' p99 is not below {PUT_P99_MS} ms")


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--jobs", type=int, default=1_000_000)
    testing.main([moving], testing.parse(parser))
