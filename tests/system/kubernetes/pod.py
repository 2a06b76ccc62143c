"""Runs a pod's spec on a host of cbtest.lab: its commands, environment, volumes, probes and preStop hook.

A container's command is process 1, under the pod's uid, in a root that it cannot write. The root has this host's /usr
and the programs under test in place of the image. Resource limits and seccomp are not applied.
"""

import itertools
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import threading
import time

from cbtest import lab
from cbtest.cluster import Cluster, http_get
from cbtest.dns_stub import DnsStub
from cbtest.testing import check

DNS_SERVER = lab.SUBNET + "1"
SEARCH = "queue.svc.cluster.local"


class Missing(Exception):
    """An image, ConfigMap, Secret or claim that the pod needs does not exist yet."""


class Site:
    """The network, DNS and volumes of all pods.

    find(kind, name) returns None for a missing object. Otherwise it returns {key: text} for a ConfigMap or a Secret,
    and the name of the volume for a PersistentVolumeClaim.
    """

    def __init__(self, net, find, dns_lag_s=0):
        self.net, self.find, self.dns_lag_s = net, find, dns_lag_s
        self.launcher = Cluster(net, "pods", nodes=0, proxies=0)
        self.dns, self.numbers = DnsStub(DNS_SERVER), itertools.count(11)
        self.missing_images = set()  # repositories that cannot be pulled

    def publish(self, name, address):
        """Sets a DNS record after the lag. The address None removes it."""
        threading.Timer(self.dns_lag_s, self.dns.records.update, [{name: address}]).start()

    def require(self, kind, name):
        found = self.find(kind, name)
        if found is None:
            raise Missing(f"{kind} {name}")
        return found


def projected_files(site, volume):
    """Returns the files of a Secret or projected volume, and their mode."""
    if "secret" in volume:
        return site.require("Secret", volume["secret"]["secretName"]), volume["secret"]["defaultMode"]
    files = {}
    for source in volume["projected"]["sources"]:
        (key, wanted), = source.items()
        kind = {"configMap": "ConfigMap", "secret": "Secret"}[key]
        if data := (site.find if wanted.get("optional") else site.require)(kind, wanted["name"]):
            files.update({item["path"]: data[item["key"]] for item in wanted["items"]})
    return files, volume["projected"]["defaultMode"]


class Pod:
    """Every pod gets an address that no earlier pod had."""

    def __init__(self, site, name, spec):
        self.site, self.name, self.spec, self.user = site, name, spec, spec["securityContext"]
        self.containers = {c["name"]: c for c in spec.get("initContainers", []) + spec["containers"]}
        if any(c["image"].split(":")[0] in site.missing_images for c in self.containers.values()):
            raise Missing("the image")
        self.environments = {key: self._environment(c) for key, c in self.containers.items()}
        claims = {v["name"]: site.require("PersistentVolumeClaim", v["persistentVolumeClaim"]["claimName"])
                  for v in spec["volumes"] if "persistentVolumeClaim" in v}
        self.projections = [v for v in spec["volumes"] if v["name"] not in claims]
        for volume in self.projections:
            projected_files(site, volume)  # raises Missing before the pod has an address
        number = next(site.numbers)
        self.dns_name = f"{name}.{spec['subdomain']}.{SEARCH}" if "subdomain" in spec else None
        self.host = site.net.host(number, name, f"{lab.SUBNET}{number} {self.dns_name or ''} {name}\n")
        self.host.write("resolv.conf", f"search {SEARCH} svc.cluster.local cluster.local\n"
                                       f"nameserver {DNS_SERVER}\noptions ndots:5\n")
        self.volumes = {key: self._claim(volume) for key, volume in claims.items()}
        self.volumes.update({v["name"]: self.host.dir / v["name"] for v in self.projections})
        self.projected, self.processes = {}, {}
        self.sync_volumes()
        self._make_root()
        for container in self.containers:
            self.start(container)
        if self.dns_name:
            site.publish(self.dns_name, self.host.address)

    def _environment(self, container):
        def value(variable):
            source = variable.get("valueFrom", {})
            if "fieldRef" in source:
                return {"metadata.name": self.name}[source["fieldRef"]["fieldPath"]]
            if reference := source.get("configMapKeyRef"):
                return self.site.require("ConfigMap", reference["name"])[reference["key"]]
            return variable["value"]
        return {variable["name"]: value(variable) for variable in container.get("env", [])}

    def _claim(self, volume):
        """Returns the volume's directory. A new one looks like an empty ext4 file system after fsGroup was applied."""
        path = self.site.net.dir / f"volume-{volume}"
        if not path.exists():
            (path / "lost+found").mkdir(parents=True)
            os.chown(path, 0, self.user["fsGroup"])
            path.chmod(0o2775)
        return path

    def sync_volumes(self):
        """Updates changed Secrets and ConfigMaps as the kubelet does: it swaps a link and sends no signal."""
        for volume in self.projections:
            (files, mode), folder = projected_files(self.site, volume), self.volumes[volume["name"]]
            if self.projected.get(volume["name"]) == files:
                continue
            self.projected[volume["name"]] = files
            version = folder / f"..{time.monotonic_ns()}"
            version.mkdir(parents=True)
            for path, text in files.items():
                (version / path).write_text(text)
                os.chown(version / path, 0, self.user["fsGroup"])
                (version / path).chmod(mode)
                if not (folder / path).is_symlink():
                    (folder / path).symlink_to(f"..data/{path}")
            (folder / "..new").symlink_to(version.name)
            (folder / "..new").rename(folder / "..data")

    def _make_root(self):
        self.root = self.host.dir / "root"
        mounts = [m["mountPath"] for c in self.containers.values() for m in c.get("volumeMounts", [])]
        for path in ["/usr", "/programs", "/proc", "/dev", "/etc", *mounts]:
            (self.root / path[1:]).mkdir(parents=True, exist_ok=True)
        for link in "bin", "lib", "lib64":
            (self.root / link).symlink_to(f"usr/{link}")
        for path in self.host.dir / "hosts", self.host.dir / "resolv.conf", "/etc/ld.so.cache":
            shutil.copy(path, self.root / "etc")
        (self.root / "etc/nsswitch.conf").write_text("hosts: files dns\n")
        for device in "null", "urandom":
            (self.root / "dev" / device).touch()

    def _inside(self, container):
        """Returns the command prefix that creates the container on the pod's host."""
        mounts = [("ro", "/usr", "/usr"), ("ro", self.site.net.bin, "/programs"),
                  ("rw", "/dev/null", "/dev/null"), ("rw", "/dev/urandom", "/dev/urandom")]
        mounts += [("ro" if m.get("readOnly") else "rw", self.volumes[m["name"]], m["mountPath"])
                   for m in self.containers[container].get("volumeMounts", [])]
        script = [shlex.join(["mount", "-o", f"bind,{mode}", str(source), f"{self.root}{target}"])
                  for mode, source, target in mounts]
        script += [shlex.join(["mount", "-t", "proc", "proc", f"{self.root}/proc"]), 'exec "$@"']
        return ["unshare", "--mount", "--pid", "--fork", "sh", "-ec", "\n".join(script), "sh",
                "chroot", f"--userspec={self.user['runAsUser']}:{self.user['runAsGroup']}",
                f"--groups={self.user['fsGroup']}", str(self.root), "env", "-i", "PATH=/programs:/usr/bin",
                *(f"{key}={value}" for key, value in self.environments[container].items())]

    def start(self, container):
        environment = self.environments[container]
        command = [re.sub(r"\$\$|\$\((\w+)\)", lambda m: environment.get(m[1], m[0]) if m[1] else "$", word)
                   for word in self.containers[container]["command"]]
        # Linux shares the CPU between sessions, so a session stands in for the container's cgroup.
        self.processes[container] = self.site.launcher.spawn(self._log_name(container), *self._inside(container),
                                                             *command, host=self.host, start_new_session=True)

    def exec_prefix(self, container):
        """Returns the words that stand for `kubectl exec POD -c CONTAINER --`."""
        return [*self.host.enter, *self._inside(container)]

    def exec(self, container, *command):
        """Returns the exit status and the output."""
        return self.host.run(*self._inside(container), *command, seconds=180)

    def _log_name(self, container):
        return f"{self.name}.{self.host.address}.{container}"

    def log(self, container):
        return self.site.launcher.log(self._log_name(container))

    def passes(self, kind):
        """Returns whether every container passes its probe of this kind, within the probe's timeout."""
        for container in self.containers.values():
            if probe := container.get(kind):
                ports = {port["name"]: port["containerPort"] for port in container.get("ports", [])}
                port, began = probe["httpGet"]["port"], time.monotonic()
                status, _ = http_get(f"{self.host.address}:{ports.get(port, port)}", probe["httpGet"]["path"])
                if status != 200 or time.monotonic() - began > probe.get("timeoutSeconds", 1):
                    return False
        return True

    def signal(self, container, number):
        if self.processes[container].poll() is None:
            pid = self.processes[container].pid
            for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
                os.kill(int(child), number)

    def stop(self, codes=(0,)):
        """Terminates the pod. Every running container must exit with one of `codes` within the grace period."""
        end = time.monotonic() + self.spec.get("terminationGracePeriodSeconds", 30)
        running = [name for name, process in self.processes.items() if process.poll() is None]
        for name in sorted(running, key=lambda name: "lifecycle" in self.containers[name]):
            if hooks := self.containers[name].get("lifecycle"):
                code, output = self.exec(name, *hooks["preStop"]["exec"]["command"])
                check(code == 0, f"preStop of {self.name} exited with {code}: {output}")
            self.signal(name, signal.SIGTERM)
        for name in running:
            try:
                code = self.processes[name].wait(end - time.monotonic())
            except subprocess.TimeoutExpired:
                code = "no status within the grace period"
            check(code in codes, f"{self.name}/{name} exited with {code}")
        self.remove()

    def remove(self):
        """Removes the pod at once, as the failure of its host does."""
        self.host.cut()
        for name, process in self.processes.items():
            self.signal(name, signal.SIGKILL)
            process.wait()
        if self.dns_name:
            self.site.publish(self.dns_name, None)
