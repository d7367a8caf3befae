"""Facts of a node. Each has a script, node/facts/NAME.sh, and a parser for what that prints."""

from __future__ import annotations

from collections.abc import Callable, Mapping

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
    pod_test,
    reboot,
    rendered,
    runs,
)
from kubectl_upgrade.world import FactOutput

# Script → its parser, which returns the value of the HostFacts field with that name. Parsers never raise: output that
# they do not understand is Unknown.
FACTS: Mapping[str, Callable[[FactOutput], object]] = {
    # first, because a clock is known more exactly when it is read early in a round trip
    "system": machine.system,
    # before the facts that actions change: they are read in this order, and must not be older than this record
    "run": runs.run,
    "host": machine.host,
    "boot": machine.boot,
    "identity": machine.identity,
    "packages": packages.packages,
    "kubeadm": kubeadm.kubeadm,
    "manifests": manifests.manifests,
    "etcd": control_plane.etcd,
    "apiserver": control_plane.apiserver,
    "deprecated-apis": control_plane.deprecated_apis,
    "components": control_plane.components,
    "kubelet": kubelet.kubelet,
    "endpoint": kubelet.endpoint,
    "certificates": certificates.certificates,
    "flags": flags.flags,
    "kubelet-config": kubelet_config.kubelet_config,
    "kubelet-config-access": kubelet.kubelet_config_access,
    "external-etcd": control_plane.external_etcd,
    "etcd-services": control_plane.etcd_services,
    "connection-hold": control_plane.connection_hold,
    "last-output": runs.last_output,
    "evidence": runs.evidence,
    "health": health.health,
    "offers": packages.offers,
    "changed-files": packages.changed_files,
    "rendered": rendered.rendered,
    "kubeadm-objects": kubeadm_objects.kubeadm_objects,
    "kubelet-settings": kubelet.kubelet_settings,
    "configured-paths": kubeadm.configured_paths,
    "images": packages.images,
    "backups": runs.backups,
    "saved-config-maps": runs.saved_config_maps,
    "pod-test": pod_test.pod_test,
    "updates": packages.updates,
    "reboot": reboot.reboot,
    "containerd": containerd.containerd,
}
# asked only when needed: for a plan, a run, a failure, components that were just restarted, or an external etcd
ON_DEMAND = frozenset(
    {
        "boot",
        "components",
        "external-etcd",
        "etcd-services",
        "connection-hold",
        "last-output",
        "evidence",
        "health",
        "offers",
        "changed-files",
        "rendered",
        "kubeadm-objects",
        "kubelet-settings",
        "configured-paths",
        "images",
        "backups",
        "saved-config-maps",
        "pod-test",
        "updates",
        "reboot",
        "containerd",
    }
)
# one control plane can report these for the whole cluster
OF_ONE = frozenset({"kubeadm-objects"})
# asked only in a cluster with one control plane
OF_SINGLE = frozenset({"connection-hold"})
# workers are never asked for these
OF_CONTROL_PLANES = frozenset(
    {
        "manifests",
        "etcd",
        "apiserver",
        "deprecated-apis",
        "endpoint",
        "connection-hold",
        "external-etcd",
        "images",
        "rendered",
        "kubeadm-objects",
        "configured-paths",
        "backups",
        "saved-config-maps",
    }
)
