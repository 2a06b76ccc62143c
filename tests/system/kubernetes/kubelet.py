"""A stand-in for the scheduler, the kubelet and kube-proxy: it runs the API server's pods as pod.Pod."""

import base64
import contextlib
import random
import threading
import time

from pod import Missing, Pod, Site
from cbtest.background import Background
from cbtest.testing import check, say

POLL_S = 0.5
ENDPOINT_LAG_S = 2  # a Service still routes to a terminating pod for this long


class Kubelet(Background):
    """`pods` has the running pods by name. `exits` lists the containers that exited without being stopped."""

    def __init__(self, net, api, dns_lag_s):
        super().__init__()
        self.api, self.site = api, Site(net, self.find, dns_lag_s)
        self.objects, self.pods, self.workers, self.exits = {}, {}, {}, []
        self.held, self.crashing = set(), set()  # names of pods that must not start, and whose host is to fail
        self.removed = set()  # names of removed members, which exit with 78 before or during their termination
        self.endpoints = {}  # address: the pod's labels

    def find(self, kind, name):
        found = self.objects[kind.lower() + "s"].get(name)
        if found is None or "deletionTimestamp" in found["metadata"]:
            return None
        if kind == "Secret":
            return {key: base64.b64decode(value).decode() for key, value in found["data"].items()}
        return found["data"] if kind == "ConfigMap" else found["metadata"]["uid"]

    def step(self):
        # Pods come first, so that the objects which they use are at least as new.
        kinds = "pods", "configmaps", "secrets", "persistentvolumeclaims", "services"
        self.objects = {plural: self.api.list(plural) for plural in kinds}
        for pod in self.pods.copy().values():
            if pod.dns_name and pod.spec["subdomain"] not in self.objects["services"]:
                self.site.publish(pod.dns_name, None)  # the names of pods belong to their Service
        for name, pod in self.objects["pods"].items():
            if pod["metadata"]["uid"] not in self.workers and name not in self.held:
                self.workers[pod["metadata"]["uid"]] = threading.Thread(target=self._guarded, args=[pod], daemon=True)
                self.workers[pod["metadata"]["uid"]].start()
        time.sleep(POLL_S)  # the API server is polled, not watched

    def service(self, name):
        """Returns the address to which the Service routes a new connection."""
        spec = self.objects["services"][name]["spec"]
        found = [address for address, labels in self.endpoints.copy().items()
                 if spec["selector"].items() <= labels.items()]
        check(found, f"the Service {name} has no ready pod")
        return f"{random.choice(found)}:{spec['ports'][0]['port']}"

    def _guarded(self, description):
        try:
            self._live(description)
        except Exception as error:  # Background raises it in the test
            say(f"{description['metadata']['name']}: {error!r}")
            self.error = error

    def _is_deleted(self, metadata):
        now = self.objects["pods"].get(metadata["name"], {}).get("metadata", {})
        return now.get("uid") != metadata["uid"] or "deletionTimestamp" in now

    def _live(self, description):
        metadata, name, pod = description["metadata"], description["metadata"]["name"], None
        binding = {"metadata": {"name": name, "uid": metadata["uid"]}, "target": {"name": "host"}}
        if self.api.request("POST", f"pods/{name}/binding", binding) is None:
            return  # it was deleted while unbound, so its successor may already use the volume
        while pod is None and not self._is_deleted(metadata):
            try:
                pod = self.pods[name] = Pod(self.site, name, description["spec"])
            except Missing:
                time.sleep(POLL_S)  # an object that the pod needs does not exist yet
        if pod:
            self._supervise(pod, metadata)
            threading.Timer(ENDPOINT_LAG_S, self.endpoints.pop, [pod.host.address, None]).start()
            if name in self.crashing:
                self.crashing.remove(name)
                pod.remove()
                del self.pods[name]
                return  # a dead host confirms no deletion
            pod.stop((0, 78) if name in self.removed else (0,))
            del self.pods[name]
        self.api.request("DELETE", f"pods/{name}", {"gracePeriodSeconds": 0, "preconditions": {"uid": metadata["uid"]}})

    def _supervise(self, pod, metadata):
        """Probes the pod and reports its status until it is deleted. An exited container is not restarted."""
        first, reported, last_passed = next(iter(pod.containers.values())), None, {"livenessProbe": time.monotonic()}
        began = time.monotonic()

        def holds(kind):
            if time.monotonic() - began >= first.get(kind, {}).get("initialDelaySeconds", 0) and pod.passes(kind):
                last_passed[kind] = time.monotonic()
                return True
            tolerance_s = first[kind]["periodSeconds"] * (first[kind]["failureThreshold"] - 1)
            return kind in last_passed and time.monotonic() - last_passed[kind] < tolerance_s

        while not self._is_deleted(metadata) and pod.name not in self.crashing:
            with contextlib.suppress(Missing):  # a pod keeps the files of a deleted object
                pod.sync_volumes()
            codes = [process.poll() for process in pod.processes.values()]
            if all(code is None for code in codes):
                check(holds("livenessProbe"), f"the kubelet would restart {pod.name}")
                status = "Running", holds("readinessProbe")
            elif pod.spec["restartPolicy"] == "Never":
                status = "Failed" if any(codes) else "Succeeded", False
            else:
                status = "Running", False
                self.exits += [pod.name] if pod.name not in self.exits else []
            if status != reported:
                self._report(pod, metadata, *status)
                reported = status
            time.sleep(POLL_S)  # the interval between checks of the pod

    def _report(self, pod, metadata, phase, is_ready):
        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        conditions = [{"type": "Ready", "status": str(is_ready), "lastTransitionTime": now}]
        if is_ready:
            self.endpoints[pod.host.address] = metadata["labels"]
        else:
            self.endpoints.pop(pod.host.address, None)
        self.api.request("PATCH", f"pods/{pod.name}/status",
                         {"status": {"phase": phase, "podIP": pod.host.address, "conditions": conditions}})
