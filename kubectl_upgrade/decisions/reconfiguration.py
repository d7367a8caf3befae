"""Finds what changes when the current kubeadm-config and kubelet-config are rolled out without an upgrade."""

from collections.abc import Iterator, Sequence
from ipaddress import ip_address

from kubectl_upgrade.decisions.kept_settings import can_be_kept, changed_kubelets, changed_objects, is_somebodys
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.certificates import Certificates
from kubectl_upgrade.model.host.configuration import Difference, Rendered
from kubectl_upgrade.model.unknown import Maybe, Unknown


def new_manifests(facts: Facts) -> Iterator[tuple[str, str, tuple[Difference, ...]]]:
    """Yield the node, the component and the differences of each static pod manifest that changes."""
    for node, rendered in rendered_control_planes(facts):
        for component, differences in rendered.differences.items():
            if differences:
                yield node, component, differences


def rendered_control_planes(facts: Facts) -> Iterator[tuple[str, Rendered]]:
    """The control planes on which kubeadm could render the manifests of the running version."""
    for node in facts.control_planes:
        host = facts.host_of(node.name)
        if isinstance(host.rendered, Rendered) and host.rendered.comparable:
            yield node.name, host.rendered


def new_settings(facts: Facts) -> Iterator[tuple[str, Maybe[tuple[Difference, ...]]]]:
    """Yield each node with the changes to its kubelet's settings. Manual edits are kept."""
    for node, differences, edits in changed_kubelets(facts):
        if isinstance(differences, Unknown):
            yield node, differences
        else:
            changes = tuple(change for change in differences if not (change in edits and can_be_kept(change)))
            if changes:
                yield node, changes


def new_add_ons(facts: Facts) -> tuple[Difference, ...]:
    """How CoreDNS and kube-proxy change. Manual edits are kept, so they are not included."""
    changed = changed_objects(facts)
    return () if isinstance(changed, Unknown) else tuple(change for change in changed if not is_somebodys(change))


def new_names(facts: Facts) -> tuple[str, ...]:
    """Names that kubeadm-config requires, but that are missing from an API server's certificate."""
    lacking: dict[str, None] = {}
    for node in facts.control_planes:
        known = facts.host_of(node.name).certificates
        if not isinstance(known, Certificates):
            continue
        for certificate in known.certificates:
            # a certificate without any names was not issued by kubeadm, so it cannot be compared
            if certificate.names:
                lacking |= dict.fromkeys(_lacking(facts.kubeadm_config.certificate_names, certificate.names))
    return tuple(lacking)


def _lacking(wanted: Sequence[str], names: Sequence[str]) -> Iterator[str]:
    present = set(map(_normalized, names))
    return (name for name in wanted if _normalized(name) not in present)


def _normalized(name: str) -> str:
    try:
        return str(ip_address(name))
    except ValueError:
        return name.lower()
