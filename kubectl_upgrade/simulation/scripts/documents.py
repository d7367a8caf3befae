"""The documents that simulated trials report: files and ConfigMaps as they are, and as kubeadm will write them."""

import json
from base64 import b64encode
from dataclasses import replace

from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.releases import NODE_LOCAL_SOCKET_SINCE
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.scripts.control_plane_facts import current_manifest, rendered_manifest
from kubectl_upgrade.simulation.scripts.kept_settings import kept_edits, without_dropped_gates
from kubectl_upgrade.simulation.scripts.running_action import Action

_ENDPOINT = f"containerRuntimeEndpoint: {objects.RUNTIME}\n"


def report_control_plane(action: Action, version: Version, *, config_maps: bool) -> None:
    """Simulates the documents of try-control-plane.sh."""
    cluster = action.cluster
    for component in action.node.static_pods:
        path = f"/etc/kubernetes/manifests/{component}.yaml"
        new = rendered_manifest(cluster, component, version, kept_edits(action.node, component))
        action.log(Tag.DOCUMENT.line(f"{path} old {current_manifest(cluster, action.node, component)}"))
        action.log(Tag.DOCUMENT.line(f"{path} new {new}"))
    if config_maps:
        for side, configuration in (
            ("old", cluster.configuration),
            ("new", replace(cluster.configuration, version=version)),
        ):
            for name, data in objects.config_maps(configuration).items():
                _report(action, f"configmaps/{name}", side, json.dumps(objects.config_map(name, data)))


def report_kubelet(action: Action, version: Version) -> None:
    """Simulates the documents of try-kubelet.sh."""
    kubelet, configuration = action.node.kubelet, action.cluster.configuration
    endpoint = _ENDPOINT if kubelet.instance_config else ""
    config = objects.kubelet_configuration(fail_cgroup_v1=kubelet.fail_cgroup_v1, gates=kubelet.gates)
    flags = list(kubelet.kubeadm_flags)
    if not endpoint:
        flags.insert(0, f"--container-runtime-endpoint={objects.RUNTIME}")
    _report(action, "/var/lib/kubelet/config.yaml", "old", (kubelet.former_settings or config) + endpoint)
    for side, words in (("old", flags), ("new", without_dropped_gates(action.node, flags))):
        _report(action, "/var/lib/kubelet/kubeadm-flags.env", side, f'KUBELET_KUBEADM_ARGS="{" ".join(words)}"\n')
    _report(action, "/var/lib/kubelet/instance-config.yaml", "old", endpoint)
    dropped = {
        gate
        for gate in configuration.kubelet_gates
        if not without_dropped_gates(action.node, [f"--feature-gates={gate}=true"])
    }
    gates = [gate for gate in configuration.kubelet_gates if gate not in dropped]
    rendered = objects.kubelet_configuration(fail_cgroup_v1=configuration.fail_cgroup_v1, gates=gates)
    endpoint = _ENDPOINT if version.minor >= NODE_LOCAL_SOCKET_SINCE else ""
    _report(action, "/var/lib/kubelet/config.yaml", "new", rendered + endpoint)


def _report(action: Action, name: str, side: str, text: str) -> None:
    action.log(Tag.DOCUMENT.line(f"{name} {side} {b64encode(text.encode()).decode()}"))
