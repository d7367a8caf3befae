"""kubeadm's configuration for init and join. It is written as JSON, which is valid YAML."""

import json
import re
import secrets
from collections.abc import Mapping
from dataclasses import dataclass, field

from tests.lab import audit, hardened
from tests.lab.errors import LabError
from tests.lab.spec import API_PORT, POD_SUBNET, SERVICE_SUBNET, Node, Role, Spec
from tests.lab.versions import Version

FIRST_WITH_V1BETA4 = Version(1, 31, 0)
# Containers share this machine, so its cgroup v1, swap, cores and memory cannot be changed.
IGNORED = ["SystemVerification", "Swap", "NumCPU", "Mem", "FileContent--proc-sys-net-bridge-bridge-nf-call-iptables"]
CA_HASH = re.compile(r"sha256:[0-9a-f]{64}")


@dataclass(frozen=True)
class Secrets:
    """The secrets with which nodes join."""

    token: str
    certificate_key: str

    @classmethod
    def new(cls) -> Secrets:
        """Create random secrets."""
        return cls(f"{secrets.token_hex(3)}.{secrets.token_hex(8)}", secrets.token_hex(32))


@dataclass(frozen=True)
class Overrides:
    """Additional fields of kubeadm's configuration documents, and of nodeRegistration."""

    cluster: Mapping[str, object] = field(default_factory=dict)
    kubelet: Mapping[str, object] = field(default_factory=dict)
    registration: Mapping[str, object] = field(default_factory=dict)
    init: Mapping[str, object] = field(default_factory=dict)
    proxy: Mapping[str, object] = field(default_factory=dict)


NO_OVERRIDES = Overrides()


def init_config(spec: Spec, known: Secrets, overrides: Overrides = NO_OVERRIDES) -> str:
    """The configuration of `kubeadm init` on the first control plane."""
    init = {
        "apiVersion": _api(spec),
        "kind": "InitConfiguration",
        "localAPIEndpoint": _endpoint(spec.control_plane_nodes[0]),
        "nodeRegistration": {**_registration(spec, spec.control_plane_nodes[0]), **overrides.registration},
        "certificateKey": known.certificate_key,
        "bootstrapTokens": [{"token": known.token}],
        **_patches(spec),
        **overrides.init,
    }
    cluster = {
        "apiVersion": _api(spec),
        "kind": "ClusterConfiguration",
        "kubernetesVersion": str(spec.version),
        "clusterName": "lab",
        **({"controlPlaneEndpoint": spec.endpoint} if spec.has_endpoint else {}),
        "networking": {"podSubnet": POD_SUBNET, "serviceSubnet": SERVICE_SUBNET},
        **({"featureGates": {"NodeLocalCRISocket": False}} if spec.crio else {}),
        **(hardened.CLUSTER if spec.hardened else {}),
        **overrides.cluster,
    }
    if spec.audit:
        cluster["apiServer"] = audit.configured(
            cluster.get("apiServer", {}), v1beta4=spec.version >= FIRST_WITH_V1BETA4
        )
    if not spec.has_containers:
        return _documents(init, cluster)
    proxy = {
        "apiVersion": "kubeproxy.config.k8s.io/v1alpha1",
        "kind": "KubeProxyConfiguration",
        "mode": "iptables",
        "conntrack": {"maxPerCore": 0, "min": 0},  # these limits belong to the machine, not to a network namespace
        **overrides.proxy,
    }
    return _documents(init, cluster, {**kubelet_config(spec), **overrides.kubelet}, proxy)


def kubelet_config(spec: Spec) -> dict[str, object]:
    """The KubeletConfiguration that the lab's nodes need."""
    return {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "cgroupDriver": "systemd" if spec.like_ubuntu else "cgroupfs",
        "failSwapOn": False,
        "failCgroupV1": False,
        **(hardened.KUBELET if spec.hardened else {}),
    }


def join_config(spec: Spec, node: Node, known: Secrets, ca_hash: str, overrides: Overrides = NO_OVERRIDES) -> str:
    """The configuration of `kubeadm join` on another node."""
    token = {"token": known.token, "apiServerEndpoint": spec.endpoint, "caCertHashes": [ca_hash]}
    file = {"kubeConfigPath": hardened.DISCOVERY}
    join: dict[str, object] = {
        "apiVersion": _api(spec),
        "kind": "JoinConfiguration",
        "discovery": {"file": file} if spec.hardened else {"bootstrapToken": token},
        "nodeRegistration": {**_registration(spec, node), **overrides.registration},
    }
    if node.virtual:
        join["patches"] = {"directory": hardened.PATCHES}
    if node.role is Role.CONTROL_PLANE:
        join["controlPlane"] = {"localAPIEndpoint": _endpoint(node), "certificateKey": known.certificate_key}
        join.update(_patches(spec))
    return _documents(join)


def discovery(spec: Spec, known: Secrets, authority: str) -> str:
    """A kubeconfig with the join token, for clusters in which cluster-info cannot be read anonymously."""
    server = {"server": f"https://{spec.endpoint}", "certificate-authority-data": authority}
    config = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "lab", "cluster": server}],
        "users": [{"name": "joining", "user": {"token": known.token}}],
        "contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "joining"}}],
        "current-context": "lab",
    }
    return _documents(config)


def ca_hash(output: str) -> str:
    """Find the CA's hash, which joining nodes check, in the output of `kubeadm init`."""
    found = CA_HASH.search(output)
    if not found:
        raise LabError(f"kubeadm init printed no CA hash:\n{output[-2000:]}")
    return found.group()


def _api(spec: Spec) -> str:
    return "kubeadm.k8s.io/v1beta4" if spec.version >= FIRST_WITH_V1BETA4 else "kubeadm.k8s.io/v1beta3"


def _endpoint(node: Node) -> dict[str, object]:
    return {"advertiseAddress": node.address, "bindPort": API_PORT}


def _registration(spec: Spec, node: Node) -> dict[str, object]:
    own = hardened.registration(node) if spec.hardened else {}
    return {"criSocket": f"unix://{spec.socket}", "ignorePreflightErrors": [] if node.virtual else IGNORED, **own}


def _patches(spec: Spec) -> dict[str, object]:
    return {"patches": {"directory": hardened.PATCHES}} if spec.hardened else {}


def _documents(*documents: Mapping[str, object]) -> str:
    return "\n---\n".join(json.dumps(document, indent=1) for document in documents) + "\n"
