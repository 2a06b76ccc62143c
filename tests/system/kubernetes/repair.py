#!/usr/bin/env python3
"""The manual's procedure repairs a release whose pods cannot start, and rendered manifests can be applied again."""

# runs: docs/operations/recovery.md#repair-a-helm-release
# runs: docs/reference/helm.md#without-helm-releases

import chart
from chart import NAME
from control_plane import ControlPlane
from kubelet import Kubelet
from cbtest import lab, manual
from cbtest.beanstalk import connect
from cbtest.testing import equal, until

REPAIR = "docs/operations/recovery.md#repair-a-helm-release"
RENDERED = "docs/reference/helm.md#without-helm-releases"
NODES = [f"{NAME}-{i}" for i in range(3)]


def repair(api, kubelet, replace=None):
    """Returns a client of the repaired cluster."""
    manual.follow(REPAIR, api.run, replace=replace)
    api.must(f"kubectl rollout status deployment/{NAME}-proxy --timeout 5m")
    return connect(kubelet.service(NAME))


def after_a_wrong_image(net):
    """An upgrade repairs the installation. Then the new image disappears, and a rollback brings the job back."""
    api = ControlPlane(net)
    with Kubelet(net, api, 0) as kubelet:
        kubelet.site.missing_images = {"first"}
        api.must("helm install q deploy/helm/coolbeans "
                 "--set image.repository=first,tls.source=insecure,node.readyDelaySeconds=1,proxy.networkPolicy=off")
        until("the pods exist", 120, lambda: set(NODES) <= set(api.list("pods")), 0.5)
        with repair(api, kubelet) as client:
            job = client.put(b"job")

        kubelet.site.missing_images = {"IMAGE"}
        kubelet.crashing.update(NODES)
        until("no node runs", 60, lambda: not set(NODES) & set(kubelet.pods.copy()))
        api.must("kubectl delete pod --force --wait=false " + " ".join(NODES))
        with repair(api, kubelet, {"helm upgrade .*": "helm rollback q --no-hooks"}) as client:
            equal(client.peek(job), (job, b"job"), "the job")
    manual.check_all_run(section=REPAIR)


def applied_again(net):
    api = ControlPlane(net)
    for tag in "one", "one", "two":
        manual.follow(RENDERED, api.run, replace={"=IMAGE": f"=IMAGE,image.tag={tag}"})
        api.must(f"helm template r deploy/helm/coolbeans --set {chart.IMAGE},image.tag={tag},tls.source=secret "
                 f"--set '{chart.CLIENTS}' | kubectl apply -f -")  # with the hook
    image = api.must(f"kubectl get statefulset {NAME} -o jsonpath={{.spec.template.spec.containers[0].image}}")
    equal(image, "IMAGE:two", "the image")
    manual.check_all_run(section=RENDERED)


chart.need("kube-apiserver")
lab.main([after_a_wrong_image, applied_again])
