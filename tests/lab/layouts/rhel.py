"""A single control plane on a system like RHEL, in a cloud that translates its public address.

- rpm packages, and firewalld with the ports from Kubernetes' documentation.
- kube-proxy in nftables mode.
- iptables has no `time` match. RHEL lacks its kernel module. The nodes share this machine's kernel, so they lack
  its extension instead.
- The cluster's endpoint and the API server's advertised address are behind NAT.

The nodes are still Debian, without SELinux.
"""

from pathlib import Path

from tests.lab import network, rootfs
from tests.lab.cache import Cache
from tests.lab.kubeadm import Overrides
from tests.lab.layouts.base import Layout, name_value_list
from tests.lab.spec import API_PORT, POD_SUBNET, Node

PUBLIC_ADDRESS = "10.99.0.6"
PACKAGES = ("firewalld", "nftables")
FINISH = "rm /usr/lib/*/xtables/libxt_time.so\nsystemctl enable firewalld\n"
PORTS = "".join(f'<port protocol="tcp" port="{port}"/>' for port in (API_PORT, "2379-2380", 10250))
ZONES = {
    "public": f'<zone><service name="ssh"/>{PORTS}</zone>\n',
    "trusted": f'<zone target="ACCEPT"><source address="{POD_SUBNET}"/></zone>\n',
}
# A connection that is opened before firewalld has loaded its rules can hang afterwards.
SSH_AFTER_FIREWALLD = b"""\
[Unit]
After=firewalld.service
[Service]
ExecStartPre=/bin/sh -c 'until firewall-cmd --state; do sleep 1; done'
"""
# kubeadm would make etcd listen on the advertised address, which the node does not have
ETCD = {"listen-client-urls": "https://0.0.0.0:2379", "listen-peer-urls": "https://0.0.0.0:2380"}


class Rhel(Layout):
    @staticmethod
    def root_file_system(cache: Cache, nodes: Path, /) -> Path:
        return rootfs.extend(cache, nodes, PACKAGES, FINISH)

    def files(self) -> dict[str, bytes]:
        zones = {f"etc/firewalld/zones/{name}.xml": zone.encode() for name, zone in ZONES.items()}
        return super().files() | zones | {"etc/systemd/system/ssh.service.d/firewalld.conf": SSH_AFTER_FIREWALLD}

    def prepare(self) -> None:
        network.add_nat_router(self.spec, self.spec.control_plane_nodes[0], PUBLIC_ADDRESS)

    def overrides(self, node: Node) -> Overrides:
        return Overrides(
            init={"localAPIEndpoint": {"advertiseAddress": PUBLIC_ADDRESS, "bindPort": API_PORT}},
            cluster={
                "controlPlaneEndpoint": f"{PUBLIC_ADDRESS}:{API_PORT}",
                "apiServer": {"certSANs": [node.address]},
                "etcd": {"local": {"extraArgs": name_value_list(ETCD)}},
            },
            proxy={"mode": "nftables"},
        )
