"""Simulates what the scripts in node/facts print about a control plane: etcd, API server, other components, flags.

A fact's function returns the lines of its script's output.
"""

import json
from base64 import b64encode
from collections.abc import Sequence

from kubectl_upgrade.model.cluster.kubeadm_config import EMULATED_VERSION, emulated_value
from kubectl_upgrade.model.versions import Version, image_version
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.node import ETCD_DATABASE_BYTES, Node, SavedState
from kubectl_upgrade.simulation.releases import COMPONENTS, etcd_version
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.world import Json


class NotObservedError(Exception):
    """The script fails: it prints this text and exits with 1."""


_ALARMS = {"NOSPACE": 1, "CORRUPT": 2}


def etcd(cluster: ModelCluster, node: Node) -> list[str]:
    """Simulates etcd.sh: the member's status, all members, and alarms."""
    url = f"https://{node.address}:2379"
    if "etcd" not in node.static_pods:
        raise NotObservedError("no /etc/kubernetes/manifests/etcd.yaml on this node")
    if not node.running("etcd"):
        raise NotObservedError(f"etcd is not running: no process advertises {url}")
    if not cluster.leader:
        raise NotObservedError("etcdctl member list: context deadline exceeded")
    members = [other for other in cluster.control_planes if other.etcd_member]
    header = {"cluster_id": 1, "member_id": _id(node), "revision": cluster.store.revision, "raft_term": 2}
    index = cluster.raft_index()
    status: Json = {
        "header": header,
        "version": ".".join(map(str, etcd_version(node.static_pods["etcd"].image))),
        "dbSize": ETCD_DATABASE_BYTES,
        "leader": _id(cluster.nodes[cluster.leader]),
        "raftIndex": index,
        "raftTerm": 2,
        "raftAppliedIndex": index,
        "dbSizeInUse": ETCD_DATABASE_BYTES // 2,
    }
    alarms = [{"memberID": _id(other), "alarm": _ALARMS[alarm]} for other in members for alarm in other.etcd_alarms]
    listed = [
        {
            "ID": _id(other),
            "name": other.name,
            "peerURLs": [f"https://{other.address}:2380"],
            "clientURLs": [f"https://{other.address}:2379"],
        }
        for other in members
    ]
    return [
        f"status {_json([{'Endpoint': url, 'Status': status}])}",
        f"members {_json({'header': header, 'members': listed})}",
        f"alarms {_json({'header': header, **({'alarms': alarms} if alarms else {})})}",
    ]


def apiserver(cluster: ModelCluster, node: Node) -> list[str]:
    """Simulates apiserver.sh: readiness and version."""
    _require_control_plane(node)
    if not node.running("kube-apiserver"):
        return [f"readyz 0 curl: (7) Failed to connect to {node.address} port 6443: Connection refused"]
    version = f"version {node.static_pods['kube-apiserver'].image.rpartition(':')[2]}"
    if node not in cluster.serving():
        return ["readyz 500 [-]etcd failed: reason withheld", version]
    return ["readyz 200 ok", version]


def deprecated_apis(_: ModelCluster, node: Node) -> list[str]:
    """Simulates deprecated-apis.sh: the API server's metric of deprecated requests."""
    _require_control_plane(node)
    if not node.running("kube-apiserver"):
        raise NotObservedError(f"https://{node.address}:6443/metrics answered 000")
    return [*(f"api {labels}" for labels in node.deprecated_apis), "code 200"]


def components(_: ModelCluster, node: Node) -> list[str]:
    """Lists the static pods of the running kubelet. Their mirror pods are always up to date here."""
    refused = "curl: (7) Failed to connect to 127.0.0.1: Connection refused"
    health = [f"health {name} {'ok' if node.running(name) else refused}" for name in COMPONENTS[2:]]
    if not node.kubelet.active:
        return [*health, f"kubelet 000 {refused}"]
    pods = [objects.mirror_pod(node, component) for component in COMPONENTS if component in node.static_pods]
    return [*health, *(f"static-pod {_json(pod)}" for pod in pods), "kubelet answers"]


def static_pods(cluster: ModelCluster, _: Node, *names: str) -> list[str]:
    """Simulates static-pods.sh. Only the control plane's components are modeled."""
    nodes = [cluster.nodes[name] for name in names if name in cluster.nodes and cluster.nodes[name].kubelet.active]
    return [
        f"static-pod {node.name} kube-system {name}-{node.name} {_json(objects.mirror_pod(node, name)['status'])}"
        for node in nodes
        for name in node.static_pods
    ]


def endpoint(cluster: ModelCluster, node: Node) -> list[str]:
    """Simulates endpoint.sh: where the kubelet and the cluster's endpoint lead."""
    if not node.control_plane:
        raise NotObservedError("no /etc/kubernetes/admin.conf with a server https://HOST:PORT on this node")
    endpoint = cluster.configuration.endpoint
    refused = f"curl: (7) Failed to connect to {endpoint}: Connection refused"
    lines = [
        f"kubelet {endpoint if node.kubelet.conf_via_endpoint else f'{node.address}:6443'}",
        f"endpoint {endpoint}",
        f"own {'yes' if endpoint.rpartition(':')[0] == node.address or node.virtual_ip_manager else 'no'}",
    ]
    if node.virtual_ip_manager:
        lines.append(f"virtual-ip {endpoint.rpartition(':')[0]}")
        lines.append(f"virtual-ip-managers {node.virtual_ip_manager}")
    lines.append(f"readyz {'ok' if cluster.serving() else refused}")
    return lines


def external_etcd(cluster: ModelCluster, node: Node) -> list[str]:
    """Describes the etcd that the API server uses: the member beside it, or one outside the cluster."""
    _require_control_plane(node)
    stacked = node.static_pods.get("etcd")
    up = node.name in cluster.etcd_members_up() if stacked else cluster.external_etcd_up
    address = "127.0.0.1" if stacked else "192.0.2.5"
    refused = f"curl: (7) Failed to connect to {address} port 2379: Connection refused"
    version = ".".join(map(str, etcd_version(stacked.image))) if stacked else "3.6.5"
    lines = [
        f"endpoint https://{address}:2379",
        f"health {_json({'health': 'true', 'reason': ''}) if up else refused}",
        f"version {_json({'etcdserver': version, 'etcdcluster': version}) if up else refused}",
    ]
    if cluster.external_etcd_authenticates:
        lines.append(f"authenticates https://{address}:2379")
    if node.etcd_service:
        lines.append(f"tools https://{address}:2379")
    return lines


def etcd_services(cluster: ModelCluster, node: Node) -> list[str]:
    """Simulates etcd-services.sh: the member that runs on this node as a service."""
    return [f"service {len(cluster.etcd_services)} https://{node.address}:2380"] if node.etcd_service else []


def connection_hold(_: ModelCluster, node: Node) -> list[str]:
    """Simulates connection-hold.sh."""
    if "etcd" not in node.static_pods:
        return ["obstacle that requires deleting a key in etcd, and an external etcd is never changed"]
    return ["obstacle none" if node.has_firewall else "obstacle nft is not installed, and iptables is not installed"]


def rendered(cluster: ModelCluster, node: Node) -> list[str]:
    """Simulates rendered.sh. kubeadm renders kubeadm-config; manually added flags are only in the node's manifests."""
    _require_control_plane(node)
    if node not in cluster.serving():
        raise NotObservedError("the ConfigMap kubeadm-config could not be read")
    configuration, kubeadm = cluster.configuration, node.packages["kubeadm"]
    lines = [f"kubeadm {kubeadm}", f"cluster {configuration.version}"]
    there = [component for component in COMPONENTS if component in node.static_pods]
    lines += [f"manifest {name} {current_manifest(cluster, node, name)}" for name in there]
    running = image_version(node.static_pods["kube-apiserver"].manifest_image) or configuration.version
    if kubeadm.minors_above(running) > 1:  # NormalizeKubernetesVersion in cmd/kubeadm/app/util/config/common.go
        refusal = f"only supports deploying clusters with the control plane version >= 1.{kubeadm.minor - 1}.0"
        return [*lines, f"skipped kubeadm {kubeadm} failed: this version of kubeadm {refusal}"]
    return [*lines, *(f"rendered {name} {rendered_manifest(cluster, name, running)}" for name in there)]


def saved_manifests(saved: SavedState) -> list[str]:
    """The manifests in a backup, as far as they were edited by hand."""
    return [
        f"manifest {name} {_manifest(name, saved.manifests[name][0], flags)}" for name, flags in saved.edits.items()
    ]


def current_manifest(cluster: ModelCluster, node: Node, component: str) -> str:
    """A manifest on the node's disk, in base64."""
    static = node.static_pods[component]
    here = [word for word in _flags_of(cluster, component) if word not in static.not_yet]
    kept = [word for word in here if not word.startswith(f"--{EMULATED_VERSION}=")]
    emulated = [f"--{EMULATED_VERSION}={emulated_value(static.emulated)}"] if static.emulated else []
    return _manifest(component, static.manifest_image, [*kept, *emulated, *static.by_hand])


def rendered_manifest(cluster: ModelCluster, component: str, version: Version, edits: Sequence[str] = ()) -> str:
    """The manifest that kubeadm writes for this version, with flags that were added manually, in base64."""
    image = cluster.configuration.component_image(component, version)
    return _manifest(component, image, [*_flags_of(cluster, component), *edits])


def manifests(_: ModelCluster, node: Node) -> list[str]:
    """The files in the static pod directory. Their hashes come from the model, and cover details that it omits."""
    lines = [f"directory {_MANIFESTS}"]
    if node.patches == "standard":
        lines.append(f"hash patches {node.patches_hash}")
    for component, pod in sorted(node.static_pods.items()):
        lines.append(f"hash {component} {pod.manifest_hash}")
        lines.append(f"manifest {_manifest(component, pod.manifest_image, ())} {_MANIFESTS}/{component}.yaml")
    return lines


def _manifest(component: str, image: str, given: Sequence[str]) -> str:
    container = {"name": component, "image": image, "command": [component, *given]}
    pod = {"kind": "Pod", "metadata": {"name": component}, "spec": {"containers": [container], "hostNetwork": True}}
    return b64encode(json.dumps(pod).encode()).decode()


_UNIT = "/etc/systemd/system/kubelet.service.d/10-kubeadm.conf"
_CONFIG = "/var/lib/kubelet/config.yaml"
_MANIFESTS = "/etc/kubernetes/manifests"
# some of the flags that kubeadm sets
_DEFAULTS = {
    "etcd": ("--advertise-client-urls=u", "--cert-file=f"),
    "kube-apiserver": ("--advertise-address=a", "--enable-admission-plugins=NodeRestriction", "--secure-port=6443"),
    "kube-controller-manager": ("--bind-address=127.0.0.1", "--leader-elect=true"),
    "kube-scheduler": ("--bind-address=127.0.0.1", "--leader-elect=true"),
}


def flags(cluster: ModelCluster, node: Node) -> list[str]:
    """Simulates flags.sh: the kubelet's flags and files, and the manifests of static pods."""
    lines = kubelet_files(cluster, node)
    for component in COMPONENTS:
        if component in node.static_pods:
            pod = node.static_pods[component]
            manifest = _manifest(component, pod.manifest_image, [*_flags_of(cluster, component), *pod.by_hand])
            lines.append(f"manifest {manifest} {_MANIFESTS}/{component}.yaml")
    return lines


def kubelet_files(_: ModelCluster, node: Node) -> list[str]:
    """Simulates kubelet-config.sh."""
    kubelet = node.kubelet
    given = {_UNIT: [f"--{name}=f" for name in ("bootstrap-kubeconfig", "kubeconfig", "config")], **kubelet.files()}
    config = {"failCgroupV1": kubelet.fail_cgroup_v1, "featureGates": dict.fromkeys(kubelet.gates, True)}
    return [
        "from-kubeadm yes",
        *(_flag_line(flag, file) for file, flags in given.items() for flag in flags),
        f"config {b64encode(_json(config).encode()).decode()} {_CONFIG}",
    ]


def _flags_of(cluster: ModelCluster, component: str) -> list[str]:
    """The flags that kubeadm gives a static pod."""
    extra = cluster.configuration.extra_args.get(component, {})
    return [*_DEFAULTS[component], *(f"--{name}={value}" for name, value in extra.items())]


def _flag_line(flag: str, file: str) -> str:
    name, _, value = flag.removeprefix("--").partition("=")
    return f"kubelet-flag {name} {value if name == 'feature-gates' and value else '-'} {file}"


def _require_control_plane(node: Node) -> None:
    if not node.control_plane:
        raise NotObservedError("no /etc/kubernetes/manifests/kube-apiserver.yaml on this node")


def _id(node: Node) -> int:
    return int(node.etcd_member, 16)


def _json(data: object) -> str:
    return json.dumps(data, separators=(",", ":"))
