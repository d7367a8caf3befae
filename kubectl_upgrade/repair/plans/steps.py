"""The steps of a repair. Each runs the *action* (a script on a node) of the same name, with arguments from the plan.

Words in capitals, such as `REVISION`, are placeholders for values that only the running repair knows.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from kubectl_upgrade.repair.plans.plan import MEMBERS, EtcdRepair, RepairPlan
from kubectl_upgrade.steps.base import Action

# The actions have their own limits, which grow with the database. This one only ends the wait for a node that hangs.
LIMIT_SECONDS = 6 * 3600
ISSUE = Action("issue-kubelet-certificates", (), LIMIT_SECONDS)
LISTEN = Action("listen-on-etcd-ports", (), LIMIT_SECONDS)
# follows the stages of every plan, on its control planes
LAST_STEP = "test-write"


@dataclass(frozen=True, slots=True)
class Call:
    """One step on one node."""

    plan: RepairPlan
    node: str
    source: str = ""
    """the node whose copy is restored; empty until the copies have been verified"""
    highest_revision: int = 0
    """of all members and copies; 0 until they have reported it"""
    short_run_id: str = "RUN"

    @property
    def etcd(self) -> EtcdRepair:
        return self.plan.etcd or EtcdRepair()

    @property
    def age(self) -> str:
        """The argument that says whether the restored data is `older`, from a snapshot, or `current`, from a member."""
        return "older" if self.plan.restore and self.plan.restore.source != MEMBERS else "current"


@dataclass(frozen=True, slots=True)
class RepairStep:
    """What a step does."""

    title: str
    arguments: Callable[[Call], tuple[str, ...]] = lambda _: ()
    changes: bool = True
    """False if it leaves the cluster as it is"""
    control_plane_action: Action | None = None
    """a further action that it may need on a control plane, which need not be its own node"""


def source_argument(source: str) -> str:
    """Return the source of a restore as scripts take it: `member`, `file=/PATH` or `backup=NAME`."""
    return "member" if source == MEMBERS else f"{'file' if source.startswith('/') else 'backup'}={source}"


def _renewal(call: Call) -> tuple[str, ...]:
    return (call.node, "kubelet") if call.plan.renewal and call.node in call.plan.renewal.kubelets else (call.node,)


def _copy(call: Call) -> tuple[str, ...]:
    """Return the arguments of copy-etcd-data: the source and any fingerprint.

    They are empty if the node has no copy.
    """
    restore = call.plan.restore
    if restore is None:
        return ()
    for copy in restore.copies:
        if copy.node == call.node:
            return (source_argument(restore.source), *filter(None, [copy.fingerprint]))
    return ()


def _cluster_to_join(call: Call) -> tuple[str, ...]:
    """Return the arguments of join-etcd: the host and the client port of a member that is running."""
    name = call.source or next(iter(call.etcd.healthy), "")
    endpoint = next((node.etcd for node in call.plan.control_planes if node.name == name), None)
    return tuple((endpoint or "SOURCE:PORT").rsplit(":", 1))


STEPS: Mapping[str, RepairStep] = {
    "renew-expired-certificates": RepairStep("renew the certificates and restart the components", _renewal),
    "renew-kubelet-certificate": RepairStep(
        "install a kubelet certificate that a control plane issues",
        lambda call: (call.node,),
        control_plane_action=ISSUE,
    ),
    "wait-api-server": RepairStep("wait until etcd has quorum and the API server is ready", changes=False),
    "backup-etcd": RepairStep(
        "back up etcd and /etc/kubernetes",
        lambda call: (str(call.plan.cluster.version), call.short_run_id),
        changes=False,
    ),
    "prepare-etcd-repair": RepairStep(
        "test the node's disks, manifests and ports, and copy etcd's binaries",
        lambda call: ("restore" if _copy(call) else "join",),
        changes=False,
        control_plane_action=LISTEN,
    ),
    "copy-etcd-data": RepairStep("copy and verify the data to restore", _copy, changes=False),
    "try-restore": RepairStep(
        "try the restore on a copy, and read all Secrets", lambda call: (call.age,), changes=False
    ),
    "stop-control-plane": RepairStep(
        "stop the kubelet and the control plane",
        lambda call: ("always" if call.plan.restore and call.plan.restore.despite_quorum else "if-broken",),
    ),
    "restore-etcd": RepairStep(
        "rename the old data, and start a new etcd cluster from the copy",
        lambda call: (call.age, str(call.highest_revision or "REVISION")),
    ),
    "join-etcd": RepairStep("join etcd as a learner, rename the old data, and start the kubelet", _cluster_to_join),
    "remove-etcd-members": RepairStep("remove the broken members from etcd", lambda call: call.etcd.remove_members),
    "compact-etcd": RepairStep("discard etcd's old revisions"),
    "defragment-etcd": RepairStep("defragment the member's database"),
    "disarm-etcd-alarms": RepairStep("disarm etcd's alarms, and test a write"),
    "remove-restored-locks": RepairStep("remove the lock and cordons of a run that the snapshot contains"),
    "delete-nodes": RepairStep(
        "delete the Nodes of the control planes that are gone",
        lambda call: (*call.etcd.gone, *(node.address for node in call.etcd.gone_addresses)),
    ),
    LAST_STEP: RepairStep(
        "create and delete a Lease through the node's API server", lambda call: (call.node,), changes=False
    ),
}
RENEWING_STEPS = frozenset({"renew-expired-certificates", "renew-kubelet-certificate"})


def action_of(step: str, call: Call) -> Action:
    """The action that carries out a step."""
    return Action(step, STEPS[step].arguments(call), LIMIT_SECONDS)
