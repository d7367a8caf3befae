"""A cluster with IPv6 only: nodes have no IPv4 address except that of loopback, and ssh uses IPv6 too.

The API server, the controller manager and the kubelets listen on `::`, and the scheduler on `::1`. The lab's registry
and package repository listen on IPv4, so haproxy offers them at the bridge's IPv6 address.

It has no NAT64.
"""

from tests.lab import cgroups, registry, services
from tests.lab.kubeadm import Overrides
from tests.lab.layouts.base import Layout, name_value_list
from tests.lab.spec import GATEWAY, IPV6_GATEWAY, REPOSITORY_PORT, Node

NETWORKING = {"podSubnet": "fd99:100::/56", "serviceSubnet": "fd99:101::/112"}
BIND_ADDRESSES = {"apiServer": "::", "controllerManager": "::", "scheduler": "::1"}
APT_SOURCE = "etc/apt/sources.list.d/kubernetes.list"
# containerd 1.6 ignores a hosts.toml that contains an IPv6 address
REGISTRY_NAME = "registry.lab.example"
RELAY = "ipv6-relay"
RELAY_DEFAULTS = "defaults\n  mode tcp\n  timeout connect 5s\n  timeout client 1h\n  timeout server 1h\n"


class Ipv6(Layout):
    def files(self) -> dict[str, bytes]:
        files = super().files()
        files[APT_SOURCE] = files[APT_SOURCE].replace(GATEWAY.encode(), f"[{IPV6_GATEWAY}]".encode())
        mirror = registry.MIRROR.format(f"{REGISTRY_NAME}:{registry.PORT}")
        files["etc/containerd/certs.d/registry.k8s.io/hosts.toml"] = mirror.encode()
        files["etc/sysctl.d/k8s.conf"] = b"net.ipv6.conf.all.forwarding = 1\n"
        return files

    def prepare(self) -> None:
        self._start_relay()
        for node in self.spec.nodes:
            self._run(node, f"printf '%s\\n' '::1 localhost' '{IPV6_GATEWAY} {REGISTRY_NAME}' >>/etc/hosts")
            self._run(node, f"until (: </dev/tcp/{REGISTRY_NAME}/{registry.PORT}); do sleep 0.2; done")

    def overrides(self, node: Node) -> Overrides:
        components = {
            component: {"extraArgs": name_value_list({"bind-address": address})}
            for component, address in BIND_ADDRESSES.items()
        }
        return Overrides(
            cluster={"networking": NETWORKING, **components},
            kubelet={"address": "::", "healthzBindAddress": "::1"},
            registration={"kubeletExtraArgs": name_value_list({"node-ip": node.address})},
        )

    def _start_relay(self) -> None:
        listeners = [
            f"listen port-{port}\n  bind [{IPV6_GATEWAY}]:{port}\n  server ipv4 {GATEWAY}:{port}\n"
            for port in (registry.PORT, REPOSITORY_PORT)
        ]
        config = self.place.run / f"{RELAY}.cfg"
        config.write_text(RELAY_DEFAULTS + "".join(listeners))
        cgroups.start(cgroups.service(RELAY), services.log(self.place, RELAY), ["haproxy", "-db", "-f", str(config)])
