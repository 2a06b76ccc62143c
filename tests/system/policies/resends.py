#!/usr/bin/env python3
"""Proves that with resend-window, unmodified pheanstalk and beaneater producers that retry create each job exactly
once, and that equal puts stay separate while no connection fails."""

import concurrent.futures
import contextlib
import itertools
import signal

from clients import HERE, LIBRARIES, printed, start

from cbtest import testing
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.testing import check, equal, say, until

TIMEOUT_S = 1  # PHP has no shorter one
EXTRA_FAULTS = 50
CONNECTIONS = 4


def absorbed(c, pattern):
    series = f'coolbeans_policy_actions_total{{pattern="{pattern}",action="resend"}}'
    return int(c.samples(c.leader()).get(series, 0))


class Producers:
    """One producer for each library, which puts different bodies into the tube of its name."""

    def __init__(self, c, *timeout_s, key="resend-window"):
        self.c = c
        for library in LIBRARIES:
            c.tool("policy", "set", library, f"{key}=1h", c.via_nodes)
        addresses = ",".join(c.proxies.values())
        self.processes = [start(c, library, library, "produce", *timeout_s, addresses=addresses)
                          for library in LIBRARIES]
        self.wait_for("put", 5)

    def wait_for(self, word, lines=1):
        """Waits until each producer has printed more such lines."""
        def count(path, offset):
            with path.open("rb") as log:
                log.seek(offset)
                return log.read().count(word.encode() + b" ")

        sizes = {path: path.stat().st_size for path in (self.c.dir / f"{library}.log" for library in LIBRARIES)}
        until(f"'{word}' from both producers", PATIENCE_S, lambda: all(count(*at) >= lines for at in sizes.items()))

    def suffer(self, fault, times, must_hit=True):
        """A fault proves something only if it comes between a put's commit and its reply, so it may need more tries."""
        before = {library: absorbed(self.c, library) for library in LIBRARIES}

        def hits():
            return {library: absorbed(self.c, library) - count for library, count in before.items()}

        done = 0
        while done < times or (must_hit and not all(hits().values())):
            check(done < times + EXTRA_FAULTS, f"too few resends were absorbed in {done} faults")
            fault(done)
            done += 1
            self.wait_for("put", 5)
        say(f"{fault.__name__} {done} times; absorbed resends: {hits()}")

    def finish(self):
        for process in self.processes:
            process.stdin.close()
        equal([process.wait(PATIENCE_S) for process in self.processes], [0, 0], "the producers' exit statuses")
        puts = [(int(job), body.encode()) for library in LIBRARIES for job, body in printed(self.c, library, "put")]
        # A put that was absorbed provisionally can still become a job while its proxy's session is open.
        alive = [name for name in self.c.proxies if self.c.is_alive(name)]
        until("the end of dead proxies' sessions", PATIENCE_S,
              lambda: self.c.samples(self.c.leader())["coolbeans_sessions"] == len(alive))
        with self.c.client(alive[0]) as client:
            until("the end of the producers' connections", PATIENCE_S,
                  lambda: client.stats()["current-connections"] == 1)
            stored = client.pipelined(b"peek %d" % job for job, _ in puts)
            equal([put for put, (_, body) in zip(puts, stored) if body != put[1]], [], "ids with another body")
            total = client.stats()["total-jobs"]
            extra = sorted(set(range(1, total + 1)) - {job for job, _ in puts})
            equal([client.peek(job) for job in extra[:10]], [], "jobs that were created twice")
            equal(total, len(puts), "jobs created")
        say(f"{len(puts)} jobs, each created once")


@contextlib.contextmanager
def frozen(c, names):
    for name in names:
        c.signal(name, signal.SIGSTOP)
    yield
    for name in names:
        c.signal(name, signal.SIGCONT)


def restarted_proxy(options, key="resend-window"):
    def kill_proxy(_):
        c.kill("p1")
        c.start("p1")

    with Cluster(options, "restarted", http=True) as c:
        producers = Producers(c, key=key)
        producers.suffer(kill_proxy, 25 if options.long else 2)
        producers.finish()


def restarted_proxy_with_dedup_window(options):
    restarted_proxy(options, "dedup-window")


def dead_proxy(options):
    """The resend goes through the other proxy. The last proxy that is killed stays dead until its lease expires."""
    def kill_proxy_for_good(number):
        victim, other = ("p1", "p2") if number % 2 == 0 else ("p2", "p1")
        if not c.is_alive(other):
            c.start(other)
        c.kill(victim)

    with Cluster(options, "dead", "--session-timeout", "5s", proxies=2, http=True) as c:
        producers = Producers(c)
        producers.suffer(kill_proxy_for_good, 25 if options.long else 1)
        producers.finish()


def timeouts_and_failovers(options):
    def time_out(number):
        """Frozen followers let the leader log a put that it cannot commit."""
        with frozen(c, c.followers() if number % 2 else c.names):
            producers.wait_for("connect")

    def fail_over(number):
        c.wait_caught_up()
        leader = c.leader()
        if number % 2:
            with frozen(c, [leader]):
                c.leader()
        else:
            c.kill(leader)
            c.leader()
            c.start(leader)

    with Cluster(options, "timeouts", http=True) as c:
        producers = Producers(c, TIMEOUT_S)
        producers.suffer(time_out, 50 if options.long else 2)
        # The proxy hides a failover, unless it takes longer than the producers' timeout.
        producers.suffer(fail_over, 20 if options.long else 2, must_hit=False)
        producers.finish()


def equal_puts_stay_separate(options):
    """Producers put in batches, one at a time, and on a connection for each put, which ends with or without quit."""
    def put(number):
        ids = []
        for quits in itertools.islice(itertools.cycle([False, True]), singles):
            with c.client() as client:
                ids.append(client.put(b"same", ttr=60))
                if quits:
                    client.quit()
        with c.client(number % 2) as client:
            ids += [client.put(b"same", ttr=60) for _ in range(singles)]
            batches = itertools.repeat(b"put 1000 0 60 4\r\nsame", total // CONNECTIONS - len(ids))
            return ids + [int(words[1]) for words, _ in client.pipelined(batches)]

    total, singles = (1_000_000, 2500) if options.long else (10_000, 50)
    with Cluster(options, "equal", proxies=2, http=True) as c:
        c.tool("policy", "set", "default", "resend-window=1h", c.via_nodes)
        with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
            ids = set(itertools.chain.from_iterable(pool.map(put, range(CONNECTIONS))))
        with c.client() as client:
            equal([len(ids), client.stats()["current-jobs-ready"]], [total, total], "different ids, and jobs")
        equal(absorbed(c, "default"), 0, "absorbed puts")
        say(f"{total} equal puts made {total} jobs")


def laravel_retries_failed_jobs(options):
    """`queue:retry` puts the same body again. dedup-window drops that put, which shows that the test can fail."""
    def artisan(*words, **env):
        env |= {"QUEUE": c.listen, "TUBE": key, "FAILED": c.dir / key}
        equal(c.spawn(key, "php", HERE / "laravel_retry.php", *words, env=env).wait(PATIENCE_S), 0, f"{words}")

    work = ["queue:work", "--tries=1", "--stop-when-empty", "--sleep=0"]
    with Cluster(options, "laravel-retry", nodes=1) as c:
        for key, wanted in ("resend-window", ["a", "b", "c"]), ("dedup-window", []):
            (c.dir / key).mkdir()
            c.tool("policy", "set", key, f"{key}=1h", c.via_nodes)
            artisan("put", "a", "b", "c")
            artisan(*work, BROKEN=1)
            equal(len(list((c.dir / key).iterdir())), 3, "failed jobs")
            artisan("queue:retry", "all")
            artisan(*work)
            equal(sorted(text for text, in printed(c, key, "ran")), wanted, f"jobs that ran again with {key}")


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--long", action="store_true",
                        help="50 proxy kills, 50 client timeouts, 20 failovers and a million equal puts")
    testing.main([restarted_proxy, restarted_proxy_with_dedup_window, dead_proxy, timeouts_and_failovers,
                  equal_puts_stay_separate, laravel_retries_failed_jobs], testing.parse(parser))
