#!/usr/bin/env python3
"""With the manual's outbox, each committed transaction gives one job, while relays and leaders are killed."""
# runs: docs/applications/transactions.md#create-the-outbox:1,2,3 #run-the-relay:1,2

import contextlib
import json
import pathlib
import shutil
import signal
import subprocess
import tempfile

import shell
from cbtest import manual, testing
from cbtest.cluster import Cluster
from cbtest.testing import ROOT, check, equal, until

PAGE = "docs/applications/transactions.md"
MODULES = ROOT / "tests/system/protocol/clients/node/node_modules"
UNPRIVILEGED = "setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"
RELAYS = "relay1", "relay2"
ROUNDS, ORDERS_PER_ROUND = 5, 220


def is_committed(order):
    return order % 11 != 0


def transaction(order):
    text = manual.block(f"{PAGE}#create-the-outbox", 3).text.replace("77", str(order))
    return text if is_committed(order) else text.replace("COMMIT", "ROLLBACK")


class Database:
    """A server on its default port, in the test's own network."""

    def __init__(self, c, scheme, create, serve, client):
        self.scheme, self.client = scheme, client
        folder = c.cleanup.enter_context(tempfile.TemporaryDirectory(prefix="outbox-", ignore_cleanup_errors=True))
        shutil.chown(folder, "nobody")
        equal(c.spawn("create", *UNPRIVILEGED, *create, cwd=folder).wait(120), 0, "the creation's exit status")
        c.spawn("database", *UNPRIVILEGED, *serve, cwd=folder)
        until("the database replies", 120, self.is_up)

    def is_up(self):
        return subprocess.run(self.client, input=b"SELECT 1;", capture_output=True, check=False).returncode == 0

    def __call__(self, sql):
        return subprocess.run(self.client, input=sql, stdout=subprocess.PIPE, text=True, timeout=30, check=True).stdout

    def commit(self, orders):
        self("".join(map(transaction, orders)))

    def wait_for_rows(self, count):
        until(f"the outbox has {count} rows", 60, lambda: int(self("SELECT COUNT(*) FROM outbox;")) == count, every=0.2)

    @contextlib.contextmanager
    def open_transaction(self, sql):
        """Runs the statement, and commits after the block."""
        with subprocess.Popen(self.client, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as session:
            print(f"BEGIN; {sql} SELECT 'done';", file=session.stdin, flush=True)
            check("done\n" in session.stdout, f"{sql} failed")
            yield
            session.communicate("COMMIT;", 30)

    def blocked_deletes(self):
        """Stops each relay between its puts and its commit: a delete must wait for the rows that refer to its row."""
        self("INSERT INTO gate SELECT id FROM outbox;")
        return self.open_transaction("SELECT * FROM gate FOR UPDATE;")


def start_relays(c, db):
    command = manual.block(f"{PAGE}#run-the-relay", 2).text.replace("postgres:", f"{db.scheme}:")
    for name in RELAYS:
        c.spawn(name, "bash", "-c", f"exec env {command}", cwd=c.dir, env={"QUEUE": c.listen})


def kill_relays(c):
    check(all(map(c.is_alive, RELAYS)), "a relay has exited")
    c.kill(*RELAYS)


def survive_kills(c, db, client, orders):
    wanted = client.stats()["total-jobs"] + sum(map(is_committed, orders[:165]))  # more than one relay's batch
    db.commit(orders[:165])
    with db.blocked_deletes():
        start_relays(c, db)
        until("both relays have put their rows", 60, lambda: client.stats()["total-jobs"] >= wanted)
        db.commit(orders[165:190])  # the relays' locks must not block the application
        kill_relays(c)

    leader = c.leader()
    c.signal(leader, signal.SIGSTOP)
    start_relays(c, db)
    db.commit(orders[190:])
    c.kill(leader)
    c.start(leader)
    db.wait_for_rows(0)
    kill_relays(c)
    c.wait_caught_up()


def unusual_rows(c, db, client):
    """A late commit of a low id is not skipped, equal rows are two jobs, and a refused row stays without harm."""
    insert = "INSERT INTO outbox (tube, data) VALUES ('emails', '\"{}\"');".format
    before = client.stats()["total-jobs"]
    start_relays(c, db)
    with db.open_transaction(insert("late")):
        db(insert("x" * 70_000) + insert("equal") * 2)
        db.wait_for_rows(1)
    until("the late job", 60, lambda: client.stats()["total-jobs"] == before + 3)
    db.wait_for_rows(1)
    check(any(c.lines(name, "JOB_TOO_BIG") for name in RELAYS), "no relay has logged the refused row")
    kill_relays(c)


def check_outbox(c, db, table):
    for name in "jobs.mjs", "relay.mjs":
        shutil.copy(ROOT / "docs/examples" / name, c.dir)
    (c.dir / "node_modules").symlink_to(MODULES)
    db(manual.block(f"{PAGE}#create-the-outbox", table).text + "CREATE TABLE orders (id INT PRIMARY KEY);"
       "CREATE TABLE gate (id BIGINT, FOREIGN KEY (id) REFERENCES outbox (id) ON DELETE CASCADE);")
    until("the newest feature level", 60,
          lambda: c.tool("policy", "unset", "x", c.via_nodes, code=None).returncode == 0)
    manual.follow(f"{PAGE}#run-the-relay", lambda script: shell.run(c, f"{script.strip()} {c.via_nodes}"))

    orders = range(ROUNDS * ORDERS_PER_ROUND)
    with c.client() as client:
        for first in orders[::ORDERS_PER_ROUND]:
            survive_kills(c, db, client, orders[first:first + ORDERS_PER_ROUND])
        stats = client.stats()
        testing.say(f"{stats['cmd-put']} puts gave {stats['total-jobs']} jobs")
        equal(stats["total-jobs"], 1000, "jobs")
        check(stats["cmd-put"] >= 1000 + ROUNDS * 150, "the relays have not repeated their puts")
        client.watch("emails")
        jobs = [json.loads(body) for _, body in client.pipelined([b"reserve-with-timeout 0"] * 1000)]
        equal(sorted(job["data"]["order"] for job in jobs), list(filter(is_committed, orders)), "the jobs' orders")
        unusual_rows(c, db, client)
    c.stop("database")


def postgresql(options):
    programs = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin"))
    with Cluster(options, "postgresql") as c:
        psql = [programs / "psql", "-XqAt", "-v", "ON_ERROR_STOP=1", "-h", "127.0.0.1", "-U", "shop"]
        db = Database(c, "postgres", [programs / "initdb", "-D", "data", "-U", "shop", "--no-sync", "--no-locale"],
                      [programs / "postgres", "-D", "data", "-h", "127.0.0.1", "-k", ""], [*psql, "postgres"])
        db("CREATE DATABASE shop;")
        db.client = [*psql, "shop"]
        check_outbox(c, db, 1)


def mariadb(options):
    with Cluster(options, "mariadb") as c:
        client = ["mariadb", "--no-defaults", "-nN", "-h", "127.0.0.1", "-u", "shop"]
        db = Database(c, "mariadb", ["sh", "-c", 'mariadb-install-db --no-defaults --datadir="$PWD" --skip-test-db'],
                      ["sh", "-c", 'exec /usr/sbin/mariadbd --no-defaults --datadir="$PWD" --socket="$PWD/socket" '
                                   "--bind-address=127.0.0.1 --skip-grant-tables"], client)
        db("CREATE DATABASE shop;")
        db.client = [*client, "shop"]
        check_outbox(c, db, 2)


if __name__ == "__main__":
    if not shutil.which("mariadb-install-db") or not any(pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb")):
        testing.skip("PostgreSQL or MariaDB is missing; run scripts/setup --databases")
    shell.isolate()
    testing.main([postgresql, mariadb, manual.check_all_run])
