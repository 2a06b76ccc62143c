#!/usr/bin/env python3
"""The chart works under a real kubelet, with TLS and the Pod Security level "restricted".

Clients use the Service during a rolling upgrade from the last release, and while the leader's pod is deleted. Their
history has no violation, and no container crashes or fails its liveness probe or its preStop hook.
"""

import json
import random
import re
import shutil

from cbtest import ROOT, manual, releases
from cbtest.history import History
from cbtest.testing import check, equal, say, until

import guest
import images
import traffic
import worker_node
from guest import PATIENCE_S

PAGE = "docs/operations/kubernetes.md#"
NAME = "q-coolbeans"
MEMBERS = [f"{NAME}-{i}" for i in range(3)]
# For one host with slow processors. CoreDNS's records last 5 s.
SETTINGS = ("node.antiAffinity=preferred,node.resources.requests.cpu=100m,node.readyDelaySeconds=5,"
            "node.options.election-ms=5000,node.options.heartbeat-ms=1000,proxy.replicas=1,"
            "toolResources.requests.cpu=100m,node.terminationGracePeriodSeconds=600")
# The chart has no values for these. Under emulation, its probes and retries alone would keep the processors busy.
SLOWER = {r"(period|timeout)Seconds: 2\b": r"\1Seconds: 12", r"periodSeconds: 10\b": "periodSeconds: 60",
          r"timeoutSeconds: 5\b": "timeoutSeconds: 30", r"--timeout [35]s": "--timeout 30s",
          r"\bsleep 2\b": "sleep 20"}
WAIT = f"--timeout {PATIENCE_S}s"


def use_a_slower_chart(api):
    (deploy := api.dir / "deploy").unlink()
    shutil.copytree(ROOT / "deploy/helm", deploy / "helm")
    for path in deploy.glob("helm/coolbeans/templates/*"):
        for pattern, text in SLOWER.items():
            path.write_text(re.sub(pattern, text, path.read_text()))


class Release:
    """An installation of the chart with the last release's programs, by the manual's commands."""

    def __init__(self, api):
        self.api = api
        self.follow("install", 3, {"helm install q ": rf"\g<0>{WAIT} --set {SETTINGS},image.tag={images.LAST} ",
                                   "IMAGE": "coolbeans", "coolbeans status": r"\g<0> --timeout 1m"})
        self.address = api.request("GET", f"services/{NAME}")["spec"]["clusterIP"] + ":11300"
        traffic.wait_for_service(self.address)

    def follow(self, section, number, replace):
        manual.follow(PAGE + section, self.api.run, number, replace)

    def tool(self, *words):
        """Returns the command's JSON, or None if it fails."""
        code, output = self.api.run(f"kubectl exec {MEMBERS[0]} -c node -- coolbeans {' '.join(words)} --json "
                                    "--timeout 1m 2>/dev/null")
        return json.loads(output) if code == 0 else None

    def healthy(self):
        """Waits for three healthy members, and returns the status."""
        return until("three healthy members", PATIENCE_S, lambda: (s := self.tool("status")) and s["survives"] and s, 2)

    def ids(self):
        return {member["name"]: member["id"] for member in self.tool("member", "list")["members"]}

    def pods(self):
        return {name: pod for name, pod in self.api.list("pods").items() if "deletionTimestamp" not in pod["metadata"]}

    def levels(self):
        """Returns the members' feature levels, each with the highest that the member supports."""
        return {(member["level"], member["level_max"]) for member in self.healthy()["members"]}

    def under_load(self, rng, step):
        self.healthy()
        ids, history = self.ids(), History()
        with traffic.Traffic(self.address, history, rng, producers=1, consumers=2, pace=1) as load:
            load.wait_acked(10)
            step(self)
            load.wait_acked(10)
        self.healthy()
        equal(self.ids(), ids, "the members' ids")  # a member that had lost its volume would have a new one
        longest = max(e.end - e.start for e in history.events if e.op == "put" and e.result == "ok")
        equal(traffic.violations(self.address, history, rng), [], "violations")
        statuses = [status for pod in self.pods().values() for status in pod["status"]["containerStatuses"]]
        equal([status for status in statuses if status["restartCount"]], [], "restarted containers")
        failed = self.api.must("kubectl get events --field-selector reason=FailedPreStopHook -o name")
        equal(failed.split(), [], "failed preStop hooks")
        say(f"{step.__name__}: none of {traffic.acknowledged(history)} acknowledged jobs was lost or duplicated; "
            f"longest put {longest:.1f} s, {load.closed} connections closed")


def delete_the_leaders_pod(r):
    leader = r.healthy()["leader"]
    old = r.pods()[leader]
    say(f"deleting {leader}")
    r.api.must(f"kubectl delete pod {leader} {WAIT}")
    until(f"a new {leader}", PATIENCE_S, lambda: leader in r.pods(), 1)
    r.api.must(f"kubectl wait --for condition=Ready pod/{leader} {WAIT}")
    check(r.pods()[leader]["status"]["podIP"] != old["status"]["podIP"], "the new pod has the old address")
    check(r.healthy()["leader"] != leader, "the leader has not changed")


def rolling_upgrade(r):
    before = r.levels()
    r.follow("upgrade", 1, {r"image\.tag=\S+": f"image.tag={images.CURRENT}"})
    equal({container["image"] for pod in r.pods().values() for container in pod["spec"]["containers"]},
          {f"coolbeans:{images.CURRENT}"}, "the pods' images")
    until("the new feature level", PATIENCE_S, lambda: all(level == most for level, most in r.levels()), 2)
    say(f"the feature level went from {min(before)[0]} to {min(r.levels())[0]}")


def under_a_kubelet(net):
    rng = random.Random(net.seed)
    with worker_node.cluster(net) as api:
        use_a_slower_chart(api)
        for number in 1, 2:
            manual.follow(PAGE + "install", api.run, number)
        release = Release(api)
        say("the last release is installed")
        guest.check_confinement(api.must, f"kubectl exec {MEMBERS[0]} -c node --", 1 << 30, 11300)
        release.under_load(rng, rolling_upgrade)
        release.under_load(rng, delete_the_leaders_pod)
    manual.check_all_run()


if __name__ == "__main__":
    guest.main([under_a_kubelet], needs_image=True, needs_releases=[releases.LAST])
