"""Which volumes of a pod's spec count as state."""

import pytest

from kubectl_upgrade.facts.pods.read import moving_pod
from kubectl_upgrade.model.cluster.local_volumes import SAFE_TO_EVICT, SAFE_VOLUMES
from tests.support.data_apps import empty_dir, host_path

CLAIM = {"name": "claim", "persistentVolumeClaim": {"claimName": "claim"}}
TEMPORARY = "/tmp"  # noqa: S108 - a path in a pod


def judged(volume, path, kind="ReplicaSet", annotations=None, *, beside=(), read_only=False, **spec):  # noqa: PLR0913
    """`state`, `scratch`, or None if the volume does not count."""
    mounts = [{"name": volume["name"], "mountPath": path, "readOnly": read_only}]
    containers = [{"name": "first"}, {"name": "app", "volumeMounts": mounts}]
    owner = {"apiVersion": "apps/v1", "kind": kind, "name": "app", "controller": True}
    metadata = {"namespace": "shop", "name": "app", "ownerReferences": [owner], "annotations": annotations}
    spec |= {"nodeName": "w1", "containers": containers, "volumes": [volume, *beside]}
    found = moving_pod({"metadata": metadata, "spec": spec}, ()).local_volumes
    return next(("state" if one.holds_state else "scratch" for one in found), None)


@pytest.mark.parametrize(
    ("volume", "path", "more", "expected"),
    [
        (empty_dir("files"), "/uploads", {}, "state"),
        (empty_dir("files"), "/var/lib/mysql", {}, "state"),
        (empty_dir("influxdb"), "/opt/x", {}, "state"),
        (empty_dir("files"), "/files", {"kind": "StatefulSet"}, "state"),
        (empty_dir("files"), "/files", {"annotations": {SAFE_TO_EVICT: "false"}}, "state"),
        (empty_dir("files"), "/files", {"annotations": {"karpenter.sh/do-not-disrupt": "true"}}, "state"),
        (empty_dir("data"), "/files", {"beside": [CLAIM]}, "state"),
        (empty_dir("data"), "/data", {"annotations": {SAFE_VOLUMES: "other"}}, "state"),
        ({"name": "data", "ephemeral": {}}, "/data", {}, "state"),
        (empty_dir("files"), "/files", {}, "scratch"),
        (empty_dir("metadata"), "/feedback", {}, "scratch"),
        (empty_dir("data"), TEMPORARY, {"annotations": {SAFE_TO_EVICT: "false"}}, "scratch"),
        (empty_dir("scratch-data"), "/controller", {}, "scratch"),
        (empty_dir("cookie"), "/var/lib/app", {"kind": "StatefulSet", "beside": [CLAIM]}, "scratch"),
        (empty_dir("data", medium="Memory"), "/data", {}, "scratch"),
        (empty_dir("data"), "/data", {"read_only": True}, "scratch"),
        (empty_dir("data"), "/data", {"kind": "Job", "restartPolicy": "Never"}, "scratch"),
        (empty_dir("data"), "/data", {"priorityClassName": "system-cluster-critical"}, "scratch"),
        (empty_dir("data"), "/data", {"annotations": {"kubectl.kubernetes.io/default-container": "first"}}, "scratch"),
        (empty_dir("data"), "/data", {"annotations": {SAFE_TO_EVICT: "true"}}, "scratch"),
        (empty_dir("data"), "/data", {"annotations": {SAFE_VOLUMES: "other, data"}}, "scratch"),
        (host_path("/home/app"), TEMPORARY, {}, "state"),
        (host_path("/etcetera"), "/files", {}, "state"),
        (host_path(f"{TEMPORARY}/mysql"), "/var/lib/mysql", {}, "state"),
        ({"name": "file", "hostPath": {"path": "/srv/app.sqlite", "type": "File"}}, "/app.sqlite", {}, "state"),
        (host_path("/srv/app"), "/data", {"annotations": {SAFE_TO_EVICT: "true"}}, "scratch"),
        (host_path("/srv/app"), "/data", {"read_only": True}, None),
        (host_path("/"), "/host", {}, None),
        (host_path("/var/lib/containerd"), "/data", {}, None),
        ({"name": "socket", "hostPath": {"path": "/var/lib/agent/api", "type": "Socket"}}, "/api", {}, None),
    ],
)
def test_a_volume_is_judged_by_its_names_mounts_and_annotations(volume, path, more, expected):
    assert judged(volume, path, **more) == expected
