#!/usr/bin/env python3
"""A viewer's certificate reads jobs and changes nothing, and nodes of earlier releases grant it nothing."""

import grpc

from cbtest import dashboard, rpc, testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until
from cbtest.tool import Tool

READS = {"Cluster/Status", "Jobs/ListTubes", "Jobs/ListJobs", "Jobs/Tail", "Jobs/ListPolicies", "Jobs/ListSchedules",
         "Jobs/ListWorkers", "Jobs/ListHistory", "Jobs/ListNamespaces"}


def issue(c):
    c.tool("cluster", "bundle", "--dir", c.tls.ca, "viewer", "vera")
    return c.tls.bundle("vera")


def call_all(c, bundle):
    """Returns {method: status} of calls that bypass the tool's own checks."""
    pem, codes = bundle.read_bytes(), {}
    credentials = grpc.ssl_channel_credentials((c.tls.ca / "ca.crt").read_bytes(), pem, pem)
    with grpc.secure_channel(c.grpc["n1"], credentials, rpc.OPTIONS) as channel:
        for method in rpc.METHODS:
            codes[method] = channel.unary_unary(f"/coolbeans.v1.{method}").future(b"", timeout=30).code()
    return codes


def reads_and_changes_nothing(options):
    with Cluster(options, "viewer", nodes=1, tls=True) as c, c.client() as client:
        bundle, job = issue(c), client.put(b"job")
        allowed = {method for method, code in call_all(c, bundle).items() if code != grpc.StatusCode.PERMISSION_DENIED}
        equal(allowed, READS, "the methods that a viewer may call")
        viewer = c.tool.using(COOLBEANS_IDENTITY="", XDG_CONFIG_HOME=c.dir / "home")
        viewer("install", bundle)
        viewer = viewer.using(c.via_nodes, c.via_proxy)
        equal(viewer.json("jobs", "default")["jobs"][0]["id"], job, "the listed job")
        for words in ["status"], ["member", "list"], ["show", job], ["policy", "export"]:
            viewer(*words)
        notes = [tool("show", job, c.via_proxy).stderr.count("Note:") for tool in (viewer, Tool(options))]
        equal(notes, [0, 1], "notes about missing details, with a certificate and without")
        check("n1" in viewer("doctor", code=(0, 1)).stdout, "doctor does not reach the node")
        for words in ["delete", job], ["clear", "default", "--yes"], ["policy", "unset", "a"], ["backup", "b"]:
            viewer.refuses("viewer", *words)
        proxy = c.spawn("p2", "coolbeans-proxy", c.via_nodes, f"-lunix:{c.dir}/p2", "--tls-cert", bundle)
        check(proxy.wait(60) != 0 and "role viewer" in c.log("p2"), "a proxy runs with a viewer's certificate")
        with viewer.dashboard() as url:
            address, secret = url.removeprefix("http://").split("/", 1)
            equal(dashboard.Visitor(address).status("POST", f"{secret}delete?id={job}"), 403, "a delete in the page")
        equal(client.peek(job), (job, b"job"), "the job")


def a_dashboard_follows_a_renewal(options):
    with Cluster(options, "renewal", nodes=1, tls=True) as c:
        bundle, address = issue(c), f"unix:{c.dir}/socket"
        flags = "--listen", address, "--user-header=User"
        c.tool.refuses("viewer", "dashboard", c.via_proxy, *flags, "--admins=bob", identity=bundle, code=2)
        dashboard.start(c, *flags, identity=bundle)
        user = dashboard.Visitor(address, {"User": "bob"})
        bundle.write_text("half a file")
        until("the refusal", 60, lambda: user.get("overview") and c.lines("dashboard", "config.refused"))
        c.tool("cluster", "renew", "--dir", c.tls.ca, "vera")
        until("the reload", 60, lambda: user.get("overview") and c.lines("dashboard", "tls.reloaded"))
        c.stop("n1")
        c.start("n1")
        until("a new connection", 60, lambda: user.status("GET", "jobs?tube=default") == 200)


if __name__ == "__main__":
    testing.main([reads_and_changes_nothing, a_dashboard_follows_a_renewal])
