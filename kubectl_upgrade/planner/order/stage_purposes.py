"""What each stage of a plan is for. A stage that is named after its only step is explained by that step."""

# in the order of an upgrade, then the others
STAGES = {
    "pod-baseline": "Nodes run a test pod, to record what works before the first change.",
    "prepare-updates": "Every node downloads operating system updates. Nothing changes yet.",
    "prepare-containerd": "Every node downloads containerd, and tests it with its configuration. Nothing changes yet.",
    "prepare": "Every node downloads packages and pulls images. Nothing changes yet.",
    "prepare-etcd": "Control planes pull the image of a newer etcd patch release, which the next minor version "
    "requires.",
    "backup": "Each control plane backs up its data for a rollback.",
    "trial": "Each control plane starts the new components on a copy of its data. If they fail, the run stops before "
    "anything changes.",
    "forecast": "The first control plane evaluates the drains on a copy of its data, with the new kube-scheduler. A "
    "deadlock or a permanent outage stops the run before anything changes.",
    "etcd-members": "The etcd members are upgraded to a newer patch release, one at a time. In a rollback, they return "
    "from that release to the version in the backup.",
    "first-control-plane": "The first control plane is upgraded, and kubeadm upgrades the cluster's configuration.",
    "early-add-ons": "Waits for CoreDNS and kube-proxy before the next control plane is drained.",
    "other-control-planes": "The other control planes are upgraded, one at a time.",
    "final-control-planes": "The second step of a two-step upgrade: the control planes stop emulating the previous "
    "minor version.",
    "add-ons": "Waits until CoreDNS and kube-proxy have rolled out.",
    "control-plane-kubelets": "The kubelets of the control planes are upgraded, if kubeadm has replaced the static "
    "pods one at a time.",
    "canary": "A few workers of a pool are upgraded first, one at a time.",
    "workers": "The kubelets of the workers are upgraded, up to maxUnavailable at a time. Each pool has its own stage, "
    "which is named after the pool.",
    "cluster-topologies": "The topology version of each Cluster API Cluster is updated, and its controllers replace "
    "the Machines.",
    "machine-deployments": "The version of each MachineDeployment is updated, and its controller replaces the "
    "Machines.",
    "configuration": "In a rollback: kubeadm's ConfigMaps, CoreDNS and kube-proxy are restored from the backup.",
    "restored-add-ons": "In a rollback: waits for CoreDNS and kube-proxy before workers are drained.",
    "last-trial": "In a rollback: the earlier components read all objects once more, because the drains may have taken "
    "hours.",
    "etcd-downgrade": "In a rollback: prepares etcd for the downgrade to its earlier minor version.",
    "control-planes": "In a rollback: the control planes are restored to their earlier version, one at a time. In a "
    "maintenance plan: the control planes are maintained. For an upgrade, see first-control-plane and "
    "other-control-planes.",
}
