"""Removes the number of workers from a plan's data, so that plans for clusters of different sizes can be compared."""

import json
from collections.abc import Callable, Iterator
from typing import Any

from kubectl_upgrade.checks.grouping import of_any_node
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planner.default_plan import node_count
from kubectl_upgrade.planner.order.base import add_ons_seconds, at_once
from kubectl_upgrade.steps.components.kubelet import PrepareKubelet
from kubectl_upgrade.steps.waits import WaitAddOns
from kubectl_upgrade.text.formatting import natural_sort_key, some_of
from kubectl_upgrade.world import Json

# Placeholders for a value that follows from the number of nodes, and for lists of all workers and of all nodes. A plan
# cannot contain control characters, so its own text never equals one of them.
_DERIVED, _ALL_WORKERS, _ALL_NODES = "\0", "\1", "\2"


def remove_size(plan: Plan, data: Json) -> None:
    """Change `data`, the encoded plan, in place: remove its workers, and replace what depends on their number.

    A value that differs from what `plan` would derive from that number is kept, because it was chosen or edited.
    """
    nodes = node_count(plan)
    sizes = {pool["name"]: len(pool.pop("nodes")) for pool in data.get("pools", ())}
    for entry in data.get("machineDeployments", ()):
        entry["replicas"] = bool(entry["replicas"])
    for stage in (stage for hop in data["hops"] for stage in hop["stages"]):
        _mark_derived(stage, "workersAtOnce", at_once(nodes))
        targets = stage["targets"]
        for step in stage["steps"]:
            if step["do"] == WaitAddOns.NAME:
                _mark_derived(step["with"], "timeoutSeconds", add_ons_seconds(nodes))
            elif step["do"] == PrepareKubelet.NAME and isinstance(targets, dict) and "count" not in targets:
                _mark_derived(stage, "prepareAhead", sizes.get(targets["pool"], 0) > 1)
    data["preflight"] = list(_findings(plan, data.get("preflight", [])))


def _mark_derived(data: Json, key: str, derived: object) -> None:
    """Replace `data[key]` with a placeholder if it has the value that `plan` derives. A missing key counts as False."""
    if data.get(key, False) == derived:
        data[key] = _DERIVED


def _findings(plan: Plan, findings: list[Json]) -> Iterator[Json]:
    """Yield the findings of checks, with a single one without names in place of those that all workers share.

    Checks report these in two forms: once for each worker, or once with a message that begins like `w1, w2, w3: `.
    """
    workers = {node.name for pool in plan.pools for node in pool.nodes}
    lists = dict(_lists(plan, workers))
    alike: dict[str, list[Json]] = {}
    for finding in findings:
        general = dict(finding)
        names, _, message = finding.get("message", "").partition(": ")
        if finding.get("node") in workers:
            general |= {key: of_any_node(finding[key], finding["node"]) for key in ("message", "fix") if key in finding}
            general["node"] = _ALL_WORKERS
        elif "node" not in finding and names in lists:
            general |= {"node": lists[names], "message": message}
        alike.setdefault(json.dumps(general, sort_keys=True), []).append(finding)
    for text, same in alike.items():
        if {finding.get("node") for finding in same} in (workers, {None}):
            yield json.loads(text)
        else:
            yield from same


def _lists(plan: Plan, workers: set[str]) -> Iterator[tuple[str, str]]:
    """The ways in which checks list all workers or all nodes, with their placeholders."""
    control_planes = [node.name for node in plan.control_planes]
    orders: tuple[Callable[[str], Any], ...] = (str, natural_sort_key)
    for order in orders:
        names = sorted(workers, key=order)
        yield some_of(names), _ALL_WORKERS
        yield some_of([*sorted(control_planes, key=order), *names]), _ALL_NODES
        yield some_of(sorted([*control_planes, *names], key=order)), _ALL_NODES
