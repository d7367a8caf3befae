"""Settings that a kubeadm upgrade would overwrite, and which of them a plan keeps.

A setting is named after its file or object and its field, such as `kubelet/maxPods` or `kube-apiserver/--v`. In a
`Difference`, `now` is the present value and `later` is the one that kubeadm would write; None means that the field is
not set.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import Facts, Kubeadm
from kubectl_upgrade.model.host.configuration import Difference, KubeletSettings
from kubectl_upgrade.model.unknown import NOT_ASKED, Maybe, Unknown

# The names of settings in a plan. Nodes validate them by the same rules (keep-settings.sh).
_OBJECT = (
    r"deployments/coredns|daemonsets/kube-proxy|services/kube-dns|(configmaps|serviceaccounts)/(coredns|kube-proxy)"
    r"|clusterroles/system:coredns|clusterrolebindings/(system:coredns|kubeadm:node-proxier)"
    r"|(roles|rolebindings)/kube-proxy"
)
_FIELD = r"[A-Za-z0-9][A-Za-z0-9._/-]{0,180}"
_MANIFEST = r"(etcd|kube-apiserver|kube-controller-manager|kube-scheduler)/[A-Za-z-][A-Za-z0-9._:/-]{0,180}"
# images, immutable fields, and what identifies a static pod
_NEVER_KEPT = (
    r".*(\.image|/roleRef.*|/spec\.(selector|clusterIP).*)"
    r"|[a-z-]+/(image|command|words|name|namespace|apiVersion|kind|--emulated-version)"
    r"|(configmaps|serviceaccounts|[a-z]*role[a-z]*)/.*/absent"
)
LOST = rf"({_OBJECT})/{_FIELD}"
KUBELET_FIELD = rf"kubelet/{_FIELD}"
KEPT = rf"(?!({_NEVER_KEPT})$)(({_OBJECT}|kubelet)/{_FIELD}|{_MANIFEST})"
# The name of a whole object that kubeadm would create ends with this: `services/kube-dns/absent`.
ABSENT = "/absent"
WORKLOADS = ("deployments/coredns", "daemonsets/kube-proxy")
_ABSENT_WORKLOADS = {"dns": f"deployments/coredns{ABSENT}", "proxy": f"daemonsets/kube-proxy{ABSENT}"}


class Names(NamedTuple):
    """The names of one node's settings, grouped by what an upgrade does with them."""

    kept: tuple[str, ...]
    lost: tuple[str, ...] = ()
    dropped_gates: tuple[str, ...] = ()
    regenerated: tuple[str, ...] = ()


def manifest_setting(component: str, what: str) -> str:
    """The name of a manifest's part in a plan: `kube-apiserver/--v`, `kube-scheduler/env:HTTPS_PROXY`."""
    return f"{component}/{what.replace(' ', ':')}"


def is_in_api(name: str) -> bool:
    """Is this the name of a setting of an API object, rather than of a file on a node?"""
    return re.fullmatch(LOST, name) is not None


def changed_objects(facts: Facts) -> Maybe[tuple[Difference, ...]]:
    """What kubeadm would change in its API objects, according to the first control plane that could report it."""
    differences: Maybe[tuple[Difference, ...]] = NOT_ASKED
    for node in facts.control_planes:
        host = facts.host_of(node.name)
        if host.kubeadm_objects == NOT_ASKED:
            continue
        differences = host.kubeadm_objects
        if not isinstance(differences, Unknown):
            patched = isinstance(host.kubeadm, Kubeadm) and host.kubeadm.patches != "none"
            names = {difference.what for difference in differences}
            upgraded = (difference for difference in differences if _is_upgraded(facts, difference, names))
            return tuple(
                difference for difference in upgraded if not (patched and _may_come_from_patch(facts, difference))
            )
    return differences


def _may_come_from_patch(facts: Facts, difference: Difference) -> bool:
    """Whether kubeadm would add this field, which may come from a new patch.

    That does not apply to kubespray's own CoreDNS, which simply lacks such fields.
    """
    if facts.from_kubespray and _add_on_of(difference) == "dns":
        return False
    return difference.now is None and not is_absent(difference)


def _add_on_of(difference: Difference) -> str:
    return "dns" if "dns" in difference.what.split("/")[1] else "proxy"


def is_absent(difference: Difference) -> bool:
    """Is this a whole object that the cluster does not have?"""
    return difference.what.endswith(ABSENT)


def is_somebodys(difference: Difference) -> bool:
    """Whether this was changed manually in the API. A field that kubeadm wrote itself only differs if kubeadm-config or
    a patch has changed since, and the upgrade rolls that change out.
    """
    return bool(difference.by) or difference.now is None


def _is_upgraded(facts: Facts, difference: Difference, names: set[str]) -> bool:
    """Is this object's add-on upgraded? It is not if it is disabled, or if its workload was deleted."""
    config = facts.kubeadm_config
    add_on = _add_on_of(difference)
    disabled = config.dns_disabled if add_on == "dns" else config.proxy_disabled
    return not disabled and (_ABSENT_WORKLOADS[add_on] not in names or difference.what == _ABSENT_WORKLOADS[add_on])


def changed_kubelets(facts: Facts) -> Iterator[tuple[str, Maybe[tuple[Difference, ...]], tuple[Difference, ...]]]:
    """Yield each node, the differences in its config.yaml, and the manual edits among them. The other differences come
    from a later change to kubelet-config or to a patch, which has not been rolled out yet.
    """
    for node, settings in _kubelet_settings(facts, facts.linux):
        differences = settings.differences
        if isinstance(differences, Unknown):
            yield node.name, differences, ()
        else:
            yield (
                node.name,
                differences,
                tuple(change for change in differences if _is_manual_edit(facts, node, settings, change)),
            )


def missed_uploads(facts: Facts) -> set[str]:
    """The nodes that an upgrade has left behind after its kubeadm had rewritten kubelet-config. The cluster no longer
    shows whether an operator had changed that ConfigMap before or after their config.yaml.
    """
    kubelets = _kubelet_settings(facts, facts.linux)
    return {node.name for node, settings in kubelets if _missed_upload(facts, node, settings)}


def _kubelet_settings(facts: Facts, nodes: Iterable[NodeObject]) -> Iterator[tuple[NodeObject, KubeletSettings]]:
    for node in nodes:
        host = facts.host_of(node.name)
        if isinstance(host.kubelet_settings, KubeletSettings):
            yield node, host.kubelet_settings


def _missed_upload(facts: Facts, node: NodeObject, settings: KubeletSettings) -> bool:
    """Whether the node's kubelet is behind, and its config.yaml is older than kubeadm's last upload of kubelet-config,
    but not older than the last other change to that ConfigMap.
    """
    is_behind = node.kubelet < facts.kubeadm_config.kubernetes_version
    return is_behind and facts.kubelet_config_changed <= settings.changed < facts.kubelet_config_uploaded


def _is_manual_edit(facts: Facts, node: NodeObject, settings: KubeletSettings, difference: Difference) -> bool:
    """Whether somebody edited this field on the node, as opposed to a change to kubelet-config that it lacks.

    This is inferred from when config.yaml and the ConfigMap were last written, and from the control planes' files.
    """
    if difference.what in settings.patched:
        return False
    written = max(facts.kubelet_config_changed, facts.kubelet_config_uploaded)
    if settings.changed >= written:
        return True
    if _missed_upload(facts, node, settings):
        return difference.now is not None
    if difference.now is None:
        return False
    # If the last change had removed this field from kubelet-config, every file from before that change would have it.
    # If it had changed the value, a file that is no newer than this one would not have the new value.
    return any(
        0 < other.changed < written
        and (difference.later is None or other.changed <= settings.changed)
        and not isinstance(other.differences, Unknown)
        and all(change.what != difference.what for change in other.differences)
        for _, other in _kubelet_settings(facts, facts.control_planes)
    )


def is_other_repository(difference: Difference) -> bool:
    """Is this an image that differs in more than its tag or digest, which every upgrade replaces?"""
    now, later = (re.sub(r"(:[^/]*)?(@.*)?$", "", image or "") for image in (difference.now, difference.later))
    return difference.what.rpartition(".")[2] == "image" and now != later


def can_be_kept(difference: Difference) -> bool:
    """Can a plan keep this setting?"""
    return re.fullmatch(KEPT, difference.what) is not None


def settings_to_keep(
    facts: Facts, *, add_ons: bool = True, manifests: Mapping[str, tuple[str, ...]] | None = None
) -> dict[str, Names]:
    """Node → the settings that a plan keeps and loses there. Settings of API objects are listed for all control planes,
    because kubeadm writes them from whichever is upgraded last. `add_ons`: whether kubeadm writes these objects at all.
    `manifests`: the manual edits to keep on each control plane.
    """
    changed = changed_objects(facts) if add_ons else ()
    objects = () if isinstance(changed, Unknown) else changed
    kept = tuple(change.what for change in objects if is_somebodys(change) and can_be_kept(change))
    lost = tuple(change.what for change in objects if change.what not in kept and is_in_api(change.what))
    names_by_node = {
        node.name: Names((*kept, *(manifests or {}).get(node.name, ())), lost) for node in facts.control_planes
    }
    for node, (own, regenerated) in _kubelet_fields(facts).items():
        before = names_by_node.get(node, Names(()))
        names_by_node[node] = before._replace(kept=(*before.kept, *own), regenerated=regenerated)
    return {node: names for node, names in names_by_node.items() if any(names)}


def _kubelet_fields(facts: Facts) -> dict[str, tuple[tuple[str, ...], tuple[str, ...]]]:
    """Node → the fields of its config.yaml that are kept, and those that are regenerated. A node that could not be
    compared regenerates the fields that any other does, and finds its own manual edits during the run.
    """
    fields: dict[str, tuple[tuple[str, ...], tuple[str, ...]]] = {}
    for node, differences, edits in changed_kubelets(facts):
        if not isinstance(differences, Unknown):
            kept = tuple(edit.what for edit in edits if can_be_kept(edit))
            others = (change.what for change in differences if change.what not in kept)
            fields[node] = kept, tuple(name for name in others if re.fullmatch(KUBELET_FIELD, name))
    # patches belong to one node, which applies a new one itself
    patched = {node.name: settings.patched for node, settings in _kubelet_settings(facts, facts.linux)}
    shared = {name for node, (_, regenerated) in fields.items() for name in regenerated if name not in patched[node]}
    if anywhere := tuple(sorted(shared)):
        fields |= {node.name: ((), anywhere) for node in facts.linux if node.name not in fields}
    return fields
