"""A single node that needs none of the lab's exceptions: a virtual machine with cgroup v2, AppArmor and containerd 2.

Only timeouts differ from a plain `kubeadm init`, because the CPU is emulated.
"""

from tests.lab import virtual_machine
from tests.lab.kubeadm import Overrides
from tests.lab.layouts.base import Layout, name_value_list
from tests.lab.spec import Node

TIMEOUTS = {"controlPlaneComponentHealthCheck": "15m", "kubeletHealthCheck": "15m", "kubernetesAPICall": "10m"}
LEADER_ELECTION = {
    "leader-elect-lease-duration": "90s",
    "leader-elect-renew-deadline": "75s",
    "leader-elect-retry-period": "10s",
}


class Stock(Layout):
    def overrides(self, node: Node) -> Overrides:  # noqa: ARG002 - there is only one
        patient = {"extraArgs": name_value_list(LEADER_ELECTION)}
        return Overrides(
            cluster={"controllerManager": patient, "scheduler": patient},
            registration={"taints": []},
            init={"timeouts": TIMEOUTS},
        )

    def finish(self) -> None:
        """The node can be Ready minutes before the controller manager creates the first pod."""
        self._kubectl("rollout", "status", "--namespace=kube-system", "deployment/coredns", limit=virtual_machine.LIMIT)
