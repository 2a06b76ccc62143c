#!/usr/bin/env python3
"""restore and import need only a proxy, as in release 0.2.0, and then never duplicate jobs silently.

old_member.py covers a cluster below feature level 3.
"""

import signal

from cbtest import lab, testing
from cbtest.cluster import Cluster
from cbtest.jobs import SETTINGS, fill, first_buried, populate, read_jobs, same_jobs
from cbtest.testing import check, equal, until

FALLBACK = "are put through the proxy"


def write_binlog(cluster, name, jobs):
    with cluster.beanstalkd(name, "-F") as client:
        fill(client, ["mail"], jobs, bytes(1000))
    cluster.kill(name)
    return cluster.dir / name


def without_a_certificate(net):
    with Cluster(net, "old", nodes=1) as old, old.client() as source, \
            Cluster(net, "tls", nodes=1, tls=True) as new, new.client() as client:
        file = old.dir / "backup"
        ids = populate(source, 150, net.seed)
        source.pause_tube("mail", 3000)
        old.tool("backup", file, old.via_nodes)
        jobs = read_jobs(source, ids)
        tool = new.tool.using(new.via_proxy, "--timeout=3s", COOLBEANS_IDENTITY="none")
        client.stats()

        done = tool("restore", file)
        check(FALLBACK in done.stderr and "cannot be resumed" in done.stderr, done.stderr)
        check(done.stdout.startswith(f"restored {len(jobs)} jobs (") and done.stdout.endswith("kept their ids\n"),
              done.stdout)
        same_jobs(read_jobs(client, ids), jobs, SETTINGS)
        equal(first_buried(client), first_buried(source), "the next jobs to be kicked")
        check(client.stats_tube("mail")["pause-time-left"] > 2700, "the pause was lost")
        equal(client.stats_tube("default")["pause-time-left"], 0, "the pause of another tube")

        # An unusable identity fails before any connection, so these runs do not wait for the nodes.
        tool = tool.using(COOLBEANS_IDENTITY=new.dir / "unusable")
        (new.dir / "unusable").write_text("no certificate\n")
        before = client.stats()["total-jobs"]
        tool.refuses("--add", "restore", file)
        check(FALLBACK not in tool("restore", file, "--add", "--id-map=map", code=1).stderr, "--id-map was ignored")
        binlog = write_binlog(new, "binlog", 2)
        new.tool("import", binlog, "--add", new.via_proxy)
        tool.refuses("would duplicate them", "import", binlog, "--add")
        equal(client.stats()["total-jobs"], before + 2, "jobs after the refusals")

        result = tool.json("restore", file, "--tube=mail")
        in_mail = sum(job["tube"] == "mail" for job in jobs.values())
        equal((result["jobs"], result["ids_kept"]), (in_mail, False), "the result")


def a_put_that_a_deleted_job_absorbs_is_an_error(net):
    with Cluster(net, "dedup", nodes=1) as cluster, cluster.client() as client:
        until("feature level 3", 60, lambda: client.ask("coolbeans-source 1", ".*")[0] == "NOT_FOUND")
        cluster.tool("policy", "set", "mail", "dedup-window=1h", cluster.via_nodes)
        client.use("mail")
        ids = [client.put(b"job %d" % i) for i in range(3)]
        cluster.tool("backup", "backup", cluster.via_nodes)
        (cluster.dir / "unusable").write_text("no certificate\n")
        tool = cluster.tool.using(cluster.via_proxy, COOLBEANS_IDENTITY=cluster.dir / "unusable")
        tool.refuses("--no-policies", "restore", "backup", "--add")
        tool = tool.using("--no-policies")

        check("as duplicates: 3" in tool("restore", "backup", "--add").stderr, "no warning of jobs that exist")
        client.delete(ids[0])
        tool.refuses("1 of 3 jobs were not restored", "restore", "backup", "--add")
        for job in ids[1:]:
            client.delete(job)
        tool.refuses("3 of 3 jobs were not restored", "restore", "backup")
        cluster.tool("restore", "backup", cluster.via_nodes)
        equal(client.stats()["current-jobs-ready"], 3, "jobs after a load through the nodes")


def policies_lose_no_restored_job(net):
    with Cluster(net, "merge", nodes=1) as cluster, cluster.client() as client:
        cluster.tool("policy", "apply", "-", cluster.via_nodes,
                     feed=b"default unique=json:id on-duplicate=update\nmail resend-window=1h")
        ids = [client.put(b'{"id":1,"v":1}')]
        client.bury(client.reserve_job(ids[0])[0])
        ids.append(client.put(b'{"id":1,"v":2}'))
        client.use("mail")
        ids += [client.put(b"equal") for _ in range(3)]
        cluster.tool("backup", "backup", cluster.via_nodes)
        (cluster.dir / "unusable").write_text("no certificate\n")
        tool = cluster.tool.using(cluster.via_proxy, "--no-policies", COOLBEANS_IDENTITY=cluster.dir / "unusable")

        client.use("default")
        newer = client.put(b'{"id":1,"v":3}')
        tool.refuses("on-duplicate=update", "restore", "backup", "--add")
        equal(client.peek(newer)[1], b'{"id":1,"v":3}', "the waiting job after the refusal")
        for job in {*ids, newer}:
            client.delete(job)
        check("as duplicates: 1" in tool("restore", "backup").stderr, "no warning of the merged job")
        equal(client.stats_tube("mail")["current-jobs-ready"], 3, "equal jobs")
        equal(client.reserve(0)[1], b'{"id":1,"v":2}', "the job that its buried twin absorbed")


def with_unreachable_nodes(net):
    """The node listens on its host's loopback, and only the proxy can be reached from outside."""
    host = net.host(11)
    host.slow("8mbit")  # the load lasts long enough to be interrupted
    with Cluster(net, "hidden", nodes=1, proxy_hosts=[host], start=False) as cluster:
        cluster.hosts["n1"] = host
        cluster.start("n1", "p1")
        client = cluster.client()
        large, small = write_binlog(cluster, "large", 6000), write_binlog(cluster, "small", 3)
        tool = cluster.tool.using(cluster.via_proxy, "--timeout=3s")
        client.stats()

        with tool.running("import", large) as run, tool.running("import", large) as rival:
            until("the first jobs", 30, lambda: client.stats()["total-jobs"] > 0, every=0)
            for process in run, rival:
                process.send_signal(signal.SIGTERM)
            errors = "".join(process.communicate(timeout=60)[1] for process in (run, rival))
        check(run.returncode != 0 and rival.returncode != 0 and errors.count(FALLBACK) == 1, errors)
        held = client.stats()["current-jobs-ready"]
        check(f"interrupted. {held} of 6000 jobs were put" in errors, f"{held} jobs after {errors!r}")

        check(tool.text("import", small, "--add").endswith("they have new ids\n"), "the last line")
        equal(client.stats()["current-jobs-ready"], held + 3, "jobs")


def has_waiting_client(cluster):
    """The tool's first connection, which selects the cluster, is too short to be seen three times."""
    return all(cluster.samples("p1")["coolbeans_proxy_clients"] == 2 for _ in range(3))


@testing.long
def a_stalled_node_is_no_reason(net):
    with Cluster(net, "stalled", nodes=1, http=True) as cluster, cluster.client() as client:
        binlog = write_binlog(cluster, "binlog", 3)
        client.stats()
        cluster.signal("n1", signal.SIGSTOP)
        with cluster.tool.running("import", binlog, cluster.via_proxy) as run:
            until("the fallback's connection", 60, lambda: has_waiting_client(cluster))
            cluster.signal("n1", signal.SIGCONT)
            errors = run.communicate(timeout=60)[1]
        check(run.returncode == 0 and FALLBACK not in errors, errors)
        equal(cluster.tool.json("import", binlog, cluster.via_proxy)["already_loaded"], 3, "jobs that are recorded")


if __name__ == "__main__":
    testing.need("beanstalkd")
    lab.main([without_a_certificate, a_put_that_a_deleted_job_absorbs_is_an_error, policies_lose_no_restored_job,
              with_unreachable_nodes, a_stalled_node_is_no_reason])
