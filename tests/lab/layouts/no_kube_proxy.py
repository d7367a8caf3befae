"""A cluster whose add-ons were changed without telling kubeadm, as by Cilium's guide and by KubeKey.

The DaemonSet kube-proxy is deleted and its ConfigMap remains. The DNS Service is named coredns. kubeadm-config disables
neither add-on. In place of a CNI plugin that implements Services, each node runs kube-proxy's binary as a systemd
service under another name.

The nodes run containerd 1.7, which no other layout has.
"""

from pathlib import Path

from tests.lab import like_ubuntu
from tests.lab.cache import Cache
from tests.lab.kubeadm import Overrides
from tests.lab.layouts.base import CLUSTER_DNS, LIMIT, SYSTEM, SYSTEM_APPS, Layout
from tests.lab.spec import POD_SUBNET, Node
from tests.lab.until import until

CONTAINERD_MODULE = Path(__file__).parents[1] / "containerd-1.7"
SERVICE = "service-proxy"
UNIT = f"""\
[Service]
ExecStart=/usr/local/bin/{SERVICE} --kubeconfig=/etc/{SERVICE}.conf --cluster-cidr={POD_SUBNET} \\
    --conntrack-max-per-core=0 --conntrack-min=0 \\
    --healthz-bind-address=127.0.0.1:19256 --metrics-bind-address=127.0.0.1:19249
Restart=always
RestartSec=2

[Install]
WantedBy=multi-user.target
"""


class NoKubeProxy(Layout):
    @staticmethod
    def root_file_system(cache: Cache, nodes: Path, /) -> Path:
        binaries = like_ubuntu.containerd(cache, CONTAINERD_MODULE, "github.com/containerd/containerd")
        return like_ubuntu.with_containerd(cache, "rootfs-containerd-1.7", nodes, binaries)

    def overrides(self, node: Node) -> Overrides:  # noqa: ARG002 - all nodes have the same settings
        return Overrides(kubelet={"clusterDNS": [CLUSTER_DNS]})

    def finish(self) -> None:
        self._api.must("DELETE", f"{SYSTEM_APPS}/daemonsets/kube-proxy")
        until("kube-proxy's pods are deleted", LIMIT, self._kube_proxy_pods, every=1)
        for node in self.spec.nodes:
            self._install_binary(node, self.release.kubernetes / "kube-proxy", SERVICE)
            self._write(node, f"/etc/{SERVICE}.conf", self.place.kubeconfig.read_text())
            self._write(node, f"/etc/systemd/system/{SERVICE}.service", UNIT, 0o644)
            self._run(node, f"systemctl enable --now {SERVICE}")
        self._rename_dns_service()

    def _kube_proxy_pods(self) -> str:
        pods = self._api.get(f"{SYSTEM}/pods?labelSelector=k8s-app%3Dkube-proxy")["items"]
        return ", ".join(pod["metadata"]["name"] for pod in pods)
