"""Steps of a rollback, which restore files and objects from a control plane's backup."""

from dataclasses import dataclass

from kubectl_upgrade.model.plan.inventory import ClusterConfiguration, ControlPlane
from kubectl_upgrade.model.plan.types import EtcdTagOrNone
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.base import Action, Step, step
from kubectl_upgrade.steps.effects import Effects, Site, api, kubeadm
from kubectl_upgrade.steps.effects.restart import one_restart
from kubectl_upgrade.steps.restart import OneRestart
from kubectl_upgrade.steps.targets import NodeTarget

PUTS_ITSELF_BACK = (
    "if a component does not become ready, the node restores the previous files automatically, even after a power "
    "failure"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class FromBackup(Step):
    """A step that restores something from the backup that the plan names for its control plane."""

    def backup_of(self, target: NodeTarget) -> str:
        """The backup's directory in `/var/backups/upgrade-cp`. Validation requires one for each control plane."""
        return target.backup if isinstance(target, ControlPlane) else "none"


@step(
    "restore kubeadm's configuration and the add-ons",
    work="rest",
    seconds=1,
    restarts=(),
    software="other",
    requires=None,
    changes=(),
)
class RestoreObjects(FromBackup):
    """Restore the ConfigMaps kubeadm-config, kubelet-config, kube-proxy and coredns, the DaemonSet kube-proxy and the
    Deployment coredns from this node's backup. An add-on that was deleted after the upgrade is not recreated, and one
    that was disabled in kubeadm-config is not changed. CoreDNS keeps its number of replicas. This step runs before the
    API servers are rolled back, because kube-proxy must not be newer than they are.
    """

    def effects(self, site: Site) -> Effects:
        yield api("{create,update}", "configmaps", "kube-system/{kubeadm,kubelet}-config")
        yield api("update", "{configmaps,deployments}", "kube-system/coredns")
        yield api("update", "{configmaps,daemonsets}", "kube-system/kube-proxy")

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, (self.backup_of(target),), 600)


@step(
    "restore the kubelet's configuration",
    work="rest",
    seconds=1,
    restarts=(),
    software="other",
    requires=None,
    changes=(),
)
class RestoreKubeletSettings(FromBackup):
    """Restore the configuration and flags of a control plane's kubelet from the node's backup, and keep the manual
    edits that were made since. On workers, the older kubeadm regenerates the configuration instead.
    """

    def effects(self, site: Site) -> Effects:
        yield from kubeadm.KUBELET_SETTINGS

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, (self.backup_of(target),), 300)


@dataclass(frozen=True, slots=True, kw_only=True)
class RestoreStaticPods(FromBackup, OneRestart):
    """A step that restores a control plane's static pods from its backup, in one restart."""

    version: Version
    """the version of the API server in the backup"""
    etcd_tag: EtcdTagOrNone = "none"
    """run etcd with this image tag instead of the backup's, until all members have been rolled back"""


@step(
    "restore the control plane",
    work="kubeadm",
    seconds=15,
    restarts={"etcd", "control-plane", "kubelet"},
    software="other",
    requires=None,
    undo=PUTS_ITSELF_BACK,
    changes={"apiserver", "controllerManager", "scheduler", "etcd", "manifests"},
)
class RestoreManifests(RestoreStaticPods):
    """Restore the manifests of etcd, the API server, the controller manager and the scheduler from the node's backup,
    in one restart. The kubelet and etcd's data do not change.
    """

    def effects(self, site: Site) -> Effects:
        yield from one_restart(site.configuration, hold=self.hold_connections)
        yield from (kubeadm.MANIFESTS, kubeadm.SOCKET_ANNOTATION)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        etcd = () if self.etcd_tag == "none" else (f"etcd={self.etcd_tag}",)
        args = (self.backup_of(target), str(self.version), *etcd, *self.hold_arguments)
        return Action(self.NAME, args, 7200)
