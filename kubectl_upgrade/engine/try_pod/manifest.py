"""The test pod's manifest, and the taints that it tolerates."""

from collections.abc import Sequence
from hashlib import sha256

from kubectl_upgrade.model.names import HARMLESS_TAINTS, TEST_POD_LABEL
from kubectl_upgrade.world import Json

NAME_PREFIX = "upgrade-cp-try-pod"
CONTAINER = "pause"


def pod_name(short_run_id: str, node: str, pulls_for: str = "") -> str:
    """Return the test pod's name. It is the same for every attempt of a run, so that a resumed run finds the pod."""
    purpose = f"{node} {pulls_for}" if pulls_for else node
    return f"{NAME_PREFIX}-{short_run_id}-{_short_hash(purpose)}"


def taint_name(taint: Json) -> str:
    """Return `KEY:EFFECT`, as `kubectl taint` writes a taint without its value."""
    return f"{taint['key']}:{taint['effect']}"


def taint_id(taint: Json) -> str:
    """Identifies a taint in a node's baseline. Its name can be too long for an argument of an action."""
    return _short_hash(taint_name(taint))


def pod_manifest(  # noqa: PLR0913 - everything that differs between test pods
    *,
    short_run_id: str,
    node: str,
    namespace: str,
    image: str,
    tolerated: Sequence[Json],
    lifetime_seconds: int,
    pulls_for: str = "",
) -> Json:
    """A pod that meets the `restricted` Pod Security Standard, and that kube-scheduler can only place on this node.

    With `pulls_for`, it pulls its image. That names the node under test, because several may compare with this one.
    """
    on_node = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]}
    container = {
        "name": CONTAINER,
        "image": image,
        "imagePullPolicy": "Always" if pulls_for else "Never",
        # node/lib/trial/test-pod.sh tells the container from the sandbox by this variable
        "env": [{"name": "UPGRADE_CP_TRY_POD", "value": "yes"}],
        # Zero requests fit on any node. Quotas and policies often require all four values.
        "resources": {"requests": {"cpu": "0", "memory": "0"}, "limits": {"cpu": "250m", "memory": "64Mi"}},
        "securityContext": {
            "allowPrivilegeEscalation": False,
            "readOnlyRootFilesystem": True,
            "capabilities": {"drop": ["ALL"]},
        },
    }
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": pod_name(short_run_id, node, pulls_for),
            "namespace": namespace,
            "labels": {
                "app.kubernetes.io/name": "try-pod",
                "app.kubernetes.io/managed-by": "upgrade-cp",
                TEST_POD_LABEL: short_run_id,
            },
            "annotations": {"cluster-autoscaler.kubernetes.io/safe-to-evict": "true"},
        },
        "spec": {
            "affinity": {
                "nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [on_node]}}
            },
            "tolerations": [
                *({"key": key, "operator": "Exists"} for key in HARMLESS_TAINTS),
                *({"key": taint["key"], "operator": "Exists", "effect": taint["effect"]} for taint in tolerated),
            ],
            # if the client is killed, the kubelet stops the pod
            "activeDeadlineSeconds": lifetime_seconds,
            # a deletion does not wait for the kubelet, which cannot finish it while the CNI plugin is broken
            "terminationGracePeriodSeconds": 0,
            "automountServiceAccountToken": False,
            "enableServiceLinks": False,
            "securityContext": {"runAsNonRoot": True, "runAsUser": 65535, "seccompProfile": {"type": "RuntimeDefault"}},
            "containers": [container],
        },
    }


def _short_hash(text: str) -> str:
    return sha256(text.encode()).hexdigest()[:12]
