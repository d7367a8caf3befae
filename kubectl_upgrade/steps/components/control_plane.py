"""Steps that replace a control plane in one restart: its static pods and kubelet change together, or not at all."""

from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.plan.inventory import ClusterConfiguration
from kubectl_upgrade.model.plan.types import EtcdTag, KubeadmError, MinorLine
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.base import Action, Pinned, Step, step
from kubectl_upgrade.steps.components.kubeadm import ignored_errors_argument, older_manifest
from kubectl_upgrade.steps.components.rollback import PUTS_ITSELF_BACK, RestoreStaticPods
from kubectl_upgrade.steps.effects import Effects, Site, file, kubeadm, packages
from kubectl_upgrade.steps.effects.restart import CONFIRMATION, kubelet_binary, one_restart
from kubectl_upgrade.steps.restart import OneRestart
from kubectl_upgrade.steps.software.binaries import InstallKubeadm, older_binary
from kubectl_upgrade.steps.targets import NodeTarget

# Enough to repeat the trial if settings have changed, to wait five minutes each for the new components and for a
# revert, and to install the kubelet's package.
_LIMIT_SECONDS = 7200
_STATIC_PODS: frozenset[Pinned] = frozenset({"apiserver", "controllerManager", "scheduler", "etcd", "manifests"})


@step(
    "run kubeadm's preflight checks",
    work="kubeadm",
    seconds=5,
    requires=InstallKubeadm,
    non_disruptive=True,
    undo="not needed: it changes nothing",
)
class KubeadmPreflight(Step):
    """Run `kubeadm upgrade apply phase preflight`, before anything changes on the first control plane."""

    version: Version
    ignore_preflight_errors: tuple[KubeadmError, ...] = ()

    def effects(self, site: Site) -> Effects:
        yield from kubeadm.upgrade(f"apply phase preflight {self.version}", "none", self.ignore_preflight_errors)
        yield kubeadm.HEALTH_CHECK

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, (str(self.version), ignored_errors_argument(self.ignore_preflight_errors)), 900)


@step(
    "stage the new files of the control plane",
    work="kubeadm",
    seconds=4,
    requires=None,
    non_disruptive=True,
    undo="the staged files are deleted when the run ends",
)
class PrepareControlPlane(Step):
    """Generate the files of replace-control-plane before the drain, which shortens the outage of workloads that no
    other node can run. That step generates them again if they or their inputs have changed meanwhile.
    """

    version: Version

    def effects(self, site: Site) -> Effects:
        yield from kubeadm.upgrade("node", site.patches, note=f"kubelet-config only, {kubeadm.ON_A_COPY}")
        yield from (*kubeadm.SOCKET_MIGRATION, *kubeadm.RENEWAL)
        yield from CONFIRMATION
        yield from packages.late_download(site.packages)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, (str(self.version), target.patches, target.packages), _LIMIT_SECONDS)


@step(
    "replace the control plane and its kubelet in one restart",
    work="kubeadm",
    seconds=24,
    restarts={"etcd", "control-plane", "kubelet"},
    software="kubelet",
    requires=None,
    undo=PUTS_ITSELF_BACK,
    changes={*_STATIC_PODS, "kubelet", "held"},
)
class ReplaceControlPlane(OneRestart):
    """Run the target's kubeadm on a copy of this node's files, to generate its manifests, certificates and kubelet
    configuration. Then stop the kubelet and the old components, install the new files and the new kubelet, and start
    it. All slow work is done while the old components are still running, so the node's API server is unavailable for
    only a few seconds.
    """

    version: Version

    def effects(self, site: Site) -> Effects:
        yield from kubeadm.upgrade("node", site.patches, note=f"kubelet-config only, {kubeadm.ON_A_COPY}")
        yield from kubeadm.SOCKET_MIGRATION
        yield from _replace_static_pods(self, site)
        yield from (*kubeadm.KUBELET_SETTINGS, kubelet_binary(site.packages))
        yield from packages.install_kubelet(site.packages, self.version)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        args = (str(self.version), target.patches, target.packages, *self.hold_arguments)
        return Action(self.NAME, args, _LIMIT_SECONDS)

    def missing_effect(self, host: HostFacts) -> str | None:
        return older_manifest(host, self.version) or older_binary(host, "kubelet", self.version)


@step(
    "replace the control plane in one restart",
    work="kubeadm",
    seconds=24,
    restarts={"etcd", "control-plane", "kubelet"},
    software="other",
    requires=None,
    undo=PUTS_ITSELF_BACK,
    changes=_STATIC_PODS,
    action="replace-control-plane",
)
class ReplaceStaticPods(OneRestart):
    """Like replace-control-plane, but keep the current kubelet: it must not be newer than the minor version that the
    new components emulate.
    """

    version: Version
    emulated: MinorLine
    """the minor version that the new components emulate"""

    def effects(self, site: Site) -> Effects:
        return _replace_static_pods(self, site)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        emulated = f"emulated={self.emulated.removeprefix('v')}"
        args = (str(self.version), target.patches, target.packages, emulated, *self.hold_arguments)
        return Action(self.ACTION, args, _LIMIT_SECONDS)

    def missing_effect(self, host: HostFacts) -> str | None:
        return older_manifest(host, self.version)


@step(
    "upgrade etcd to a newer patch version",
    work="kubeadm",
    seconds=17,
    restarts={"etcd", "kubelet"},
    software="other",
    requires=None,
    undo=PUTS_ITSELF_BACK,
    changes={"etcd", "manifests"},
)
class ReplaceEtcd(OneRestart):
    """Restart this node's etcd member with a newer image and its current settings."""

    tag: EtcdTag

    def effects(self, site: Site) -> Effects:
        yield from one_restart(site.configuration, hold=self.hold_connections)
        yield file("/etc/kubernetes/manifests/etcd.yaml", f"image tag {self.tag}")

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, (self.tag, *self.hold_arguments), _LIMIT_SECONDS)


@step(
    "restore the control plane and its kubelet in one restart",
    work="kubeadm",
    seconds=30,
    restarts={"etcd", "control-plane", "kubelet"},
    software="kubelet",
    requires=None,
    undo=PUTS_ITSELF_BACK,
    changes={*_STATIC_PODS, "kubelet", "held"},
)
class RestoreControlPlane(RestoreStaticPods):
    """Restore the manifests and the kubelet's settings from the node's backup, together with the kubelet of that
    version. etcd's data is not changed.
    """

    def effects(self, site: Site) -> Effects:
        yield from one_restart(site.configuration, hold=self.hold_connections)
        yield from (kubeadm.MANIFESTS, *kubeadm.KUBELET_SETTINGS, kubelet_binary(site.packages))
        yield kubeadm.SOCKET_ANNOTATION
        yield from packages.install_kubelet(site.packages, self.version)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        etcd = () if self.etcd_tag == "none" else (f"etcd={self.etcd_tag}",)
        args = (self.backup_of(target), str(self.version), target.packages, *etcd, *self.hold_arguments)
        return Action(self.NAME, args, _LIMIT_SECONDS)


def _replace_static_pods(step: OneRestart, site: Site) -> Effects:
    yield from kubeadm.RENEWAL
    yield from one_restart(site.configuration, hold=step.hold_connections)
    yield kubeadm.MANIFESTS
