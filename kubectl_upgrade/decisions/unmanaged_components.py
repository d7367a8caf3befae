"""The components that kubeadm usually upgrades, but does not manage in a particular cluster."""

from kubectl_upgrade.model.cluster.kubeadm_config import KubeadmConfig
from kubectl_upgrade.model.plan.inventory import ClusterConfiguration


def unmanaged_components(config: ClusterConfiguration | KubeadmConfig) -> dict[str, str]:
    """Each such component, with the field of kubeadm-config that says so."""
    components = {}
    if config.etcd == "external":
        components["etcd"] = "etcd.external"
    if config.dns_disabled:
        components["CoreDNS"] = "dns.disabled"
    if config.proxy_disabled:
        components["kube-proxy"] = "proxy.disabled"
    return components
