#!/usr/bin/env python3
"""With the Laravel package, a job that fails for good is buried, and a retry from either side runs it once."""

import json
import socket

from cbtest import testing
from cbtest.beanstalk import Client
from cbtest.laravel import PATIENCE_S, WORK, application
from cbtest.ports import free_address
from cbtest.testing import check, equal, until


def failure_buries_and_blocks(options):
    with application(options) as app:
        app.tool("policy", "set", "jobs", "group=json:group", "ordered=yes")
        app.break_jobs("a")
        first, _, _ = app.push("new Task('a', messageGroup: 1)", "new Task('b', messageGroup: 1)", "new Task('c')")
        equal(sorted(app.work("--tries=2")), ["failed a", "run a", "run a", "run c"], "the runs")
        equal(app.state(first), "buried", "the failed job")
        check("a is broken" in app.tool.text("jobs", "--failed"), "the list of failed jobs lacks the error")
        check("a is broken" in app.query("select exception from failed_jobs")[0], "the row lacks the exception")
        app.repair()
        app.artisan("queue:retry", "all")
        equal((app.state(first), app.rows()), ("ready", []), "the job and its row after a retry")
        equal(app.work(), ["run a", "run b"], "the order after a retry")

        app.client.use("jobs")
        stray = app.client.put(b"not JSON")
        app.work()
        equal(app.state(stray), "buried", "a body that Laravel cannot run")


def locks_and_batches_work(options):
    with application(options) as app:
        app.break_jobs("u", "x")
        app.php("""dispatch(new Unique('u'));
                   Bus::batch([new Task('x'), new Task('y')])->allowFailures()->then(fn () => note('then'))
                       ->catch(fn () => note('catch'))
                       ->finally(fn () => note('finally'))->dispatch()""")
        equal(app.work(), ["run u", "failed u", "run x", "catch", "failed x", "run y", "finally"], "the runs")
        app.repair()
        app.php("dispatch(new Unique('u'))")
        app.artisan("queue:retry-batch", *app.query("select id from job_batches"))
        notes = [note for note in app.work() if note != "finally"]  # only Laravel 8 calls that again
        equal(notes, ["run x", "then", "run u"], "the retried batch, and the second dispatch of the unique job")


def limits_count_afresh(options):
    with application(options) as app:
        app.break_jobs("t")
        [job] = app.push("new Task('t', tries: 3)")
        for retry in (lambda: None, lambda: app.client.kick_job(job), lambda: app.tool("redrive", "jobs"),
                      lambda: app.artisan("queue:retry", "all")):
            retry()
            notes = app.work("--once") + app.work()  # the count must outlive a worker
            equal(notes, ["run t"] * 3 + ["failed t"], "a round of tries")
            equal(len(app.rows()), 1, "the job's rows")

        app.break_jobs("e")
        [job] = app.push("new Task('e', tries: 2, maxExceptions: 3)")
        equal(app.work(), ["run e", "run e", "failed e"], "a job that leaves a count of exceptions")
        app.client.kick_job(job)
        equal(app.work(), ["run e", "run e", "failed e"], "its next round")


def deadlines_count_afresh(options):
    with application(options) as app:
        app.php("Queue::push(new Limited('l')); Queue::push(new Secret('s')); event(new Ordered)")
        app.work(HOURS=2)
        equal(len(app.rows()), 3, "jobs that missed their retryUntil")
        app.client.use("jobs")
        app.client.kick(3)
        app.break_jobs("l")
        notes = app.work("--backoff=600", HOURS=2)
        equal(notes, ["run l", "run s", "run listener"], "the runs after a kick")
        equal(app.rows(), [], "the rows of jobs that have started again")
        job, _ = app.client.reserve_job(app.client.peek_state("delayed")[0])
        app.client.release(job)  # a kick would begin another round
        check("run l" not in app.work(HOURS=4) and app.state(job) == "buried", "the new deadline has no effect")


def retry_for_counts_afresh(options):
    """A Laravel without #[RetryFor] ignores the attribute, so each job has one try there."""
    with application(options) as app:
        has_attribute = app.php(r"""Queue::push(new Patient('job'));
                                    (new PatientLetter)->queue(app('queue'));
                                    Notification::route('mail', 'a@example.org')->notify(new PatientNotice);
                                    Event::listen('shipped', PatientListener::class);
                                    event('shipped');
                                    echo class_exists(Illuminate\Queue\Attributes\RetryFor::class)""") == "1"
        names = "job", "letter", "notice", "listener", "scheduled"
        app.break_jobs(*names)
        app.artisan("coolbeans:schedule", "a", "Patient", "scheduled", "--cron=0 0 29 2 *")
        app.work(HOURS=2)
        equal(len(app.rows()), 4, "the failed jobs")
        app.artisan("queue:retry", "all")
        app.tool("schedule", "run", "a")
        runs = [note for note in app.work("--backoff=600", HOURS=2) if note.startswith("run ")]
        equal(sorted(runs), sorted(f"run {name}" for name in names), "the runs after the first deadline")
        jobs = range(1, 6)
        equal([app.state(job) for job in jobs], ["delayed" if has_attribute else "buried"] * 5, "the jobs after a try")
        if has_attribute:
            for job in jobs:
                app.client.release(app.client.reserve_job(job)[0])  # a kick would begin another round
            app.work("--backoff=600", HOURS=4)
            equal([app.state(job) for job in jobs], ["buried"] * 5, "the jobs after the new deadline")


def rows_follow_their_jobs(options):
    for failer in "database-uuids", "database":
        with application(options) as app:
            app.env["FAILER"] = failer
            waiting, running, gone, kicked = app.fail("waiting", "running", "gone", "kicked")
            app.client.kick_job(kicked)
            equal((app.work(), len(app.rows())), (["run kicked"], 3), "a kicked job, and the other rows")
            app.client.kick_job(waiting)
            app.client.reserve_job(running)
            app.client.delete(gone)
            app.artisan("queue:retry", "all")
            equal((app.work(), app.rows()), (["run waiting", "run gone"], []), "the runs and rows after a retry")
            equal(app.state(running), "reserved", "the running job")


def edit(app, old, new):
    app.query(f"update failed_jobs set payload = replace(payload, '{old}', '{new}')")


def a_retry_honors_the_row(options):
    with application(options) as app:
        jobs = app.fail("same", "typo", "moved")
        edit(app, "typo", "good")
        edit(app, '{"uuid":', '{ "uuid": ')  # as a JSON column does
        app.query("update failed_jobs set queue = 'other' where id = 3")
        app.connection["retry_after"] = 30
        check("group" not in app.artisan("queue:retry", "all"), "a job without a group has lost its place")
        equal([app.state(job) for job in jobs], ["ready", "gone", "gone"], "the failed jobs")
        equal((app.rows(), app.work(), app.work("--queue=other")), ([], ["run same", "run good"], ["run moved"]),
              "the rows, and the runs of each queue")

        app.break_jobs("slow")
        [job] = app.push("new Task('slow', messageGroup: 1)")
        app.work()
        app.connection["retry_after"] = 60
        check("group" in app.artisan("queue:retry", "all"), "the loss of the job's place is not reported")
        equal((app.state(job), app.client.stats_job(job + 1)["ttr"]), ("gone", 60), "the old job, and the new TTR")


def a_failed_replacement_keeps_the_row(options):
    with application(options) as app:
        [job] = app.fail("typo")
        edit(app, "typo", "good")
        app.client.kick_job(job)
        app.artisan("queue:retry", "all", fails=True)
        equal((app.state(job), len(app.rows())), ("ready", 1), "a job that is no longer buried, and its rows")
        app.client.bury(app.client.reserve_job(job)[0])
        app.query("""update failed_jobs set payload = json_set(payload, '$.padding', hex(zeroblob(40000)))""")
        app.artisan("queue:retry", "all", fails=True)
        equal((app.work(), len(app.rows())), ([], 1), "the runs and rows after a refused put")
        app.query("update failed_jobs set payload = json_remove(payload, '$.padding')")
        app.artisan("queue:retry", "all")
        equal((app.rows(), app.work()), ([], ["run good"]), "the rows and runs after the next retry")


def an_invalid_row_changes_nothing(options):
    with application(options) as app:
        [job] = app.fail("a")
        for change in "queue = 'jobs:high'", "queue = 'jobs', payload = payload || '}'":
            app.query(f"update failed_jobs set {change}")
            app.artisan("queue:retry", "all", fails=True)
            equal((app.state(job), len(app.rows())), ("buried", 1), f"the job and its rows after {change}")


def serve_retry(app, replies):
    """Acts as a server with these replies to a `queue:retry` that fails. Returns the commands, without their bodies."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(PATIENCE_S)
        app.connect(f"127.0.0.1:{server.getsockname()[1]}")
        app.start("retry", "queue:retry", "all")
        with server.accept()[0] as peer, peer.makefile() as lines:
            peer.settimeout(PATIENCE_S)
            peer.sendall("".join(f"{reply}\r\n" for reply in replies).encode())
            commands = [line.split()[0] for line in lines if not line.startswith("{")]
    app.wait("retry", fails=True)
    return commands


def an_overtaken_retry_keeps_the_row(options):
    with application(options) as app:
        [job] = app.fail("typo")
        body, stats = app.client.peek(job)[1].decode(), f"id: {job}\ntube: jobs\nstate: buried\nttr: 90\n"
        buried = [f"FOUND {job} {len(body)}\r\n{body}", f"OK {len(stats)}\r\n{stats}"]
        commands = serve_retry(app, [*buried, *["NOT_FOUND"] * 3, "USING jobs", "OUT_OF_MEMORY"])
        equal((commands[-1], len(app.rows())), ("put", 1), "the last command and the rows, after a delete overtook")
        edit(app, "typo", "good")
        commands = serve_retry(app, [*buried * 2, "NOT_FOUND"])
        equal((commands[-1], len(app.rows())), ("delete-if", 1), "the last command and the rows, after a kick overtook")


def forget_beside_a_kick(app, address, job, fails_again):
    """Runs `queue:forget` through a relay that kicks the job right after the command has seen it buried."""
    with socket.create_server(("127.0.0.1", 0)) as server, Client(address) as upstream:
        server.settimeout(PATIENCE_S)
        app.connect(f"127.0.0.1:{server.getsockname()[1]}")
        app.start("forget", "queue:forget", app.rows()[-1])
        with server.accept()[0] as peer, peer.makefile("rb") as lines:
            for line in lines:
                upstream.send(line)
                reply = upstream.raw_reply()
                if b"state: buried" in reply:
                    upstream.kick_job(job)
                    if fails_again:
                        upstream.bury(upstream.reserve_job(job)[0])
                peer.sendall(reply)
        app.wait("forget")
        stats = upstream.stats_job(job)
        equal((stats["state"], stats["releases"]), ("buried" if fails_again else "ready", 0), "the kicked job")
    app.connect(address)


def forget_spares_a_kicked_job(options):
    shop, plain = free_address(), free_address()
    with (application(options, proxy_args=["--namespace", f"shop={shop}"]) as app,
          app.c.beanstalkd("plain", address=plain, binlog=False)):
        for address in app.c.proxies["p1"], shop, plain:
            app.connect(address)
            forgotten, kicked = app.fail("forgotten", "kicked")
            forget_beside_a_kick(app, address, kicked, fails_again=False)
            app.artisan("queue:forget", app.rows()[0])
            with Client(address) as client:
                client.ask(f"stats-job {forgotten}", "NOT_FOUND")
                client.delete(kicked)
        forget_beside_a_kick(app, plain, app.fail("again")[0], fails_again=True)


def pruning_reads_old_rows_in_chunks(options):
    code = """$selects = 0;
              DB::listen(function ($query) use (&$selects) { $selects += str_starts_with($query->sql, 'select'); });
              $before = memory_get_peak_usage();
              app('queue.failer')->prune(now()->subDay());
              echo $selects, ' ', (memory_get_peak_usage() - $before) >> 20"""
    with application(options) as app:
        for failer in "database-uuids", "database":
            app.env["FAILER"] = failer
            app.query("delete from failed_jobs")
            # 20 MB of old rows, and many that are recent or belong to another driver.
            app.query("""insert into failed_jobs (connection, payload, failed_at)
                         with recursive n(i) as (select 1 union all select i + 1 from n where i < 2200)
                         select iif(i > 1200, 'redis', 'main'), hex(zeroblob(iif(i > 200, 1, 50000))),
                                iif(i between 201 and 1200, '2999-01-01', '2000-01-01') from n""")
            old, recent = app.fail("old", "recent")
            app.query("update failed_jobs set failed_at = '2000-01-01' where exception like '%old is broken%'")
            selects, megabytes = map(int, app.php(code).split())
            check(selects < 25 and megabytes < 12, f"pruning took {selects} queries and {megabytes} MB")
            equal((app.state(old), app.state(recent), len(app.rows())), ("gone", "buried", 1001), "the jobs and rows")


def only_buried_jobs_are_forgotten(options):
    with application(options) as app:
        jobs = _, _, waiting, recent = app.fail("forgotten", "old", "waiting", "recent")
        app.client.kick_job(waiting)
        app.artisan("queue:forget", app.rows()[0])
        app.query("update failed_jobs set failed_at = '2000-01-01 00:00:00' where id < 4")
        app.artisan("queue:prune-failed")
        equal([app.state(job) for job in jobs], ["gone", "gone", "ready", "buried"], "the jobs after a prune")
        equal(len(app.rows()), 1, "the rows after a prune")
        app.artisan("queue:flush")
        equal((app.state(recent), app.rows()), ("gone", []), "the last job after a flush")


# Like another package's provider, it ignores every filter, and is none of Laravel's database providers.
CARELESS = r"""$table = (fn () => $this->rows)->call(app('queue.failer'));
               $rows = new class ($table) extends Illuminate\Queue\Failed\NullFailedJobProvider {
                   public function __construct(private $rows) {}
                   public function ids($queue = null) { return array_column($this->all(), 'id'); }
                   public function all() { return $this->rows->all(); }
                   public function find($id) { return $this->rows->find($id); }
                   public function forget($id) { return $this->rows->forget($id); }
                   public function flush($hours = null, $queue = null) { $this->rows->flush(); }
               };
               (new Coolbeans\Laravel\FailedJobs($rows, app()))"""


def a_flush_takes_only_its_selection(options):
    with application(options) as app:
        has_option = "--queue" in app.artisan("help", "queue:flush")

        def flush(failer, hours, queue):
            if has_option and failer != CARELESS:
                app.artisan("queue:flush", *[f"--hours={hours}"] * bool(hours), *[f"--queue={queue}"] * bool(queue))
            else:
                app.php(f"{failer}->flush({json.dumps(hours)}, {json.dumps(queue)})")
            return [app.state(job) for job in jobs], app.query("select queue from failed_jobs order by id")

        own = "app('queue.failer')"
        for app.env["FAILER"], failer in ("database-uuids", own), ("database", own), ("database-uuids", CARELESS):
            app.break_jobs("a")
            jobs = app.php("foreach ([7, 7, '07'] as $q) { echo Queue::pushOn($q, new Task('a')), ' '; }").split()
            app.work("--queue=7,07")
            app.query("""insert into failed_jobs (uuid, connection, queue, payload, failed_at) values
                         ('a', 'redis', '7', '{}', '2000-01-01'), ('b', 'redis', 'other', '{}', '2000-01-01')""")
            app.query(f"""update failed_jobs set failed_at = '2000-01-01'
                          where payload ->> '$.coolbeans.id' in ({jobs[0]}, {jobs[2]})""")
            equal(flush(failer, 1, 7), (["gone", "buried", "buried"], ["7", "07", "other"]), "after both filters")
            equal(flush(failer, None, "7"), (["gone", "gone", "buried"], ["07", "other"]), "after a flush of one queue")
            app.query("update failed_jobs set failed_at = datetime() where queue = '07'")
            if failer != CARELESS:
                equal(flush(failer, 1.5, None), (["gone", "gone", "buried"], ["07"]), "after a flush by age alone")
                equal(flush(failer, 0.5, None)[0][2], "buried", "a job that is younger than half an hour")
            equal(flush(failer, None, None), (["gone"] * 3, []), "after a flush of all")


def a_refused_call_deletes_nothing(options):
    code = r"""$failer = app('queue.failer');
               [$row] = $failer->all();
               $dynamo = new class ($row) extends Illuminate\Queue\Failed\DynamoDbFailedJobProvider {
                   public function __construct(private $row) {}
                   public function all() { return [$this->row]; }
                   public function find($id) { return $this->row; }
               };
               foreach ([fn () => $failer->flush(null, null, 'new'), fn () => $failer->flush(connection: 'new'),
                         fn () => $failer->flush(null, ''), fn () => $failer->flush('1d'), fn () => $failer->flush(''),
                         fn () => $failer->prune(now()->addDay(), 'new'), fn () => $failer->forget($row->id, false),
                         fn () => (new Coolbeans\Laravel\FailedJobs($dynamo, app()))->flush()] as $call) {
                   try { $call(); echo 'done '; } catch (Exception $e) { echo $e::class, ' '; }
               }"""
    with application(options) as app:
        [job] = app.fail("a")
        equal(app.php(code).split(), ["InvalidArgumentException"] * 7 + ["Exception"], "the results")
        equal((app.state(job), len(app.rows())), ("buried", 1), "the job and its rows")
        app.php("app('queue.failer')->flush(null, null, null)")
        equal((app.state(job), app.rows()), ("gone", []), "the job and its rows, if the unknown option is not given")


def reused_ids_are_left_alone(options):
    with application(options) as app:
        jobs = app.fail("forgotten", "retried")
        address = free_address()
        with app.c.beanstalkd("reset", address=address, binlog=False) as app.client:  # it issues the ids again
            while app.state(jobs[-1]) == "gone":
                app.client.bury(app.client.reserve_job(app.client.put(b'{"uuid":"other"}'))[0])
            app.connect(address)
            app.artisan("queue:forget", app.rows()[0])
            app.artisan("queue:retry", "all")
            equal([app.state(job) for job in jobs], ["buried"] * 2, "the jobs that now have those ids")
            equal((app.work(), app.rows()), (["run retried"], []), "the runs and rows")


def racing_retries_run_once(options):
    with application(options) as app:
        for change in lambda job: None, app.client.delete, lambda job: edit(app, '"timeout":null', '"timeout":99'):
            change(*app.fail("a"))
            with app.holding("retry"):
                for name in "abcd":
                    app.start(name, "queue:retry", "all")
                app.wait_for("held retry", 4)
            for name in "abcd":
                app.wait(name)
            equal(app.work(), ["run a"], "the runs after four retries at once")

        [job] = app.fail("b")
        with app.holding("retry"):
            app.start("late", "queue:retry", "all")
            app.wait_for("held retry")
            app.client.kick_job(job)
            equal(app.work(), ["run b"], "the run after a kick")
        app.wait("late")
        equal(app.work(), [], "the runs after a retry that had read the row before")


def a_slow_retry_keeps_the_next_failure(options):
    with application(options) as app:
        [job] = app.fail("a")
        app.break_jobs("a")
        with app.holding("forget"):  # the steps of queue:retry
            app.start("retry", "eval", """$failer = app('queue.failer'); [$row] = $failer->all();
                                          $failer->retry($row); hold('forget'); $failer->forget($row->id)""")
            app.wait_for("held forget")
            equal(app.work(), ["run a", "failed a"], "the second failure")
        app.wait("retry")
        equal((app.state(job), len(app.rows())), ("buried", 1), "the job and its rows")


def a_kick_overtakes_the_row(options):
    with application(options) as app:
        app.break_jobs("a")
        [job] = app.push("new Task('a')")
        with app.holding("failed"):
            app.start("slow", *WORK)
            app.wait_for("held failed")
            app.repair()
            app.client.kick_job(job)
            equal(app.work(), ["run a"], "the run after a kick")
        app.wait("slow")
        equal(app.rows(), [], "the rows of a job that has succeeded")


def a_refused_replacement_overtakes_the_worker(options):
    with application(options) as app:
        app.break_jobs("a")
        app.push("new Task('a')")
        with app.holding("row"):
            app.start("slow", *WORK)
            app.wait_for("held row")
            app.query("""update failed_jobs set payload = json_set(payload, '$.padding', hex(zeroblob(40000)))""")
            app.artisan("queue:retry", "all", fails=True)
        app.wait("slow")
        equal(len(app.rows()), 1, "the rows, one of which is the only copy of the job")


def workers_outlive_their_connections(options):
    with application(options, proxies=2) as app:
        app.connect(app.c.proxies["p2"])
        app.break_jobs("bad")
        for name, notes, state in ("good", ["run good"], "gone"), ("bad", ["run bad", "failed bad"], "buried"):
            [job] = app.push(f"new Task('{name}')")
            with app.holding(name):
                app.start("worker", *WORK)
                app.wait_for(f"held {name}")
                app.c.kill("p2")
            app.c.start("p2")
            app.wait("worker")
            equal((app.take_notes(), app.state(job)), (notes, state), f"the {name} job after a crash of its proxy")

        app.artisan("queue:flush")
        app.connection["timeout"] = 0.2
        [job] = app.push("new Task('bad')")
        with app.holding("bad"):
            app.start("worker", *WORK, "--once")
            app.wait_for("held bad")
            app.c.stop("p2")
        app.wait("worker")
        app.connect(app.c.listen)
        app.repair()
        equal(len(app.rows()), 1, "the rows of a job that could not be buried")
        equal((app.work("--tries=2"), app.rows()), (["run bad"], []), "its next run, and its rows")


def a_timeout_buries(options):
    with application(options) as app:
        [job] = app.push("new Task('slow', timeout: 1)")
        with app.holding("slow"):
            app.artisan(*WORK, fails=True)
        equal((app.state(job), len(app.rows())), ("buried", 1), "the job and its rows")


def a_stopped_worker_returns_its_job(options):
    """Although a program that the job has started still has the socket."""
    with application(options) as app, app.holding("helper"), app.holding("spawn"):
        [job] = app.push("new Task('spawn', timeout: 1, tries: 2)")
        app.artisan(*WORK, fails=True)
        until("the job is ready", 10, lambda: app.state(job) == "ready")


def namespaces_need_read(options):
    full, limited = free_address(), free_address()
    listeners = ["--namespace", f"shop={full},may=put+work+read", "--namespace", f"shop={limited},may=put+work"]
    with application(options, proxy_args=listeners) as app:
        app.connect(limited)
        forgotten, retried = app.fail("forgotten", "retried")
        app.artisan("queue:retry", "all", fails=True)
        equal(len(app.rows()), 2, "the rows after a refused retry")
        app.connect(full)
        app.artisan("queue:forget", app.rows()[0])
        app.artisan("queue:retry", "all")
        equal((app.state(forgotten), app.state(retried)), ("gone", "ready"), "the jobs")


if __name__ == "__main__":
    testing.main([failure_buries_and_blocks, locks_and_batches_work, limits_count_afresh, deadlines_count_afresh,
                  rows_follow_their_jobs, a_retry_honors_the_row, a_failed_replacement_keeps_the_row,
                  an_overtaken_retry_keeps_the_row, forget_spares_a_kicked_job, pruning_reads_old_rows_in_chunks,
                  only_buried_jobs_are_forgotten, reused_ids_are_left_alone,
                  racing_retries_run_once, a_slow_retry_keeps_the_next_failure, a_kick_overtakes_the_row,
                  a_refused_replacement_overtakes_the_worker, workers_outlive_their_connections, a_timeout_buries,
                  a_stopped_worker_returns_its_job, an_invalid_row_changes_nothing, namespaces_need_read,
                  retry_for_counts_afresh, a_flush_takes_only_its_selection, a_refused_call_deletes_nothing])
