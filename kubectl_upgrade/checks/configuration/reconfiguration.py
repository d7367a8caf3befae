"""The check of a reconfiguration: lists the changes on each node, and blocks those that cannot be rolled out."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, diff_of, finding_on, merge_nodes
from kubectl_upgrade.checks.configuration.config_maps import HAS_ADD_ON_PHASES
from kubectl_upgrade.decisions.reconfiguration import (
    new_add_ons,
    new_manifests,
    new_names,
    new_settings,
    rendered_control_planes,
)
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.configuration import Difference, KubeletSettings, Rendered
from kubectl_upgrade.model.unknown import NOT_ASKED, Unknown

_EDIT = "kubectl -n kube-system edit cm kubeadm-config"
_SERVICES_REASON = "existing Services keep their addresses, including the cluster DNS address that every pod uses"
_PODS_REASON = "nodes keep their pod CIDRs, and kube-controller-manager exits if these are outside its range"
_TOKENS_REASON = "the API servers would reject the tokens that running pods received from the previous issuer"
# flag → why its value cannot be changed in a running cluster
_IMMUTABLE = {
    "--service-cluster-ip-range": _SERVICES_REASON,
    "--cluster-cidr": _PODS_REASON,
    "--node-cidr-mask-size": _PODS_REASON,
    "--node-cidr-mask-size-ipv4": _PODS_REASON,
    "--node-cidr-mask-size-ipv6": _PODS_REASON,
    "--service-account-issuer": _TOKENS_REASON,
}
# flags that can be repeated, so that the previous value can be kept in addition to the new one
_REPEATABLE = frozenset({"--service-account-issuer"})


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("kubeadm_config", "add_ons", "kubelet_config_changed", "kubelet_config_uploaded", "nodes"),
    on_nodes=("certificates", "kubeadm", "kubeadm_objects", "kubelet_config", "kubelet_settings", "rendered"),
    mandatory=True,
)
def reconfiguration(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """`plan --reconfigure` can roll out the current kubeadm-config and kubelet-config to every node.

    Some settings cannot be changed by restarting components. If you change podSubnet in kubeadm-config, for example,
    the new kube-controller-manager finds that the pod CIDRs of all nodes are outside of it, and crash-loops. This check
    lists every change, and blocks those that a restart cannot apply.
    """
    if not context.reconfigures:
        return
    yield from _not_compared(facts)
    yield from _immutable_changes(facts)
    yield from _unread(facts)
    manifests = defaultdict[tuple[str, tuple[Difference, ...]], list[str]](list)
    for node, component, differences in new_manifests(facts):
        manifests[component, differences].append(node)
    for (component, differences), nodes in manifests.items():
        yield _change_finding(nodes, f"{component}.yaml", "kubeadm-config", differences)
    settings = defaultdict[tuple[Difference, ...], list[str]](list)
    for node, changes in new_settings(facts):
        if not isinstance(changes, Unknown):
            settings[changes].append(node)
    for changes, nodes in settings.items():
        yield _change_finding(nodes, "the kubelet's config.yaml", "kubelet-config", changes)
    if new_add_ons(facts):
        yield _change_finding((), "CoreDNS or kube-proxy", "kubeadm-config", new_add_ons(facts))
    if new_names(facts):
        added = tuple(f"+ {name}" for name in new_names(facts))
        yield Finding(
            Level.INFO,
            "the API server certificates are reissued with the additional names from kubeadm-config",
            diff=added,
        )


def _change_finding(nodes: Sequence[str], what: str, configuration: str, differences: Sequence[Difference]) -> Finding:
    """Describe the changes to one file. Warn if a setting that exists only on the node would be lost."""
    lost = any(difference.later is None for difference in differences)
    return finding_on(
        nodes,
        Level.WARN if lost else Level.INFO,
        f"{what} is updated to match the current {configuration}",
        f"to keep the removed settings, add them to {configuration} or to kubeadm's patches, then plan again"
        if lost
        else "",
        diff=diff_of(differences),
    )


def _unread(facts: Facts) -> Iterator[Finding]:
    """Changes of kubelet-config that cannot reach a kubelet, because it does not read kubeadm's file."""
    alike = defaultdict[tuple[str, tuple[Difference, ...]], list[str]](list)
    for name, host in facts.known_hosts.items():
        if isinstance(host.kubelet_settings, KubeletSettings):
            path = "another file" if isinstance(host.kubelet_config, Unknown) else host.kubelet_config.path
            if host.kubelet_settings.unread:
                alike[path, host.kubelet_settings.unread].append(name)
    for (path, differences), nodes in alike.items():
        yield finding_on(
            nodes,
            Level.BLOCKER,
            f"the kubelet cannot be reconfigured: it reads {path}, which kubeadm does not write",
            "make this change with the tool that manages that file, or revert it: kubectl -n kube-system edit cm "
            "kubelet-config",
            diff=diff_of(differences),
        )


@merge_nodes
def _not_compared(facts: Facts) -> Iterator[Finding]:
    """Report control planes on which the manifests could not be compared with kubeadm's."""
    for node, host in facts.control_plane_hosts.items():
        rendered = host.rendered
        if rendered == NOT_ASKED:
            continue  # `apply` does not read this fact
        if isinstance(rendered, Unknown):
            why, fix = rendered.reason, "fix that, then plan again"
        elif rendered.cluster.minor < HAS_ADD_ON_PHASES:
            why = f"kubeadm before v1.{HAS_ADD_ON_PHASES} does not have the required phases"
            fix = "reconfigure these control planes manually, as described in the kubeadm documentation"
        elif not rendered.comparable:
            why, fix = _versions(rendered), f"install kubeadm {rendered.cluster} on the node, then plan again"
        elif rendered.earlier_etcd and rendered.differences.get("etcd"):
            why = f"kubeadm would downgrade etcd to {rendered.earlier_etcd}, so it does not update the etcd manifest"
            fix = f"set etcd.local.imageTag to the running version: {_EDIT}"
        else:
            continue
        yield Finding(Level.BLOCKER, f"the control plane cannot be reconfigured: {why}", node, fix)


def _versions(rendered: Rendered) -> str:
    return (
        f"kubeadm is at {rendered.kubeadm}, kubeadm-config at {rendered.cluster}, and the manifests at "
        f"{rendered.manifests}"
    )


def _immutable_changes(facts: Facts) -> Iterator[Finding]:
    changes: dict[tuple[str, str, str], None] = {}
    for _, rendered in rendered_control_planes(facts):
        for differences in rendered.differences.values():
            for difference in differences:
                stays = (
                    difference.what in _REPEATABLE
                    and difference.now
                    and difference.now in (difference.later or "").split(" and ")
                )
                if difference.what in _IMMUTABLE and not stays:
                    changes[difference.what, difference.now or "nothing", difference.later or "nothing"] = None
    for flag, now, later in changes:
        more = ", or list both values with the new one first" if flag in _REPEATABLE else ""
        yield Finding(
            Level.BLOCKER,
            f"{flag} cannot be changed from {now} to {later}: {_IMMUTABLE[flag]}",
            fix=f"revert it to {now} in kubeadm-config{more}: {_EDIT}",
        )
