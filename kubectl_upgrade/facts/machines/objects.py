"""Parses MachineDeployments, MachinePools, Clusters and Machines, and builds the patch that sets a version."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from kubectl_upgrade.facts.pods.read import controller
from kubectl_upgrade.facts.raw_objects import annotations_of, labels_of
from kubectl_upgrade.model.cluster.machines import (
    MACHINE_CONTROLLER,
    ClusterApi,
    ClusterObject,
    ControlPlaneObject,
    DeploymentObject,
    DrainLimit,
    MachineApi,
    MachineObject,
    Rollout,
)
from kubectl_upgrade.model.names import ROLLOUT_LABEL
from kubectl_upgrade.model.versions import Version, parse_version
from kubectl_upgrade.older_formats.marks import ROLLOUT_ANNOTATION
from kubectl_upgrade.text.units import duration_seconds
from kubectl_upgrade.world import Json

# Cluster API pauses every object with this annotation (api/core/v1beta2/common_types.go, PausedAnnotation)
_PAUSED = "cluster.x-k8s.io/paused"
_BY_TOPOLOGY = "topology.cluster.x-k8s.io/owned"
_TOPOLOGY_NAMES = ("topology.cluster.x-k8s.io/deployment-name", "topology.cluster.x-k8s.io/pool-name")
_WORKERS = {"MachineDeployment": "machineDeployments", "MachinePool": "machinePools"}
_DEFER = "topology.cluster.x-k8s.io/defer-upgrade"
_HOLD = "topology.cluster.x-k8s.io/hold-upgrade-sequence"
_CONCURRENCY = "topology.cluster.x-k8s.io/upgrade-concurrency"
_CONTROL_PLANE = "cluster.x-k8s.io/control-plane"
_IN_PLACE = "in-place-updates.internal.cluster.x-k8s.io/"
_REVISIONS = ("machinedeployment.clusters.x-k8s.io/revision", "machinedeployment.clusters.k8s.io/revision")
SKIP_CHECKS = "machineset.cluster.x-k8s.io/skip-preflight-checks"
SKIP_DRAIN = "machine.cluster.x-k8s.io/exclude-node-draining"
# the fields of a template that determine what a new Machine runs
_REPLACING_FIELDS = ("version", "versions", "infrastructureRef", "bootstrap", "providerSpec")


def deployment_object(api: MachineApi, raw: Json) -> DeploymentObject:
    """Parse a MachineDeployment. Never raises, whatever the object contains."""
    metadata, spec = raw["metadata"], raw.get("spec") or {}
    strategy = strategy_of(spec)
    rolling = strategy.get("rollingUpdate") or {}
    owner = controller(raw) or next(iter(metadata.get("ownerReferences") or ()), None)
    skipped = tuple(filter(None, map(str.strip, annotations_of(raw).get(SKIP_CHECKS, "").split(","))))
    return DeploymentObject(
        api=api,
        namespace=metadata["namespace"],
        name=metadata["name"],
        uid=metadata["uid"],
        version=spec_version(api, raw),
        strategy=strategy.get("type") or "RollingUpdate",
        max_surge=str(rolling.get("maxSurge", 1)),
        max_unavailable=str(rolling.get("maxUnavailable", 0)),
        paused="its own spec or annotation" if is_paused(raw) else "",
        cluster=spec.get("clusterName", ""),
        owner=owner_text(owner),
        topology=_BY_TOPOLOGY in labels_of(raw),
        topology_name=next((labels_of(raw)[key] for key in _TOPOLOGY_NAMES if key in labels_of(raw)), ""),
        skew_checks=tuple(check for check in _skew_checks(spec) if not {check, "All"} & set(skipped)),
        skipped_checks=skipped,
        rolled_out_by=rolled_out_by(raw),
        rollout=rollout(raw),
    )


def _skew_checks(spec: Json) -> Iterator[str]:
    """See Cluster API's core/reconcilers/machineset/machineset_preflight.go."""
    yield "KubernetesVersionSkew"
    bootstrap = ((spec.get("template") or {}).get("spec") or {}).get("bootstrap") or {}
    if (bootstrap.get("configRef") or {}).get("kind") == "KubeadmConfigTemplate":
        yield "KubeadmVersionSkew"


def pool_object(api: MachineApi, raw: Json) -> DeploymentObject:
    """Parse a MachinePool."""
    nodes = frozenset(ref.get("uid", "") for ref in (raw.get("status") or {}).get("nodeRefs") or ())
    return replace(deployment_object(api, raw), kind="MachinePool", node_uids=nodes)


def cluster_object(api: ClusterApi, raw: Json) -> ClusterObject:
    """A Cluster."""
    metadata, spec = raw["metadata"], raw.get("spec") or {}
    workers = (spec.get("topology") or {}).get("workers") or {}
    concurrency = annotations_of(raw).get(_CONCURRENCY, "")
    return ClusterObject(
        api=api,
        namespace=metadata["namespace"],
        name=metadata["name"],
        uid=metadata["uid"],
        paused=is_paused(raw),
        topology=spec_version(api, raw),
        control_plane=_control_plane(spec.get("controlPlaneRef")),
        workers=tuple((kind, worker["name"]) for kind, key in _WORKERS.items() for worker in workers.get(key) or ()),
        deferred=dict(_deferred(workers)),
        concurrency=int(concurrency) if concurrency.isdecimal() else 1,
        rolled_out_by=rolled_out_by(raw),
    )


def _control_plane(reference: Json | None) -> ControlPlaneObject | None:
    if not reference:
        return None
    group = reference.get("apiGroup") or reference.get("apiVersion", "").partition("/")[0]
    return ControlPlaneObject(group=group, kind=reference.get("kind", ""), name=reference.get("name", ""))


def _deferred(workers: Json) -> Iterator[tuple[tuple[str, str], str]]:
    """Yield the kind and name of each worker group whose upgrade a topology defers, with the annotation that does so.

    A hold also applies to all later entries of its list (exp/topology/desiredstate in Cluster API).
    """
    for kind, key in _WORKERS.items():
        hold = ""
        for worker in workers.get(key) or ():
            if not hold and _HOLD in annotations_of(worker):
                hold = f"{_HOLD} on {worker['name']}"
            if hold or _DEFER in annotations_of(worker):
                yield (kind, worker["name"]), hold or f"{_DEFER} on {worker['name']}"


def machine_object(api: MachineApi, raw: Json, current_sets: Collection[str] = ()) -> tuple[MachineObject, Json | None]:
    """A Machine, and the reference to what controls it."""
    metadata, spec, status = raw["metadata"], raw.get("spec") or {}, raw.get("status") or {}
    node = status.get("nodeRef") or {}
    machine = MachineObject(
        api=api,
        namespace=metadata["namespace"],
        name=metadata["name"],
        uid=metadata["uid"],
        cluster=spec.get("clusterName", ""),
        node=node.get("name", ""),
        node_uid=node.get("uid", ""),
        provider_id=spec.get("providerID") or "",
        current=is_current(raw, current_sets),
        control_plane=_CONTROL_PLANE in labels_of(raw) and not metadata.get("deletionTimestamp"),
        skips_drain=SKIP_DRAIN in annotations_of(raw),
        drain_limit=drain_limit(raw),
    )
    return machine, controller(raw)


def written_version(api: str, raw: Json) -> str:
    """The version as its owner wrote it: Cluster API demands a `v`, machine-controller's users leave it out."""
    return version_in(api, raw["spec"]["template"].get("spec") or {})


def version_in(api: str, spec: Json) -> str:
    """The version in the specification of a Machine or of its template; empty if there is none."""
    if api.startswith("cluster.x-k8s.io/"):
        return str(spec.get("version") or "")
    return str((spec.get("versions") or {}).get("kubelet") or "")


def strategy_of(spec: Json) -> Json:
    """The strategy, which v1beta2 has in `rollout`; empty means the default, RollingUpdate."""
    strategy: Json = (spec.get("rollout") or spec).get("strategy") or {}
    return strategy


def is_paused(raw: Json) -> bool:
    """Whether its field or Cluster API's annotation pauses it."""
    return bool((raw.get("spec") or {}).get("paused")) or _PAUSED in annotations_of(raw)


def rolled_out_by(raw: Json) -> str:
    """First 8 digits of the run that changed its version and still waits for its rollout."""
    label = labels_of(raw).get(ROLLOUT_LABEL)
    return label or annotations_of(raw).get(ROLLOUT_ANNOTATION, "").partition(" ")[0]


def spec_version(api: str, raw: Json) -> Version | None:
    """The version in the spec of a MachineDeployment or MachinePool, or in the topology of a Cluster."""
    spec = raw.get("spec") or {}
    if "template" in spec:
        return parse_version(written_version(api, raw))
    return parse_version((spec.get("topology") or {}).get("version", ""))


def rollout_patch(api: str, raw: Json, version: Version, short_run_id: str) -> Json:
    """The patch that sets the version of a MachineDeployment or Cluster, and labels it with the run.

    Cluster API requires a leading `v`. machine-controller accepts both forms, so the existing form is kept.
    """
    spec: Json
    if "template" not in raw["spec"]:
        spec = {"topology": {"version": str(version)}}
    elif api == MACHINE_CONTROLLER:
        kubelet = str(version) if written_version(api, raw).startswith("v") else version.bare
        spec = {"template": {"spec": {"versions": {"kubelet": kubelet}}}}
    else:
        spec = {"template": {"spec": {"version": str(version)}}}
    return {"metadata": {"labels": {ROLLOUT_LABEL: short_run_id}}, "spec": spec}


def current_set(deployment: Json, sets: Sequence[Json]) -> str:
    """The uid of the MachineSet that has the MachineDeployment's current template; empty until there is one."""
    if not rollout(deployment).observed:
        return ""
    own = [machine_set for machine_set in sets if owns(deployment, machine_set)]
    # a forced rollout creates another MachineSet with the same template
    newest = max(
        (machine_set for machine_set in own if _template(machine_set) == _template(deployment)),
        key=_revision,
        default=None,
    )
    return str(newest["metadata"]["uid"]) if newest else ""


def owns(owner: Json, raw: Json) -> bool:
    """Whether the first object is the controller of the second."""
    return bool((controller(raw) or {}).get("uid") == owner["metadata"]["uid"])


def is_current(machine: Json, current_sets: Collection[str]) -> bool:
    """Whether a Machine is in one of these MachineSets, and is neither being deleted nor being updated in place."""
    changing = machine["metadata"].get("deletionTimestamp") or any(
        key.startswith(_IN_PLACE) for key in annotations_of(machine)
    )
    return not changing and (controller(machine) or {}).get("uid") in current_sets


def _template(raw: Json) -> list[object]:
    spec = (raw["spec"].get("template") or {}).get("spec") or {}
    return [spec.get(key) for key in _REPLACING_FIELDS]


def _revision(machine_set: Json) -> int:
    revisions = (annotations_of(machine_set).get(key, "") for key in _REVISIONS)
    return next((int(text) for text in revisions if text.isdecimal()), 0)


def drain_limit(machine: Json) -> DrainLimit | None:
    """The drain timeout of a Cluster API Machine. Without one, its drain waits indefinitely."""
    spec = machine.get("spec") or {}
    if seconds := (spec.get("deletion") or {}).get("nodeDrainTimeoutSeconds"):
        return DrainLimit(seconds, "nodeDrainTimeoutSeconds")
    seconds = go_seconds(spec.get("nodeDrainTimeout") or "")
    return DrainLimit(seconds, "nodeDrainTimeout") if seconds else None


def go_seconds(text: str) -> float | None:
    """The length of a timeout such as `1h30m`; None if it is negative or invalid, like an unexpanded `$(TIMEOUT)`."""
    try:
        seconds = duration_seconds(text)
    except ValueError:
        return None
    return seconds if seconds >= 0 else None


def owner_text(owner: Json | None) -> str:
    """Kind and name of an owner reference, or `none`."""
    return f"{owner['kind']}/{owner['name']}" if owner else "none"


def rollout(raw: Json) -> Rollout:
    """The replica counts of a rollout; missing ones are 0. v1beta2 calls `updatedReplicas` `upToDateReplicas`."""
    status = raw.get("status") or {}
    wanted = (raw.get("spec") or {}).get("replicas")
    updated = status.get("upToDateReplicas", status.get("updatedReplicas"))
    return Rollout(
        observed=int(status.get("observedGeneration") or 0) >= int(raw["metadata"].get("generation", 0)),
        wanted=1 if wanted is None else int(wanted),
        replicas=int(status.get("replicas") or 0),
        updated=int(updated or 0),
        ready=int(status.get("readyReplicas") or 0),
        available=int(status.get("availableReplicas") or 0),
    )
