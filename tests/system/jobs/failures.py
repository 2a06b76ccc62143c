"""The tool and the metrics report the failures of real Laravel and Symfony workers, with and without a policy, and
after a failover or a restart. The tool lists every worker."""

import contextlib
import pathlib
import time

from cbtest import ROOT, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until

LARAVEL = ROOT / "docs/examples/laravel.php"
SYMFONY = pathlib.Path(__file__).with_name("symfony.php")
INVOICE = r"App\Message\Invoice"
# tube, type, attempts, cause, origin
EXPECTED = {
    "failed": [("dead", "SendEmail", 2, "release", "emails"), ("rejected", INVOICE, 3, "exception", "async"),
               ("default", None, 2, "bury", None)],
    "retrying": [("emails", "SendEmail", 1, "release", None), ("invoices", INVOICE, 1, "exception", None)],
}


def php(c, *arguments):
    equal(c.spawn("php", "php", *arguments, env={"QUEUE": c.listen}).wait(60), 0, f"PHP's status ({c.log('php')})")


def fail_in_laravel(c, attempts, backoff_s):
    php(c, LARAVEL, "put", "fail")
    php(c, LARAVEL, "queue:work", "--tries=9", f"--backoff={backoff_s}", f"--max-jobs={attempts}")


def cause_failures(c, tool):
    fail_in_laravel(c, 1, 600)
    tool("policy", "set", "emails", "max-attempts=2", "dead-letter=dead")
    fail_in_laravel(c, 2, 0)
    php(c, SYMFONY, c.listen, 3, 0)
    php(c, SYMFONY, c.listen, 1, 600_000)
    with c.client() as client:
        client.put(b"scheduled", delay=600)
        client.put(b"buried")
        client.release(client.reserve()[0])
        client.bury(client.reserve()[0])
        for _ in range(6):
            client.put(b"succeeds")
            client.delete(client.reserve()[0])


def check_lists(tool):
    """Returns the jobs."""
    found = []
    for condition, expected in EXPECTED.items():
        jobs = tool.json("jobs", f"--{condition}")["jobs"]
        equal([(j["tube"], j["type"], *map(j["failure"].get, ("attempts", "cause", "origin"))) for j in jobs],
              expected, f"the {condition} jobs")
        equal({t["name"]: t[condition] for t in tool.json("tubes")["tubes"] if t[condition]},
              {row[0]: 1 for row in expected}, f"the counts of {condition} jobs")
        found += jobs
    return found


def check_cluster(c, tool, began):
    for job in check_lists(tool):
        check(0 < job["failure"]["ago_ms"] < 1000 * (time.monotonic() - began + 1), f"the time of {job}")
        if job["state"] == "delayed":
            check(abs(job["failure"]["ago_ms"] + job["left_ms"] - 600_000) < 1000, f"the next run of {job}")
    samples = c.samples(c.leader())
    names = "jobs_failed", "jobs_retrying", 'tube_jobs_failed{tube="dead"}', 'tube_jobs_retrying{tube="emails"}'
    equal([samples[f"coolbeans_{name}"] for name in names], [3, 2, 1, 1], names)


def check_activity(c, tool):
    row = tool.text("tubes", "default", "--activity").splitlines()[1].split()
    check(row[2] == "25.0%" and "-" not in row, row)
    samples = c.samples(c.leader())
    names = "failed_attempts_total", 'tube_runs_total{tube="default"}', 'tube_failed_attempts_total{tube="emails"}'
    equal([samples[f"coolbeans_{name}"] for name in names], [9, 8, 3], names)
    equal(samples['coolbeans_tube_failed_attempts_total{tube="rejected"}'], 0, "failures in a tube without runs")
    check(0 < samples['coolbeans_tube_run_seconds{tube="emails",percentile="95"}'] < 60, "the running time")


def check_selections(tool):
    def tubes(*words):
        return [line.split()[1] for line in tool.text("jobs", *words).splitlines()[1:]]

    equal(tubes("--failed", "--grep", INVOICE), ["rejected"], "a search")
    equal(tubes("default", "--failed") + tubes("default", "--retrying"), ["default"], "one tube")
    equal(tubes("emails", "--failed") + tubes("dead", "--failed"), ["dead"] * 2, "a dead letter, by both its tubes")
    equal(tubes("--failed", "--grep", "RuntimeException: no"), ["rejected"], "a search for Symfony's error")
    equal([job["error"] for job in tool.json("jobs", "invoices", "--retrying")["jobs"]], ["RuntimeException: no"],
          "errors")
    tool.refuses("no tube", "jobs", "mistyped", "--failed")
    check("messenger:failed:retry" in tool("redrive", "rejected", code=(0, 1)).stderr, "no advice for Symfony")
    equal(tool.json("jobs", "rejected")["jobs"][0]["type"], INVOICE, "the type behind a stack trace")
    first = tool.json("jobs", "--failed", "--sort=newest", "-n", 1)
    equal(tubes("--failed", "--sort=newest", "--start", first["next"]), ["rejected", "dead"], "the second page")
    equal(tool.json("show", first["jobs"][0]["id"])["failure"]["cause"], "bury", "the cause in show")
    for words in (), ("--failed", "--retrying"), ("--failed", "--sort=priority"), ("", "--failed"):
        tool("jobs", *words, code=2)


def frameworks(options):
    with Cluster(options, "failures", http=True) as c:
        tool, began = c.tool.using(c.via_proxy), time.monotonic()
        tool("policy", "set", "unused", "resend-window=1m")  # needs the feature level that stores the times
        cause_failures(c, tool)
        check_cluster(c, tool, began)
        check_selections(tool)
        c.wait_caught_up()
        c.kill(c.leader())
        c.leader()
        check_cluster(c, tool, began)
        check_activity(c, tool)
        c.stop_all()
        c.start_all()
        check_cluster(c, tool, began)
        tool("backup", "backup")
        check_lists(c.tool.using("--from", "backup"))
        tool("clear", "emails", "--yes")
        equal(len(tool.json("jobs", "emails", "--failed")["jobs"]), 1, "the dead letters of a tube that has ended")


def shared_dead_letters(options):
    with Cluster(options, "shared", nodes=1) as c, c.client() as client:
        tool = c.tool.using(c.via_proxy)
        tool("policy", "set", "a*", "max-attempts=1", "dead-letter=dead")
        jobs = []
        for tube, delay in ("a", 0), ("ab", 0), ("a", 0), ("dead", 600):
            client.use(tube)
            jobs.append(client.put(b""))
            client.reserve_job(jobs[-1])
            client.release(jobs[-1], delay=delay)
        check("3 dead letters and 1 retrying" in tool("clear", "dead", code=(1, 2)).stderr, "clear hides the failures")
        check("--failed" in tool("redrive", "a").stderr, "no advice for the dead letters that have left the tube")
        tool("redrive", "a", "--failed")
        tool("redrive", "dead", "--origin", "", code=2)
        equal([client.stats_job(job)["tube"] for job in jobs], ["a", "dead", "a", "dead"], "the jobs' tubes")


def workers(options):
    with Cluster(options, "workers", nodes=1, proxies=2) as c, contextlib.ExitStack() as stack:
        tool = c.tool.using(c.via_nodes)
        producer, polling, busy, *waiting = [stack.enter_context(c.client(i % 2)) for i in range(600)]
        producer.use("t0")
        jobs = [producer.put(b"") for _ in range(9)]
        busy.watch_only([f"t{i}" for i in range(10)])
        for _ in jobs:
            busy.reserve()
        polling.send(b"reserve-with-timeout 0\r\n")
        for client in waiting:
            client.send(b"reserve\r\n")
        until("all workers", 60, lambda: (page := tool.json("workers"))["total"] == 599 and len(page["workers"]) >= 598)
        found = tool.json("workers")
        equal(len(found["workers"]) + found["unlisted"], 599, "listed and unlisted workers")
        equal(sorted((w["address"], w["proxy"]) for w in found["workers"] if w["state"] == "waiting"),
              sorted(("{}:{}".format(*w.sock.getsockname()), w.address) for w in waiting), "the waiting workers")
        (one,) = tool.json("workers", "t9")["workers"]
        equal((one["state"], one["watching"], one["reserved"], len(one["jobs"])), ("working", 10, 9, 8), "the worker")
        check(f"{jobs[0]} for " in tool.text("workers", "t9"), "the table lacks the job")
        equal(tool.json("workers", "missing")["workers"], [], "the workers of a missing tube")


if __name__ == "__main__":
    testing.main([frameworks, shared_dead_letters,
                  workers])
