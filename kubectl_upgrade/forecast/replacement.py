"""The pod that a controller would create in place of an evicted one.

It is copied from the evicted pod and not from a template. So it keeps what admission webhooks added, such as sidecars
and node selectors, and its owner may be of any kind.
"""

from collections.abc import Collection, Iterator, Mapping
from copy import deepcopy

from kubectl_upgrade.facts.pods.placement import node_name_manager
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.world import Json

# These fields of containers and kinds of volumes make up most of a pod's size, and the scheduler does not read them.
_RUNTIME_FIELDS = frozenset(
    {
        *("args", "command", "env", "envFrom", "lifecycle", "volumeMounts"),
        *("livenessProbe", "readinessProbe", "startupProbe"),
    }
)
KUBELET_VOLUMES = frozenset({"configMap", "downwardAPI", "emptyDir", "projected", "secret"})
# A pod that the scheduler preempts has to stay until the forecast has seen it.
_GRACE_SECONDS = 3600


def why_not_judged(pod: Json, schedulers: Collection[str]) -> str:
    """Why the copy cannot tell where the pod's replacement would run; empty if it can."""
    spec = pod["spec"]
    if spec["schedulerName"] not in schedulers:
        return f"its pods use the scheduler {spec['schedulerName']}"
    if any("ephemeral" in volume for volume in spec.get("volumes") or ()):
        return "each of its pods needs a new ephemeral volume"
    if spec.get("resourceClaims"):
        return "its pods use ResourceClaims"
    return ""


def registry_needs(pod: Json, missing_on: Mapping[str, tuple[str, ...]]) -> Iterator[str]:
    """Why the pod's replacement may not start in an air gap. Images that `missing_on` does not list are not checked."""
    for container in (*pod["spec"]["containers"], *(pod["spec"].get("initContainers") or ())):
        image = container.get("image", "")
        if image in missing_on and container.get("imagePullPolicy") == "Always":
            yield f"{image} needs a registry, because it has imagePullPolicy: Always"
        elif missing_on.get(image):
            yield f"{image} needs a registry or an import on {some_of(missing_on[image])}"


def replacement(pod: Json) -> Json:
    """The replacement's manifest, without a name."""
    metadata = pod["metadata"]
    spec = {key: value for key, value in pod["spec"].items() if key != "ephemeralContainers"}
    for kind in spec.keys() & {"containers", "initContainers"}:
        spec[kind] = [{key: container[key] for key in container.keys() - _RUNTIME_FIELDS} for container in spec[kind]]
    spec["volumes"] = [volume for volume in spec.get("volumes") or () if KUBELET_VOLUMES.isdisjoint(volume)]
    if not node_name_manager(pod):
        del spec["nodeName"]
    for key in spec.keys() & {"affinity", "topologySpreadConstraints"}:
        spec[key] = deepcopy(spec[key])
        _drop_merged_keys(spec[key])
    kept = {key: metadata[key] for key in metadata.keys() & {"namespace", "labels", "annotations", "ownerReferences"}}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": kept,
        "spec": {**spec, "terminationGracePeriodSeconds": _GRACE_SECONDS},
    }


def _drop_merged_keys(value: object) -> None:
    """Remove, in place, the matchLabelKeys and mismatchLabelKeys that are already in their label selector.

    The API server has merged them into the selector, and rejects a new pod that has a key in both.
    """
    if isinstance(value, dict):
        merged = {term["key"] for term in (value.get("labelSelector") or {}).get("matchExpressions") or ()}
        for name in value.keys() & {"matchLabelKeys", "mismatchLabelKeys"}:
            value[name] = [key for key in value[name] if key not in merged]
        for inner in value.values():
            _drop_merged_keys(inner)
    elif isinstance(value, list):
        for inner in value:
            _drop_merged_keys(inner)
