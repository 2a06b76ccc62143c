"""The cluster for old_scripts.py. It has the jobs, policies and files that the manual's examples name."""

import contextlib
import json
import time

from cbtest import jobs, ports
from cbtest.beanstalk import Refused
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.testing import until

POLICIES = """\
emails keep=24h max-attempts=2 dead-letter=failed
exports group=json:tenant
failed dead-letter=none
ledger group=json:account ordered=yes
mail* keep=24h
reindex unique=json:user.id rate=1000/s
shop/* max-attempts=5
shop/failed dead-letter=none
"""
# Due once in four years, so that it puts no job during a run.
SCHEDULE = "--cron", "7 3 29 2 *", "--tube", "reports", "run"
HOUR_S = 3600
# The jobs of `emails`. The manual's examples use the ids 1, 2, 6, 17 and 18.
READY, DEAD, FINISHED, DELAYED, RETRYING, RESERVED, BURIED = 1, 2, 3, 4, 5, 7, 17
IDS = range(1, 100)  # also those of jobs that a command adds


def _put(client, tube, count):
    client.use(tube)
    bodies = ({"tenant": 7 + i % 2, "account": ("acme", 4711)[i % 2], "user": {"id": 7 + i}, "note": f"order-{75 + i}"}
              for i in range(count))
    return [client.put(json.dumps(body).encode(), ttr=HOUR_S) for body in bodies]


def _fail(client, job, how, **more):
    client.reserve_job(job)
    client.use("coolbeans.errors")
    client.put(b"error %d example.org is down" % job)
    how(job, **more)


def _add_jobs(client):
    _put(client, "emails", BURIED + 1)
    client.delete(client.reserve_job(FINISHED)[0])
    client.release(client.reserve_job(DELAYED)[0], delay=HOUR_S)
    client.reserve_job(RESERVED)
    _fail(client, RETRYING, client.release, delay=HOUR_S)
    for job, how in (DEAD, client.release), (DEAD, client.release), (BURIED, client.bury), (BURIED + 1, client.bury):
        _fail(client, job, how)
    for tube in "exports", "ledger", "mail", "reindex", "reports", "shop/reports":
        first, _, third, _ = _put(client, tube, 4)
        client.delete(third)
        _fail(client, first, client.bury)
    client.pause_tube("ledger", HOUR_S)
    client.watch_only(["emails"])
    return first


@contextlib.contextmanager
def filled(options, daemons, tool, tls, nodes):
    """Yields the cluster, and a worker that holds a job. `daemons` and `tool` are folders of programs."""
    with Cluster(options, "old-scripts", nodes=nodes, tls=tls, start=False) as c:
        for address in c.listen, *c.grpc.values():
            c.cleanup.callback(ports.release, address)
        c.bin = c.tool.bin = daemons
        c.start_all()
        (c.dir / "policies.txt").write_text(POLICIES)
        c.tool("policy", "apply", "policies.txt", c.via_nodes)
        c.tool("namespace", "set", "blog", "max-jobs=1000", c.via_nodes)
        c.tool("schedule", "set", "nightly", *SCHEDULE, c.via_nodes)
        with c.client() as worker:
            last = _add_jobs(worker)
            until("the history has the last error text", PATIENCE_S,
                  lambda: "example.org" in c.tool.text("show", last, c.via_nodes, code=None))
            c.tool.bin = tool
            yield c, worker


def add_files(c, old, words):
    """Creates the files that the arguments name, with the programs of the last release."""
    tool = c.tool.using()
    tool.bin = old
    (c.dir / "root").mkdir()
    (c.dir / "policies.txt").write_text(POLICIES.replace("keep=24h", "keep=1s"))
    if "policies.txt" in words:
        time.sleep(2)  # so that the lower `keep` removes records
    if "schedules.txt" in words:
        (c.dir / "schedules.txt").write_text(tool.text("schedule", "export", c.via_nodes).replace("run", "rerun"))
    if "new" not in words and any(word.startswith("prod") for word in words):
        tool("cluster", "new", "prod", "n1=a", "n2=b", "n3=c")
        for holder in ("team", "shop-ci", "--namespace=shop"), ("proxy", "web"), ("node", "n4=d"):
            if "bundle" not in words:
                tool("cluster", "bundle", "--dir=prod", *holder)
    if "prod/revoked.crl" in words:
        tool("install", "--root=root", "prod/n1.bundle")
        tool("cluster", "revoke", "--dir=prod", "shop-ci")
    tool.bin = c.bin  # an older tool cannot read the state of newer nodes
    if "jobs.backup" in words:
        tool("backup", "jobs.backup", c.via_nodes)
    if "import" in words:
        tool("export", "binlog", c.via_nodes)


def for_each_tube(client, command):
    """Returns {tube: result}. An empty tube can vanish meanwhile, because the tool's connection closes."""
    results = {}
    for tube in client.list_tubes():
        with contextlib.suppress(Refused):
            results[tube] = command(tube)
    return results


def empty(client):
    for_each_tube(client, lambda tube: client.pause_tube(tube, 0))
    for job in jobs.read_jobs(client, IDS):
        client.delete(job)


def state(client):
    """Returns a set of facts about the jobs and the tubes."""
    tubes = for_each_tube(client, client.stats_tube)
    return {*(f"job {job}: {[fields[key] for key in jobs.SETTINGS]}"
              for job, fields in jobs.read_jobs(client, IDS).items()),
            *(f"tube {name} is paused" for name, stats in tubes.items() if stats["pause"]),
            *(f"tube {name}: {key} {value}" for name, stats in tubes.items() for key, value in stats.items()
              if value and key.startswith("current-jobs"))}
