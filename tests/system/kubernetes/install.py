#!/usr/bin/env python3
"""The chart installs and upgrades against a real API server that enforces the Pod Security level "restricted".

No pod runs here; lifecycle.py runs them. The definitions of the custom resources accept any field, unless CBTEST_CRDS
names a folder with those of cert-manager and the Prometheus Operator.
"""

# runs: docs/operations/kubernetes.md#tls-from-cert-manager #a-proxy-as-a-sidecar #metrics

import json
import os

import chart
from chart import IMAGE, NAME
from control_plane import ControlPlane
from cbtest import lab, manual
from cbtest.testing import check, equal, until

PAGE = "docs/operations/kubernetes.md#"
CUSTOM = [("cert-manager.io", "Certificate"), ("cert-manager.io", "Issuer"),
          ("monitoring.coreos.com", "ServiceMonitor")]
UPGRADES = [
    "image.tag=next,node.options.max-jobs=1000000,proxy.options.max-job-size=1048576",
    "replicas=5,node.antiAffinity=preferred,node.podLabels.team=a,proxy.podAnnotations.note=b",
    "node.nodeSelector.disk=ssd,node.tolerations[0].operator=Exists,image.pullSecrets[0].name=registry",
    "tls.certManager.issuerRef.name=own,tls.certManager.issuerRef.kind=ClusterIssuer",
    chart.EVERYTHING,
]


def definition(group, kind):
    plural = kind.lower() + "s"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    return json.dumps({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}"},
        "spec": {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
                 "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]}})


def has_pods(api, prefix, count):
    """A pod exists only if Pod Security has admitted it."""
    until(f"{count} pods of {prefix}", 120, lambda: sum(n.startswith(prefix) for n in api.list("pods")) >= count, 0.5)


def install_and_upgrade(net):
    api = ControlPlane(net)
    if folder := os.environ.get("CBTEST_CRDS"):
        api.must(f"kubectl create -f {folder}")
    else:
        api.must("kubectl create -f -", "\n".join(definition(*custom) for custom in CUSTOM))
    api.must("kubectl wait --for condition=Established crd --all")
    code, output = api.run("kubectl run unrestricted --image none")
    check(code != 0 and "violates PodSecurity" in output, f"the namespace is not restricted: {output}")

    for source in "insecure", "secret", "cert-manager":
        objects = chart.render(f"tls.source={source}", chart.EVERYTHING).values()
        api.must("kubectl create --dry-run=server --validate=strict -f -", "\n".join(map(json.dumps, objects)))

    # Without a kubelet no pod becomes ready and no hook finishes.
    without_pods = {" --wait": "", "helm upgrade": "helm upgrade --no-hooks"}
    manual.follow(PAGE + "tls-from-cert-manager", api.run, replace=without_pods)
    has_pods(api, f"{NAME}-proxy-", 2)
    has_pods(api, NAME, 5)
    claims = {name: claim["metadata"]["uid"] for name, claim in api.list("persistentvolumeclaims").items()}
    equal(sorted(claims), [f"data-{NAME}-{i}" for i in range(3)], "the claims")
    manual.follow(PAGE + "metrics", api.run, replace=without_pods)
    manual.follow(PAGE + "a-proxy-as-a-sidecar", api.run)
    has_pods(api, "worker-", 1)

    for settings in UPGRADES:
        api.must(f"helm upgrade q {chart.CHART} --no-hooks --reset-then-reuse-values --set '{settings}'")
    has_pods(api, f"{NAME}-4", 1)
    api.must(f"kubectl create job first --from cronjob/{NAME}-backup")
    has_pods(api, "first-", 1)
    # The next version of the chart must change no immutable field.
    api.must(f"helm package {chart.CHART} --version 99.0.0 --app-version 99.0.0\n"
             "helm upgrade q coolbeans-99.0.0.tgz --no-hooks --reset-then-reuse-values")
    code, output = api.run(f"helm upgrade q {chart.CHART} --no-hooks --set {IMAGE}")
    check(code != 0 and "tls.source is not set" in output, f"an upgrade that forgot the values: {output}")
    code, output = api.run(f"helm upgrade q {chart.CHART} --no-hooks --set {IMAGE},tls.source=cert-manager")
    check(code != 0 and "proxy.networkPolicy is not set" in output, f"an upgrade without the peers: {output}")
    api.must(f"helm install {'r' * 35} {chart.CHART} --set {IMAGE},tls.source=cert-manager,{chart.EVERYTHING},"
             "proxy.networkPolicy=off")
    has_pods(api, "r" * 35, 5)

    api.must("helm uninstall q")
    until("the pods are deleted", 120, lambda: f"{NAME}-0" not in api.list("pods"), 0.5)
    kept = {name: claim["metadata"]["uid"] for name, claim in api.list("persistentvolumeclaims").items()}
    check(claims.items() <= kept.items(), f"the claims after the uninstall: {kept}")
    manual.check_all_run()


chart.need("kube-apiserver")
lab.main([install_and_upgrade])
