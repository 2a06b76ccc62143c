#!/usr/bin/env python3
"""Measures Laravel's Queue::bulk with the package and with the stock driver, once each.

    tests/run tests/bench/laravel_bulk.py [--jobs 10000]

The cluster has TLS, a round trip of 1 ms between all hosts, and a sync of 2 ms. The times include serializing the jobs.
"""

import rounds
from cbtest import laravel, testing
from cbtest.cluster import Cluster
from cbtest.distance import start_far_apart
from cbtest.slow_disks import slow_down_syncs

ROWS = {"the package": ("coolbeans", "null"), "the package, 100 groups in turn": ("coolbeans", "$n % 100"),
        "the stock driver": ("beanstalkd", "null")}
CODE = """class_exists('Pheanstalk\\Pheanstalk') || require 'Pheanstalk/autoload.php';
          $jobs = array_map(fn ($n) => new Task($n, messageGroup: %s), range(1, %d));
          Queue::push(new Task('connects'));
          $began = microtime(true);
          Queue::bulk($jobs);
          printf('%%.2f s', microtime(true) - $began)"""

if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--jobs", type=int, default=10_000)
    parser.set_defaults(work=rounds.TMPFS)
    options = rounds.parse(parser)
    laravel.PATIENCE_S += options.jobs / 10
    with Cluster(options, "bulk", "--election-ms", 2000, tls=True, start=False) as c:
        slow_down_syncs(c, options.bin, 0.002)
        start_far_apart(c, 0.001, 0.001)
        app = laravel.Application(c, client=None)
        for name, (driver, group) in ROWS.items():
            app.connection["driver"] = driver
            print(f"{name}: {app.php(CODE % (group, options.jobs))}", flush=True)
