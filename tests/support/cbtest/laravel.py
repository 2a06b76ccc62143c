"""Runs tests/system/laravel/app.php, an application with the Laravel package, beside a cluster.

CBTEST_LARAVEL names the autoload.php of another Laravel than Debian's, and CBTEST_PHP another interpreter.
"""

import contextlib
import functools
import json
import os
import sqlite3
import subprocess
import tempfile

from cbtest.beanstalk import Refused, parse_address
from cbtest.cluster import Cluster
from cbtest.testing import ROOT, check, equal, until

PHP = os.environ.get("CBTEST_PHP", "php")
APP = ROOT / "tests/system/laravel/app.php"
PATIENCE_S = 60
TABLES = """
    create table failed_jobs (id integer primary key autoincrement, uuid text unique, connection text, queue text,
                              payload text, exception text, failed_at text);
    create table job_batches (id text primary key, name text, total_jobs int, pending_jobs int, failed_jobs int,
                              failed_job_ids text, options text, cancelled_at int, created_at int, finished_at int);
"""
WORK = "queue:work", "--stop-when-empty", "--sleep=0"


@functools.cache
def compiled_code():
    """Compiling Laravel would otherwise take most of the time of each command."""
    return tempfile.TemporaryDirectory(prefix="opcache-")


class Application:
    """`connection` and `env` apply to the commands that start after a change."""

    def __init__(self, c, client):
        self.c, self.client = c, client
        self.connection = {"driver": "coolbeans", "queue": "jobs", "retry_after": 90}
        self.env = {"PACKAGE": ROOT / "deploy/laravel", "PATH": f"{c.bin}:{os.environ['PATH']}", **c.tool.env}
        self.tool = c.tool.using("--proxy", c.listen)
        self.interpreter = [PHP, "-dopcache.enable_cli=1", "-dopcache.file_cache_only=1",
                            f"-dopcache.file_cache={compiled_code().name}"]
        self.connect(c.listen)
        (c.dir / "notes").touch()
        with contextlib.closing(sqlite3.connect(c.dir / "db")) as db:
            db.executescript(TABLES)

    def connect(self, address):
        self.connection["host"], self.connection["port"] = parse_address(address)

    def environment(self):
        return {**self.env, "CONNECTION": json.dumps(self.connection)}

    def start(self, name, *words, **env):
        (self.c.dir / f"{name}.log").unlink(missing_ok=True)
        return self.c.spawn(name, *self.interpreter, APP, *words, env={**self.environment(), **env}, cwd=self.c.dir)

    def wait(self, name, fails=False):
        """Returns the output of a command that was started."""
        try:
            code = self.c.process[name].wait(PATIENCE_S)
        except subprocess.TimeoutExpired:
            check(False, f"{name} does not exit")
        del self.c.process[name]
        equal(code != 0, fails, f"whether {name} failed, with {self.c.log(name)!r}")
        return self.c.log(name)

    def artisan(self, *words, fails=False, **env):
        self.start("artisan", *words, **env)
        return self.wait("artisan", fails)

    def php(self, code, **how):
        return self.artisan("eval", code, **how)

    def push(self, *jobs):
        """Takes PHP expressions, and returns the ids."""
        return json.loads(self.php(f"echo json_encode(array_map('Queue::push', [{', '.join(jobs)}]))"))

    def work(self, *flags, **env):
        """Runs the ready jobs, and returns their notes of runs and failures."""
        self.take_notes()
        self.artisan(*WORK, *flags, **env)
        return self.take_notes()

    def take_notes(self):
        """Leaves out the exceptions that jobs throw on purpose."""
        notes = (self.c.dir / "notes").read_text().splitlines()
        (self.c.dir / "notes").write_text("")
        return [note for note in notes if " is broken" not in note and not note.startswith("held ")]

    def wait_for(self, note, count=1):
        until(note, PATIENCE_S, lambda: (self.c.dir / "notes").read_text().splitlines().count(note) >= count)

    def break_jobs(self, *names, text=""):
        for name in names:
            (self.c.dir / f"broken-{name}").write_text(text)

    def repair(self):
        for path in self.c.dir.glob("broken-*"):
            path.unlink()

    def fail(self, *names):
        """Returns the ids of jobs that have failed for good, and would now succeed."""
        self.break_jobs(*names)
        jobs = self.push(*(f"new Task('{name}')" for name in names))
        self.work()
        self.repair()
        return jobs

    @contextlib.contextmanager
    def holding(self, place):
        path = self.c.dir / f"hold-{place}"
        path.touch()
        yield
        path.unlink()

    def query(self, sql):
        with contextlib.closing(sqlite3.connect(self.c.dir / "db")) as db, db:
            return [row[0] for row in db.execute(sql)]

    def rows(self):
        return self.query("select uuid from failed_jobs order by id")

    def state(self, job):
        try:
            return self.client.stats_job(job)["state"]
        except Refused:
            return "gone"

    def payload(self, job):
        return json.loads(self.client.peek(job)[1])


@contextlib.contextmanager
def application(options, nodes=1, **how):
    """The application and its test use the proxy p1."""
    with Cluster(options, "laravel", nodes=nodes, **how) as c, c.client() as client:
        app = Application(c, client)
        until("the newest feature level", PATIENCE_S,
              lambda: app.tool("policy", "set", "kept", "keep=1h", code=None).returncode == 0)
        yield app
