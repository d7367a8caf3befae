"""What the stages of a plan are for. A stage of one step that has the step's name is explained by that step."""

from __future__ import annotations

# in the order of an upgrade, then the others
STAGES = {
    "pod-baseline": "Every worker runs a test pod, to record what works before the first change.",
    "prepare-updates": "Every node fetches the updates of its operating system. Nothing changes yet.",
    "prepare": "Every node fetches packages and pulls images. Nothing changes yet.",
    "prepare-etcd": "Control planes pull the image of a later patch of etcd, which the next minor needs first.",
    "backup": "Each control plane saves its data, for a rollback.",
    "trial": "Each control plane starts the new programs on a copy of its data. What they refuse stops the run before "
    "anything changes.",
    "etcd-members": "One etcd member after the other moves to a later patch. In a rollback it returns from there.",
    "first-control-plane": "The first control plane gets the new version, and kubeadm upgrades the cluster's "
    "configuration.",
    "early-add-ons": "Waits for CoreDNS and kube-proxy before the next control plane is drained.",
    "other-control-planes": "The other control planes get the new version, one at a time.",
    "final-control-planes": "The second step of an upgrade in two steps: control planes behave as the minor they run.",
    "add-ons": "Waits until CoreDNS and kube-proxy have rolled out.",
    "control-plane-kubelets": "Kubelets of control planes follow, where kubeadm restarts one program after the other.",
    "canary": "Some workers of a pool go first, one at a time.",
    "workers": "Workers get the new kubelet, some at a time. Each pool has a stage of its own, with the pool's name.",
    "cluster-topologies": "Clusters of Cluster API get the new version, and their controllers replace the Machines.",
    "machine-deployments": "MachineDeployments get the new version, and their controllers replace the Machines.",
    "configuration": "In a rollback: kubeadm's ConfigMaps, CoreDNS and kube-proxy are restored from the backup.",
    "restored-add-ons": "In a rollback: waits for CoreDNS and kube-proxy before workers are drained.",
    "last-trial": "In a rollback: the earlier programs read all objects once more, as drains may have taken hours.",
    "etcd-downgrade": "In a rollback: prepares etcd for its earlier minor.",
    "control-planes": "In a rollback: control planes get their earlier version, one at a time. In plans that keep the "
    "version: control planes are maintained. In an upgrade see first-control-plane and other-control-planes.",
}
