"""Groups findings for the plan file, and expands them when it is read.

The file has a finding that is the same on several nodes once, while a Plan has one entry per node.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, fields, replace
from itertools import groupby
from typing import Annotated, Any

from kubectl_upgrade.documents.codec import decoder, encode
from kubectl_upgrade.documents.limits import MAX_BYTES
from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.model.plan.types import NodeName, Size
from kubectl_upgrade.planfile.plan import PreflightEntry

# of all findings, counted once for each node: a small file must not expand to fill the memory
_MAX_CHARACTERS = 4 * MAX_BYTES


@dataclass(frozen=True, slots=True, kw_only=True)
class PreflightFinding(PreflightEntry):
    """The result of a check when the plan was made. `apply` runs all checks again."""

    nodes: Annotated[tuple[NodeName, ...], Size(0, 10_000)] = ()
    """replaces `node` if the finding is the same on several nodes"""


def equal_ones_together(entries: Iterable[PreflightEntry]) -> tuple[PreflightEntry, ...]:
    """Order the findings of a new plan so that its file can merge the equal ones."""
    groups: dict[PreflightEntry, list[PreflightEntry]] = {}
    for entry in entries:
        groups.setdefault(replace(entry, node=None), []).append(entry)
    return tuple(entry for group in groups.values() for entry in group)


def group_findings(entries: Iterable[PreflightEntry]) -> Iterator[dict[str, Any]]:
    """The entries as plain data. Only adjacent ones are merged, because the digest depends on their order."""
    for _, group in groupby(entries, key=lambda entry: replace(entry, node=None)):
        same = list(group)
        nodes = [entry.node for entry in same]
        if len(same) == 1 or None in nodes or len(set(nodes)) < len(nodes):
            yield from map(encode, same)
        else:
            first = encode(same[0]).items()
            yield dict(("nodes", nodes) if key == "node" else (key, value) for key, value in first)


def expand_findings(data: object, problems: list[Problem]) -> tuple[PreflightEntry, ...]:
    """Read the `preflight` list of a plan file."""
    known = len(problems)
    findings: tuple[PreflightFinding, ...] = decoder(tuple[PreflightFinding, ...])(data, ("preflight",), problems)
    if len(problems) > known:
        return ()
    if (
        sum(len(finding.nodes) * len("\n".join((finding.message, finding.fix, *finding.diff))) for finding in findings)
        > _MAX_CHARACTERS
    ):
        problems.append(Problem(("preflight",), f"the findings of all nodes exceed {_MAX_CHARACTERS} characters"))
        return ()
    entries: list[PreflightEntry] = []
    for index, finding in enumerate(findings):
        if finding.node and finding.nodes:
            problems.append(Problem(("preflight", index, "nodes"), "node and nodes are both set", "keep one of them"))
        entry = PreflightEntry(**{field.name: getattr(finding, field.name) for field in fields(PreflightEntry)})
        entries += [replace(entry, node=node) for node in finding.nodes] or [entry]
    return tuple(entries)
