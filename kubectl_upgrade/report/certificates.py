"""Reports what has happened to the certificates of nodes in a run, from the inspections in its journal.

An *inspection* is a journal entry with the expiry dates and names of a node's certificates, and its version of etcd.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from datetime import UTC, datetime

from kubectl_upgrade.engine.handlers.inspections import INSPECTED_STEPS
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.repair.plans.steps import RENEWING_STEPS
from kubectl_upgrade.steps import STEPS
from kubectl_upgrade.text.formatting import natural_sort_key, some_of

_CONTROL_PLANE_STEPS = frozenset(name for name, step in STEPS.items() if issubclass(step, INSPECTED_STEPS))
_LISTED_NODES = 10


@dataclass(frozen=True, slots=True)
class RenewedCertificate:
    """A certificate, by kubeadm's name for it, with its old and its new expiry."""

    name: str
    before: datetime
    after: datetime


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeCertificates:
    """An entry of `certificates` in `report -o json`."""

    node: str
    renewed: list[RenewedCertificate] = field(default_factory=list)
    added: list[str] = field(default_factory=list)
    """the names that the API server's certificate has gained"""
    removed: list[str] = field(default_factory=list)
    expires: datetime | None = None
    """when the first one expires; None if they were not read after the node's last change"""
    complete: bool = False
    """they were read before the first change and after the last, so nothing else has changed"""


@dataclass(slots=True)
class _Node:
    first: journal_event.NodeInspected | None = None
    last: journal_event.NodeInspected | None = None
    changed_before_first: bool = False
    changed_after_last: bool = False


class Inspections:
    """Collects the first and the last inspection of each node, and whether its changes were between them."""

    def __init__(self, control_planes: Iterable[str]) -> None:
        self._control_planes = frozenset(control_planes)
        self._nodes: dict[str, _Node] = {}

    def take(self, inspected: journal_event.NodeInspected) -> None:
        """Record an inspection. Call this and `note_step` in the order of the journal."""
        node = self._nodes.setdefault(inspected.subject, _Node())
        node.first, node.last, node.changed_after_last = node.first or inspected, inspected, False

    def note_step(self, begun: StepId) -> None:
        """Record that a step has started, if it is one that may change the node's certificates."""
        if begun.step in RENEWING_STEPS or (
            begun.step in _CONTROL_PLANE_STEPS and begun.target in self._control_planes
        ):
            node = self._nodes.setdefault(begun.target, _Node())
            node.changed_before_first |= node.first is None
            node.changed_after_last = True

    @property
    def etcd(self) -> dict[str, str]:
        """Control plane → the last version that its etcd member was seen with."""
        return {name: node.last.etcd for name, node in self._nodes.items() if node.last and node.last.etcd}

    def certificates(self, *, shared: bool) -> list[NodeCertificates]:
        """Return what has changed on each node. `shared`: other clients have done a part of the run."""
        names = sorted(self._nodes, key=natural_sort_key)
        return [_compare(name, self._nodes[name], shared=shared) for name in names]


def _compare(name: str, node: _Node, *, shared: bool) -> NodeCertificates:
    first, last = node.first, node.last
    if first is None or last is None:
        return NodeCertificates(node=name)
    renewed = [
        RenewedCertificate(certificate, _time(first.certificates[certificate]), _time(expiry))
        for certificate, expiry in sorted(last.certificates.items())
        if first.certificates.get(certificate, expiry) != expiry
    ]
    is_current = bool(last.certificates) and not node.changed_after_last
    return NodeCertificates(
        node=name,
        renewed=renewed,
        added=[each for each in last.names if each not in first.names],
        removed=[each for each in first.names if each not in last.names],
        expires=_time(min(last.certificates.values())) if is_current else None,
        complete=is_current and not (shared or node.changed_before_first),
    )


def _time(seconds: int) -> datetime:
    return datetime.fromtimestamp(seconds, UTC)


def certificate_lines(nodes: Iterable[NodeCertificates]) -> list[str]:
    """Nodes with the same change share a line."""
    alike: dict[tuple[str, str], list[str]] = {}
    for node in nodes:
        for statement in _statements(node):
            alike.setdefault(statement, []).append(node.node)
    return [f"{what} on {some_of(names, _LISTED_NODES)}: {details}" for (what, details), names in alike.items()]


def _statements(node: NodeCertificates) -> Iterator[tuple[str, str]]:
    """Yield pairs of what has happened and its details, such as (`renewed`, `valid until ...`)."""
    expiries: dict[str, list[str]] = {}
    for each in node.renewed:
        dates = dict.fromkeys(str(at.date()) for at in (each.after, each.before))
        expiries.setdefault(" instead of ".join(dates), []).append(each.name)
    for expiry, names in expiries.items():
        yield "renewed", f"valid until {expiry} ({', '.join(names)})"
    if node.added:
        yield "names added to the API server's certificate", ", ".join(node.added)
    if node.removed:
        yield "names removed from the API server's certificate", ", ".join(node.removed)
    if node.expires is None:
        yield "not read after the change", "they may have been renewed"
    elif not node.renewed:
        yield "not renewed" if node.complete else "not read before the change", f"valid until {node.expires.date()}"
    elif node.expires < min(each.after for each in node.renewed):
        yield "not all renewed", f"the first of the others expires on {node.expires.date()}"
