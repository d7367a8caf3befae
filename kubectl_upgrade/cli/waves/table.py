"""Formats the states of a *wave*, a directory with one plan for each cluster: as a table, and as data for programs."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, TextIO

from kubectl_upgrade.cli.terminal.tables import table_lines
from kubectl_upgrade.cli.terminal.wrapping import columns_of
from kubectl_upgrade.text.formatting import escape_for_terminal, several
from kubectl_upgrade.text.redaction import redacted

if TYPE_CHECKING:
    from kubectl_upgrade.cli.waves.directory import Wave
    from kubectl_upgrade.engine.campaigns.campaign import ClusterState
    from kubectl_upgrade.world import Json

_LONGEST_DETAILS = 200
# introduces further lines of an error, which the table leaves out
_LEAD_IN = re.compile(r"(\. Last output|\. Its last lines)?:?$")


def wave_table(wave: Wave, states: Mapping[str, ClusterState], stream: TextIO, *, nodes: bool) -> Iterator[str]:
    """One row for each cluster, then the totals. `nodes`: add a column with the nodes at the target version."""
    header = ["CONTEXT", "TARGET"]
    if nodes:
        header.append("NODES")
    rows = [(*header, "STATE", "AT", "DETAILS")]
    for member in wave.members:
        cluster = states[member.context]
        cells = [member.context, member.target]
        if nodes:
            cells.append("-" if cluster.nodes is None else f"{cluster.nodes_at_target}/{cluster.nodes}")
        rows.append((*cells, cluster.state, cluster.at or "-", _details(cluster)))
    yield from cluster_table(rows, stream)
    yield totals(cluster.state for cluster in states.values())


def cluster_table(rows: Iterable[Sequence[str]], stream: TextIO) -> list[str]:
    """The lines of a table whose cells may quote clusters and kubeconfig files."""
    cells = [[" ".join(escape_for_terminal(redacted(cell)).split()) for cell in row] for row in rows]
    return table_lines(cells, columns_of(stream))


def totals(states: Iterable[str]) -> str:
    """Count the clusters in each state: `40 clusters: 36 done, 3 paused, 1 failed`."""
    counts = Counter(states)
    listed = ", ".join(f"{count} {state}" for state, count in counts.most_common())
    return f"{several(counts.total(), 'cluster')}: {listed}"


def first_line(message: str) -> str:
    """The beginning of an error, for a cell."""
    line = _LEAD_IN.sub("", redacted(message).partition("\n")[0])
    return line if len(line) <= _LONGEST_DETAILS else f"{line[:_LONGEST_DETAILS]}..."


def _details(cluster: ClusterState) -> str:
    parts = [
        first_line(cluster.message),
        cluster.health.removesuffix("."),
        f"the window opens {cluster.opens:%a %Y-%m-%d %H:%M %Z}" if cluster.opens else "",
        f"campaign {cluster.campaign}" if cluster.campaign else "",
        f"continue with --approve {cluster.approval}" if cluster.approval else "",
    ]
    return "; ".join(part for part in parts if part)


def wave_data(wave: Wave, states: Mapping[str, ClusterState]) -> Json:
    """The table as data. docs/reference/output.md describes the fields."""
    clusters = [
        {
            "context": member.context,
            "plan": member.digest,
            "to": member.target,
            "state": cluster.state,
            "campaign": cluster.campaign,
            "run": cluster.run,
            "at": cluster.at,
            "message": redacted(cluster.message),
            "health": cluster.health,
            "approval": cluster.approval,
            "opens": cluster.opens.isoformat() if cluster.opens else None,
            "nodes": cluster.nodes,
            "nodesAtTarget": cluster.nodes_at_target,
        }
        for member in wave.members
        for cluster in [states[member.context]]
    ]
    return {
        "digest": wave.digest,
        "states": dict(Counter(cluster["state"] for cluster in clusters)),
        "clusters": clusters,
    }
