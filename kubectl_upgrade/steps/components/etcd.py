"""Steps for etcd: its backup, its upgrade before a hop, and its downgrade in a rollback."""

from typing import Literal

from kubectl_upgrade.model.plan.inventory import ClusterConfiguration
from kubectl_upgrade.model.plan.types import EtcdLine, EtcdTag
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.base import Action, Step, StepContext, step
from kubectl_upgrade.steps.effects import Effects, Site, command, file, only
from kubectl_upgrade.steps.effects.images import TRIAL_EFFECTS, pull_images
from kubectl_upgrade.steps.software.binaries import pull_images_arguments
from kubectl_upgrade.steps.targets import NodeTarget

# More than the time limits of etcdctl and etcdutl in the action together.
_LIMIT_SECONDS = 6000
_ETCDCTL = (
    "sudo /proc/$(pgrep -xo etcd)/root/usr/local/bin/etcdctl --cacert /etc/kubernetes/pki/etcd/ca.crt "
    "--cert /etc/kubernetes/pki/etcd/healthcheck-client.crt --key /etc/kubernetes/pki/etcd/healthcheck-client.key"
)
# Undoes allow-etcd-downgrade when a run is aborted.
CANCEL = Action("cancel-etcd-downgrade", (), 60)
CANCEL_BY_HAND = f"{_ETCDCTL} --endpoints https://127.0.0.1:2379 downgrade cancel"


@step(
    "back up etcd and /etc/kubernetes",
    work="prepare",
    seconds=3,
    requires=None,
    undo="not needed: the backup changes nothing, and stays on the node",
    non_disruptive=True,
)
class BackupEtcd(Step):
    """Save a snapshot of etcd, /etc/kubernetes and kubeadm's objects on each control plane's own disk. Any one of these
    snapshots can restore the cluster (see `kubectl upgrade-cp explain guides/recovery`), and no Secret is copied off
    the nodes. The backups stay after the run.

    An external etcd is saved with the API server's credentials. If those may not take a snapshot, or etcd's binaries
    are not available, the step warns and saves the rest.
    """

    before: Version
    """the hop's target version, which is part of the backup's name"""

    def effects(self, site: Site) -> Effects:
        yield file(f"/var/backups/upgrade-cp/*-{self.before}{{,.partial}}/", "stays")
        if site.configuration.etcd == "external":
            yield from only("if the node lacks etcdctl", command("{crictl,ctr} [images] pull */etcd:*"), *TRIAL_EFFECTS)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action("backup-etcd", (str(self.before),), _LIMIT_SECONDS)

    async def run(self, context: StepContext) -> None:
        for missing in Tag.NOT_SAVED.texts((await context.act()).splitlines()):
            context.notify(f"the backup does not include {missing}")


def on_demand_backup(version: Version, backup_id: str, keep: int | Literal["all"]) -> Action:
    """The action for a backup that belongs to no upgrade, named after 8 hexadecimal digits and the current version.

    `keep` is how many of the backups of `backups save` the node keeps. No other backup is ever rotated.
    """
    return Action("backup-etcd", (str(version), backup_id, str(keep)), _LIMIT_SECONDS)


@step(
    "pull etcd's image",
    work="prepare",
    seconds=4,
    requires=None,
    undo="the kubelet removes unused images",
    non_disruptive=True,
    action="pull-images",
)
class PullEtcd(Step):
    """Pull etcd's image with the installed kubeadm, which uses the container runtime's mirrors, proxies and
    credentials. kubeadm also checks the other images of its version, which are already on the node.
    """

    version: Version
    """the current version of the control plane"""
    tag: EtcdTag

    def effects(self, site: Site) -> Effects:
        return pull_images(self.version, site, f"etcd {self.tag}")

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        args = pull_images_arguments(self.version, self.tag, configuration, "control-plane")
        return Action(self.ACTION, args, 1800)


@step(
    "allow a downgrade of etcd to its previous minor version",
    work="rest",
    seconds=1,
    restarts=(),
    software="other",
    requires=None,
    changes=(),
    undo="`abort` runs `etcdctl downgrade cancel`",
    abort_action=CANCEL.name,
)
class AllowEtcdDowngrade(Step):
    """Run `etcdctl downgrade enable`. All members then store their data in the earlier minor's format, so that members
    of that minor can replace them one at a time. etcd leaves this mode by itself when all members run the earlier
    minor.
    """

    line: EtcdLine
    """the minor to roll back to: `3.6`"""

    def effects(self, site: Site) -> Effects:
        yield command(f"etcdctl downgrade enable {self.line}")
        yield from only(
            "if you abort the run",
            command("etcdctl downgrade cancel"),
            command("curl --data */v3/maintenance/downgrade", "the same for etcd 3.5"),
        )

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, (self.line,), 600)
