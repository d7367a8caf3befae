"""A single node that needs none of the lab's exceptions: a virtual machine with cgroup v2, AppArmor and containerd 2.

Only timeouts and intervals differ from a plain `kubeadm init`, because the CPU is emulated.

It needs `--control-planes 1 --workers 0`, and two cores.
"""

import json

from tests.lab import virtual_machine
from tests.lab.hardened import PATCHES
from tests.lab.kubeadm import Overrides
from tests.lab.layouts.base import Layout, name_value_list
from tests.lab.spec import Node

TIMEOUTS = {"controlPlaneComponentHealthCheck": "15m", "kubeletHealthCheck": "15m", "kubernetesAPICall": "10m"}
LEADER_ELECTION = {
    "leader-elect-lease-duration": "90s",
    "leader-elect-renew-deadline": "75s",
    "leader-elect-retry-period": "10s",
}
COMPONENTS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")


def probes(component: str) -> dict[str, object]:
    """A patch. The default probes keep this CPU busy, and the API server fails them under any further load."""
    container = {"name": component, "livenessProbe": {"periodSeconds": 120, "timeoutSeconds": 60}}
    if component != "kube-controller-manager":  # which has none
        container["readinessProbe"] = {"periodSeconds": 20, "timeoutSeconds": 60}
    return {"spec": {"containers": [container]}}


class Stock(Layout):
    def files(self) -> dict[str, bytes]:
        patches = {f"{PATCHES.lstrip('/')}/{name}.json": json.dumps(probes(name)).encode() for name in COMPONENTS}
        return super().files() | patches

    def overrides(self, node: Node) -> Overrides:  # noqa: ARG002 - there is only one
        patient = {"extraArgs": name_value_list(LEADER_ELECTION)}
        return Overrides(
            cluster={"controllerManager": patient, "scheduler": patient},
            registration={"taints": []},
            init={"timeouts": TIMEOUTS, "patches": {"directory": PATCHES}},
        )

    def finish(self) -> None:
        """The node can be Ready minutes before the controller manager creates the first pod."""
        self._kubectl("rollout", "status", "--namespace=kube-system", "deployment/coredns", limit=virtual_machine.LIMIT)
