"""Describes what a repair does, and what the operator has to do afterwards."""

from collections.abc import Iterator

from kubectl_upgrade.repair.plans.plan import MEMBERS, RepairPlan
from kubectl_upgrade.text.formatting import several, some_of


def repairs(plan: RepairPlan) -> Iterator[str]:
    """Each part of the repair, in a few words."""
    if plan.renewal:
        yield f"renew the certificates of {some_of([*plan.renewal.together, *plan.renewal.in_turn])}"
    if plan.restore:
        source = "the surviving data" if plan.restore.source == MEMBERS else plan.restore.source
        yield f"restore etcd from {source} on {some_of([copy.node for copy in plan.restore.copies])}"
    elif etcd := plan.etcd:
        if etcd.defragment:
            yield "compact and defragment etcd"
        if etcd.remove_members:
            yield f"remove {several(len(etcd.remove_members), 'etcd member')}"
        if etcd.rejoin:
            yield f"add a new etcd member on {some_of(etcd.rejoin)}"
        if etcd.members:
            yield "disarm etcd's alarms"
    if plan.gone:
        yield f"remove {some_of(plan.gone)} from the cluster"
    if plan.workers:
        yield f"renew the kubelet certificates of {some_of([node.name for node in plan.workers])}"


def next_steps(plan: RepairPlan) -> Iterator[str]:
    """What a finished repair leaves to the operator."""
    first = plan.control_planes[0].name
    if plan.renewal:
        renewed = (*plan.renewal.together, *plan.renewal.in_turn, first)[0]
        yield f"If your kubeconfig has expired too, copy /etc/kubernetes/admin.conf from {renewed}."
    if plan.renewal or plan.workers:
        yield "Kubelets with serverTLSBootstrap may be waiting for your approval: kubectl get csr"
    if plan.gone:
        yield f"Wipe {some_of(plan.gone)} before any restart, and update your load balancer."
        yield f"{several(len(plan.control_planes), 'control plane node')} left; etcd needs three to tolerate a failure."
        yield (
            f"To get the join command for a new node, run on {first}: kubeadm token create --print-join-command "
            '--certificate-key "$(kubeadm init phase upload-certs --upload-certs | tail -n 1)"'
        )
    if plan.restore and plan.restore.source != MEMBERS:
        yield "Restart the kubelets of nodes that joined after the snapshot."
        yield (
            "The CNI may have forgotten which pod addresses are in use, so reboot the nodes: "
            "kubectl upgrade-cp plan --reboot always -o FILE"
        )
    if plan.renewal or plan.restore:
        yield "Take a new backup: kubectl upgrade-cp backups save"
