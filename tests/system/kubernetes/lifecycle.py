#!/usr/bin/env python3
"""Follows the Kubernetes guide with helm, a real API server and its controllers, and pods in network namespaces.

Under load, no job is lost and no put waits more than 3 s. Every new pod has a new address, which DNS reports 5 s late.
"""

# runs: docs/operations/kubernetes.md#install:1,2,3 #upgrade #grow-and-shrink:1,2,3 #backups
# runs: docs/operations/recovery.md#kubernetes:1,2,3,4,5,6

import contextlib
import json
import os
import re
import shlex
import time

import chart
from chart import IMAGE, NAME
from control_plane import ControlPlane
from kubelet import Kubelet
from pod import Pod
from cbtest import checker, lab, manual
from cbtest.beanstalk import Client
from cbtest.bundles import days_ago
from cbtest.load import Load
from cbtest.testing import check, equal, say, until

PAGE = "docs/operations/kubernetes.md#"
RECOVERY = "docs/operations/recovery.md#kubernetes"
PUT_LIMIT_S = 3
DNS_LAG_S = 5
CERTIFICATE_S = 120
# The default pause between two members suits a DNS lag of 30 s.
SHORTER = f"--set node.readyDelaySeconds={DNS_LAG_S}"
PATIENT = "--timeout=10s"  # for a busy host
UPGRADE = "helm upgrade q deploy/helm/coolbeans --reset-then-reuse-values --wait --set "
CLAIM = {"metadata": {"name": "backups"},
         "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}


class ServiceLoad(Load):
    """Each connection goes where the Service routes it."""

    def __init__(self, kubelet, seed):
        self.kubelet = kubelet
        super().__init__(None, seed, producers=3, consumers=6, pace=0.02)

    address = property(lambda self: self.kubelet.service(NAME), lambda self, _: None)

    def longest_wait(self, since):
        """Returns the longest put, or the longest time without an acknowledged put if that is longer."""
        puts = [e for e in self.history.events if e.op == "put" and e.result == "ok" and e.end >= since]
        ends = [since, *sorted(e.end for e in puts)]
        return max([e.end - e.start for e in puts] + [b - a for a, b in zip(ends, ends[1:])])


class Release:
    def __init__(self, api, kubelet):
        self.api, self.kubelet, self.pods = api, kubelet, kubelet.pods
        self.expiry = self.slow = None

    def run(self, script):
        """Runs a script. The API server cannot serve `kubectl exec` and `kubectl logs` without a real kubelet."""
        script = re.sub(r"kubectl exec (?:-i |-n queue )?(\S+) -c (\w+) --",
                        lambda m: shlex.join(self.pods[m[1]].exec_prefix(m[2])), script)
        script = re.sub(r"kubectl logs (?:job/)?(\S+)(?: -c (\w+))?", self._print_log, script)
        return self.api.run(script)

    def _print_log(self, match):
        pod = [pod for name, pod in self.pods.copy().items() if name.startswith(match[1])][-1]
        return shlex.join(["printf", "%s", pod.log(match[2] or next(iter(pod.containers)))])

    def follow(self, section, number=1, host_is_dead=False, survivor=None, **how):
        replace = {"helm install q ": rf"\g<0>{SHORTER} ", "coolbeans status": rf"\g<0> {PATIENT}"}
        if host_is_dead:
            replace["kubectl delete "] = r"\g<0>--force "
        if survivor:
            replace[f"{NAME}-3"] = survivor
        return manual.follow(section if "#" in section else PAGE + section, self.run, number, replace, **how)

    def node(self, ordinal):
        return self.pods.get(f"{NAME}-{ordinal}")

    def tool(self, *words):
        return self.node(0).exec("node", "coolbeans", *words, PATIENT)

    def status(self):
        code, output = self.tool("status", "--json")
        return json.loads(output) if code == 0 else None

    def healthy(self, count):
        """Waits until there are `count` healthy members, and returns the status."""
        def is_healthy():
            check(self.kubelet.error is None, repr(self.kubelet.error))
            pods = [self.node(i) for i in range(count)]
            status = all(pod and pod.passes("readinessProbe") for pod in pods) and self.status()
            return status and len(status["members"]) == count and status["survives"] == count // 2 and status
        return until(f"{count} healthy members", 180, is_healthy, 0.5)

    def ids(self):
        members = json.loads(self.tool("member", "list", "--json")[1])["members"]
        return {member["name"]: member["id"] for member in members}

    def addresses(self):
        return {pod.host.address for pod in self.pods.copy().values() if pod.spec["restartPolicy"] != "Never"}

    def replaced(self, ordinal, old):
        until(f"a new {old.name}", 180, lambda: self.node(ordinal) not in (None, old), 0.2)

    def client(self):
        return Client(self.kubelet.service(NAME))

    @contextlib.contextmanager
    def under_load(self, seed):
        """Yields a function that runs one step and measures the puts. At the end, every job must be accounted for."""
        waits = {}

        def measure(step):
            began, closed = time.monotonic(), load.closed
            step(self)
            load.wait_acked(50)
            waits[step.__name__] = load.longest_wait(began)
            say(f"{step.__name__}: longest put {waits[step.__name__]:.2f} s, {load.closed - closed} connections "
                f"closed, load average {os.getloadavg()[0]:.1f}")

        with ServiceLoad(self.kubelet, seed) as load:
            yield measure
        equal(checker.check(load.drain()), [], "violations")
        say(f"none of {load.acked} acknowledged jobs was lost or duplicated")
        self.slow = {step: wait for step, wait in waits.items() if wait > PUT_LIMIT_S}


def rolling_update(r):
    before, ids = r.addresses(), r.ids()
    r.follow("upgrade")
    until("every pod has a new address", 60, lambda: not before & r.addresses(), 0.2)
    r.healthy(3)
    equal(r.ids(), ids, "the members")


def replace_volume(r, host_is_dead):
    """The volume is the leader's."""
    r.tool("transfer-leader", f"{NAME}-1")
    equal(r.status()["leader"], f"{NAME}-1", "the leader")
    old, ids = r.node(1), r.ids()
    r.kubelet.held.add(old.name)
    if host_is_dead:
        r.kubelet.crashing.add(old.name)
        until("the pod is gone", 60, lambda: r.node(1) is None)
        r.api.must(UPGRADE.replace("--wait ", "") + "backup.claimName=backups")  # restarts no node
        check(r.api.run(UPGRADE + "image.tag=other")[0] != 0, "an upgrade that would stop the quorum was not refused")
        output = r.run(f"kubectl logs job/{NAME}-upgrade-check")[1]
        check(f"{old.name} is unhealthy" in output, output)
    r.follow(RECOVERY, host_is_dead=host_is_dead)
    r.kubelet.held.clear()
    r.replaced(1, old)
    r.healthy(3)
    equal([name for name, number in r.ids().items() if number != ids[name]], [old.name], "the replaced members")
    until("admit has finished", 30, lambda: "vote" in r.node(1).log("admit").splitlines()[-1], 0.2)
    r.follow(RECOVERY, 2)


def lost_volume(r):
    replace_volume(r, host_is_dead=False)


def lost_host(r):
    replace_volume(r, host_is_dead=True)


def grow_to_five(r):
    before = r.addresses()
    r.follow("grow-and-shrink")
    r.healthy(5)
    check(before < r.addresses(), "growing restarted a pod")


def backup(r):
    r.api.request("POST", "persistentvolumeclaims", CLAIM)
    r.follow("backups")
    folder = r.kubelet.site.net.dir / f"volume-{r.kubelet.find('PersistentVolumeClaim', 'backups')}" / NAME
    older = [folder / f"20000101T{hour:02}0000Z.backup" for hour in range(23)]
    for path in *older, folder / "other.backup":
        path.touch()
    r.api.must(f"kubectl create job second --from cronjob/{NAME}-backup\n"
               "kubectl wait --for condition=Complete job/second --timeout 2m")
    equal([path for path in older if not path.exists()], older[:1], "the deleted backups")
    equal(len(list(folder.glob("*.backup"))), 25, "the number of files")
    (folder / ".cluster").write_text("0123\n")
    r.api.must(f"kubectl create job third --from cronjob/{NAME}-backup\n"
               "kubectl wait --for condition=Complete job/third --timeout 2m")
    equal(len(list(folder.glob("cluster-0123/*.backup"))), 24, "the backups of an earlier cluster")


def certificate_renewal(r):
    """Renews twice. The first new certificates expire soon, which certificate_expiry waits for."""
    daemons = [(pod, name) for pod in r.pods.copy().values() for name in pod.containers if name in ("node", "proxy")]
    for prefix, days in (days_ago(1 - CERTIFICATE_S / 86400), 1), ([], 730):
        reloads = [pod.log(name).count("tls.reloaded") for pod, name in daemons]
        r.api.must(shlex.join([*prefix, "coolbeans", "cluster", "renew", "--dir=ca", f"--days={days}"]))
        r.expiry = r.expiry or time.monotonic() + CERTIFICATE_S + 1
        r.follow("install", 2)
        for (pod, name), count in zip(daemons, reloads):
            until(f"{pod.name} has reloaded", 30, lambda: pod.log(name).count("tls.reloaded") > count, 0.2)


def certificate_expiry(r):
    """A pod with an expired certificate would not be ready. The next step makes new connections."""
    until("the expiry", 2 * CERTIFICATE_S, lambda: time.monotonic() > r.expiry, 0.5)
    for pod in r.pods.copy().values():
        until(f"{pod.name} is ready", 30, lambda: pod.passes("readinessProbe"), 0.5)


def shrink_to_three(r):
    before = r.addresses()
    check(r.api.run("helm rollback q 2")[0] != 0, "a rollback to three replicas was not refused")
    r.api.must("helm rollback q")  # Helm leaves a refused rollback pending
    r.follow("grow-and-shrink", 2, codes={"helm upgrade": [1]})
    equal(r.addresses(), before, "the pods after the refusals")
    equal(r.kubelet.exits, [], "containers that exited")
    r.kubelet.removed.update([f"{NAME}-3", f"{NAME}-4"])
    r.follow("grow-and-shrink", 3)
    r.kubelet.removed.clear()
    r.healthy(3)


def stop_waits_for_quorum(r):
    """While one of three members is down, the deletion of a second one waits for its return."""
    down, needed = r.node(1), r.node(2)
    r.kubelet.held.add(down.name)
    r.api.must(f"kubectl delete pod {down.name}; kubectl delete pod {needed.name} --wait=false")
    end = time.monotonic() + 2 * PUT_LIMIT_S
    until("twice the limit of a put", 60, lambda: time.monotonic() > end or r.node(2) is not needed, 0.2)
    check(r.node(2) is needed, f"{needed.name} stopped although the quorum needed it")
    r.kubelet.held.clear()
    r.replaced(2, needed)
    r.healthy(3)


def all_pods_deleted_at_once(r):
    """The members must restart one after the other. The load would notice a lost quorum."""
    old = [r.node(i) for i in range(3)]
    r.api.must("kubectl delete pod --wait=false " + " ".join(pod.name for pod in old))
    for ordinal, pod in enumerate(old):
        r.replaced(ordinal, pod)
    r.healthy(3)


def sidecar(r):
    spec = chart.sidecar_example()["spec"]["template"]["spec"]
    spec["containers"][0]["command"] = ["true"]
    pod = Pod(r.kubelet.site, "worker", spec)
    until("the sidecar has started", 60, lambda: pod.passes("startupProbe") and pod.passes("livenessProbe"), 0.2)
    code, output = pod.exec("worker", "coolbeans", "put", "sidecar", "job", "-a", "127.0.0.1:11300")
    check(code == 0, output)
    pod.stop()


def lose_volumes(r, ordinals):
    """Returns once these pods run again with empty volumes."""
    old = {i: r.node(i) for i in ordinals}
    r.kubelet.held.update(pod.name for pod in old.values())
    r.kubelet.crashing.update(pod.name for pod in old.values())
    until("the pods are gone", 60, lambda: not any(map(r.node, ordinals)))
    objects = " ".join(f"pvc/data-{p.name} pod/{p.name}" for p in old.values())
    r.api.must(f"kubectl delete --force --wait=false {objects}")  # it could wait forever for their successors
    r.kubelet.held.clear()
    for i, pod in old.items():
        r.replaced(i, pod)


def no_second_cluster(r):
    """The three original members of five lose their volumes. They must wait, and the jobs must be recoverable."""
    r.api.must(UPGRADE + "replicas=5")
    r.healthy(5)
    with r.client() as client:
        client.use("kept")
        job = client.put(b"survivor")
    until("the last member has the job", 30, lambda: len({m["applied"] for m in r.healthy(5)["members"]}) == 1)
    lose_volumes(r, [0, 1, 2])
    for i in range(3):
        until(f"{NAME}-{i} waits to join", 60, lambda: "join.waits" in r.node(i).log("node"), 0.2)
    equal(r.status(), None, "a status with a leader")
    # The last leader may have sent entries to only one survivor, and entries that it could not commit.
    survivor, codes = None, {"backup": [0, 1]}
    printed = r.follow(RECOVERY, 3, codes=codes)
    if f"--member {NAME}-4" in printed:
        survivor = f"{NAME}-4"
        printed = r.follow(RECOVERY, 3, survivor=survivor, codes=codes)
    check("intact" in printed or "--data-dir" in printed, printed)
    for number in 4, 5, 6:
        r.follow(RECOVERY, number, survivor=survivor)
    with r.client() as client:
        equal(client.peek(job), (job, b"survivor"), "the restored job")


def with_tls(net):
    api = ControlPlane(net)
    with Kubelet(net, api, DNS_LAG_S) as kubelet:
        r = Release(api, kubelet)
        for number in 1, 2, 3:
            r.follow("install", number)
        cluster = r.healthy(3)["cluster"]
        with r.under_load(net.seed) as measure:
            for step in (rolling_update, lost_volume, lost_host, grow_to_five, backup, certificate_renewal,
                         shrink_to_three, certificate_expiry, stop_waits_for_quorum, all_pods_deleted_at_once):
                measure(step)
        equal(r.healthy(3)["cluster"], cluster, "the cluster's id")
        sidecar(r)
        no_second_cluster(r)
    equal(r.slow, {}, f"steps in which a put waited more than {PUT_LIMIT_S} s")
    manual.check_all_run()


def turn_on_tls(r):
    for number in 1, 2:
        r.follow("install", number)
    for mode in "allow", "prefer", "require":
        r.api.must(UPGRADE + f"tls.source=secret,tls.mode={mode}")
    r.healthy(3)
    code, output = r.node(0).exec("node", "env", "COOLBEANS_IDENTITY=none", "coolbeans", "members",
                                  "--nodes=127.0.0.1:11301")
    check(code == 1, f"a node still accepts plain text: {output}")


def from_insecure_to_tls(net):
    api = ControlPlane(net)
    with Kubelet(net, api, DNS_LAG_S) as kubelet:
        r = Release(api, kubelet)
        api.must(f"helm install q deploy/helm/coolbeans --wait {SHORTER} --set {IMAGE},tls.source=insecure,"
                 "proxy.networkPolicy=off")
        r.healthy(3)
        with r.under_load(net.seed) as measure:
            measure(turn_on_tls)
    equal((r.slow, kubelet.exits), ({}, []), "slow steps, and containers that exited")


chart.need("kube-apiserver")
lab.main([with_tls, from_insecure_to_tls])
