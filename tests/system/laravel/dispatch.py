#!/usr/bin/env python3
"""The Laravel package puts jobs with their groups, in pipelines and from schedules, and scripts/package builds it."""

import json
import re
import signal
import socket
import subprocess
import time
import zipfile

from cbtest import testing
from cbtest.laravel import PATIENCE_S, application
from cbtest.ports import free_address
from cbtest.testing import ROOT, check, equal, until

BULK = """try { Queue::bulk(%s); } catch (Coolbeans\\Laravel\\BulkFailed $e) {
              echo json_encode([$e->queued, $e->inDoubt]); }"""


def groups_reach_the_payload(options):
    with application(options) as app:
        app.tool("policy", "set", "jobs", "group=json:group")
        app.php("""dispatch(new Task('a', messageGroup: 'job'));
                   dispatch(new Secret('a', messageGroup: new Tenant))->delay(600);
                   (new Letter)->queue(app('queue'));
                   Notification::route('mail', 'a@example.org')->notify(new Notice);
                   event(new Ordered);
                   dispatch(new Task('a'))""")
        groups = [app.tool.json("show", job).get("group") for job in range(1, 7)]
        equal(groups, ["job", "7", "mail", "notice", "shop", None], "the groups")
        equal(app.php("echo Queue::size(), Queue::size('none')"), "60", "the sizes of two queues")
        app.php("Queue::push(new Task('a'), '', \"jobs\\r\\ndelete 1\")", fails=True)
        equal(app.state(1), "ready", "a job after a dispatch to an invalid queue")


def queue_names_need_not_be_strings(options):
    with application(options) as app:
        app.connection["queue"] = 7
        # Newer versions of Laravel, which have resolveQueue(), themselves refuse a Stringable.
        app.php("""$mail = method_exists(Queue::connection(), 'resolveQueue')
                       ? 'mail' : Illuminate\\Support\\Str::of('mail');
                   foreach ([42, $mail, null] as $name) {
                       dispatch((new Task('a'))->onQueue($name));
                       Queue::later(0, new Task('b'), '', $name);
                       Queue::bulk([new Task('c')], '', $name);
                   }""")
        equal([app.tool.json("show", job)["tube"] for job in range(1, 10)], ["42"] * 3 + ["mail"] * 3 + ["7"] * 3,
              "the tubes")
        app.php("Queue::push(new Task('a'), '', -1)", fails=True)  # no tube name begins with a hyphen
        equal(app.php("Queue::pop(42)->delete(); echo Queue::size(42)"), "2", "the size after a pop")
        app.work("--queue=42,7")
        equal(app.php("echo Queue::size(42), Queue::size(), Queue::size('mail')"), "003", "the sizes after the work")


def a_moved_job_keeps_its_one_try(options):
    with application(options) as app:
        job = int(app.php("echo Queue::later(600, new Task('a'))"))
        moves = f"""foreach ([...range(700, 706), now()->addDay(), new DateInterval('PT1H')] as $delay) {{
                        echo (int) Queue::move({job}, $delay);
                    }}
                    echo (int) Queue::move({job}, priority: 3), (int) Queue::move({job + 1}, 0);"""
        equal(app.php(moves), "1" * 10 + "0", "the results")
        shown = app.tool.json("show", job)
        check(shown["priority"] == 3 and 3_500_000 < shown["left_ms"] <= 3_600_000, f"the moved job is {shown}")
        app.php(f"Queue::move({job}, priority: -1)", fails=True)
        app.php(f"Queue::move('{job}f0c9a2b-06bc', 0)", fails=True)
        app.php(f"Queue::deleteMessage('jobs', '{job}f0c9a2b-06bc')", fails=True)
        app.php(f"Queue::move('{job}', now()->subHour())")
        equal(app.work("--tries=1"), ["run a"], "the runs")
        equal(app.php(f"echo Queue::size(), (int) Queue::move({job}, 5)"), "00", "the size, and a move after the run")


def a_job_before_the_commit_can_be_moved(options):
    with application(options) as app:
        app.connection["after_commit"] = True
        moved = app.php("echo (int) Queue::move(Queue::later(600, (new Task('a'))->beforeCommit()), 0)")
        equal((moved, app.work()), ("1", ["run a"]), "the result, and the runs")


def serve_windows(app, code, windows):
    """Acts as a server that replies only to complete windows, of these sizes. It closes instead of its last reply."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(PATIENCE_S)
        app.connect(f"127.0.0.1:{server.getsockname()[1]}")
        app.start("producer", "eval", code)
        with server.accept()[0] as peer:
            peer.settimeout(PATIENCE_S)
            equal(peer.recv(100), b"use jobs\r\n", "the first command")
            peer.sendall(b"USING jobs\r\n")
            for number, size in enumerate(windows, 1):
                data = b""
                while data.count(b"\r\n") < 2 * size:
                    data += (more := peer.recv(1 << 20))
                    check(more, "the producer has closed its connection")
                equal(data.count(b"\r\n"), 2 * size, f"the lines of window {number}")
                peer.sendall(b"INSERTED 1\r\n" * (size - (number == len(windows))))
    return app.wait("producer")


def bulk_is_pipelined(options):
    with application(options) as app:
        jobs = "array_map(fn ($n) => new Task($n), range(0, 249))"
        equal(json.loads(serve_windows(app, BULK % jobs, [100, 100, 50])), [list(range(249)), [249]], "the report")
        jobs = "array_map(fn ($g) => new Task('a', messageGroup: $g), [1, 2, null, null, '1', 1, 2, 3])"
        serve_windows(app, f"try {{ Bus::batch({jobs})->dispatch(); }} catch (RuntimeException) {{}}", [4, 1, 3])


def bulk_stops_at_a_refusal(options):
    with application(options) as app:
        jobs = """['a1' => new Task('a1', messageGroup: 'a', padding: str_repeat('x', 70000)),
                   'b1' => new Task('b1', messageGroup: 'b'), 'a2' => new Task('a2', messageGroup: 'a')]"""
        equal(json.loads(app.php(BULK % jobs)), [["b1"], []], "the report")
        equal(app.work(), ["run b1"], "the runs")


def bulk_waits_for_the_commit(options):
    with application(options) as app:
        app.connection["after_commit"] = True
        printed = app.php("""
            Event::listen(Illuminate\\Queue\\Events\\JobQueued::class, fn ($e) => print("{$e->job->name}=$e->id "));
            DB::beginTransaction();
            Queue::bulk([new Task('never')]);
            DB::rollBack();
            DB::beginTransaction();
            Queue::bulk([new Task('a'), new Task('now', afterCommit: false), new Task('b', delay: 600)]);
            echo 'commit ';
            DB::commit();
            Queue::bulk([new Task('c'), new Task('d', afterCommit: false)])""")
        equal(printed.split(), ["now=1", "commit", "a=2", "b=3", "c=4", "d=5"], "the events")
        equal(app.state(3), "delayed", "a job with a delay")


def listen_everywhere(app):
    """Starts the proxy p2, and yields once for each kind of listener, with the application connected to it."""
    pem, tls, unix = app.c.dir / "proxy.pem", free_address(), app.c.dir / "s"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc",
                    "-keyout", pem, "-out", pem, "-subj", "/CN=queue"], check=True, capture_output=True)
    app.c.add_proxy("p2")
    app.c.args["p2"] += ["--client-tls-cert", pem, "--listen-tls", tls, "--namespace", f"shop=unix:{unix}"]
    app.c.start("p2")
    app.connection["ssl"] = {"cafile": str(pem), "peer_name": "queue"}
    for address in app.c.proxies["p2"], f"tls://{tls}", f"unix://{unix}:0":
        app.connection["host"], app.connection["port"] = address.rsplit(":", 1)
        yield address


def producers_reconnect(options):
    with application(options) as app:
        code = """Queue::push(new Task('a'));
                  hold('producer');
                  Queue::bulk([new Task('b', padding: str_repeat('x', 60000))])"""
        for address in listen_everywhere(app):
            with app.holding("producer"):
                app.start("producer", "eval", code)
                app.wait_for("held producer")
                app.c.stop("p2")
                app.c.start("p2")
            app.wait("producer")
            equal(app.work(), ["run a", "run b"], f"the runs through {address}")


def children_have_their_own_connections(options):
    code = """Queue::push(new Task('held'));
              $job = Queue::pop();
              foreach ([fn () => null, fn () => Queue::connection()->client->close()] as $first) {
                  if (pcntl_fork() === 0) {
                      $first();
                      Queue::pushOn('forked', new Task('child'));
                      %s;
                  }
                  pcntl_wait($status);
              }
              Queue::push(new Task('parent'));
              $job->touch();
              $job->delete()"""
    with application(options) as app:
        for address in listen_everywhere(app):
            # At a normal exit, PHP ends every TLS session that the process has inherited.
            app.php(code % ("posix_kill(getmypid(), SIGKILL)" if address.startswith("tls") else "exit"))
            equal(app.work(), ["run parent"], f"the parent's queue, through {address}")
            equal(app.work("--queue=forked"), ["run child"] * 2, f"the children's queue, through {address}")


def a_dispatch_gives_up_before_a_worker(options):
    code = """Queue::push(new Task('first'));
              $job = getenv('WORKS') ? Queue::pop() : null;
              hold(getenv('HOLD'));
              note('sending');
              Queue::push(new Task('second'));
              $job?->delete()"""
    # Unlike a proxy, beanstalkd keeps its connections however long it is frozen.
    with application(options) as app, app.c.beanstalkd("plain", address=(address := free_address())):
        app.connect(address)
        with app.holding("last"):
            with app.holding("first"):
                app.connection.pop("timeout", None)
                app.start("command", "eval", code, HOLD="first")
                app.start("web", "eval", code, HOLD="last", APP_RUNNING_IN_CONSOLE="false")
                app.connection["timeout"] = 600
                app.start("patient", "eval", code, HOLD="first")
                app.connection["timeout"] = 1
                app.start("worker", "eval", code, HOLD="first", WORKS=1)
                app.start("producer", "eval", code, HOLD="last")
                app.wait_for("held first", 3)
                app.wait_for("held last", 2)
                app.c.signal("plain", signal.SIGSTOP)
            app.wait_for("sending", 3)
            began = time.monotonic()
        printed = app.wait("producer", fails=True)
        waited = time.monotonic() - began
        app.wait("web", fails=True)
        app.c.signal("plain", signal.SIGCONT)
        check(10 <= waited < 50, f"the dispatch failed after {waited:.1f} s")
        check("ConnectionFailed" in printed and "may exist" in printed, printed)
        app.wait("worker")
        app.wait("patient")
        app.wait("command")
        equal(sorted(app.work()), ["run first"] * 4 + ["run second"] * 5, "the runs, with the puts that had no reply")


def block_for_waits_only_without_jobs(options):
    with application(options) as app:
        app.connection["block_for"] = 600
        app.client.watch("high")  # keeps the tube while it is empty
        app.php("""Queue::pushOn('low', new Task('l1', next: new Task('h1', queue: 'high')));
                   Queue::pushOn('low', new Task('l2'))""")
        app.start("worker", "queue:work", "--queue=high,low", "--sleep=0")
        app.wait_for("run l2")
        equal(app.take_notes(), ["run l1", "run h1", "run l2"], "the runs")
        app.start("single", "queue:work", "--queue=high", "--once")
        until("both workers wait on the first queue", PATIENCE_S,
              lambda: app.client.stats_tube("high")["current-waiting"] == 2)
        app.c.kill("worker", "single")


def schedules_go_where_a_dispatch_goes(options):
    with application(options) as app:
        for number, job_class in enumerate(["Attributed", "Postponed", "SelfQueueing"]):
            app.php(f"dispatch(new {job_class}('a'))")
            app.artisan("coolbeans:schedule", "a", job_class, "a", "--cron=0 0 29 2 *")
            app.tool("schedule", "run", "a")
            dispatched, scheduled = (app.client.stats_job(2 * number + job) for job in (1, 2))
            for key in "tube", "ttr":  # each connection has its own TTR
                equal(scheduled[key], dispatched[key], f"the {key} of {job_class}")


def schedules_run_a_class(options):
    shop = free_address()
    with application(options, proxy_args=["--namespace", f"shop={shop}"]) as app:
        yearly = "--cron=0 0 29 2 *"
        app.artisan("coolbeans:schedule", "a", "Limited", "{{time}} {{uuid}} $(é) \"'\\", yearly)
        for _ in range(2):
            app.tool("schedule", "run", "a")
        check(app.payload(1)["uuid"] != app.payload(2)["uuid"], "two runs have one UUID")
        equal(app.client.stats_job(1)["ttr"], 90, "the TTR")
        notes = app.work(HOURS=2)  # after the retryUntil of the job that was serialized
        check(len(notes) == 2 and re.fullmatch(r"run \d{4}-\S+Z \{\{uuid}} \$\(é\) \"'\\", notes[0]), f"{notes}")
        app.artisan("coolbeans:schedule", "b", "Task", "x", "--cron=never", fails=True)
        app.artisan("coolbeans:schedule", "b", "Secret", "{{time}}", yearly, fails=True)

        app.connect(shop)
        words = "coolbeans:schedule", "a", "Task", "c", "--every=1s"
        app.artisan(*words, fails=True)  # the listener does not name the nodes
        app.artisan(*words, f"--proxy={app.c.listen}")
        equal([s["name"] for s in app.tool.json("schedule", "list")["schedules"]], ["a", "shop/a"], "the schedules")
        until("the job runs in its namespace", PATIENCE_S, lambda: "run c" in app.work())


def the_zip_is_complete(options):
    with application(options) as app:
        subprocess.run([ROOT / "scripts/package", "--laravel", app.c.dir], check=True)
        version = app.c.tool.text("--version").split()[1]
        with zipfile.ZipFile(app.c.dir / f"coolbeans-laravel-{version}.zip") as archive:
            equal(json.loads(archive.read("composer.json"))["version"], version, "the version for Composer")
            archive.extractall(app.c.dir / "package")
        app.env["PACKAGE"] = app.c.dir / "package"
        equal(app.state(*app.fail("a")), "buried", "a failed job")


if __name__ == "__main__":
    testing.main([groups_reach_the_payload, bulk_is_pipelined, bulk_stops_at_a_refusal, bulk_waits_for_the_commit,
                  producers_reconnect, children_have_their_own_connections, a_dispatch_gives_up_before_a_worker,
                  block_for_waits_only_without_jobs, schedules_go_where_a_dispatch_goes,
                  schedules_run_a_class, queue_names_need_not_be_strings, a_moved_job_keeps_its_one_try,
                  a_job_before_the_commit_can_be_moved, the_zip_is_complete])
