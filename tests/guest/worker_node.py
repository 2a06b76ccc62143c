"""A Kubernetes cluster whose only node is the guest.

containerd, the kubelet and kube-proxy run in the guest, because they change the settings of their host. The control
plane, the scheduler and CoreDNS run outside, where they need no emulation.
"""

import contextlib
import json
import sys

from cbtest import ROOT, lab, releases
from cbtest.testing import say, until

import guest
import images
from guest import PATIENCE_S

sys.path.append(str(ROOT / "tests/system/kubernetes"))
import chart  # noqa: E402
from control_plane import CONTROLLERS, SERVICE_RANGE, ControlPlane  # noqa: E402

OUTSIDE = f"{lab.SUBNET}1"
POD_RANGE = "10.89.0.0/24"
VOLUMES = 3
CONTAINERD = f"""version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{images.PAUSE}"
cni = {{bin_dir = "/usr/lib/cni", conf_dir = "/etc/kubernetes/cni"}}
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options = {{BinaryName = "crun"}} # it starts much faster than runc under emulation
"""
NETWORK = {"cniVersion": "1.0.0", "name": "pods", "plugins": [{
    "type": "bridge", "isDefaultGateway": True, "ipam": {"type": "host-local", "subnet": POD_RANGE}}]}
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"}, "clusterDNS": [OUTSIDE], "clusterDomain": "cluster.local",
    "runtimeRequestTimeout": "10m",
    "cpuCFSQuota": False, "localStorageCapacityIsolation": False}
KUBECONFIG = "--kubeconfig=/etc/kubernetes/kubeconfig"


def volume(number):
    """The type `local` gets the pod's fsGroup, unlike `hostPath`."""
    anywhere = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}]}
    return json.dumps({
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"volume-{number}"},
        "spec": {"capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"],
                 "local": {"path": f"/var/volumes/{number}"}, "nodeAffinity": {"required": anywhere}}})


def _start_control_plane(net):
    api = ControlPlane(net, OUTSIDE, f"{CONTROLLERS},endpointslice,persistentvolume-binder", 2 * PATIENCE_S)
    kubeconfig = api.env["KUBECONFIG"]
    api.launcher.spawn("scheduler", "kube-scheduler", "--kubeconfig", kubeconfig, "--leader-elect=false",
                       "--secure-port=0")
    (api.dir / "Corefile").write_text(f".:53 {{\nkubernetes cluster.local {{\nkubeconfig {kubeconfig} t\n}}\n}}\n")
    api.launcher.spawn("coredns", "coredns", "-conf", api.dir / "Corefile")
    api.must("kubectl create -f -", "\n".join(map(volume, range(VOLUMES))))
    lab.shell(*(f"ip route replace {addresses} via {guest.ADDRESS}" for addresses in (POD_RANGE, SERVICE_RANGE)))
    return api


def _join(vm, api):
    vm.write("/etc/kubernetes/kubeconfig", api.must("kubectl config view --flatten"))
    vm.write("/etc/kubernetes/kubelet.json", json.dumps(KUBELET))
    vm.write("/etc/kubernetes/cni/pods.conflist", json.dumps(NETWORK))
    vm.must(f"""mkdir -p /var/volumes/{{0..{VOLUMES - 1}}}
        systemctl set-property system.slice CPUWeight=30 # or the kubelet takes most of the processor from the pods
        modprobe br_netfilter; sysctl -q net.ipv4.ip_forward=1
        systemd-run --unit kubelet --setenv GOGC=400 /srv/kubelet {KUBECONFIG} --config /etc/kubernetes/kubelet.json \\
            --node-ip {guest.ADDRESS} --housekeeping-interval 1m""")
    until("the node is ready", PATIENCE_S, lambda: api.run("kubectl wait --for condition=Ready node/guest")[0] == 0, 2)
    # kube-proxy waits only 30 s for its node, and exits if nf_conntrack is not loaded.
    vm.must(f"modprobe nf_conntrack; systemd-run --unit kube-proxy /srv/kube-proxy {KUBECONFIG}")
    # The controller that does this would also evict the pods of a node that is merely slow.
    api.must("kubectl taint node guest node.kubernetes.io/not-ready-")
    say(api.must("kubectl get nodes -o wide"))


@contextlib.contextmanager
def cluster(net):
    """Yields the ControlPlane."""
    chart.need("kube-apiserver")
    files = [images.for_kubernetes(net), guest.tool("kubelet"), guest.tool("kube-proxy")]
    load = (f"systemctl start containerd; ctr --namespace k8s.io images import images.tar # with {releases.LAST}\n"
            "systemctl stop containerd")
    # With one processor, TLS handshakes time out while a pod starts.
    with guest.Guest(net, files, memory_mib=6144, cpus=2, load_image=load) as vm:
        vm.write("/etc/containerd/config.toml", CONTAINERD)
        vm.must("systemctl start containerd")
        api = _start_control_plane(net)
        try:
            _join(vm, api)
            yield api
        except Exception:
            print(api.run("kubectl get pods -o wide; kubectl get events --sort-by .lastTimestamp | tail -n 40")[1])
            print(vm.run("systemctl status --lines 10 kubelet kube-proxy")[1])
            raise
