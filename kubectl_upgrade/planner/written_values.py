"""The values that `plan` writes for fields of steps, where they differ from the fields' defaults.

A default applies when a plan omits the field. It never changes, so that older plans keep their meaning, and therefore
often differs from what a new plan does. `explain` and the page of steps show both.
"""

from kubectl_upgrade.model.wait_limit import DRAIN_CAP_SECONDS, RECOVERY_CAP_SECONDS
from kubectl_upgrade.planner.order import APISERVER_GRACE_SECONDS
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.emulation import RewriteManifests
from kubectl_upgrade.steps.kubeadm import KubeadmApply, KubeadmNode
from kubectl_upgrade.steps.maintenance import WaitMachine
from kubectl_upgrade.steps.restart import OneRestart
from kubectl_upgrade.steps.try_pod import TakePodBaseline, TryPod
from kubectl_upgrade.steps.waits import WaitAddOns

_BY_KUBEADM = "if kubeadm replaces the static pods"
_KUBEADM_RESTARTS = {
    "apiserverGraceSeconds": f"{APISERVER_GRACE_SECONDS} {_BY_KUBEADM}",
    "nudgeKubelet": f"true {_BY_KUBEADM}",
}
_WRITTEN: dict[type[Step], dict[str, str]] = {
    DrainNode: {
        "maxTimeoutSeconds": f"{DRAIN_CAP_SECONDS}, or less for a short window, unless you set the drain timeout",
        "unfinishedWork": "wait",
        "keepMajority": "true",
        "failedSurge": "evict with --surge",
    },
    KubeadmApply: {"repeatPreflight": "false after kubeadm-preflight", **_KUBEADM_RESTARTS},
    KubeadmNode: _KUBEADM_RESTARTS,
    OneRestart: {"holdConnections": "true for a single control plane that can hold connections"},
    RewriteManifests: _KUBEADM_RESTARTS,
    TakePodBaseline: {"required": "true"},
    TryPod: {"everyWorker": "true", "final": "true"},
    WaitAddOns: {"timeoutSeconds": "a timeout that grows with the number of nodes"},
    WaitMachine: {"maxTimeoutSeconds": str(RECOVERY_CAP_SECONDS)},
}


def written_value(step: type[Step], field: str) -> str:
    """What `plan` writes for a field such as `keepMajority`, and when. Empty if it leaves the field at its default."""
    return next((values[field] for kind, values in _WRITTEN.items() if issubclass(step, kind) and field in values), "")
