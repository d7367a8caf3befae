"""A fake API server and fake nodes from which facts are gathered."""

import asyncio
import base64
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, cast

from kubectl_upgrade.facts.gather import ProbeWorkers, gather
from kubectl_upgrade.model.errors import ApiError, NodeUnreachableError, NotFoundError
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.world import Clock, Cluster, FactOutput, Hooks, Json, Machine, Nodes, State, World
from kubectl_upgrade.world.api.list_page import reduce_to_shape

DATA = Path(__file__).parents[1] / "data" / "facts"
KUBE_SYSTEM = "/api/v1/namespaces/kube-system"
PODS, BUDGETS = "/api/v1/pods", "/apis/policy/v1/poddisruptionbudgets"
REGISTERED = "/apis/admissionregistration.k8s.io/v1"
WEBHOOKS = ("mutatingwebhookconfigurations", "validatingwebhookconfigurations")
BINDINGS = ("validatingadmissionpolicybindings", "mutatingadmissionpolicybindings")
ADMISSION = [
    *(f"{REGISTERED}/{resource}" for resource in (*WEBHOOKS, *BINDINGS)),
    f"{REGISTERED}beta1/mutatingadmissionpolicybindings",
    f"{KUBE_SYSTEM}/resourcequotas",
]
DAEMON_SETS = "/apis/apps/v1/daemonsets"
NODES = "/api/v1/nodes"
REQUESTS = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
FIELDS = {
    PODS: "status.phase!=Succeeded,status.phase!=Failed",
    REQUESTS: "spec.signerName=kubernetes.io/kubelet-serving",
}
DER = b"not really a certificate, and longer than one line of PEM has room for: it is only hashed"
PEM = f"-----BEGIN CERTIFICATE-----\n{base64.encodebytes(DER).decode()}-----END CERTIFICATE-----\n"
CLUSTER_CONFIGURATION = """\
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
clusterName: lab
controlPlaneEndpoint: 10.99.0.1:6443
etcd:
  local:
    dataDir: /var/lib/etcd
imageRepository: registry.k8s.io
kubernetesVersion: v1.34.4
"""


def node(name: str, address: str, *, control_plane: bool = False, version: str = "v1.34.4") -> Json:
    return {
        "metadata": {
            "name": name,
            "uid": f"uid-{name}",
            "labels": {"node-role.kubernetes.io/control-plane": ""} if control_plane else {},
        },
        "spec": {},
        "status": {
            "addresses": [{"type": "InternalIP", "address": address}] if address else [],
            "conditions": [{"type": "Ready", "status": "True"}],
            "nodeInfo": {"kubeletVersion": version, "bootID": f"boot-{name}"},
        },
    }


def api_server(name: str) -> Json:
    return {
        "metadata": {
            "labels": {"component": "kube-apiserver", "tier": "control-plane"},
            "annotations": {"kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint": "10.99.0.11:7443"},
        },
        "spec": {
            "nodeName": name,
            "containers": [{"name": "kube-apiserver", "image": "registry.k8s.io/kube-apiserver:v1.34.4"}],
        },
        "status": {"conditions": [{"type": "Ready", "status": "True"}]},
    }


def kubeadm_config(text: str) -> Json:
    return {"data": {"ClusterConfiguration": text}}


_KUBELET_CONFIG = "failCgroupV1: false\nfailSwapOn: false\n"


@dataclass
class FakeCluster:
    """An API server that serves only what it holds. Any other request fails the test."""

    nodes: list[Json] = field(default_factory=list)
    objects: dict[str, Json] = field(default_factory=dict)
    requests: list[Json] = field(default_factory=list)
    forbidden: frozenset[str] = frozenset()
    collections: dict[str, list[Json]] = field(default_factory=dict)
    """served once: a second request for the same list fails the test"""

    def __post_init__(self) -> None:
        self.collections = {path: [] for path in (PODS, BUDGETS, DAEMON_SETS, *ADMISSION)} | self.collections
        proxy = {"name": "kube-proxy", "image": "registry.k8s.io/kube-proxy:v1.34.3@sha256:00"}
        self.objects = {
            KUBE_SYSTEM: {"metadata": {"uid": "6f1c", "name": "kube-system"}},
            f"{KUBE_SYSTEM}/configmaps/kube-root-ca.crt": {"data": {"ca.crt": PEM + PEM}},
            f"{KUBE_SYSTEM}/configmaps/kubeadm-config": kubeadm_config(CLUSTER_CONFIGURATION),
            f"{KUBE_SYSTEM}/configmaps/kubelet-config": {"data": {"kubelet": _KUBELET_CONFIG}},
            f"{KUBE_SYSTEM}/configmaps/kube-proxy": {"data": {"config.conf": "mode: nftables\n"}},
            f"{KUBE_SYSTEM}/configmaps/coredns": {"data": {"Corefile": ".:53 {\n    errors\n}\n"}},
            "/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy": {
                "spec": {"template": {"spec": {"containers": [{"name": "sidecar", "image": "a:b"}, proxy]}}}
            },
        } | self.objects

    async def get(self, path: str) -> Json:
        if path in self.forbidden:
            raise ApiError(f"may not {path}", status=403)
        if path not in self.objects:
            raise NotFoundError(f"no {path}", status=404)
        return self.objects[path]

    async def list(self, path: str, *, labels: str = "", fields: str = "") -> list[Json]:
        if path in self.forbidden:
            raise ApiError(f"may not {path}", status=403)
        assert fields == ""
        if path == "/apis/apps/v1/namespaces/kube-system/deployments":
            assert labels == "k8s-app=kube-dns"
            container = {"name": "coredns", "image": "registry.k8s.io/coredns/coredns:v1.12.1"}
            return [{"spec": {"template": {"spec": {"containers": [container]}}}}]
        assert path == f"{KUBE_SYSTEM}/pods"
        assert labels in {"tier=control-plane", "component=kube-apiserver"}
        return [api_server("cp1")]

    async def list_mapped[T](
        self,
        path: str,
        keep: Callable[[Json], T | None],
        *,
        shape: type[Any] = dict,
        labels: str = "",
        fields: str = "",
    ) -> tuple[T, ...]:
        if (path, labels) == (f"{KUBE_SYSTEM}/pods", "k8s-app=kube-dns"):
            return ()
        assert labels == ""
        assert fields == FIELDS.get(path, "")
        if path in self.forbidden:
            raise ApiError(f"GET {path}: 403 Forbidden", status=403)
        # collections that only checks read are served once
        found = {NODES: self.nodes, REQUESTS: self.requests}.get(path)
        made = (keep(reduce_to_shape(raw, shape)) for raw in (self.collections.pop(path) if found is None else found))
        return tuple(one for one in made if one is not None)


# this answer is written by hand, as the lab has no external etcd
_FILE = {"external-etcd": "healthy-and-dead.txt"}


@dataclass
class FakeNodes:
    """Nodes that answer with recorded output. Those in `down` do not answer."""

    down: frozenset[str] = frozenset()
    asked: dict[str, tuple[str, ...]] = field(default_factory=dict)
    running: int = 0
    most_at_once: int = 0

    async def probe(self, machine: Machine, facts: Sequence[str]) -> Mapping[str, FactOutput]:
        self.running += 1
        self.most_at_once = max(self.most_at_once, self.running)
        await asyncio.sleep(0)
        self.running -= 1
        assert machine.name not in self.asked, "one round trip per node"
        self.asked[machine.name] = tuple(facts)
        if machine.name in self.down:
            raise NodeUnreachableError(f"ssh to {machine.address}: Connection refused", "look at its sshd")
        texts = {name: DATA / name / _FILE.get(name, "control-plane.txt") for name in facts if name != "run"}
        return {name: FactOutput(0, text.read_text()) for name, text in texts.items()}


def look(
    cluster: FakeCluster, nodes: FakeNodes, probe_workers: ProbeWorkers = "auto", target: Version | None = None
) -> Facts:
    world = World(
        nodes=cast("Nodes", nodes),
        cluster=cast("Cluster", cluster),
        clock=cast("Clock", None),
        state=cast("State", None),
        hooks=cast("Hooks", None),
    )
    return asyncio.run(gather(world, probe_workers=probe_workers, target=target))


def lab() -> list[Json]:
    return [
        node("w1", "10.99.0.21"),
        *(node(f"cp{i}", f"10.99.0.1{i}", control_plane=True) for i in (1, 2, 3)),
        node("w2", ""),
    ]
