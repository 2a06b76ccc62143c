#!/usr/bin/env python3
"""A real Prometheus scrapes three nodes and a proxy: what they tell is true, every query of the dashboard finds
something, and alerts and probes follow what happens to the cluster."""

import json
import re
import signal
import urllib.parse

from promtool import promtool

from cbtest import ROOT, testing
from cbtest.cluster import Cluster, http_get
from cbtest.ports import free_address
from cbtest.testing import check, equal, until

PATIENCE_S = 40
RULES = ROOT / "deploy/prometheus/coolbeans.rules.yml"
DAEMONS = ["n1", "n2", "n3", "p1"]


def start_prometheus(c):
    """With the rules as they are shipped, but without their patience, which alerts.test.yml tests."""
    rules = re.sub(r"(?m)^ +(for|interval): .*\n", "", RULES.read_text()).replace("> 900", "> 1").replace("[2m]", "[1s]")
    (c.dir / "rules.yml").write_text(rules)
    (c.dir / "prometheus.yml").write_text(json.dumps({
        "global": {"scrape_interval": "500ms", "evaluation_interval": "250ms"},
        "rule_files": ["rules.yml"],
        "scrape_configs": [{"job_name": "queue", "static_configs": [{"targets": [c.http(d) for d in DAEMONS]}]}]}))
    c.prometheus = free_address()
    c.spawn("prometheus", "prometheus", f"--config.file={c.dir}/prometheus.yml", f"--storage.tsdb.path={c.dir}/tsdb",
            f"--web.listen-address={c.prometheus}")


def query(c, expression):
    """The labels of each series that has a number."""
    status, text = http_get(c.prometheus, "/api/v1/query?" + urllib.parse.urlencode({"query": expression}))
    if status in (None, 503):  # it is starting
        return []
    equal(status, 200, f"{expression}: {text}")
    return [r["metric"] for r in json.loads(text)["data"]["result"] if r["value"][1] != "NaN"]


def expect_alerts(c, *names):
    """These and no others, apart from those about the machine that runs the test."""
    def firing():
        return {a["alertname"].removeprefix("Coolbeans") for a in query(c, 'ALERTS{alertstate="firing"}')} - {
            "DiskSlow", "DiskGetsFull", "LeaderChangesOften"}

    try:
        until("alerts", PATIENCE_S, lambda: firing() == set(names), every=0.1)
    except testing.Failure:
        equal(firing(), set(names), "alerts")


def expect_probes(c, name, **wanted):
    until(f"probes of {name}: {wanted}", PATIENCE_S, lambda: {p: c.get(name, f"/{p}")[0] for p in wanted} == wanted)


def do_a_job(client):
    client.put(b"job")
    client.delete(client.reserve()[0])


def check_numbers(c, client):
    for _ in range(5):
        do_a_job(client)
    proxy = c.samples("p1")
    equal(proxy['coolbeans_proxy_commands_total{command="put",answer="INSERTED"}'], 5, "puts")
    equal(proxy['coolbeans_proxy_command_duration_seconds_count{command="delete"}'], 5, "timed deletes")
    for name in c.names:
        until(f"five runs on {name}", PATIENCE_S, lambda: c.samples(name)["coolbeans_job_run_seconds_count"] == 5)
    for name in DAEMONS:
        promtool("check", "metrics", text=c.get(name, "/metrics")[1])


def throttle_a_tube(c, client):
    """Its ready job grows old, which must raise no alert."""
    c.tool("policy", "set", "slow", "rate=1/h", c.via_nodes)
    client.use("slow")
    client.put(b"first")
    client.watch("slow")
    do_a_job(client)
    client.use("default")
    samples = c.samples(c.leader())
    equal(samples['coolbeans_tube_throttled{tube="slow",reason="rate"}'], 1, "throttled")
    equal(samples['coolbeans_policy_actions_total{pattern="slow",action="throttled"}'], 1, "actions")
    promtool("check", "metrics", text=c.get(c.leader(), "/metrics")[1])


def block_a_group(c, client):
    """A job waits behind a retry. That must raise its own alert, and none about workers."""
    c.tool("policy", "set", "ledger", "group=json:0", "ordered=yes", c.via_nodes)
    client.use("ledger")
    client.release(client.reserve_job(client.put(b"[7]"))[0], delay=3600)
    client.put(b"[7]")
    client.use("default")


def check_names(c):
    """A rule with a wrong name would be silent for ever. This cluster has no certificates."""
    c.tool("schedule", "set", "poll", "x", "--every=1s", "--overlap=skip", "--tube=slow", c.via_nodes)
    c.tool("namespace", "set", "shop", "max-jobs=1000", c.via_nodes)
    until("a skipped run", 30, lambda: "coolbeans_schedule_behind{" in c.get(c.leader(), "/metrics")[1])
    c.tool("policy", "set", "loop", "max-wait=1h", c.via_nodes)
    c.tool("schedule", "set", "nightly", "x", "--every=24h", "--tube=reports", c.via_nodes)
    with c.client() as client:
        failed = c.tool.json("schedule", "run", "nightly", c.via_nodes)["id"]
        client.bury(client.reserve_job(failed)[0])
        until("a failed schedule", 30, lambda: "coolbeans_schedule_failed{" in c.get(c.leader(), "/metrics")[1])
        client.use("loop")
        job = client.put(b"poison")
        for _ in range(10):  # only a tube in trouble has the gauges for it
            client.release(client.reserve_job(job)[0])
    told = {series.partition("{")[0] for name in DAEMONS for series in c.samples(name)}
    c.tool("schedule", "remove", "poll", c.via_nodes)
    c.tool("schedule", "remove", "nightly", c.via_nodes)
    c.tool("delete", job, failed, c.via_nodes)
    unknown = set(re.findall(r"coolbeans_\w+", RULES.read_text())) - told
    equal(unknown, {f"coolbeans_certificate_{kind}_timestamp_seconds" for kind in ("expiry", "renewal")}, "names in the rules that nobody tells")


def check_dashboard(c, client):
    panels = json.loads((ROOT / "deploy/grafana/coolbeans.json").read_text())["panels"]
    for target in (t for panel in panels if panel["type"] != "row" for t in panel["targets"]):
        expression = target["expr"].replace("$job", "queue").replace("$__rate_interval", "1m")
        until(expression, PATIENCE_S, lambda: do_a_job(client) or query(c, expression), every=0.1)


def prometheus_follows_a_cluster(options):
    with Cluster(options, "scrape", http=True, proxy_args=("--namespace", f"shop={free_address()}")) as c:
        start_prometheus(c)
        client = c.client()
        for name in DAEMONS:
            expect_probes(c, name, livez=200, readyz=200, healthz=200)
        check_numbers(c, client)
        throttle_a_tube(c, client)
        block_a_group(c, client)
        check_names(c)
        until("four targets", PATIENCE_S, lambda: len(query(c, "up == 1")) == 4, every=0.1)
        check_dashboard(c, client)
        until("an old job", PATIENCE_S, lambda: query(c, 'tube:coolbeans:job_age_seconds{tube="slow"} > 2'), every=0.1)
        expect_alerts(c, "GroupBlocked")
        c.tool("clear", "ledger", "--yes", c.via_proxy)
        expect_alerts(c)

        c.stop("n3")
        client.put(b"given up")
        client.bury(client.reserve()[0])
        client.use("mail")
        for _ in range(50):
            client.put(b"piled up")
        expect_alerts(c, "NodeDown", "NoFailureLeft", "MemberDoesNotCount", "JobsBuried", "JobTooOld")

        c.process["p1"].send_signal(signal.SIGUSR1)
        expect_probes(c, "p1", livez=200, readyz=503, healthz=200)
        c.kill("n2")
        for name in ("n1", "p1"):
            expect_probes(c, name, livez=200, readyz=503, healthz=503)
        c.kill("n1")
        expect_alerts(c, "NoLeader", "NodeDown")
        c.stop("p1")


def a_scrape_sees_polling_workers(options):
    with Cluster(options, "pollers", http=True) as c, c.client() as producer:
        producer.use("mail")
        producer.put(b"later", delay=3600)
        leader = c.leader()

        def watching(tube):
            return c.samples(leader)[f'coolbeans_tube_watching{{tube="{tube}"}}']

        with c.client() as worker, c.client() as default_worker:
            worker.watch_only(["mail"])
            for poller in worker, default_worker:
                poller.ask("reserve-with-timeout 0", "TIMED_OUT")
            equal(watching("mail"), 1, "watchers at the first scrape")
            until("both workers", PATIENCE_S, lambda: c.samples(leader)["coolbeans_clients_workers"] == 2)
            until("the producer and one worker watch default", PATIENCE_S, lambda: watching("default") == 2)
        until("the worker is gone", PATIENCE_S, lambda: watching("mail") == 0)


def each_rule_fires(_):
    tests = RULES.with_name("alerts.test.yml")
    promtool("check", "rules", RULES)
    promtool("test", "rules", tests, RULES.with_name("outage.test.yml"))
    for name in re.findall(r"alert: (\w+)", RULES.read_text()):
        check(name in tests.read_text(), f"{name} has no test")


testing.main([each_rule_fires, a_scrape_sees_polling_workers, prometheus_follows_a_cluster])
