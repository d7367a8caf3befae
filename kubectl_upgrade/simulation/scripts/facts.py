"""Simulates what the scripts in node/facts print on a node.

`FACTS` maps each script to a function that returns its lines. The script itself documents their format.
"""

import inspect
import json
from base64 import b64encode
from collections.abc import Callable, Sequence
from functools import cache

from kubectl_upgrade.model.cluster.endpoint import host_and_port
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.simulation import identity
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.readmission import gpu_access_fact
from kubectl_upgrade.simulation.faults import UnplannedError
from kubectl_upgrade.simulation.helper import Unit
from kubectl_upgrade.simulation.node import ETCD_DATABASE_BYTES, Node
from kubectl_upgrade.simulation.releases import DEB_REVISION
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.scripts import containerd, control_plane_facts, packages, try_pod
from kubectl_upgrade.simulation.scripts.control_plane_facts import NotObservedError
from kubectl_upgrade.simulation.scripts.kept_settings import dns_container
from kubectl_upgrade.simulation.scripts.kubelet_config import shared_config
from kubectl_upgrade.world import FactOutput

_DAY = 24 * 3600
_YEAR = 365 * _DAY


def observe(cluster: ModelCluster, node: Node, facts: Sequence[str]) -> dict[str, FactOutput]:
    """Return the output of each fact by name; UnplannedError for a fact that is not simulated."""
    asked = [fact.split(" ") for fact in facts]
    return {name: _observe_fact(cluster, node, name, arguments) for name, *arguments in asked}


def _observe_fact(cluster: ModelCluster, node: Node, fact: str, arguments: Sequence[str]) -> FactOutput:
    if fact not in FACTS or not _accepts(fact, len(arguments)):
        raise UnplannedError(f"no such fact is modelled: {' '.join((fact, *arguments))}")
    try:
        return FactOutput(0, "".join(f"{line}\n" for line in FACTS[fact](cluster, node, *arguments)))
    except NotObservedError as error:
        return FactOutput(1, f"{error}\n")


@cache
def _accepts(fact: str, count: int) -> bool:
    """Whether a fact takes this many arguments, according to its model's signature. A list must not be empty."""
    _cluster, _node, *parameters = inspect.signature(FACTS[fact]).parameters.values()
    single = [parameter for parameter in parameters if parameter.kind is not parameter.VAR_POSITIONAL]
    required = sum(parameter.default is parameter.empty for parameter in single)
    if single == parameters:
        return required <= count <= len(single)
    return count >= max(required, 1)


def _host(_: ModelCluster, node: Node) -> list[str]:
    return [
        f"hostname {node.name}",
        "os-id debian",
        "os-version 12",
        f"cgroup {node.cgroup}",
        f"host-key {node.host_key}",
    ]


def _boot(cluster: ModelCluster, node: Node) -> list[str]:
    start = cluster.epoch.timestamp()
    return [f"id {node.boot_id}", f"since {int(start)}", f"clock {int(start + cluster.now + node.health.clock_ahead)}"]


def _identity(cluster: ModelCluster, node: Node) -> list[str]:
    start = int(cluster.epoch.timestamp())
    name, authority = node.joined or (node.name, cluster.ca_hash)
    return [f"kubelet {identity.certificate(start, start + _YEAR, f'system:node:{name}')}", f"authority {authority}"]


def _packages(_: ModelCluster, node: Node) -> list[str]:
    if node.family == "binary":
        plain = (f"installed {program} {node.packages[program].bare}" for program in ("kubeadm", "kubelet"))
        return ["family binary", "repository none", *plain]
    installed = {**node.packages, "kubelet": node.kubelet_package} if node.kubelet_package else node.packages
    return [
        f"family {node.family}",
        f"repository {node.repository}",
        *(f"held {package}" for package in sorted(node.held)),
        *(f"installed {package} {version.bare}-{DEB_REVISION}" for package, version in sorted(installed.items())),
    ]


def _kubeadm(_: ModelCluster, node: Node) -> list[str]:
    lines = [
        "initialised yes",
        f"control-plane {_yes(node.control_plane)}",
        f"kubeadm {node.packages['kubeadm']}",
        f"kubelet {node.packages['kubelet']}",
        f"patches {node.patches}",
        f"admin-conf {_yes(node.admin_conf)}",
    ]
    if node.kubelet.instance_config:
        lines.append("instance-config yes")
    return lines


def _kubelet_settings(cluster: ModelCluster, node: Node) -> list[str]:
    rendered = shared_config(cluster)
    texts = {"config": node.kubelet.former_settings or rendered, "rendered": rendered}
    told = [f"{name} {b64encode(text.encode()).decode()}" for name, text in texts.items()]
    return [*told, f"changed {node.kubelet.written:.0f}", f"runtime {objects.RUNTIME}"]


def _kubeadm_objects(cluster: ModelCluster, _: Node) -> list[str]:
    """Simulates kubeadm-objects.sh. The only manual edit that is simulated is that of CoreDNS's resources."""
    dns = dns_container(cluster)
    here = dns["resources"] if dns else objects.DNS_RESOURCES
    lines = []
    for word, resources, other in (("lost", here, objects.DNS_RESOURCES), ("back", objects.DNS_RESOURCES, here)):
        for kind, sizes in resources.items():
            for name, size in sizes.items():
                if (other.get(kind) or {}).get(name) != size:
                    path = ("spec", "template", "spec", "containers", "[coredns]", "resources", kind, name)
                    what = ".".join(path).replace("[coredns]", "coredns")
                    lines.append(f"{word} deployments/coredns/{what} " + "\t".join((*path, json.dumps(size))))
    if lines:
        lines.append("managed deployments/coredns {")
    return lines


def _configured_paths(_: ModelCluster, __: Node, *words: str) -> list[str]:
    return [f"asked {len(words)}"]


def _kubelet(_: ModelCluster, node: Node) -> list[str]:
    kubelet = node.kubelet
    return [
        f"active {_yes(kubelet.active)}",
        f"restarts {kubelet.restarts}",
        "healthz ok" if kubelet.active else "healthz curl: (7) Failed to connect to 127.0.0.1 port 10248",
        *(f"log {line}" for line in kubelet.log),
    ]


def _health(cluster: ModelCluster, node: Node) -> list[str]:
    """Simulates health.sh. Only failures of the kubelet are simulated."""
    now, kubelet = int(cluster.epoch.timestamp() + cluster.now), node.kubelet
    if kubelet.active and kubelet.rejection:
        return [f"rejected {now} {kubelet.rejection}", f"now {now}"]
    if kubelet.active:
        return [f"now {now}"]
    flags = ((flag.lstrip("-").partition("=")[0], file) for file, flags in kubelet.files().items() for flag in flags)
    return [
        f"down kubelet {'crashed' if kubelet.log else 'stopped'}",
        *(f"log kubelet {now} {line}" for line in kubelet.log),
        *(f"kubelet-flag {name} {file}" for name, file in flags),
        f"now {now}",
    ]


def _container_log(cluster: ModelCluster, node: Node, _uid: str = "", container: str = "", *_: str) -> list[str]:
    now, line = int(cluster.epoch.timestamp() + cluster.now), node.kubelet.container_logs.get(container)
    return [f"log {now} {line}", f"now {now}"] if line else [f"now {now}"]


# certificates that kubeadm signs and renews → their CA (cmd/kubeadm/app/phases/certs/certlist.go, kubeconfigs)
_SIGNED = {
    "apiserver": "ca",
    "apiserver-kubelet-client": "ca",
    "front-proxy-client": "front-proxy-ca",
    "apiserver-etcd-client": "etcd/ca",
    "etcd/server": "etcd/ca",
    "etcd/peer": "etcd/ca",
    "etcd/healthcheck-client": "etcd/ca",
    "admin.conf": "ca",
    "controller-manager.conf": "ca",
    "scheduler.conf": "ca",
}


def _certificates(cluster: ModelCluster, node: Node) -> list[str]:
    """Simulates certificates.sh. Certificates are valid for a year, and CAs for ten from the cluster's creation."""
    start = int(cluster.epoch.timestamp())
    made = start + int(node.certificates_made)
    lines = [f"now {start + int(cluster.now)}"]
    if node.control_plane:
        stacked = "etcd" in node.static_pods
        authorities = [name for name in ("ca", "front-proxy-ca", "etcd/ca") if stacked or name != "etcd/ca"]
        lines += [f"authority {name} yes {identity.certificate(start, start + 10 * _YEAR)}" for name in authorities]
        endpoint = (host_and_port(cluster.configuration.endpoint) or ())[:1]
        hosts = {"apiserver": (node.name, "kubernetes", node.address, *endpoint, *node.certificate_names)}
        lines += [
            f"certificate {name} {authority} {identity.certificate(made, made + _YEAR, hosts=hosts.get(name, ()))}"
            for name, authority in _SIGNED.items()
            if authority in authorities
        ]
    kubelet = identity.certificate(start, start + _YEAR)
    return [*lines, f"certificate kubelet - {kubelet}", f"kubelet-serving {kubelet}"]


def _run(_: ModelCluster, node: Node) -> list[str]:
    manifests = [f"manifest {component} {checksum}" for component, checksum in node.kept_manifests.items()]
    back = ["stepped-back kubelet"] if node.stepped_back else []
    unfinished = ["replacement unfinished"] if node.unfinished else []
    return [*node.records(), *manifests, *back, *unfinished]


def _printed(unit: Unit) -> list[str]:
    return [line for line in unit.output.decode().splitlines() if Tag.DOCUMENT.text(line) is None]


def _last_output(_: ModelCluster, node: Node) -> list[str]:
    if not node.units:
        return []
    newest = max(node.units.values(), key=lambda unit: unit.started)
    return [f"line {line}" for line in _printed(newest)[-20:]]


def _evidence(_: ModelCluster, node: Node) -> list[str]:
    outputs = ["\n".join([f"## {unit.summary}", *_printed(unit), ""]) for unit in node.units.values()]
    return [*outputs, "## kubelet", *node.kubelet.log]


def _kubelet_config_access(cluster: ModelCluster, node: Node) -> list[str]:
    serving = cluster.serving()
    alone = node.control_plane and not node.kubelet.conf_via_endpoint
    heard = node in serving if alone else bool(serving)
    if not heard:
        raise NotObservedError("curl: (7) Failed to connect to the API server: Connection refused")
    return ["code 200"]


def _kubelet_access(cluster: ModelCluster, node: Node, *names: str) -> list[str]:
    if node not in cluster.serving():
        raise NotObservedError(f"https://{node.address}:6443 does not serve admin.conf: 000 Connection refused")
    return [f"kubelet {name} {_kubelet_answer(cluster, node, name)}" for name in names]


def _kubelet_answer(cluster: ModelCluster, asking: Node, name: str) -> str:
    node = cluster.nodes.get(name)
    if node is None:
        return f'404 nodes "{name}" not found'
    if not (node.up and node.kubelet.active):
        return f"503 error trying to reach service: dial tcp {node.address}:10250: connect: connection refused"
    return asking.kubelet_errors.get(name, "200 ok")


def _backups(cluster: ModelCluster, node: Node) -> list[str]:
    now, kib = int(cluster.epoch.timestamp() + cluster.now), ETCD_DATABASE_BYTES // 1024
    lines = [f"on-demand {name}" for name in node.on_demand_backups]
    lines += [f"uploads {name}" for name, saved in node.saved_states.items() if saved.uploads]
    lines += [f"incomplete {name} {now} {kib}" for name in sorted(node.partial_backups)]
    return lines + [
        f"backup {name} {int(cluster.epoch.timestamp() + saved.made)} {kib} {_yes(bool(saved.config_maps))} "
        + " ".join(saved.manifests[part][0] if part in saved.manifests else "-" for part in ("kube-apiserver", "etcd"))
        + (" emulating" if saved.manifests["kube-apiserver"][2] else "")
        for name, saved in node.saved_states.items()
    ]


def _repair_copies(cluster: ModelCluster, node: Node) -> list[str]:
    made, kib = int(cluster.epoch.timestamp()), ETCD_DATABASE_BYTES // 1024
    return [f"copy {name} {made} {kib} {path}" for name, path in node.repair_copies.items()]


def _saved_config_maps(_: ModelCluster, node: Node, name: str) -> list[str]:
    saved = node.saved_states.get(name)
    if saved is None:
        return []
    config_maps = (f"config-map {of} {_encoded(config_map)}" for of, config_map in saved.config_maps.items())
    workloads = (f"workload {of} {_encoded(workload)}" for of, workload in saved.workloads.items())
    return [*config_maps, *workloads, *control_plane_facts.saved_manifests(saved)]


# one disk, as most nodes have
_MOUNT = "/"
_FREE_MIB = 40_000
_FOLDERS = ("/var/lib/upgrade-cp", "/usr/bin", "/var/lib/containerd", "/etc/kubernetes/tmp", "/var/backups/upgrade-cp")
_WRITE_MIB = {"packages": 200, "installation": 120, "kube-proxy": 100, "reserve": 256}


def _system(cluster: ModelCluster, node: Node) -> list[str]:
    health = node.health
    lines = [
        f"clock {cluster.epoch.timestamp() + cluster.now + health.clock_ahead:.9f}",
        *(f"room {folder} {_FREE_MIB * 1024} {_MOUNT}" for folder in _FOLDERS),
        *(f"size {what} {mib * 1024}" for what, mib in _WRITE_MIB.items()),
        *(f"swap {device}" for device in health.swaps),
    ]
    if node.kubelet.active:
        lines.append(f"kubelet-seconds {_DAY}")
    lines.append("dpkg yes")
    if node.prepared_version:
        lines.append(f"prepared {node.prepared_version}")
    return lines


def _yes(true: bool) -> str:  # noqa: FBT001 - it is what is written
    return "yes" if true else "no"


def _reboot(_: ModelCluster, node: Node) -> list[str]:
    lines = ["boot 400000 60000"]
    if node.old_shims_boot == node.boot_id:
        lines.append("needed containerd was replaced")
    return lines


def _encoded(data: object) -> str:
    return b64encode(json.dumps(data, separators=(",", ":")).encode()).decode()


# name of the script → its model
FACTS: dict[str, Callable[..., list[str]]] = {
    "boot": _boot,
    "gpu-access": gpu_access_fact,
    "host": _host,
    "identity": _identity,
    "packages": _packages,
    "kubeadm": _kubeadm,
    "manifests": control_plane_facts.manifests,
    "etcd": control_plane_facts.etcd,
    "apiserver": control_plane_facts.apiserver,
    "deprecated-apis": control_plane_facts.deprecated_apis,
    "kubelet-access": _kubelet_access,
    "components": control_plane_facts.components,
    "static-pods": control_plane_facts.static_pods,
    "kubelet": _kubelet,
    "endpoint": control_plane_facts.endpoint,
    "certificates": _certificates,
    "flags": control_plane_facts.flags,
    "kubelet-config": control_plane_facts.kubelet_files,
    "run": _run,
    "kubelet-config-access": _kubelet_config_access,
    "external-etcd": control_plane_facts.external_etcd,
    "etcd-services": control_plane_facts.etcd_services,
    "connection-hold": control_plane_facts.connection_hold,
    "last-output": _last_output,
    "evidence": _evidence,
    "health": _health,
    "container-log": _container_log,
    "system": _system,
    "offers": packages.offers_fact,
    "changed-files": packages.changed_files_fact,
    "rendered": control_plane_facts.rendered,
    "kubeadm-objects": _kubeadm_objects,
    "kubelet-settings": _kubelet_settings,
    "configured-paths": _configured_paths,
    "images": packages.images_fact,
    "backups": _backups,
    "repair-copies": _repair_copies,
    "saved-config-maps": _saved_config_maps,
    "prepared-images": packages.prepared_images_fact,
    "pod-test": try_pod.fact,
    "updates": packages.updates_fact,
    "reboot": _reboot,
    "containerd": containerd.fact,
}
