"""A dual-stack cluster, set up as kubeadm's documentation describes. IPv4 is its primary family.

The Service `kubernetes` has only that family, so IPv6 clients connect to the control plane node's IPv6 address.
"""

from tests.lab.kubeadm import Overrides
from tests.lab.layouts import ipv6
from tests.lab.layouts.base import Layout, name_value_list
from tests.lab.spec import POD_SUBNET, SERVICE_SUBNET, Node

NETWORKING = {
    "podSubnet": f"{POD_SUBNET},{ipv6.NETWORKING['podSubnet']}",
    "serviceSubnet": f"{SERVICE_SUBNET},{ipv6.NETWORKING['serviceSubnet']}",
}


class DualStack(Layout):
    def files(self) -> dict[str, bytes]:
        return super().files() | {"etc/sysctl.d/ipv6.conf": b"net.ipv6.conf.all.forwarding = 1\n"}

    def overrides(self, node: Node) -> Overrides:
        addresses = [own.address for own in self.spec.in_each_family(node)]
        return Overrides(
            cluster={"networking": NETWORKING, "apiServer": {"certSANs": addresses}},
            registration={"kubeletExtraArgs": name_value_list({"node-ip": ",".join(addresses)})},
        )
