"""Steps for etcd: its backup, its upgrade before a hop, and its downgrade in a rollback."""

from __future__ import annotations

from kubectl_upgrade.model.inventory import ClusterConfiguration
from kubectl_upgrade.model.types import EtcdLine, EtcdTag
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.base import Action, NodeTarget, Step, StepContext, step
from kubectl_upgrade.steps.programs import pull_images_arguments

# more than the time limits of etcdctl and etcdutl in the action together
_LIMIT_SECONDS = 6000
# with this the action begins a line about what the backup lacks
_NOT_SAVED = "Not saved: "
_ETCDCTL = "sudo crictl exec $(sudo crictl ps -q --name '^etcd$') etcdctl"
_CERTIFICATES = (
    "--cacert /etc/kubernetes/pki/etcd/ca.crt --cert /etc/kubernetes/pki/etcd/healthcheck-client.crt "
    "--key /etc/kubernetes/pki/etcd/healthcheck-client.key"
)
_DOWNGRADE = f"{_ETCDCTL} --endpoints https://127.0.0.1:2379 {_CERTIFICATES} downgrade"
# undoes the step when a run is aborted
CANCEL = Action("cancel-etcd-downgrade", (), 60)
CANCEL_BY_HAND = f"{_DOWNGRADE} cancel"


@step(
    "back up etcd and /etc/kubernetes",
    undo="nothing to take back: the backup disturbs nothing and stays on the node",
    harmless=True,
)
class BackupEtcd(Step):
    """Save a snapshot of each control plane's etcd member, and its /etc/kubernetes, on the node's own disk. Any one of
    these backups can restore the cluster (docs/recovery.md), and no Secret leaves its node. They stay when the run is
    over.
    """

    version: Version
    """the version that the hop goes to; part of the backup's name"""

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action("backup-etcd", (str(self.version),), _LIMIT_SECONDS)

    async def run(self, context: StepContext) -> None:
        for line in (await context.act()).splitlines():
            if line.startswith(_NOT_SAVED):
                lacks = line.removeprefix(_NOT_SAVED)
                context.tell(f"its backup lacks {lacks}. A rollback needs them from at least one control plane")

    def by_hand(self, target: NodeTarget) -> str:
        return f"{_ETCDCTL} {_CERTIFICATES} snapshot save /var/lib/etcd/snapshot.db"


@step("pull etcd's image", undo="the kubelet removes unused images", harmless=True, action="pull-images")
class PullEtcd(Step):
    """Let the installed kubeadm pull the images of its version through the container runtime, with the runtime's
    mirrors, proxies and credentials. Only etcd's is not on the node yet.
    """

    version: Version
    """the present version of the control plane"""
    tag: EtcdTag

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        args = pull_images_arguments(self.version, self.tag, configuration, "control-plane")
        return Action(self.ACTION, args, 1800)


@step("let etcd be rolled back to its earlier minor", undo="`abort` runs `etcdctl downgrade cancel`")
class AllowEtcdDowngrade(Step):
    """Run `etcdctl downgrade enable`. All members then store their data in the earlier minor's format, so that members
    of that minor can replace them one at a time. etcd leaves this mode by itself when all members run the earlier
    minor.
    """

    line: EtcdLine
    """the minor to roll back to: `3.6`"""

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, (self.line,), 600)

    def by_hand(self, target: NodeTarget) -> str:
        return f"{_DOWNGRADE} enable {self.line}"
