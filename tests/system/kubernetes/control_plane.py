"""A real etcd, kube-apiserver and kube-controller-manager in the test's own network namespace.

The namespace `queue` enforces the Pod Security level "restricted".
"""

import http.client
import json
import os
import secrets
import ssl
import subprocess
import threading
import time

from cbtest import ROOT, lab
from cbtest.cluster import Cluster
from cbtest.testing import check, until

ETCD = "http://127.0.0.1:2379"
SERVICE_RANGE = "198.51.100.0/24"
CONTROLLERS = "statefulset,deployment,replicaset,job,disruption,garbagecollector,serviceaccount,pvc-protection"


class ControlPlane:
    def __init__(self, net, address="127.0.0.1", controllers=CONTROLLERS, script_seconds=600):
        self.address, self.script_seconds = address, script_seconds
        launcher = self.launcher = Cluster(net, "control", nodes=0, proxies=0)
        self.dir, self.token, self.local = launcher.dir, secrets.token_hex(16), threading.local()
        # Nothing of the user's own configuration may select another cluster.
        self.env = {"PATH": f"{net.bin}:{os.environ['PATH']}", "HOME": self.dir, "KUBECONFIG": self.dir / "kubeconfig"}
        (self.dir / "deploy").symlink_to(ROOT / "deploy")
        (self.dir / "tokens").write_text(f"{self.token},admin,1,system:masters\n")
        self.must("openssl genrsa -out accounts.key 2048")
        launcher.spawn("etcd", "etcd", "--data-dir", self.dir / "etcd", "--unsafe-no-fsync",
                       "--listen-client-urls", ETCD, "--advertise-client-urls", ETCD)
        key, certificate = self.dir / "accounts.key", self.dir / "certs/apiserver.crt"
        launcher.spawn("apiserver", "kube-apiserver", "--etcd-servers", ETCD, f"--bind-address={address}",
                       f"--advertise-address={lab.SUBNET}1", "--cert-dir", certificate.parent,
                       "--token-auth-file", self.dir / "tokens", "--service-account-key-file", key,
                       "--service-account-signing-key-file", key, "--service-account-issuer=https://localhost",
                       f"--service-cluster-ip-range={SERVICE_RANGE}", "--kubelet-preferred-address-types=InternalIP",
                       start_new_session=True)
        until("the API server's certificate", 120, certificate.exists, 0.2)
        self.must(f"kubectl config set-cluster t --server https://{address}:6443 --certificate-authority {certificate}"
                  f"\nkubectl config set-credentials t --token {self.token}"
                  "\nkubectl config set-context t --cluster t --user t --namespace queue; kubectl config use-context t")
        until("the API server", 180, lambda: self.run("kubectl get --raw /readyz")[0] == 0, 1)
        self.tls = ssl.create_default_context(cafile=certificate)
        launcher.spawn("controllers", "kube-controller-manager", "--kubeconfig", self.env["KUBECONFIG"],
                       "--leader-elect=false", "--secure-port=0", "--controllers", controllers)
        self.must("kubectl create namespace queue; kubectl label namespace queue "
                  "pod-security.kubernetes.io/enforce=restricted pod-security.kubernetes.io/warn=restricted")
        until("the service account", 120, lambda: self.request("GET", "serviceaccounts/default"), 0.5)

    def run(self, script, feed=""):
        """Runs a shell script with helm and kubectl set up. Returns its exit status and its output."""
        done = subprocess.run(["bash", "-ec", "set -o pipefail\n" + script], cwd=self.dir, env=self.env, input=feed,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
                              timeout=self.script_seconds,
                              start_new_session=True)  # helm must not use the CPU share of the test's clients
        return done.returncode, done.stdout

    def must(self, script, feed=""):
        code, output = self.run(script, feed)
        check(code == 0, f"{script}: exit {code}\n{output}")
        check("would violate PodSecurity" not in output, f"{script}\n{output}")
        return output

    def request(self, method, path, body=None):
        """Sends a request for core objects of the namespace. Returns the reply, or None for 404 and 409."""
        if time.monotonic() > getattr(self.local, "idle_at", 0):  # the server closes idle connections
            self.local.connection = http.client.HTTPSConnection(self.address, 6443, context=self.tls, timeout=60)
        self.local.idle_at = time.monotonic() + 10
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        self.local.connection.request(method, f"/api/v1/namespaces/queue/{path}", body and json.dumps(body),
                                      {"Authorization": f"Bearer {self.token}", "Content-Type": kind})
        reply = self.local.connection.getresponse()
        text = reply.read()
        check(reply.status < 300 or reply.status in (404, 409), f"{method} {path}: {reply.status} {text}")
        return json.loads(text) if reply.status < 300 else None

    def list(self, plural):
        """Returns {name: object}."""
        items = self.request("GET", plural + "?labelSelector=owner!%3Dhelm")["items"]  # Helm's own Secrets are large
        return {item["metadata"]["name"]: item for item in items}
