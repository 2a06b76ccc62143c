#!/usr/bin/env python3
"""The chart rejects bad values, and the pods that it renders form a cluster with TLS and store a job."""

import contextlib
import copy
import json
import re
import subprocess

import chart
from chart import IMAGE, NAME
from pod import DNS_SERVER, SEARCH, Pod, Site
from cbtest import ROOT, dashboard, lab
from cbtest.beanstalk import Client, Closed, connect
from cbtest.bundles import days_ago
from cbtest.testing import check, equal, until

SHOP = "proxy.namespaces[0].name=shop,proxy.namespaces[0].port=11310,proxy.namespaces[0].may=put+read"
REJECTED = {
    SHOP.replace("11310", "11304"): "already in use",
    f"{SHOP},dashboard.enabled=true": "proxy.allNamespacesPort",
    "replicas=2": "replicas",
    "node.storage.sise=1Gi": "sise",
    "node.options.cluster=a=b:1": "cluster",
    "node.options.session-timeout=soon": "session-timeout",
    "node.resources.limits.memory=512m": "memory",  # a Kubernetes quantity of half a byte
    "podSecurityContext.runAsUser=0": "runAsUser",
    "tls.source=": "tls.source is not set",
    "proxy.networkPolicy=": "proxy.networkPolicy is not set",
    "proxy.networkPolicy=null": "proxy.networkPolicy is not set",
    "proxy.networkPolicy=true": "networkPolicy",
    "proxy.networkPolicy[0].podSelector.matchLabel.a=b": "matchLabel",  # it would select every pod
    "tls.secrets.node=one,tls.secrets.proxy=one": "one Secret for two roles",
    "backup.enabled=true": "backup.claimName is not set",
    "dashboard.enabled=true": "dashboard.secretName",
}
DURATIONS = "session-timeout", "scrub-period"
# The chart sets these itself, or they have no use in a pod.
NOT_IN_VALUES = set("""config check-config name data-dir cluster join listen http tls-cert tls-key tls-ca tls-mode
    insecure ready-file verbose version help nodes cluster-id state-dir listen-tls namespace client-tls-cert
    client-tls-key client-tls-ca port drain-timeout no-io-uring user""".split())
DASHBOARD = ("dashboard.enabled=true,dashboard.secretName=login,dashboard.admins={alice},"
             f"dashboard.publicUrl={dashboard.PUBLIC_URL}")


def bad_values(_net):
    for setting, message in REJECTED.items():
        done = chart.template(IMAGE, "tls.source=secret", setting)
        check(done.returncode != 0 and message in done.stderr, f"{setting}: exit {done.returncode}: {done.stderr}")


def who_may_connect(_net):
    """No network plugin runs here, so this applies the policy's rules to pods of the release's namespace."""
    def selects(selector, labels):
        return selector["matchLabels"].items() <= labels.items()

    def open_ports(policy, labels):
        return {port["port"] for rule in policy["ingress"] for port in rule["ports"]
                if not rule.get("from") or any(selects(peer["podSelector"], labels) for peer in rule["from"])}

    def pod_labels(o):
        return o["spec"].get("jobTemplate", o)["spec"]["template"]["metadata"]["labels"]

    client, key = chart.PEER["podSelector"]["matchLabels"], ("NetworkPolicy", f"{NAME}-proxy")
    for settings, ports in ((SHOP,), {11310}), ((chart.EVERYTHING,), {11300}), (
            (SHOP, DASHBOARD, chart.EVERYTHING, "proxy.allNamespacesPort=true"), {11300, 11310}):
        objects = chart.render("tls.source=secret", *settings)
        policy = objects[key]["spec"]
        pods = {name: pod_labels(o) for (kind, name), o in objects.items()
                if kind in ("Deployment", "StatefulSet", "Job", "CronJob")}
        equal([name for name in pods if selects(policy["podSelector"], pods[name])], [key[1]], "the isolated pods")
        equal(policy["policyTypes"], ["Ingress"], "the directions")
        for labels in client, *pods.values():
            equal(open_ports(policy, labels), ports | {11304}, f"the ports for {labels}")
        for labels in {}, pods[NAME] | {"app.kubernetes.io/instance": "other"}:
            equal(open_ports(policy, labels), {11304}, f"the ports for {labels}")

    nobody = chart.render("tls.source=secret", values="proxy: {networkPolicy: []}")[key]["spec"]
    equal(open_ports(nobody, client), {11304}, "the ports with an empty list")
    for off in "off", "'off'":
        check(key not in chart.render("tls.source=secret", values=f"proxy: {{networkPolicy: {off}}}"), off)
    done = chart.template(IMAGE, "tls.source=secret", values="")
    check(done.returncode != 0 and "proxy.networkPolicy" in done.stderr, f"it has a default: {done.stderr}")


def durations(_net):
    for text in "30", "1500ms", "1.5m", "1m30s", "1 minute 30 secs", "1d":
        done = chart.template(IMAGE, "tls.source=secret", *(f"node.options.{key}={text}" for key in DURATIONS))
        check(all(f'"--{key}={text}"' in done.stdout for key in DURATIONS), f"{text}: {done.stderr}")


def every_option_can_be_set(net):
    schema = json.loads((chart.CHART / "values.schema.json").read_text())["properties"]
    for daemon in "node", "proxy":
        text = subprocess.check_output([net.bin / f"coolbeans-{daemon}", "--help"], text=True)
        flags = set(re.findall(r"^(?:  -\w, | {6})--([\w-]+)", text, re.M))
        equal(set(schema[daemon]["properties"]["options"]["properties"]), flags - NOT_IN_VALUES,
              f"the {daemon}'s options")
    for value, expected in ("true", ["--early-delete"]), ("false", []):
        done = chart.template(IMAGE, "tls.source=secret", f"proxy.options.early-delete={value}")
        equal((done.returncode, re.findall(r"--early-delete\S*", done.stdout)), (0, expected),
              f"a flag that is {value}")


def versions(_net):
    version = re.search(r"project\(coolbeans\s+VERSION ([\d.]+)", (ROOT / "CMakeLists.txt").read_text())[1]
    check(f"\nappVersion: {version}\n" in (chart.CHART / "Chart.yaml").read_text(), f"appVersion is not {version}")


def issue(folder, certificates):
    """Does with openssl what the Certificates request from cert-manager. Returns {Secret's name: its files}."""
    usages = {"client auth": "clientAuth", "server auth": "serverAuth"}
    secrets, ca = {}, next(spec["secretName"] for spec in certificates if spec.get("isCA"))
    for spec in sorted(certificates, key=lambda spec: not spec.get("isCA")):
        name = spec["secretName"]
        extensions = [] if name == ca else [
            "-CA", f"{ca}.crt", "-CAkey", f"{ca}.key", "-addext", "basicConstraints=CA:FALSE",
            "-addext", "keyUsage=digitalSignature", "-addext", f"subjectAltName=URI:{spec['uris'][0]}",
            "-addext", "extendedKeyUsage=" + ",".join(usages[u] for u in spec["usages"] if u in usages)]
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc",
                        "-subj", f"/CN={spec['commonName']}", "-keyout", f"{name}.key", "-out", f"{name}.crt",
                        *extensions], cwd=folder, check=True, capture_output=True)
        files = {"tls.key": f"{name}.key", "tls.crt": f"{name}.crt", "ca.crt": f"{ca}.crt"}
        secrets[name] = {key: (folder / path).read_text() for key, path in files.items()}
    return secrets


def bootstrap(net):
    objects = chart.render("tls.source=cert-manager", chart.EVERYTHING, DASHBOARD)
    secrets = issue(net.dir, [o["spec"] for (kind, _), o in objects.items() if kind == "Certificate"])
    finders = {"Secret": secrets.get, "ConfigMap": lambda name: objects["ConfigMap", name]["data"],
               "PersistentVolumeClaim": lambda name: name}
    site = Site(net, lambda kind, name: finders[kind](name))
    stateful, pods = objects["StatefulSet", NAME]["spec"], []
    for ordinal in range(stateful["replicas"]):
        spec = {**copy.deepcopy(stateful["template"]["spec"]), "subdomain": stateful["serviceName"]}
        spec["volumes"].append({"name": "data", "persistentVolumeClaim": {"claimName": f"data-{ordinal}"}})
        pods.append(Pod(site, f"{NAME}-{ordinal}", spec))
    pods.append(proxy := Pod(site, "proxy", objects["Deployment", f"{NAME}-proxy"]["spec"]["template"]["spec"]))
    for pod in pods:
        until(f"{pod.name} is ready", 60, lambda: pod.passes("readinessProbe") and pod.passes("livenessProbe"), 0.1)
    connect(f"{proxy.host.address}:11300").put(b"job")

    job = objects["CronJob", f"{NAME}-backup"]["spec"]["jobTemplate"]["spec"]
    backup = Pod(site, "backup", job["template"]["spec"])
    equal(backup.processes["backup"].wait(60), 0, "the backup's exit status")
    check("1 job" in backup.log("backup"), backup.log("backup"))
    code, output = proxy.exec("proxy", "env", "COOLBEANS_IDENTITY=/etc/coolbeans", "coolbeans", "member", "list")
    check(code == 1 and "has the role proxy" in output, f"a proxy's certificate acts as an operator's: {output}")

    secrets["login"] = {"users": dashboard.htpasswd("alice")}
    site.dns.records[f"{NAME}.{SEARCH}"] = proxy.host.address
    pod = Pod(site, "dashboard", objects["Deployment", f"{NAME}-dashboard"]["spec"]["template"]["spec"])
    until("the dashboard is ready", 60, lambda: pod.passes("readinessProbe"), 0.1)
    overview = dashboard.logged_in(f"{pod.host.address}:11305", "alice").get("overview")
    equal((overview["total"]["ready"], overview["user"]["is_admin"]), (1, True), "the dashboard's jobs and user")

    for is_open in False, True:
        changed = chart.render("tls.source=cert-manager", SHOP, f"proxy.allNamespacesPort={is_open}")
        pod = Pod(site, f"shop-{is_open:d}", changed["Deployment", f"{NAME}-proxy"]["spec"]["template"]["spec"])
        equal(connect(f"{pod.host.address}:11310").stats()["current-jobs-ready"], 0, "the jobs of a namespace")
        ordinary = None
        with contextlib.suppress(Closed):
            ordinary = Client(f"{pod.host.address}:11300")
        equal(ordinary is not None, is_open, "port 11300 is open")


def hook_job(*settings):
    return next(o for (kind, _), o in chart.render(*settings).items() if kind == "Job")


def a_changed_job_has_a_new_name(_net):
    """kubectl cannot apply a change to the spec of a Job."""
    names = [hook_job("tls.source=insecure", f"image.tag={tag}")["metadata"]["name"] for tag in ("a", "a", "b")]
    check(names[0] == names[1] != names[2], f"the names: {names}")


def shrinking_while_no_member_replies(net):
    """The hook is rendered without a cluster, as that of a rollback's target was rendered long before."""
    hook = hook_job("tls.source=insecure")["spec"]["template"]["spec"]
    running, pods = {}, {}
    site = Site(net, lambda kind, name: running[kind, name]["data"])
    for replicas in 3, 5:
        running.update(chart.render("tls.source=insecure", f"replicas={replicas}"))
        pods[replicas] = Pod(site, f"check-{replicas}", hook)
    for replicas, code, text in (3, 0, "nothing was checked"), (5, 1, "Cannot lower replicas to 3"):
        equal(pods[replicas].processes["check"].wait(60), code, f"the hook's exit status at {replicas} replicas")
        check(text in pods[replicas].log("check"), pods[replicas].log("check"))


def only_a_cluster_that_is_too_old_is_refused(net):
    """The tool is a stub. upgrade/too_old.py checks the exit status of the real one."""
    (container,) = hook_job("tls.source=insecure")["spec"]["template"]["spec"]["containers"]
    stub = net.dir / "coolbeans"
    stub.write_text('#!/bin/sh\n[ "$1" != upgrade-plan ] || { echo "the reason" >&2; exit "$STATUS"; }\n')
    stub.chmod(0o755)
    for status in 0, 1, 3, 5:
        done = subprocess.run(container["command"], env={"PATH": f"{net.dir}:/usr/bin:/bin", "STATUS": str(status)},
                              capture_output=True, text=True, check=False, timeout=60)
        equal((done.returncode, "the reason" in done.stdout), (1, True) if status == 5 else (0, False),
              f"the hook's result after the exit status {status}")


def a_certificate_that_the_check_cannot_use(net):
    """One node stands in for the cluster."""
    def secret(bundle):
        text = (net.dir / bundle).read_text()
        return {"tls.key": text, "tls.crt": "", "ca.crt": ""}

    def check_exits(name, bundle, code):
        found["Secret"] = bundle and secret(bundle)
        pod = Pod(site, name, hook)
        equal(pod.processes["check"].wait(120), code, f"the hook's exit status for {name} ({pod.log('check')})")
        equal("--no-hooks" in pod.log("check"), code == 1, f"whether it names --no-hooks for {name}")

    hook, found = hook_job("tls.source=secret")["spec"]["template"]["spec"], {}
    site = Site(net, lambda kind, _name: found[kind])
    c, address = site.launcher, f"{DNS_SERVER}:11301"
    digest = chart.render("tls.source=secret")["ConfigMap", NAME]["data"]["tool.conf"].splitlines()[0]
    found["ConfigMap"] = {"tool.conf": f"{digest}\nnodes = {address}\n"}
    for ca in "ca", "other":
        c.tool("cluster", "new", "q", "--dir", net.dir / ca, f"n1={address}", prefix=days_ago(800))
    for name, age_days in ("due", 715), ("gone", 0):
        c.tool("cluster", "bundle", "--dir", net.dir / "ca", "operator", name, prefix=days_ago(age_days))
    c.tool("cluster", "revoke", "--dir", net.dir / "ca", "gone")
    c.tool("cluster", "renew", "--dir", net.dir / "ca", "n1")
    c.tool("cluster", "renew", "--dir", net.dir / "other", "admin")

    def start_node(name, flag, identity):
        node = c.spawn(name, net.bin / "coolbeans-node", "--name=n1", f"--data-dir={net.dir / name}",
                       f"--cluster=n1={address}", flag)
        until("the node replies", 60,
              lambda: c.tool("member", "list", f"--nodes={address}", identity=identity, code=None).returncode == 0)
        return node

    plain = start_node("plain", "--insecure", "none")
    check_exits("turning-on-tls", "ca/due.bundle", 0)
    check_exits("no-secret", None, 0)
    plain.terminate()
    plain.wait(60)
    start_node("secure", f"--tls-cert={net.dir}/ca/n1.bundle", net.dir / "ca/due.bundle")
    check_exits("due", "ca/due.bundle", 0)
    check_exits("expired", "ca/admin.bundle", 1)
    check_exits("revoked", "ca/gone.bundle", 1)
    check_exits("other-ca", "other/admin.bundle", 1)


chart.need("helm")
lab.main([bad_values, who_may_connect, durations, every_option_can_be_set, versions, bootstrap,
          a_changed_job_has_a_new_name, shrinking_while_no_member_replies, only_a_cluster_that_is_too_old_is_refused,
          a_certificate_that_the_check_cannot_use])
