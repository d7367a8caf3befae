"""Tells from a pod's spec which of its volumes are local, and which of those probably hold state.

The API does not show what a volume contains, so its names and mounts are the evidence. The rules name no product.
tests/checks/test_public_workloads.py measures them on public workloads.
"""

import re
from collections.abc import Iterator, Sequence
from functools import lru_cache

from kubectl_upgrade.model.cluster.local_volumes import SAFE_TO_EVICT, SAFE_VOLUMES, LocalVolume
from kubectl_upgrade.world import Json


def _directories(names: str) -> tuple[str, ...]:
    return tuple(f"/{name}/" for name in names.split())


_TEMPORARY = _directories("tmp var/tmp")
_SYSTEM = _TEMPORARY + _directories("var/cache run var/run var/lock var/log dev sys proc etc var/lib/kubelet")
# what else belongs to the node's operating system and container runtime
_OF_THE_NODE = _SYSTEM + _directories(
    "bin sbin lib lib64 boot usr/bin usr/sbin usr/lib usr/libexec usr/src usr/local/bin opt/cni "
    "var/lib/cni var/lib/containerd var/lib/containers var/lib/docker"
)
_FOR_STATE = _directories("var/lib srv")
_NOT_FILES = frozenset({"Socket", "CharDevice", "BlockDevice"})

_STATE_WORD = re.compile(r"\b(?!metadata\b)([a-z]*(data|db)|datadir|databases?|storage|uploads?|persisten(t|ce)|wal)\b")
_SCRATCH_WORD = re.compile(r"\b(scratch|te?mp|caches?|sock(ets?)?|logs?|certs?|tls|plugins)\b")
_CONFIG_WORD = re.compile(r"\b(conf|configs?)\b")
_SEPARATORS = re.compile(r"[^a-z]+")

# Sidecar injectors set it, so that kubectl picks the application's container.
_DEFAULT_CONTAINER = "kubectl.kubernetes.io/default-container"
_ADD_ON_PRIORITIES = frozenset({"system-cluster-critical", "system-node-critical"})
_CACHED = 10_000


def local_volumes_of(pod: Json, owner_kind: str, *, asks_to_stay: bool) -> tuple[LocalVolume, ...]:
    """The pod's emptyDirs, its generic ephemeral volumes, and the hostPaths in which it can write its own files.

    `asks_to_stay`: it has a do-not-evict annotation.
    """
    found = []
    for volume in pod["spec"].get("volumes") or ():
        if "emptyDir" in volume or "ephemeral" in volume:
            on_disk = (volume.get("emptyDir") or {}).get("medium", "") == ""
            holds_state = on_disk and _holds_state(pod, volume["name"], owner_kind, asks_to_stay=asks_to_stay)
            found.append(
                _volume("emptyDir" if "emptyDir" in volume else "ephemeral volume", volume["name"], holds_state)
            )
        elif "hostPath" in volume and _has_own_files(pod, volume):
            found.append(_volume("hostPath", volume["name"], True, volume["hostPath"]["path"]))  # noqa: FBT003 - cached
    return tuple(_exempted(found, pod["metadata"].get("annotations") or {})) if found else ()


# the pods of a workload share their objects
_volume = lru_cache(_CACHED)(LocalVolume)


def _exempted(volumes: Sequence[LocalVolume], annotations: Json) -> Iterator[LocalVolume]:
    """Apply the cluster autoscaler's annotations."""
    for volume in volumes:
        if volume.holds_state and (
            annotations.get(SAFE_TO_EVICT) == "true"
            or volume.name in map(str.strip, annotations.get(SAFE_VOLUMES, "").split(","))
        ):
            yield volume._replace(holds_state=False)
        else:
            yield volume


def _has_own_files(pod: Json, volume: Json) -> bool:
    """Whether the pod can write to a hostPath that holds an application's files, and not the node's."""
    path = volume["hostPath"]["path"]
    if path == "/" or volume["hostPath"].get("type") in _NOT_FILES or path.endswith(".sock"):
        return False
    is_application_directory = not _is_under(path, _OF_THE_NODE) or (
        _is_under(path, _TEMPORARY) and _has(_STATE_WORD, f"{path} {volume['name']}")
    )
    return is_application_directory and bool(_writable_mounts(pod["spec"]["containers"], volume["name"]))


def _holds_state(pod: Json, name: str, owner_kind: str, *, asks_to_stay: bool) -> bool:
    """Whether a volume that is deleted with its pod probably holds state, as opposed to scratch files."""
    spec = pod["spec"]
    # A pod that runs to completion loses the volume at its end anyway. A drain waits for work that cannot be redone.
    if _has(_SCRATCH_WORD, name) or spec.get("restartPolicy", "Always") != "Always":
        return False
    default = (pod["metadata"].get("annotations") or {}).get(_DEFAULT_CONTAINER)
    containers = [container for container in spec["containers"] if container["name"] == default] or spec["containers"]
    paths = [path for path in _writable_mounts(containers, name) if not _is_under(path, _SYSTEM)]
    if not paths:
        return False
    if any("persistentVolumeClaim" in volume for volume in spec["volumes"]):
        return _has(_STATE_WORD, name)  # its state is in the claim, unless this volume's own name says otherwise
    if asks_to_stay or owner_kind == "StatefulSet":
        return True
    # A stateless add-on of the cluster rebuilds its files from the API.
    if spec.get("priorityClassName") in _ADD_ON_PRIORITIES:
        return False
    is_in_state_directory = not _has(_CONFIG_WORD, name) and any(_is_under(path, _FOR_STATE) for path in paths)
    return is_in_state_directory or any(_has(_STATE_WORD, text) for text in (name, *paths))


def _writable_mounts(containers: Sequence[Json], name: str) -> list[str]:
    mounts = (mount for container in containers for mount in container.get("volumeMounts") or ())
    return [mount["mountPath"] for mount in mounts if mount["name"] == name and not mount.get("readOnly")]


def _is_under(path: str, directories: tuple[str, ...]) -> bool:
    return f"{path}/".startswith(directories)


@lru_cache(_CACHED)
def _has(word: re.Pattern[str], text: str) -> bool:
    return word.search(_SEPARATORS.sub(" ", text.lower())) is not None
