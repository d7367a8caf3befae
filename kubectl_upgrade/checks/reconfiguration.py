"""The check of a reconfiguration: what it changes on each node, and what nobody can change so."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, diff_of, finding_on
from kubectl_upgrade.checks.configuration import HAS_ADD_ON_PHASES
from kubectl_upgrade.model.configuration import Difference, KubeletSettings, Rendered
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.reconfiguration import compared, new_add_ons, new_manifests, new_names, new_settings
from kubectl_upgrade.model.unknown import NOT_ASKED, Unknown

_EDIT = "kubectl -n kube-system edit cm kubeadm-config"
_OF_SERVICES = "Services keep their addresses, also that of the cluster's DNS, which every pod has"
_OF_PODS = "nodes keep the addresses of their pods, and the controller manager ends when they are not in its range"
_OF_TOKENS = "API servers would refuse the tokens that all pods have from the former issuer"
# flag → why no restart can give it another value
_FIXED = {
    "--service-cluster-ip-range": _OF_SERVICES,
    "--cluster-cidr": _OF_PODS,
    "--node-cidr-mask-size": _OF_PODS,
    "--node-cidr-mask-size-ipv4": _OF_PODS,
    "--node-cidr-mask-size-ipv6": _OF_PODS,
    "--service-account-issuer": _OF_TOKENS,
}
# flags that may come several times, so that the former value can stay beside the new one
_MAY_STAY = frozenset({"--service-account-issuer"})


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("kubeadm_config", "kubelet_config_changed", "nodes"),
    on_nodes=("certificates", "kubeadm", "kubeadm_objects", "kubelet_config", "kubelet_settings", "rendered"),
    mandatory=True,
)
def reconfiguration(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """`plan --reconfigure` can give every node what kubeadm-config and kubelet-config say by now.

    Somebody enters another podSubnet into kubeadm-config. The new controller manager finds that all nodes have
    addresses outside of it, and ends again and again. So this check names each difference, and refuses those that no
    restart can bring about.
    """
    if not context.reconfigures:
        return
    yield from _not_compared(facts)
    yield from _fixed(facts)
    yield from _unread(facts)
    manifests = defaultdict[tuple[str, tuple[Difference, ...]], list[str]](list)
    for node, component, differences in new_manifests(facts):
        manifests[component, differences].append(node)
    for (component, differences), nodes in manifests.items():
        yield _told(nodes, f"{component}.yaml", "kubeadm-config", differences)
    settings = defaultdict[tuple[Difference, ...], list[str]](list)
    for node, changes in new_settings(facts):
        if not isinstance(changes, Unknown):
            settings[changes].append(node)
    for changes, nodes in settings.items():
        yield _told(nodes, "config.yaml of the kubelet", "kubelet-config", changes)
    if new_add_ons(facts):
        yield _told((), "CoreDNS or kube-proxy", "kubeadm-config", new_add_ons(facts))
    if new_names(facts):
        added = tuple(f"+ {name}" for name in new_names(facts))
        yield Finding(Level.INFO, "certificates of API servers get the names that kubeadm-config asks for", diff=added)


def _told(nodes: Sequence[str], what: str, configuration: str, differences: Sequence[Difference]) -> Finding:
    """Something that only the node has is lost: that deserves a warning."""
    lost = any(one.later is None for one in differences)
    return finding_on(
        nodes,
        Level.WARN if lost else Level.INFO,
        f"{what} gets what {configuration} says by now",
        f"to keep what goes, put it into {configuration} or kubeadm's patches, then plan again" if lost else "",
        diff=diff_of(differences),
    )


def _unread(facts: Facts) -> Iterator[Finding]:
    """Changes of kubelet-config that cannot reach a kubelet, because it does not read kubeadm's file."""
    alike = defaultdict[tuple[str, tuple[Difference, ...]], list[str]](list)
    for name, host in facts.hosts.items():
        if isinstance(host, HostFacts) and isinstance(host.kubelet_settings, KubeletSettings):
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


def _not_compared(facts: Facts) -> Iterator[Finding]:
    """Control planes that do not say what kubeadm would write."""
    alike = defaultdict[tuple[str, str], list[str]](list)
    for node in facts.control_planes:
        host = facts.hosts.get(node.name)
        if not isinstance(host, HostFacts) or host.rendered == NOT_ASKED:
            continue  # nodes-reachable reports it, or `apply` runs
        rendered = host.rendered
        if isinstance(rendered, Unknown):
            alike[rendered.reason, "put that right, then plan again"].append(node.name)
        elif rendered.cluster.minor < HAS_ADD_ON_PHASES:
            why = f"kubeadm before v1.{HAS_ADD_ON_PHASES} cannot run the phases that this needs"
            alike[why, "change these control planes by kubeadm's own guide"].append(node.name)
        elif not rendered.comparable:
            alike[_versions(rendered), f"install kubeadm {rendered.cluster} there, then plan again"].append(node.name)
        elif rendered.earlier_etcd and rendered.differences.get("etcd"):
            why = f"kubeadm would bring etcd back to {rendered.earlier_etcd}, and so leaves its settings as they are"
            alike[why, f"set etcd.local.imageTag to the version that runs: {_EDIT}"].append(node.name)
    for (why, fix), nodes in alike.items():
        yield finding_on(nodes, Level.BLOCKER, f"the control plane cannot be reconfigured: {why}", fix)


def _versions(rendered: Rendered) -> str:
    return f"kubeadm is {rendered.kubeadm}, kubeadm-config {rendered.cluster}, and the manifests {rendered.manifests}"


def _fixed(facts: Facts) -> Iterator[Finding]:
    found: dict[tuple[str, str, str], None] = {}
    for _, rendered in compared(facts):
        for differences in rendered.differences.values():
            for one in differences:
                stays = one.what in _MAY_STAY and one.now and one.now in (one.later or "").split(" and ")
                if one.what in _FIXED and not stays:
                    found[one.what, one.now or "nothing", one.later or "nothing"] = None
    for flag, now, later in found:
        more = ", or have both there, the new one first" if flag in _MAY_STAY else ""
        yield Finding(
            Level.BLOCKER,
            f"{flag} cannot go from {now} to {later}: {_FIXED[flag]}",
            fix=f"let kubeadm-config say {now} again{more}: {_EDIT}",
        )
