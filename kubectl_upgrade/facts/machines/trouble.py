"""Finds what delays a rollout: in conditions, in events, on new Nodes and in the drains of old ones."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from kubectl_upgrade.facts.forbidden import if_there
from kubectl_upgrade.facts.machines.blocked_drains import blocked_drain
from kubectl_upgrade.facts.machines.objects import rollout
from kubectl_upgrade.facts.machines.progress import Group, node_name
from kubectl_upgrade.facts.raw_objects import namespaced_name
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.world import Cluster, Json

_LINES_SHOWN = 8
# Every new Node is not Ready at first, and every PodDisruptionBudget delays some evictions.
_NODE_SECONDS = 60
_BRIEFLY_SECONDS = 15
# Cluster API reports InspectionFailed for every Machine that is still booting
_FAILURE = re.compile(r"(?<!Inspection)fail|error|blocked", re.IGNORECASE)
# a conflict between two writes, which the controller retries
_CONFLICT = "Operation cannot be fulfilled"
# Cluster API's conditions that explain missing Machines, and their status then; the second line is v1beta1's
_OF_SETS = {
    **dict.fromkeys(("ScalingUp", "ScalingDown", "RollingOut", "Remediating"), "True"),
    **dict.fromkeys(("MachinesCreated", "Resized", "InfrastructureReady"), "False"),
}


@dataclass(frozen=True, slots=True)
class Trouble:
    """Something that may delay a rollout."""

    subject: str
    topic: str
    """identifies it together with the subject; the text may contain a new request ID on each retry"""
    text: str
    warn_after: int | None
    """for how many seconds this is normal; None if it only explains a rollout that makes no progress"""

    def __str__(self) -> str:
        return f"{self.subject}: {self.text}"


async def read_troubles(cluster: Cluster, group: Group) -> list[Trouble]:
    """Everything that the objects of a rollout report."""
    not_ready = [node.name for node in group.nodes if not node.ready]
    deleting = [raw for raw in group.machines if raw["metadata"].get("deletionTimestamp")]
    troubles = []
    for raw in deleting[:_LINES_SHOWN]:
        text, by_pdb = await blocked_drain(cluster, group.api, raw)
        if text:
            troubles.append(
                Trouble(f"Machine {namespaced_name(raw)}", "drain", text, _BRIEFLY_SECONDS if by_pdb else None)
            )
    leaving = set(map(node_name, deleting))
    troubles += [await _not_ready(cluster, name) for name in not_ready[:_LINES_SHOWN] if name not in leaving]
    owners = [(group.kind, group.raw), *(("MachineSet", raw) for raw in group.sets)]
    machines = [("Machine", raw) for raw in group.machines if trouble(raw) or node_name(raw) in not_ready]
    troubles += await _events(cluster, group, [*owners, *machines])
    troubles += [_status(kind, raw, text) for kind, raw in machines if (text := trouble(raw))]
    troubles += [_status(kind, raw, text) for kind, raw in owners for text in _set_problems(raw)]
    if group.kind == "MachinePool" and group.old_nodes:
        names = some_of([f"{node.name} ({node.kubelet})" for node in group.old_nodes])
        troubles.append(Trouble(str(group), "nodes", f"its infrastructure provider has yet to replace {names}", None))
    return troubles


async def rollout_trouble(cluster: Cluster, group: Group) -> str:
    """Describe what delays the rollout in indented lines, with the most likely causes first. It is never empty."""
    lines = [
        str(problem)
        for problem in sorted(await read_troubles(cluster, group), key=lambda problem: problem.warn_after is None)
    ]
    more = f"\n  and {len(lines) - _LINES_SHOWN} more" if len(lines) > _LINES_SHOWN else ""
    return "\n".join(f"  {line}" for line in lines[:_LINES_SHOWN] or _no_reported_cause(group.api, group.raw)) + more


def _status(kind: str, raw: Json, text: str) -> Trouble:
    warn_after = _NODE_SECONDS if node_name(raw) else _BRIEFLY_SECONDS
    return Trouble(
        f"{kind} {namespaced_name(raw)}", text.partition(":")[0], text, warn_after if _FAILURE.search(text) else None
    )


async def _not_ready(cluster: Cluster, name: str) -> Trouble:
    """Read why a Node is not Ready, which machine-controller does not copy to the Machine."""
    raw = await if_there(cluster.get(f"/api/v1/nodes/{name}"), "get nodes")
    condition = _conditions(raw).get("Ready") if isinstance(raw, dict) else None
    text = _one_line(_describe_condition(condition)) if condition else "it is not Ready"
    return Trouble(f"Node {name}", "Ready", text, _NODE_SECONDS)


async def _events(cluster: Cluster, group: Group, objects: Sequence[tuple[str, Json]]) -> list[Trouble]:
    """The newest Warning event of each object. machine-controller and operating-system-manager report most errors
    there.
    """
    path = f"/api/v1/namespaces/{group.namespace}/events"
    events = await if_there(cluster.list(path, fields="type=Warning"), "list events")
    if isinstance(events, Unknown):
        return [Trouble(str(group), "events", f"could not read its events: {events.reason}", None)]
    ordered = sorted(events or (), key=lambda event: str(event.get("lastTimestamp") or event.get("eventTime") or ""))
    newest = {
        event["involvedObject"].get("uid"): event for event in ordered if _CONFLICT not in event.get("message", "")
    }
    troubles = []
    for kind, raw in objects:
        if event := newest.get(raw["metadata"]["uid"]):
            topic = f"event {event.get('reason', '')}"
            troubles.append(
                Trouble(f"{kind} {namespaced_name(raw)}", topic, _one_line(f"{topic}: {event.get('message', '')}"), 0)
            )
    return troubles


def _one_line(text: str) -> str:
    return " ".join(text.split())[:_CHARACTERS_SHOWN]


def _set_problems(raw: Json) -> Iterator[str]:
    status = raw.get("status") or {}
    for kind in ("error", "failure"):
        if status.get(f"{kind}Message"):
            yield f"{kind}Reason {status.get(f'{kind}Reason') or 'none'}: {status[f'{kind}Message']}"
    for condition in status.get("conditions") or ():
        if condition["status"] == _OF_SETS.get(condition["type"]) and condition.get("message"):
            yield (
                f"{condition['type']} {condition['status']} ({condition.get('reason', '')}): "
                f"{' '.join(condition['message'].split())}"
            )


def _no_reported_cause(api: str, deployment: Json) -> list[str]:
    """What to report if no object shows a problem: the controller is not running, or needs more time."""
    name = "machine-controller" if api.startswith("cluster.k8s.io/") else "Cluster API's controllers (capi-system)"
    if not rollout(deployment).observed:
        return [f"the new spec has not been observed yet: check the status of {name}"]
    return [f"no Machine reports what it is waiting for: check the status of {name} and of the infrastructure provider"]


# Cluster API's conditions, in the order of a Machine's life, under their names in v1beta2 and in v1beta1
_WANTED_TRUE = (
    "BootstrapConfigReady",
    "BootstrapReady",
    "InfrastructureReady",
    "NodeHealthy",
    "NodeReady",
    "HealthCheckSucceeded",
    "OwnerRemediated",
)
# conditions of a Machine that is being deleted, and their status meanwhile: v1beta2 has one, v1beta1 one for each part
_WHILE_DELETING = {
    "Deleting": "True",
    "PreDrainDeleteHookSucceeded": "False",
    "DrainingSucceeded": "False",
    "VolumeDetachSucceeded": "False",
    "PreTerminateDeleteHookSucceeded": "False",
}
# these sum up the others, so they are shown only when the others report nothing
_SUMMARY = ("Ready", "Available")
# longer messages are truncated; `kubectl describe` shows the rest
_CHARACTERS_SHOWN = 400


def trouble(raw: Json) -> str:
    """The Machine's problems in human-readable form; empty if its status reports none."""
    status_of = _deletion_status if raw["metadata"].get("deletionTimestamp") else _creation_status
    return "; ".join(map(_one_line, (*_errors(raw), *status_of(raw))))


def _errors(raw: Json) -> Iterator[str]:
    """Errors that do not go away: machine-controller's errorReason, and Cluster API's failureReason, which v1beta2
    calls deprecated.
    """
    status = raw.get("status") or {}
    old = (status.get("deprecated") or {}).get("v1beta1") or {}
    for part, kind in ((status, "error"), (status, "failure"), (old, "failure")):
        reason, message = part.get(f"{kind}Reason"), part.get(f"{kind}Message")
        if reason or message:
            yield f"{kind}Reason {reason or 'none'}: {message or 'no message'}"


def _deletion_status(raw: Json) -> Iterator[str]:
    conditions = _conditions(raw)
    yield f"deletion started at {raw['metadata']['deletionTimestamp']}"
    for kind, status in _WHILE_DELETING.items():
        if conditions.get(kind, {}).get("status") == status:
            yield _describe_condition(conditions[kind])


def _creation_status(raw: Json) -> Iterator[str]:
    conditions = _conditions(raw)
    bad = {kind: condition for kind, condition in conditions.items() if condition.get("status") in {"False", "Unknown"}}
    chosen = [bad[kind] for kind in _WANTED_TRUE if kind in bad] or [bad[kind] for kind in _SUMMARY if kind in bad][:1]
    yield from map(_describe_condition, chosen)
    if not chosen and not (raw.get("status") or {}).get("nodeRef"):
        phase = (raw.get("status") or {}).get("phase")
        yield "no Node has joined for it" + (f", its phase is {phase}" if phase else "")


def _conditions(raw: Json) -> dict[str, Json]:
    status = raw.get("status") or {}
    return {condition["type"]: condition for condition in status.get("conditions") or ()}


def _describe_condition(condition: Json) -> str:
    reason, message = condition.get("reason"), condition.get("message")
    return (
        f"{condition['type']} {condition['status']}"
        + (f" ({reason})" if reason else "")
        + (f": {message}" if message else "")
    )
