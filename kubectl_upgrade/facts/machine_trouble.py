"""Finds out what is blocking a MachineDeployment's rollout: its Machines, its MachineSets, or its controller."""

from __future__ import annotations

from collections.abc import Iterator

from kubectl_upgrade.facts.forbidden import if_there
from kubectl_upgrade.facts.machines import rollout
from kubectl_upgrade.facts.pods import selector
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.world import Cluster, Json

_LINES_SHOWN = 5
# Cluster API's conditions that explain missing Machines, and their status then; the second line is v1beta1's
_OF_SETS = {
    **dict.fromkeys(("ScalingUp", "ScalingDown", "RollingOut", "Remediating"), "True"),
    **dict.fromkeys(("MachinesCreated", "Resized"), "False"),
}


async def rollout_trouble(cluster: Cluster, api: str, deployment: Json) -> str:
    """Human-readable lines, starting with the Machines; never empty."""
    lines: list[str] = []
    for raw in await machines_of(cluster, api, deployment):
        said = trouble(raw)
        if said:
            lines.append(f"Machine {_name(raw)}: {said}{await _last_warning(cluster, raw)}")
    sets = await _selected(cluster, api, "machinesets", deployment)
    for kind, raw in (*(("MachineSet", one) for one in sets), ("MachineDeployment", deployment)):
        lines += [f"{kind} {_name(raw)}: {said}" for said in _set_problems(raw)]
    more = f"\n  and {len(lines) - _LINES_SHOWN} more" if len(lines) > _LINES_SHOWN else ""
    return "\n".join(f"  {line}" for line in lines[:_LINES_SHOWN] or _no_reported_cause(api, deployment)) + more


async def machines_of(cluster: Cluster, api: str, deployment: Json) -> tuple[Json, ...]:
    """Its Machines, old and new, oldest first; none when they may not be listed."""
    found = await _selected(cluster, api, "machines", deployment)
    return tuple(sorted(found, key=lambda raw: str(raw["metadata"].get("creationTimestamp", ""))))


async def _selected(cluster: Cluster, api: str, resource: str, deployment: Json) -> tuple[Json, ...]:
    selects = selector(deployment["spec"].get("selector"))
    path = f"/apis/{api}/namespaces/{deployment['metadata']['namespace']}/{resource}"

    def keep(raw: Json) -> Json | None:
        labels = raw["metadata"].get("labels") or {}
        return raw if selects(labels) else None

    found = await if_there(cluster.list_mapped(path, keep), f"list {resource}.{api.partition('/')[0]}")
    return () if found is None or isinstance(found, Unknown) else found


async def _last_warning(cluster: Cluster, machine: Json) -> str:
    """The newest warning event. machine-controller reports transient problems, such as quotas, only as events."""
    metadata = machine["metadata"]
    path = f"/api/v1/namespaces/{metadata['namespace']}/events"
    fields = f"involvedObject.uid={metadata['uid']},type=Warning"
    events = await if_there(cluster.list(path, fields=fields), "list events")
    if isinstance(events, Unknown):
        return f"; could not read its events: {events.reason}"
    if not events:
        return ""
    newest = max(events, key=lambda event: str(event.get("lastTimestamp") or event.get("eventTime") or ""))
    return f"; last event {newest.get('reason', '')}: {' '.join(str(newest.get('message', '')).split())[:400]}"


def _set_problems(raw: Json) -> Iterator[str]:
    status = raw.get("status") or {}
    for kind in ("error", "failure"):
        if status.get(f"{kind}Message"):
            yield f"{kind}Reason {status.get(f'{kind}Reason') or 'none'}: {status[f'{kind}Message']}"
    for one in status.get("conditions") or ():
        if one["status"] == _OF_SETS.get(one["type"]) and one.get("message"):
            yield f"{one['type']} {one['status']} ({one.get('reason', '')}): {' '.join(one['message'].split())}"


def _no_reported_cause(api: str, deployment: Json) -> list[str]:
    """What to report if no object shows a problem: the controller is not running, or needs more time."""
    name = "machine-controller" if api.startswith("cluster.k8s.io/") else "Cluster API's controllers (capi-system)"
    if not rollout(deployment).observed:
        return [f"the new spec has not been observed yet: check the status of {name}"]
    return [f"no Machine reports what it is waiting for: check the status of {name} and of the infrastructure provider"]


def _name(raw: Json) -> str:
    return f"{raw['metadata']['namespace']}/{raw['metadata']['name']}"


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
# conditions of a Machine that is being deleted: v1beta2 has one, True until it is gone; v1beta1 has one for each part
_DELETING = ("Deleting",)
_DELETION_STEPS = (
    "PreDrainDeleteHookSucceeded",
    "DrainingSucceeded",
    "VolumeDetachSucceeded",
    "PreTerminateDeleteHookSucceeded",
)
# these sum up the others, so they are shown only when the others report nothing
_SUMMARY = ("Ready", "Available")
# longer messages are truncated; `kubectl describe` shows the rest
_CHARACTERS_SHOWN = 400


def trouble(raw: Json) -> str:
    """The Machine's problems in human-readable form; empty if its status reports none."""
    said = [
        *_errors(raw),
        *(_deletion_status(raw) if raw["metadata"].get("deletionTimestamp") else _creation_status(raw)),
    ]
    return "; ".join(" ".join(line.split())[:_CHARACTERS_SHOWN] for line in said)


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
    said = [
        _describe_condition(conditions[kind]) for kind in _DELETING if conditions.get(kind, {}).get("status") == "True"
    ]
    said += [
        _describe_condition(conditions[kind])
        for kind in _DELETION_STEPS
        if conditions.get(kind, {}).get("status") == "False"
    ]
    yield f"deletion started at {raw['metadata']['deletionTimestamp']}"
    yield from said


def _creation_status(raw: Json) -> Iterator[str]:
    conditions = _conditions(raw)
    bad = {kind: one for kind, one in conditions.items() if one.get("status") in {"False", "Unknown"}}
    chosen = [bad[kind] for kind in _WANTED_TRUE if kind in bad] or [bad[kind] for kind in _SUMMARY if kind in bad][:1]
    yield from map(_describe_condition, chosen)
    if not chosen and not (raw.get("status") or {}).get("nodeRef"):
        phase = (raw.get("status") or {}).get("phase")
        yield "no Node has joined for it" + (f", its phase is {phase}" if phase else "")


def _conditions(raw: Json) -> dict[str, Json]:
    status = raw.get("status") or {}
    return {one["type"]: one for one in status.get("conditions") or ()}


def _describe_condition(condition: Json) -> str:
    reason, message = condition.get("reason"), condition.get("message")
    return (
        f"{condition['type']} {condition['status']}"
        + (f" ({reason})" if reason else "")
        + (f": {message}" if message else "")
    )
