#!/usr/bin/env python3
"""import, restore and export with --namespace move one application's jobs, each once, and change nothing else."""
# runs: docs/operations/migration.md#move-a-beanstalkd-into-a-namespace
# runs: docs/operations/backup.md#restore-one-namespace

import contextlib
import shlex

from cbtest import manual, releases, testing
from cbtest.beanstalk import connect
from cbtest.cluster import Cluster
from cbtest.jobs import EVERYTHING, SETTINGS, fill, first_buried, populate, read_jobs, same_jobs
from cbtest.ports import free_address
from cbtest.testing import check, equal

STATES = ("ready", "delayed", "reserved", "buried")


class Shared(Cluster):
    """One node, and a proxy with the namespaces shop and blog."""

    def __init__(self, options, name, **how):
        self.listeners = {ns: free_address() for ns in ("shop", "blog")}
        listeners = [f"--namespace={ns}={address}" for ns, address in self.listeners.items()]
        super().__init__(options, name, nodes=1, proxy_args=listeners, **how)
        self.operator = self.tool.using(self.via_nodes)

    def app(self, ns):
        return self.cleanup.enter_context(connect(self.listeners[ns]))

    def follow(self, place):
        def run(command):
            done = self.operator(*shlex.split(command)[2:], code=None)
            return done.returncode, done.output
        manual.follow(f"docs/{place}", run, replace={"/var/lib/": ""})

    def schedule(self, name, tube):
        self.operator("schedule", "set", name, "--every=30000d", "--tube", tube, "x")

    def schedules(self):
        lines = map(shlex.split, self.operator.text("schedule", "export").splitlines())
        return {words[0]: words[words.index("--tube") + 1] for words in lines}

    def patterns(self):
        return [line.split()[0] for line in self.operator.text("policy", "export").splitlines() if line[0] != "#"]

    def binlog(self, name, tubes, each, buries=False):
        with self.beanstalkd(name, "-F") as client:
            fill(client, tubes, each)
            if buries:
                client.bury(client.reserve_job(client.put(b"last"))[0])
        self.kill(name)
        return name


def total(client):
    stats = client.stats()
    return sum(stats[f"current-jobs-{state}"] for state in STATES)


def read_map(path):
    return dict(map(int, line.split()) for line in path.read_text().splitlines())


def check_jobs(client, jobs, new_ids, fields):
    found = read_jobs(client, [new_ids.get(job, job) for job in jobs])
    same_jobs({job: found[new_ids.get(job, job)] for job in jobs}, jobs, fields)
    equal(total(client), len(jobs), "jobs")


def two_beanstalkds_move_in_and_one_is_restored(options):
    with Shared(options, "two") as c:
        jobs, buried = {}, {}
        for seed, ns in enumerate(c.listeners):
            with c.beanstalkd(name := f"beanstalkd-{ns}", "-F") as old:
                ids = populate(old, 120 - 50 * seed, seed)
                for job in ids[::6]:  # these are reserved, which a binlog does not record
                    old.delete(job)
                jobs[ns] = read_jobs(old, ids)
                buried[ns] = [job and job[1] for job in first_buried(old)]
            c.kill(name)
            equal({job["state"] for job in jobs[ns].values() if job["tube"] == "default"},
                  {"ready", "delayed", "buried"}, "the states in `default`")
        c.follow("operations/migration.md#move-a-beanstalkd-into-a-namespace")
        usage = c.tool.json("namespace", "list", c.via_nodes)["namespaces"]
        equal({row["name"]: row["jobs"] for row in usage if row["name"]}, {ns: len(jobs[ns]) for ns in jobs}, "usage")
        shop, blog, blog_ids = c.app("shop"), c.app("blog"), read_map(c.dir / "blog.ids")
        for ns, client, new_ids in ("shop", shop, {}), ("blog", blog, blog_ids):
            check_jobs(client, jobs[ns], new_ids, SETTINGS)
            equal([job and job[1] for job in first_buried(client)], buried[ns], "the first buried jobs")

        for ns, name in ("shop", "nightly"), ("blog", "digest"):
            c.operator("policy", "set", f"{ns}/*", "max-jobs=5000")
            c.schedule(name, f"{ns}/mail")
        c.operator("policy", "set", "*", "max-attempts=50")
        shop.pause_tube("default", 3000)
        blog.pause_tube("default", 3000)
        saved = read_jobs(shop, jobs["shop"])
        c.operator("backup", "jobs.backup")
        c.operator.refuses("--add", "restore", "jobs.backup", "--namespace=shop")

        list(shop.pipelined(b"delete %d" % job for job in saved))
        blog.delete(blog_ids[jobs["blog"].popitem()[0]])
        for client in shop, blog:
            client.pause_tube("default", 0)
        for kind in "policy", "schedule":
            c.operator(kind, "apply", "-", "--yes")
        c.follow("operations/backup.md#restore-one-namespace")
        again = c.operator.json("restore", "jobs.backup", "--namespace=shop", "--id-map=shop.ids")
        equal((again["jobs"], again["already_loaded"]), (len(saved), len(saved)), "a repeated restore")
        shop_ids = read_map(c.dir / "shop.ids")
        check_jobs(shop, saved, shop_ids, EVERYTHING)
        check_jobs(blog, jobs["blog"], blog_ids, SETTINGS)
        equal([client.stats_tube("default")["pause-time-left"] > 0 for client in (shop, blog)], [True, False], "pauses")
        equal((c.patterns(), c.schedules()), (["shop/*"], {"nightly": "shop/mail"}), "policies and schedules")

        c.operator("export", "live", "--namespace=shop")
        c.tool.using(COOLBEANS_NAMESPACE="shop")("export", "saved", "--from=jobs.backup")
        for name, new_ids in ("live", shop_ids), ("saved", {}):
            with c.beanstalkd(name, "-z", 65537) as back:
                check_jobs(back, saved, new_ids, SETTINGS)


def each_job_arrives_once(options):
    each = 2100  # two tubes take more than one batch
    with Shared(options, "once") as c, c.client() as everything:
        shop, blog = c.app("shop"), c.app("blog")
        binlog, n = c.binlog("old", ["default", "mail"], each, buries=True), 2 * each + 1
        interrupted = c.operator.using(TMPDIR=c.dir / "missing")  # the buried job needs a temporary file
        interrupted.refuses("TMPDIR", "import", binlog, "--namespace=shop")
        check(0 < total(shop) < n, "the import was not interrupted")
        equal(c.operator.json("import", binlog, "--namespace=blog", "--tube=default")["jobs"], each, "jobs of a tube")
        with contextlib.ExitStack() as stack:
            words = [("import", binlog, "--namespace=shop")] * 2 + [("import", binlog, "--namespace=blog", "--add")]
            words += [("import", binlog, f"--namespace=team{i}") for i in range(4)]  # these compete for ids
            for run in [stack.enter_context(c.operator.running(*command)) for command in words]:
                errors = run.communicate(timeout=120)[1]
                equal(run.returncode, 0, f"exit status after {errors!r}")
        equal(c.operator.json("import", binlog, "--namespace=team3")["already_loaded"], n, "a repeated import")
        equal([total(shop), total(blog), total(everything)], [n, n, 6 * n], "jobs")


def selections_share_a_backup(options):
    with Shared(options, "old") as old, Shared(options, "new") as c, c.client() as everything:
        for ns in old.listeners:
            old.operator("import", old.binlog(ns, ["default", "mail"], 3, buries=True), f"--namespace={ns}")
        old.operator("put", "plain", "x")
        old.operator("policy", "set", "wiki/*", "max-jobs=5")
        old.operator("backup", file := c.dir / "backup")

        c.operator.using(TMPDIR=c.dir / "missing").refuses("TMPDIR", "restore", file, "--namespace=shop")
        c.operator.refuses("--namespace shop", "restore", file, "--namespace=blog")
        for flags, jobs in (["--namespace=shop"], 7), (["--namespace=blog", "--tube=default"], 10), \
                (["--namespace=wiki"], 10):
            check(c.operator.json("restore", file, *flags)["ids_kept"], f"{flags} changed ids")
            equal(total(everything), jobs, f"jobs after {flags}")
        equal(c.patterns(), ["wiki/*"], "the policies of a namespace without jobs")
        for flags in [], ["--namespace=blog"], ["--tube=shop/mail"]:
            c.operator("restore", file, *flags)
            equal(total(everything), 15, f"jobs after {flags}")


def refusals_change_nothing(options):
    with Shared(options, "refusals", start=False) as c:
        binlog = c.binlog("old", ["a" * 195, "b" * 196], 1)
        c.tool.refuses("b" * 196, "import", binlog, "--namespace=shop", "--data-dir=d", "--as=d=127.0.0.1:1")
        c.found("import", binlog, "--namespace=w")
        equal(c.operator.json("import", binlog, "--namespace=w")["already_loaded"], 2, "a new cluster's record")
        c.operator("backup", "backup")
        c.operator.refuses("b" * 196, "import", binlog, "--namespace=shop")
        c.operator.refuses("b" * 196, "import", binlog, "--namespace=shop", "--tube", "b" * 196)
        c.operator.refuses("--add", "import", c.binlog("other", ["a"], 1), "--namespace=w")
        c.operator.refuses("shop", "restore", "backup", "--namespace=shop")
        with c.client() as everything:
            equal(total(everything), 2, "jobs after the refusals")
        c.operator("import", binlog, "--namespace=shop", "--tube", "a" * 195)
        equal(c.app("shop").list_tubes(), ["default", "a" * 195], "the tubes")


def two_schedules_never_get_one_name(options):
    with Shared(options, "names") as c:
        for name in "nightly", "shop/nightly":
            c.schedule(name, "shop/mail")
        c.operator("backup", "backup")
        c.operator("schedule", "remove", "shop/nightly")
        c.schedule("nightly", "blog/mail")
        c.operator.refuses("nightly", "restore", "backup", "--namespace=shop")
        equal(c.schedules(), {"nightly": "blog/mail"}, "the schedules")


@testing.long
@releases.needs(releases.LAST)
def a_backup_of_the_last_release(options):
    old = Shared(options, "old")
    old.bins["n1"] = old.bins["p1"] = programs = releases.programs(options, releases.LAST)
    with old, Shared(options, "new") as c, c.client() as everything:
        file = c.dir / "backup"
        old.operator.bin = programs
        old.operator("policy", "set", "shop/mail", "max-attempts=1", "dead-letter=failed")
        old.operator("policy", "set", "failed", "max-jobs=9")
        for name in "hourly", "nightly", "poll", "shop/weekly":
            old.schedule(name, "shop/mail")
        old.schedule("shop/foreign", "blog/mail")
        shop = old.app("shop")
        jobs = read_jobs(shop, [shop.put(b"kept", delay=5000)])
        shop.use("mail")
        shop.release(shop.reserve_job(shop.put(b"dead letter"))[0])
        old.app("blog").put(b"post")
        old.operator("backup", file)

        own = {"hourly": "blog/own", "shop/nightly": "shop/own", "weekly": "shop/own"}
        for name, tube in own.items():
            c.schedule(name, tube)
        check("failed" in c.operator("restore", file, "--namespace=shop").stderr, "no warning of the dead letter")
        check_jobs(c.app("shop"), jobs, {}, EVERYTHING)
        equal((total(everything), c.patterns()), (1, ["shop/mail"]), "the cluster's jobs and policies")
        equal(c.schedules(), {**own, "poll": "shop/mail", "shop/hourly": "shop/mail"}, "the schedules")
        equal(c.tool.json("export", "binlog", "--from", file, "--namespace=shop")["dead_letters_outside"], 1, "export")
        c.operator("restore", file, "--tube=failed")
        equal(everything.stats_job(2)["origin"], "shop/mail", "the dead letter's origin")


if __name__ == "__main__":
    testing.need("beanstalkd")
    testing.main([two_beanstalkds_move_in_and_one_is_restored, each_job_arrives_once, selections_share_a_backup,
                  refusals_change_nothing, two_schedules_never_get_one_name, a_backup_of_the_last_release,
                  manual.check_all_run])
