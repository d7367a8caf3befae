"""Converts plans of the format `upgrade-cp/v1` to `upgrade-cp/v2`.

In v1, six fields had a second name, and some defaults were the less safe behavior of the first releases. The converted
plan states those values, so that it runs as it was reviewed. The input is not validated yet: whatever is malformed is
left as it is, for the reader to report.
"""

from collections.abc import Iterator
from copy import deepcopy
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from kubectl_upgrade.documents.yaml import Document

API_VERSION = "upgrade-cp/v1"
type Fields = dict[str, Any]

# `stages` or a step → the name of a field in digests → its name in v2. Files of v1 may use either
_RENAMED = {
    "stages": {"parallel": "workersInParallel", "atOnce": "workersAtOnce"},
    "backup-etcd": {"version": "before"},
    "clean-up": {"version": "after", "previous": "keepImagesFrom"},
    "kubeadm-apply": {"preflight": "repeatPreflight"},
}

_SPEED_UPS = {"apiserverGraceSeconds": 30, "nudgeKubelet": False}
_KUBEADM = {"ignorePreflightErrors": [], "emulated": "none", **_SPEED_UPS}
_HOLD = {"holdConnections": False}
_ROLLOUT = {"timeoutSeconds": 86400, "stallSeconds": 1800}
# a step, or the field that contains a mapping → its defaults in v1, which digests leave out. Never change these
_DEFAULTS: dict[str, Fields] = {
    "plan": {
        **{key: [] for key in ("waivers", "excludedWorkers", "poolSelectors", "preflight", "surge", "mayLose")},
        **{key: [] for key in ("architectures", "pools", "machineDeployments", "clusterTopologies")},
        "recoveryLimitSeconds": 1800,
    },
    "waivers": {"kubeadmErrors": [], "controlPlanes": False, "pools": []},
    "preflight": {"message": "", "fix": "", "diff": [], "nodes": []},
    "applications": {"down": [], "restart": [], "idleCanaries": []},
    "data": {"accepted": [], "blocked": [], "scratch": []},
    "stages": {"parallel": False, "prepareAhead": False, "maxFailures": 0},
    "window": {"days": []},
    "after": {"pause": False},
    "clusterConfiguration": {
        **dict.fromkeys(("etcdImageRepository", "dnsImageRepository", "dnsImageTag"), "none"),
        **dict.fromkeys(("dnsDisabled", "proxyDisabled"), False),
    },
    "controlPlanes": {
        "etcdBuild": 0,
        "held": [],
        "cordoned": False,
        "ready": True,
        "patches": "none",
        "storageSettings": [],
        "backup": "none",
    },
    "pools": {"patches": "none", "etcdMembers": False},
    "machineDeployments": {"maxSurge": "1", "maxUnavailable": "0", "owner": "none", "topology": False},
    **{step: {"timeoutSeconds": 300} for step in ("wait-etcd", "wait-machine", "wait-node")},
    **{step: {"timeoutSeconds": 600} for step in ("after-drain", "after-hop", "before-drain", "before-hop")},
    **{step: {"timeoutSeconds": 600} for step in ("before-uncordon", "wait-add-ons", "wait-control-plane")},
    **{step: {"back": False} for step in ("fetch-packages", "install-kubeadm", "install-kubelet")},
    **{step: {"exceptContainerd": False} for step in ("fetch-updates", "install-updates")},
    **{step: {"ignorePreflightErrors": []} for step in ("kubeadm-preflight", "prepare-kubelet")},
    **dict.fromkeys(("renew-certificates", "replace-control-plane", "replace-etcd", "replace-static-pods"), _HOLD),
    **dict.fromkeys(("upgrade-cluster-topology", "upgrade-machine-deployment"), _ROLLOUT),
    "after-uncordon": {"timeoutSeconds": 3600},
    "drain-node": {
        "timeoutSeconds": 900,
        "onTimeout": "stop",
        "emptyDir": "delete",
        "unmanagedPods": "stop",
        "unfinishedWork": "evict",
        "keepMajority": False,
        "failedSurge": "stop",
    },
    "fetch-containerd": {"checksums": []},
    "forecast-drains": {"limitSeconds": 90},
    "keep-settings": {"lost": [], "droppedGates": [], "regenerated": []},
    "kubeadm-apply": {**_KUBEADM, "preflight": True},
    "kubeadm-node": _KUBEADM,
    "reboot-node": {"timeoutSeconds": 900},
    "reconfigure-node": {**_HOLD, "names": [], "renewCertificates": False},
    "replace-flags": {"flags": [], "gates": []},
    "restore-control-plane": {**_HOLD, "etcdTag": "none"},
    "restore-manifests": {**_HOLD, "etcdTag": "none", **_SPEED_UPS},
    "rewrite-manifests": _SPEED_UPS,
    "take-pod-baseline": {"required": False, "controlPlanes": False},
    "try-control-plane": {"emulated": "none", "mayLose": [], "addOns": True},
    "try-pod": {"timeoutSeconds": 180, "everyWorker": False, "final": False, "controlPlanes": False},
    "wait-kubelet-config-access": {"timeoutSeconds": 120},
}

# A waiver of these checks had no limit unless it had `covers`.
_DESTRUCTIVE_WAIVERS = (
    "changed-files",
    "changed-since-upgrade",
    "manifests-as-rendered",
    "pod-readmission",
    "settings-kept",
    "stored-data-readable",
    "survives-reboot",
    "unmanaged-pods",
)
# A stage with only these steps runs the same on control planes, whether it is parallel or not.
_PREPARING_STEPS = (
    "clean-up",
    "fetch-containerd",
    "fetch-packages",
    "fetch-updates",
    "keep-settings",
    "pull-etcd",
    "pull-images",
    "refresh-repository-key",
    "take-pod-baseline",
    "try-containerd",
    "try-kubelet",
    "upload-files",
)


@dataclass(frozen=True)
class Conversion:
    """A plan of v1, and the same plan in v2."""

    original: Fields
    text: str
    """the file. A run stores this, so that its copy of the plan has the same digest"""
    data: Fields
    """in v2. Every value has kept its place, so that a problem is reported at its line in the file"""
    obsolete: tuple[str, ...]
    """the steps whose behavior v2 cannot express. Such a plan can be reviewed and aborted, but not applied"""

    @cached_property
    def fields(self) -> Fields:
        """What the digest and the checksums of a valid plan are computed from: the original without its defaults, with
        the first name of each field, and with one finding for each node.
        """
        plan: Fields = _without_defaults(self.original, "plan")
        if "preflight" in plan:
            plan["preflight"] = [entry for finding in plan["preflight"] for entry in _for_each_node(finding)]
        return plan


def convert(document: Document) -> Conversion | None:
    """Convert a v1 document to v2. Returns None for any other document."""
    if not isinstance(document.data, dict) or document.data.get("apiVersion") != API_VERSION:
        return None
    plan: Fields = deepcopy(document.data) | {"apiVersion": "upgrade-cp/v2"}
    for waiver in _mappings(plan, "waivers"):
        if waiver.get("check") == "drain" and not (waiver.get("controlPlanes") or waiver.get("pools")):
            waiver["covers"] = "all"
        elif waiver.get("check") in _DESTRUCTIVE_WAIVERS:
            waiver.setdefault("covers", "all")
    control_planes = [node.get("name") for node in _mappings(plan, "controlPlanes")]
    obsolete: list[str] = []
    for hop in _mappings(plan, "hops"):
        for stage in _mappings(hop, "stages"):
            has_control_planes, has_workers = _kinds_of_nodes(stage, control_planes, has_pools=bool(plan.get("pools")))
            _rename(stage, _RENAMED["stages"])
            if not has_workers:
                _drop_parallelism(stage)
            for step in _mappings(stage, "steps"):
                name, values = step.get("do"), step.setdefault("with", {})
                if isinstance(name, str) and isinstance(values, dict):
                    _convert_step(name, values)
                    lacking = _drop_switches(name, values, control_planes=has_control_planes, workers=has_workers)
                    obsolete += [f"{name} without {field}" for field in lacking]
    return Conversion(document.data, document.text, plan, tuple(dict.fromkeys(obsolete)))


def _mappings(parent: Fields, key: str) -> list[Fields]:
    """The mappings in the list `parent[key]`, ignoring anything malformed. Callers change them in place."""
    items = parent.get(key)
    return [item for item in items if isinstance(item, dict)] if isinstance(items, list) else []


def _kinds_of_nodes(stage: Fields, control_planes: list[Any], *, has_pools: bool) -> tuple[bool, bool]:
    """Whether the stage runs on control planes, and whether it runs on anything else."""
    targets = stage.get("targets")
    if isinstance(targets, list):
        return any(name in control_planes for name in targets), any(name not in control_planes for name in targets)
    return targets == "all", targets != "all" or has_pools


def _rename(values: Fields, names: dict[str, str]) -> None:
    for old, new in names.items():
        if old in values and new not in values:
            values[new] = values.pop(old)


def _drop_parallelism(stage: Fields) -> None:
    """Remove the fields that `plan` no longer writes for a stage without workers, so that they are no difference."""
    only_prepares = all(step.get("do") in _PREPARING_STEPS for step in _mappings(stage, "steps"))
    if only_prepares and stage.get("workersInParallel") is True:
        del stage["workersInParallel"]
        stage.pop("workersAtOnce", None)


def _convert_step(name: str, values: Fields) -> None:
    """Rename a step's fields in place, and write out the v1 defaults that differ in v2."""
    _rename(values, _RENAMED.get(name, {}))
    if name == "drain-node":
        values.setdefault("unfinishedWork", "evict")
        values.setdefault("keepMajority", False)
    if name in {"drain-node", "wait-machine"}:  # the timeout was fixed unless it had a maximum
        values.setdefault("maxTimeoutSeconds", values.get("timeoutSeconds", _DEFAULTS[name]["timeoutSeconds"]))
    if name == "restore-manifests":  # it ignores them
        for field in _SPEED_UPS:
            values.pop(field, None)


def _drop_switches(name: str, values: Fields, *, control_planes: bool, workers: bool) -> Iterator[str]:
    """Remove, in place, the boolean fields that v2 no longer has because it always behaves as if they were true.

    Yields each one that was false or omitted, if that matters on this stage's control planes or workers.
    """
    matters = {
        "take-pod-baseline": {"required": True},
        "try-pod": {"everyWorker": True, "final": workers, "controlPlanes": control_planes},
    }
    for field, has_effect in matters.get(name, {}).items():
        if isinstance(values.get(field, False), bool) and not values.pop(field, False) and has_effect:
            yield field


def _without_defaults(value: Any, kind: str) -> Any:
    """Return a copy without v1's default values, and with each field under the name that digests use.

    `kind`: the step's name or the key that contains the value, for the lookup in `_DEFAULTS` and `_RENAMED`.
    """
    if isinstance(value, list):
        return [_without_defaults(item, kind) for item in value]
    if not isinstance(value, dict):
        return value
    first_names = {new: old for old, new in _RENAMED.get(kind, {}).items()}
    defaults = {"with": {}} if kind == "steps" else _DEFAULTS.get(kind, {})
    fields = {}
    for written, part in value.items():
        key = first_names.get(written) or written
        if key in {"maxUnavailable", "maxSurge"}:  # strings, which may be written as numbers
            fields[key] = str(part)
        else:
            fields[key] = _without_defaults(part, str(value.get("do")) if key == "with" else key)
    return {key: part for key, part in fields.items() if key not in defaults or part != defaults[key]}


def _for_each_node(finding: Fields) -> list[Fields]:
    shared = {key: part for key, part in finding.items() if key != "nodes"}
    return [shared | {"node": node} for node in finding.get("nodes", ())] or [shared]
