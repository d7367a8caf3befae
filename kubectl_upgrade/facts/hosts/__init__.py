"""Facts of a node. Each has a script, node/facts/NAME.sh, and a parser for what that prints."""

from collections.abc import Callable, Mapping
from dataclasses import KW_ONLY, dataclass
from typing import Literal

from kubectl_upgrade.facts.hosts import (
    certificates,
    containerd,
    control_plane,
    flags,
    health,
    kubeadm,
    kubeadm_objects,
    kubelet,
    kubelet_config,
    machine,
    manifests,
    packages,
    reboot,
    rendered,
    runs,
    try_pod,
)
from kubectl_upgrade.world import FactOutput

type Asked = Literal["all", "control-planes", "one-control-plane", "only-control-plane"]


@dataclass(frozen=True, slots=True)
class Fact:
    """How a script in node/facts is asked and understood."""

    parse: Callable[[FactOutput], object]
    """returns the value of the HostFacts field with the fact's name; Unknown if it does not understand the output"""
    _: KW_ONLY
    on: Asked
    """the nodes that are asked when a cluster's facts are gathered. `one-control-plane`: one answers for the whole
    cluster. `only-control-plane`: it is asked only if the cluster has no other"""
    on_demand: bool
    """asked only when needed, such as for a plan, after a failure, or with an external etcd"""
    recorded: bool = False
    """the recordings of actions contain it, so the simulation must change it as the real actions do"""


# every fact by the name of its script
FACTS: Mapping[str, Fact] = {
    # first, because a clock is known more exactly when it is read early in a round trip
    "system": Fact(machine.system, on="all", on_demand=False),
    # before the facts that actions change: they are read in this order, and must not be older than this record
    "run": Fact(runs.run, on="all", on_demand=False, recorded=True),
    "host": Fact(machine.host, on="all", on_demand=False, recorded=True),
    "boot": Fact(machine.boot, on="all", on_demand=True),
    "gpu-access": Fact(machine.gpu_access, on="all", on_demand=True),
    "identity": Fact(machine.identity, on="all", on_demand=False),
    "packages": Fact(packages.packages, on="all", on_demand=False, recorded=True),
    "kubeadm": Fact(kubeadm.kubeadm, on="all", on_demand=False, recorded=True),
    "manifests": Fact(manifests.manifests, on="control-planes", on_demand=False, recorded=True),
    "etcd": Fact(control_plane.etcd, on="control-planes", on_demand=False),
    "apiserver": Fact(control_plane.apiserver, on="control-planes", on_demand=False),
    "deprecated-apis": Fact(control_plane.deprecated_apis, on="control-planes", on_demand=False),
    "kubelet-access": Fact(control_plane.kubelet_access, on="control-planes", on_demand=True),
    "components": Fact(control_plane.components, on="all", on_demand=True),
    "static-pods": Fact(control_plane.static_pods, on="control-planes", on_demand=True),
    "kubelet": Fact(kubelet.kubelet, on="all", on_demand=False, recorded=True),
    "endpoint": Fact(kubelet.endpoint, on="control-planes", on_demand=False, recorded=True),
    "certificates": Fact(certificates.certificates, on="all", on_demand=False),
    "flags": Fact(flags.flags, on="all", on_demand=False),
    "kubelet-config": Fact(kubelet_config.kubelet_config, on="all", on_demand=False),
    "kubelet-config-access": Fact(kubelet.kubelet_config_access, on="all", on_demand=False),
    "external-etcd": Fact(control_plane.external_etcd, on="control-planes", on_demand=True),
    "etcd-services": Fact(control_plane.etcd_services, on="all", on_demand=True),
    "connection-hold": Fact(control_plane.connection_hold, on="only-control-plane", on_demand=True),
    "last-output": Fact(runs.last_output, on="all", on_demand=True),
    "evidence": Fact(runs.evidence, on="all", on_demand=True),
    "health": Fact(health.health, on="all", on_demand=True),
    "container-log": Fact(health.container_log, on="all", on_demand=True),
    "offers": Fact(packages.offers, on="all", on_demand=True),
    "changed-files": Fact(packages.changed_files, on="all", on_demand=True),
    "rendered": Fact(rendered.rendered, on="control-planes", on_demand=True),
    "kubeadm-objects": Fact(kubeadm_objects.kubeadm_objects, on="one-control-plane", on_demand=True),
    "kubelet-settings": Fact(kubelet.kubelet_settings, on="all", on_demand=True),
    "configured-paths": Fact(kubeadm.configured_paths, on="control-planes", on_demand=True),
    "images": Fact(packages.images, on="control-planes", on_demand=True),
    "prepared-images": Fact(packages.prepared_images, on="all", on_demand=True),
    "backups": Fact(runs.backups, on="control-planes", on_demand=True),
    "repair-copies": Fact(runs.repair_copies, on="control-planes", on_demand=True),
    "saved-config-maps": Fact(runs.saved_config_maps, on="control-planes", on_demand=True),
    "pod-test": Fact(try_pod.pod_test, on="all", on_demand=True),
    "updates": Fact(packages.updates, on="all", on_demand=True),
    "reboot": Fact(reboot.reboot, on="all", on_demand=True),
    "containerd": Fact(containerd.containerd, on="all", on_demand=True),
}
RECORDED = tuple(name for name, fact in FACTS.items() if fact.recorded)
