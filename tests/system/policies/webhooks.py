#!/usr/bin/env python3
"""With the guide's keys, unchanged beaneater workers deliver 50 tenants' webhooks through a failover, although one
tenant floods the tube and another accepts less than the rate. Without the keys, jobs become dead letters."""

import collections
import http.server
import json
import pathlib
import threading
import time

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say, until

WORKER = pathlib.Path(__file__).resolve().parent / "clients/webhooks.rb"
JOBS = {"flood": 300, "strict": 40, **{f"tenant-{i}": 5 for i in range(48)}}
PER_SECOND = collections.defaultdict(lambda: 10, strict=4)


class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        tenant = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["tenant"]
        times, now = self.server.accepted[tenant], time.monotonic()
        is_refused = sum(now - at < 1 for at in times) >= PER_SECOND[tenant]
        (self.server.refused if is_refused else times).append(now)
        self.send_response(429 if is_refused else 204)
        self.send_header("Retry-After", "1")
        self.end_headers()

    def log_message(self, *_):
        pass


def deliver(options, *keys):
    """Returns the number of dead letters, and the times of each tenant's deliveries."""
    with (Cluster(options, "webhooks") as c, c.client() as client,
          http.server.HTTPServer(("127.0.0.1", 0), Receiver) as server):
        server.accepted, server.refused = collections.defaultdict(list), []
        threading.Thread(target=server.serve_forever, daemon=True).start()
        c.tool("policy", "set", "webhooks", "group=json:tenant", "max-attempts=5", "dead-letter=failed", *keys,
               c.via_nodes)
        client.use("webhooks")
        for tenant in collections.Counter(JOBS).elements():
            client.put(json.dumps({"tenant": tenant}).encode())
        workers = [f"worker-{i}" for i in range(4)]
        for name in workers:
            c.spawn(name, "ruby", WORKER, c.listen, f"http://127.0.0.1:{server.server_port}/")
        until("the first deliveries", 60, lambda: len(server.accepted) > 10, every=0.001)
        c.kill(c.leader())

        def is_empty():
            stats = client.stats_tube("webhooks")
            return not any(stats[f"current-jobs-{state}"] for state in ("ready", "delayed", "reserved"))

        until("an empty tube", 240, is_empty)
        c.kill(*workers)
        server.shutdown()
        dead = client.stats()["current-jobs-ready"]
        say(f"{' '.join(keys) or 'no keys'}: {len(server.refused)} refusals, {dead} dead letters")
        return dead, server.accepted


def the_recipe_delivers_everything(options):
    dead, times = deliver(options, "group-rate=10/s", "group-backoff=15m")
    equal(dead, 0, "dead letters")
    equal({tenant: len(at) for tenant, at in times.items()}, JOBS, "deliveries")
    others_end = max(at[-1] for tenant, at in times.items() if tenant.startswith("tenant"))
    check(others_end < times["flood"][20], "the flood has held up other tenants")


def without_the_keys_jobs_fail(options):
    check(deliver(options)[0] > 0, "the receiver's limit has no effect")


if __name__ == "__main__":
    testing.main([the_recipe_delivers_everything, without_the_keys_jobs_fail])
