"""The actions of a rollback: they restore what a backup holds."""

from copy import deepcopy

from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.node import SavedState
from kubectl_upgrade.simulation.resources.api_paths import CONFIG_MAPS, DAEMON_SETS, DEPLOYMENTS
from kubectl_upgrade.simulation.resources.objects import KUBE_SYSTEM
from kubectl_upgrade.simulation.resources.store import copy_json
from kubectl_upgrade.simulation.scripts.kept_settings import dns_container
from kubectl_upgrade.simulation.scripts.kubeadm import roll_out_add_ons
from kubectl_upgrade.simulation.scripts.kubelet_config import write_config
from kubectl_upgrade.simulation.scripts.running_action import Action

_CONFIG_MAPS = ("kubeadm-config", "kubelet-config", "kube-proxy", "coredns")
_WORKLOADS = {"deployments/coredns": DEPLOYMENTS, "daemonsets/kube-proxy": DAEMON_SETS}


def current_state(action: Action) -> SavedState:
    """Return what a backup that is made now contains."""
    node, configuration = action.node, action.cluster.configuration
    version = Version.parse(node.static_pods["kube-apiserver"].manifest_image.rpartition(":")[2])
    dns = dns_container(action.cluster) or {}
    return SavedState(
        made=action.cluster.now,
        version=version,
        manifests={name: static.manifest for name, static in node.static_pods.items()},
        edits={name: tuple(static.by_hand) for name, static in node.static_pods.items() if static.by_hand},
        configuration=deepcopy(configuration),
        config_maps={
            name: copy_json(config_map)
            for name in _CONFIG_MAPS
            if node.admin_conf and (config_map := action.cluster.store.find(CONFIG_MAPS, name, KUBE_SYSTEM))
        },
        workloads={
            name: copy_json(workload)
            for name, collection in _WORKLOADS.items()
            if node.admin_conf
            and (workload := action.cluster.store.find(collection, name.partition("/")[2], KUBE_SYSTEM))
        },
        dns_resources=copy_json(dns.get("resources") or {}),
        kubelet_settings=node.kubelet.former_settings,
        uploads=bool(node.uploads),
        kubeadm_flags=tuple(node.kubelet.kubeadm_flags),
    )


async def restore_objects(action: Action, backup: str) -> None:
    """Restore kubeadm's configuration and its add-ons."""
    saved = action.node.saved_states[backup]
    async with action.phase("put"):
        await action.takes(1)
        configuration = action.cluster.configuration = deepcopy(saved.configuration)
        configuration.version = saved.version
        _restore_config_maps(action, saved)
        roll_out_add_ons(action.cluster, saved.version, saved.dns_resources)


def _restore_config_maps(action: Action, saved: SavedState) -> None:
    """Restore those that still exist, except those of disabled add-ons."""
    store = action.cluster.store
    disabled = {"coredns": saved.configuration.dns_disabled, "kube-proxy": saved.configuration.proxy_disabled}
    for name, config_map in saved.config_maps.items():
        there = store.find(CONFIG_MAPS, name, KUBE_SYSTEM)
        if there is not None and not disabled.get(name) and there["data"] != config_map["data"]:
            there["data"] = copy_json(config_map["data"])
            store.touch(there)


async def restore_kubelet_settings(action: Action, backup: str) -> None:
    """Restore the kubelet's configuration and flags."""
    node = action.node
    async with action.phase("put"):
        await action.takes(0.2)
        write_config(action.cluster, node, node.saved_states[backup].kubelet_settings)
        node.kubelet.fail_cgroup_v1 = node.saved_states[backup].configuration.fail_cgroup_v1
        node.kubelet.kubeadm_flags = list(node.saved_states[backup].kubeadm_flags)


async def allow_etcd_downgrade(action: Action, line: str) -> None:
    """Let etcd write its data in the format of an earlier minor."""
    async with action.phase("enable"):
        await action.takes(10)
        action.log(f"etcd's data are in the form of {line} now")
