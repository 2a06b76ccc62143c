#!/usr/bin/env python3
"""The pause of a pattern stops all its tubes, apart from their own pauses: through a failover, a restart and a
restore, and only in its namespace. --wait returns when nothing runs."""
# runs: docs/operations/maintenance-window.md#stop-the-jobs #resume

import shlex
import subprocess

from cbtest import dashboard, manual, releases, testing
from cbtest.beanstalk import Refused
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.ports import free_address
from cbtest.testing import check, equal, until

THREE_DAYS = 3 * 86400


def put(c, tube, body=b"x"):
    with c.client() as client:
        client.use(tube)
        return client.put(body)


def gives_a_job(c, tube):
    with c.client() as worker:
        worker.watch_only([tube])
        try:
            worker.delete(worker.reserve(0)[0])
        except Refused as refusal:
            equal(refusal.word, "TIMED_OUT", "the reply to a reserve")
            return False
        return True


def patterns(c, *flags):
    return [p["pattern"] for p in c.tool.json("pauses", c.via_nodes, *flags)["pauses"]]


def nothing_runs_after_it_returns(options):
    with Cluster(options, "window") as c, c.client() as worker, c.client() as client:
        c.tool("pause", "held", "3d", c.via_nodes)
        running, waiting = client.put(b"running"), client.put(b"waiting")
        equal(worker.reserve(0)[0], running, "the running job")
        pause = c.cleanup.enter_context(c.tool.running("pause", "*", "10m", "--wait", "--timeout=60s", c.via_nodes))
        check(any(line.startswith("waiting") for line in pause.stderr), "it did not wait")
        worker.send(b"reserve\r\n")
        leader = c.leader()
        c.kill(leader)
        put(c, "new")
        equal(pause.poll(), None, "the exit status while a job runs")
        c.tool("delete", running, "--force", c.via_nodes)
        equal(pause.wait(PATIENCE_S), 0, "the exit status")
        c.start(leader)
        c.wait_caught_up()
        c.kill(c.leader())
        put(c, "newer")
        check(not any(gives_a_job(c, tube) for tube in ("default", "new", "newer")), "a paused tube gave a job")
        equal(client.stats()["current-jobs-reserved"], 0, "the reserved jobs")
        equal(client.stats_tube("newer")["pause"], 600, "the pause in stats-tube")
        check(all(t["pause_left_ms"] > 0 for t in c.tool.json("tubes", c.via_nodes)["tubes"]), "a tube is not paused")
        c.tool.refuses("stays paused", "pause", "new", "0", c.via_proxy)
        c.tool("pause", "*", "0", c.via_nodes)
        equal(worker.job_reply("RESERVED", ())[0], waiting, "the job of the waiting worker")
        check(client.stats_tube("held")["pause-time-left"] > THREE_DAYS - 600, "the tube's own pause has changed")


def a_resumed_group_is_still_held(options):
    with Cluster(options, "window-group", nodes=1) as c:
        tool, groups = c.tool.using(c.via_nodes), ("--group=a", "--group=b")
        tool("policy", "set", "mail", "group=json:0")
        put(c, "mail", b'["b"]')
        tool("pause", "mail", "1h", *groups)
        tool("pause", "*", "1h")
        equal(tool.refuses("stays paused", "pause", "mail", "0", *groups).stdout, "", "the output")
        tool("pause", "*", "0")
        check(gives_a_job(c, "mail"), "the last group has kept its own pause")


def it_waits_for_a_lost_worker_and_fails_if_the_pause_ends(options):
    with Cluster(options, "window-ends", nodes=1, proxies=2) as c, c.client() as client:
        c.tool("policy", "set", "default", "group=json:g", "ordered=yes", "expire=1h", c.via_nodes)
        c.tool.refuses("--yes", "pause", "d*", "2h", c.via_nodes)
        equal(patterns(c), [], "the patterns after a refused prompt")
        job = client.put(b'{"g":1}', ttr=600)
        with c.client(1) as worker:
            worker.reserve(0)
            c.kill("p2")
            c.start("p2")
        until("the job waits for its worker", PATIENCE_S, lambda: client.stats_job(job)["state"] == "delayed")
        for name in "d*", "default":
            c.tool.refuses("ended", "pause", name, "1s", "--wait", c.via_nodes)
        c.tool("pause", "other*", "1h", "--wait", c.via_nodes)
        check(c.tool.json("pause", "other*", "1s", c.via_nodes)["earlier_left_ms"] > 3_000_000, "the earlier time")
        later = put(c, "others")
        client.watch_only(["others"])
        equal(client.reserve(PATIENCE_S)[0], later, "the job after the end of the pause")


def a_namespace_pauses_only_itself(options):
    with Cluster(options, "window-shop", nodes=1) as c:
        for tube in "shop/mail", "blog/mail", "mail":
            put(c, tube)
        c.tool("pause", "*", "1h", "--namespace=shop", c.via_nodes)
        equal([gives_a_job(c, tube) for tube in ("shop/mail", "blog/mail", "mail")], [False, True, True], "open tubes")
        equal([patterns(c), patterns(c, "--namespace=shop"), patterns(c, "--namespace=blog")],
              [["shop/*"], ["*"], []], "the lists")
        c.tool("pause", "*", "1h", c.via_nodes)
        c.tool.refuses("operator", "pause", "*", "0", "--namespace=shop", c.via_nodes)
        equal(patterns(c), ["*"], "the patterns after the namespace has resumed")


def the_dashboard_resumes_only_the_tube(options):
    with Cluster(options, "window-dashboard", nodes=1) as c, c.tool.using(c.via_nodes).dashboard() as url:
        put(c, "mail")
        for name in "mail", "m*":
            c.tool("pause", name, "1h", c.via_nodes)
        refusal = dashboard.call(url, "POST", "pause", status=502, tube="mail", time=0)
        check("'m*'" in refusal, f"it does not name the pattern: {refusal}")
        check(not gives_a_job(c, "mail"), "the pattern's pause has ended")
        c.tool("pause", "m*", "0", c.via_nodes)
        check(gives_a_job(c, "mail"), "the tube's own pause has not ended")


def restarts_and_restores_keep_it(options):
    with Cluster(options, "window-source", nodes=1) as source:
        backup = source.dir / "backup"
        put(source, "mail")
        put(source, "shop/mail")
        for pattern in "m*", "shop/*":
            source.tool("pause", pattern, "1h", source.via_nodes)
        source.tool("policy", "apply", "-", source.via_nodes, feed=b"mail max-attempts=3\n")
        source.tool("backup", backup, source.via_nodes)
        source.kill("n1")
        source.start("n1")
        equal(patterns(source), ["m*", "shop/*"], "the patterns after a restart")
        for flags, wanted in ([], ["m*", "shop/*"]), (["--add"], []), (["--tube=mail"], []), (
                ["--namespace=shop"], ["shop/*"]):
            with Cluster(options, "window-target", nodes=1) as c:
                notes = c.tool("restore", backup, *flags, c.via_nodes).stderr
                equal("coolbeans pauses" in notes, bool(wanted), f"whether a restore with {flags} mentions patterns")
                equal(patterns(c), wanted, f"the patterns after a restore with {flags}")
                for pattern in wanted:
                    c.tool("pause", pattern, "0", c.via_nodes)
                check(gives_a_job(c, "shop/mail" if "--namespace=shop" in flags else "mail"), "it has its own pause")
        for flags, wanted in ([], ["m*", "shop/*"]), (["--tube=mail"], []):
            with Cluster(options, "window-offline", nodes=1, start=False) as c:
                c.found("restore", backup, *flags)
                equal(patterns(c), wanted, f"the patterns in a directory, with {flags}")


def a_migration_refuses_it(options):
    with Cluster(options, "window-migration", nodes=1, start=False) as c:
        address = free_address()
        c.beanstalkd("old", address=address).close()
        c.args["p1"] = ["--migrate-from", address]
        c.start_all()
        until("the refusal", PATIENCE_S,
              lambda: "beanstalkd" in c.tool("pause", "mail", "1h", "--wait", c.via_nodes, code=None).stderr)
        c.tool.refuses("beanstalkd", "pause", "*", "1h", c.via_nodes)
        equal(patterns(c), [], "the patterns")


@releases.needs("0.9.0")
def an_older_member_refuses_until_it_is_upgraded(options):
    """The tool asks the members that run. The leader also refuses for one that is down."""
    with Cluster(options, "window-old", start=False) as c:
        c.bins["n3"] = releases.programs(options, "0.9.0")
        c.start_all()
        for words in (["pause", "*", "1h"], ["pause", "mail", "1h", "--wait"],
                      ["policy", "set", "mail", "count-releases=errors"]):
            c.tool.refuses("n3", *words, c.via_nodes)
        c.stop("n3")
        c.tool.refuses("upgrade n3", "pause", "*", "1h", c.via_nodes)
        del c.bins["n3"]
        c.start("n3")
        until("the pause", PATIENCE_S, lambda: c.tool("pause", "*", "1h", c.via_nodes, code=None).returncode == 0)
        c.tool("policy", "set", "mail", "count-releases=errors", c.via_nodes)
        old = subprocess.run([releases.programs(options, "0.9.0") / "coolbeans", "policy", "export", c.via_nodes],
                             capture_output=True, text=True, check=False)
        equal((old.returncode, old.stdout), (1, ""), "the old tool's export of a value that it lacks")


def the_guide_works(options):
    with Cluster(options, "window-guide", nodes=1) as c:
        def run(command):
            done = c.tool(*shlex.split(command)[1:], c.via_nodes)
            return done.returncode, done.stdout

        put(c, "emails")
        manual.follow("docs/operations/maintenance-window.md#stop-the-jobs", run)
        check(not gives_a_job(c, "emails"), "a job ran in the window")
        manual.follow("docs/operations/maintenance-window.md#resume", run)
        check(gives_a_job(c, "emails"), "no job runs after the window")


if __name__ == "__main__":
    testing.main([nothing_runs_after_it_returns, it_waits_for_a_lost_worker_and_fails_if_the_pause_ends,
                  a_resumed_group_is_still_held,
                  a_namespace_pauses_only_itself, the_dashboard_resumes_only_the_tube, restarts_and_restores_keep_it,
                  a_migration_refuses_it, an_older_member_refuses_until_it_is_upgraded, the_guide_works,
                  manual.check_all_run])
