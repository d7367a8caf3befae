"""Describes how an upgrade changes manifests, kubelet configurations and ConfigMaps, for `prepare` and for reports.

A *trial*, the test of the new version before the upgrade, renders these documents. A *hop* is one version's upgrade.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from kubectl_upgrade.differences.summary import Differences, Document
from kubectl_upgrade.text.formatting import some_of

ABOUT = "The trials rendered these changes before the upgrade. Values that may be secret appear as ***."
_NEVER_SHOWN = (
    "Not shown: certificates and kubeconfig files, which kubeadm creates only while it upgrades; and API objects "
    "other than ConfigMaps, such as the workloads of CoreDNS and kube-proxy"
)


def title(document: Document, differences: Differences) -> str:
    """The document and its nodes, and the hop if there are several."""
    return f"{document.name}{_on(document.nodes)}{_hop(document.version, differences)}"


def notes(differences: Differences) -> Iterator[str]:
    """What stays the same, and what is not shown."""
    unchanged: defaultdict[tuple[str, tuple[str, ...]], list[str]] = defaultdict(list)
    for document in differences.unchanged:
        unchanged[document.version, document.nodes].append(document.name)
    for (version, nodes), names in unchanged.items():
        yield f"Unchanged{_on(nodes)}{_hop(version, differences)}: {', '.join(names)}"
    for kept in differences.kept:
        yield f"Kept by the plan{_on(kept.nodes)}: {some_of(kept.settings, 20)}"
    for omission in differences.omitted:
        yield f"Not shown: {omission.what}{_on(omission.nodes)}{_hop(omission.version, differences)}: {omission.reason}"
    if differences.changed:
        yield _NEVER_SHOWN


def diff_lines(differences: Differences) -> Iterator[str]:
    """The changed documents of one hop, for a terminal."""
    if differences.changed:
        yield ""
        yield f"Changes for {differences.changed[0].version} (- now, + afterwards, *** a value that may be secret):"
        yield ""
    for document in differences.changed:
        yield title(document, differences)
        yield from (f"    {line}" for line in document.lines)
        yield ""


def _on(nodes: Sequence[str]) -> str:
    return f" on {some_of(nodes)}" if nodes else ""


def _hop(version: str, differences: Differences) -> str:
    """The hop's target, if the differences are those of several hops."""
    versions = {document.version for document in (*differences.changed, *differences.unchanged)}
    versions |= {omission.version for omission in differences.omitted if omission.nodes}
    return f" ({version})" if len(versions) > 1 else ""
