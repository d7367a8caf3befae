"""The pods on which the network of all other pods depends."""

from collections.abc import Mapping
from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class NetworkDaemon:
    """The DaemonSet of kube-proxy, or one of the CNI plugin."""

    namespace: str
    name: str
    is_proxy: bool
    desired: int
    unready: Mapping[str, str]
    """node → what is wrong with its pod there: `kube-system/calico-node-x7k2p is not Ready (CrashLoopBackOff)`"""

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"


@dataclass(frozen=True, slots=True, kw_only=True)
class PodNetwork:
    """The state of the CNI plugin, kube-proxy and CoreDNS."""

    daemons: tuple[NetworkDaemon, ...] = ()
    dns_pods: int = 0
    unready_dns: tuple[str, ...] = ()
    """what is wrong with each pod of CoreDNS that is not Ready"""

    def faults_on(self, node: str) -> list[str]:
        """What is wrong with the node's own network pods. CoreDNS serves all nodes, wherever it runs."""
        return [daemon.unready[node] for daemon in self.daemons if node in daemon.unready]
