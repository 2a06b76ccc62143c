#!/usr/bin/env python3
"""The Laravel package puts jobs with their groups, in pipelines and from schedules, and scripts/package builds it."""

import json
import re
import socket
import subprocess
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


def producers_reconnect(options):
    with application(options) as app:
        pem, tls, unix = app.c.dir / "proxy.pem", free_address(), app.c.dir / "s"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc",
                        "-keyout", pem, "-out", pem, "-subj", "/CN=queue"], check=True, capture_output=True)
        app.c.add_proxy("p2")
        app.c.args["p2"] += ["--client-tls-cert", pem, "--listen-tls", tls, "--namespace", f"shop=unix:{unix}"]
        app.c.start("p2")
        app.connection["ssl"] = {"cafile": str(pem), "peer_name": "queue"}
        code = """Queue::push(new Task('a'));
                  hold('producer');
                  Queue::bulk([new Task('b', padding: str_repeat('x', 60000))])"""
        for address in app.c.proxies["p2"], f"tls://{tls}", f"unix://{unix}:0":
            app.connection["host"], app.connection["port"] = address.rsplit(":", 1)
            with app.holding("producer"):
                app.start("producer", "eval", code)
                app.wait_for("held producer")
                app.c.stop("p2")
                app.c.start("p2")
            app.wait("producer")
            equal(app.work(), ["run a", "run b"], f"the runs through {address}")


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
                  producers_reconnect, schedules_run_a_class, the_zip_is_complete])
