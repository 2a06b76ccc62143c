#!/usr/bin/env python3
"""restore and import load each job once: run again, at once, interrupted, and with overlapping tubes.

A load that cannot complete is refused before its first job, and no stored id comes to name a new job.
"""

import collections
import contextlib
import signal
import time

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.jobs import EVERYTHING, TUBES, fill, populate, read_jobs, same_jobs
from cbtest.testing import check, equal, say, until

STATES = ("ready", "delayed", "reserved", "buried")
GAP = 10_000_000


def counts(client):
    stats = client.stats()
    return {state: n for state in STATES if (n := stats[f"current-jobs-{state}"])}


def total(client):
    return sum(counts(client).values())


def kick_order(client):
    """Deletes the buried jobs, and returns their ids in the order in which they would have been kicked."""
    order = []
    for tube in TUBES:
        client.use(tube)
        for _ in range(client.stats_tube(tube)["current-jobs-buried"]):
            order.append(client.peek_state("buried")[0])
            client.delete(order[-1])
    return order


def write_binlog(cluster, name, tubes, each, *args, body=b"x"):
    with cluster.beanstalkd(name, "-F", *args) as client:
        fill(client, tubes, each, body)
    cluster.kill(name)
    return cluster.dir / name


def read_map(path):
    return dict(map(int, line.split()) for line in path.read_text().splitlines())


def overlapping_selections_load_each_job_once(options):
    with Cluster(options, "old", nodes=1) as old, old.client() as source, \
            Cluster(options, "new", nodes=1) as new, new.client() as client:
        file = old.dir / "backup"
        ids = populate(source, 150, options.seed)
        for tube in "mail", "default":
            source.pause_tube(tube, 3000)
        old.tool("backup", file, old.via_nodes)
        jobs = read_jobs(source, ids)
        mail = {job: fields for job, fields in jobs.items() if fields["tube"] == "mail"}
        restore = new.tool.using(new.via_nodes)

        restore.refuses("overwrite", "restore", file, "--id-map", file, code=2)
        restore("restore", file, "--tube=mail")
        same_jobs(read_jobs(client, ids), mail, EVERYTHING)
        check(client.stats_tube("mail")["pause-time-left"] > 2700, "--tube lost the pause")
        equal(client.stats_tube("default")["pause"], 0, "the pause of a tube that was not selected")
        client.pause_tube("mail", 0)
        result = restore.json("restore", file)
        equal((result["jobs"], result["already_loaded"], result["ids_kept"]), (len(jobs), len(mail), True), "result")
        same_jobs(read_jobs(client, ids), jobs, EVERYTHING)
        equal(client.stats_tube("mail")["pause-time-left"], 0, "a pause that was ended after its load")
        equal(kick_order(client), kick_order(source), "the order of buried jobs")
        held = total(client)
        for selection in [], ["--add"], ["--tube=default", "--tube=mail"]:
            check("nothing to do" in restore.text("restore", file, *selection), f"{selection} is not a repetition")
        equal(total(client), held, "jobs after the repetitions")
        check(client.put(b"new") > ids[-1] + GAP, "a new job has an id that the old cluster may have issued")

        for _ in range(2):
            restore("restore", file, "--tube=mail", "--again=monday", "--id-map=map")
            new_ids = read_map(new.dir / "map")
            again = read_jobs(client, new_ids.values())
            same_jobs({job: again[new_id] for job, new_id in new_ids.items()}, mail, EVERYTHING)
            equal(total(client), held + 1 + len(mail), "jobs after --again")
        old.tool("restore", file, "--tube=mail", old.via_nodes)
        old.tool.refuses("jobs already", "restore", file, old.via_nodes)  # one tube does not open the way for the rest
        check("exist twice" in old.tool("restore", file, "--add", old.via_nodes).stderr, "no warning of duplicates")
        check("pauses" in old.tool("export", "exported", "--from", file).stderr, "export drops pauses silently")
        with old.beanstalkd("exported", "-z", 65537) as back:
            check(back.put(b"new") > ids[-1] + GAP, "beanstalkd issues an id of the cluster again")


def only_used_ids_change(options):
    with Cluster(options, "ids", nodes=1) as cluster, cluster.client() as client:
        binlog = write_binlog(cluster, "old", ["mail"], 10)
        own = [client.put(b"own") for _ in range(3)]
        cluster.tool.refuses("--add", "import", binlog, cluster.via_proxy)
        check("--id-map" in cluster.tool.text("import", binlog, "--add", cluster.via_proxy), "no word of new ids")
        result = cluster.tool.json("import", binlog, "--id-map=map", cluster.via_proxy)
        equal((result["renumbered"], result["ids_kept"]), (3, False), "result")
        new_ids = read_map(cluster.dir / "map")
        equal(list(new_ids), own, "renumbered jobs")
        check(min(new_ids.values()) > 10 + GAP, "a renumbered job has an id that beanstalkd may have issued")
        bodies = [client.peek(job)[1] for job in [*own, *range(4, 11), *new_ids.values()]]
        equal(bodies, [b"own"] * 3 + [b"x"] * 10, "bodies")

        # beanstalkd came back and got one more job, after workers had finished the imported ones.
        for job in *range(1, 11), *new_ids.values():
            client.delete(job)
        write_binlog(cluster, "old", ["mail"], 1)
        cluster.tool.refuses("would run twice", "import", binlog, cluster.via_proxy)
        equal(total(client), 0, "jobs after the refusal")
        cluster.tool.refuses("would run twice", "import", binlog, "--add", cluster.via_proxy)
        forced = cluster.tool("import", binlog, "--again=second", cluster.via_proxy)
        check("will run twice" in forced.stderr, "no warning")
        with cluster.beanstalkd("other") as other:
            cluster.tool.refuses("plain beanstalkd", "import", binlog, "--add", "--proxy", other.address)


def a_new_cluster_remembers_its_selection(options):
    with Cluster(options, "source", nodes=1) as source, source.client() as client:
        jobs = {}
        for tube in "mail", "sms":
            source.tool("policy", "set", tube, "max-attempts=1", "dead-letter=failed", source.via_nodes)
            client.use(tube)
            jobs[client.put(b"waits")] = tube
            jobs[letter := client.put(b"fails")] = "failed"
            client.release(client.reserve_job(letter)[0])
        source.tool("backup", backup := source.dir / "backup", source.via_nodes)
        for first, second, count in ("mail", "failed", 3), ("failed", "mail", 3), ("sms", "sms", 2):
            with Cluster(options, f"seeded-{first}", nodes=1, start=False) as cluster:
                cluster.found("restore", backup, "--tube", first)
                with cluster.client() as restored:
                    cluster.tool("restore", backup, "--tube", second, cluster.via_nodes)
                    equal(total(restored), count, f"the jobs of {first} and {second}")
                    cluster.tool("restore", backup, "--add", cluster.via_nodes)
                    equal(total(restored), len(jobs), "the jobs after the rest")
                    equal({job: restored.stats_job(job)["tube"] for job in jobs}, jobs, "the tubes by id")


def a_new_cluster_remembers_its_source(options):
    with Cluster(options, "seeded", nodes=1, start=False) as cluster:
        binlog = write_binlog(cluster, "old", ["mail"], 3)
        cluster.found("import", binlog)
        with cluster.client() as client:
            for job in 1, 2, 3:
                client.delete(job)
            cluster.beanstalkd("old").close()  # a restart adds a file, but changes no job
            cluster.kill("old")
            result = cluster.tool.json("import", binlog, cluster.via_nodes)
            equal((result["already_loaded"], result["ids_kept"], total(client)), (3, True, 0), "the second import")
            check(client.put(b"new") > 3 + GAP, "--data-dir left no gap")
            write_binlog(cluster, "old", ["mail"], 1)
            cluster.tool.refuses("would run twice", "import", binlog, "--add", cluster.via_nodes)


def interruptions_and_rivals(options):
    each = 15000
    with Cluster(options, "rivals") as cluster, cluster.client() as client:
        with cluster.beanstalkd("old", "-F") as old:
            fill(old, ["a", "b", "c"], each)
            steps = (step % job for job in range(1, each + 1) for step in (b"reserve-job %d", b"bury %d 0"))
            collections.deque(old.pipelined(steps), 0)
        cluster.kill("old")
        words = ["import", cluster.dir / "old", cluster.via_nodes]

        # The load of tube a must fail after it has begun: its jobs are buried, and those need a temporary file.
        cluster.tool.using(TMPDIR=cluster.dir / "missing").refuses("set TMPDIR", *words, "--tube=a")
        cluster.tool.refuses("with --tube a", *words, "--tube=b")
        for stop in signal.SIGTERM, signal.SIGKILL:
            before = total(client)
            with cluster.tool.running(*words) as run:
                until("more jobs", 60, lambda: total(client) > before or run.poll() is not None, every=0)
                run.send_signal(stop)
                errors = run.communicate(timeout=60)[1]
                check(run.returncode != -signal.SIGTERM or "same command again" in errors, errors)
            say(f"{stop.name} left {counts(client)}")
            stats = client.stats_tube("a")
            equal(stats["current-jobs-ready"] + stats["current-jobs-delayed"], 0, "buried jobs in another state")

        with contextlib.ExitStack() as stack:
            before, leader = total(client), cluster.leader()
            runs = [stack.enter_context(cluster.tool.running(*words)) for _ in range(2)]
            until("more jobs", 60, lambda: total(client) > before or runs[0].poll() is not None, every=0)
            cluster.kill(leader)
            for run in runs:
                errors = run.communicate(timeout=120)[1]
                equal(run.returncode, 0, f"exit status after {errors!r}")
        equal(counts(client), {"ready": 2 * each, "buried": each}, "jobs")


def refusals_come_before_the_first_job(options):
    limits = ["--max-jobs", 50, "--max-bytes", 3000]
    with Cluster(options, "refusals", *limits, nodes=1, proxy_args=["-z", 1000]) as cluster, cluster.client() as client:
        client.stats()  # the proxy has attached
        tool = cluster.tool.using(cluster.via_nodes)
        tool.refuses("--max-jobs", "import", write_binlog(cluster, "many", ["a"], 51))
        tool.refuses("--max-bytes", "import", write_binlog(cluster, "heavy", ["a"], 4, body=bytes(1000)))
        large = write_binlog(cluster, "large", ["a"], 1, body=bytes(1001))
        tool.refuses("-z 1001", "import", large)
        cluster.tool.refuses("-z 1001", "import", large, cluster.via_proxy)

        write_binlog(cluster, "huge", ["videos"], 1, "-z", 5000000, body=bytes(4 * 2**20 + 1))
        huge = write_binlog(cluster, "huge", ["a"], 1, "-z", 5000000)
        tool.refuses("job 1 has 4194305 bytes", "import", huge)
        cluster.tool.refuses("job 1 has 4194305 bytes", "import", huge, "--data-dir=d", "--as=d=127.0.0.1:1")

        holes = write_binlog(cluster, "holes", ["a"], 20, "-s", 1024)
        (holes / "binlog.2").unlink()
        refusal = tool.refuses("--allow-partial", "import", holes)
        check("binlog.2 is missing" in refusal.stderr, refusal.stderr)
        equal(client.put(b"new"), 1, "the first id after the refusals")
        equal(total(client), 1, "jobs after the refusals")

        equal(tool.json("import", huge, "--tube=a")["jobs"], 1, "jobs beside one that is too large")
        result = tool.json("import", holes, "--add", "--allow-partial")
        check(result["partial"] and 0 < result["jobs"] < 20 and total(client) == 2 + result["jobs"], str(result))


def a_declined_import_records_nothing(options):
    with Cluster(options, "declined", nodes=1) as c, c.client() as client:
        tool = c.tool.using(c.via_nodes)
        tool("policy", "set", "a", "expire=1s")
        binlog = write_binlog(c, "old", ["a"], 1)
        written = time.monotonic()
        until("the job is old", 30, lambda: time.monotonic() > written + 1)
        tool.refuses("--yes", "import", binlog)
        tool("policy", "unset", "a")
        write_binlog(c, "old", ["a"], 1)  # beanstalkd runs again, so this is another copy
        result = tool.json("import", binlog)
        equal((result["jobs"], result["ids_kept"], total(client)), (2, True, 2), "the second import")


if __name__ == "__main__":
    testing.need("beanstalkd")
    testing.main([overlapping_selections_load_each_job_once, only_used_ids_change,
                  a_new_cluster_remembers_its_selection, a_new_cluster_remembers_its_source,
                  interruptions_and_rivals, refusals_come_before_the_first_job, a_declined_import_records_nothing])
