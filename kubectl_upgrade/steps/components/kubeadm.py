"""Steps that run `kubeadm upgrade`, and that preserve the settings it would reset."""

from dataclasses import dataclass
from typing import Annotated

from kubectl_upgrade.decisions.kept_settings import KEPT, KUBELET_FIELD, LOST
from kubectl_upgrade.model.facts import HostFacts, ManifestFiles
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS
from kubectl_upgrade.model.plan.inventory import ClusterConfiguration
from kubectl_upgrade.model.plan.types import KubeadmError, MinorLine, Pattern, Range, Size
from kubectl_upgrade.model.versions import Version, image_version
from kubectl_upgrade.steps.base import Action, Step, step
from kubectl_upgrade.steps.effects import Effects, Site, kubeadm, only
from kubectl_upgrade.steps.effects.restart import before_stop
from kubectl_upgrade.steps.software.binaries import InstallKubeadm
from kubectl_upgrade.steps.targets import NodeTarget

# longer than the sum of kubeadm's own timeouts (kubeadm-config.v1beta4, Timeouts): preflight, image pulls, 5 min for
# each of 4 static pods, the rollback of one, kubelet-config and add-ons
LIMIT_SECONDS = 2700
# seconds; a pod's default terminationGracePeriodSeconds, which the old API server gets when kubeadm replaces it
KUBELETS_GRACE = 30
Grace = Annotated[int, Range(5, KUBELETS_GRACE)]
KeptSetting = Annotated[str, Pattern(KEPT, "a setting that can be kept, such as services/kube-dns/spec.type")]
DroppedGate = Annotated[str, Pattern(r"[A-Za-z0-9]{1,80}=(true|false)", "a feature gate, such as NodeSwap=true")]
KubeletField = Annotated[str, Pattern(KUBELET_FIELD, "a field of config.yaml, such as kubelet/maxPods")]
LostSetting = Annotated[str, Pattern(LOST, "a setting in the API, such as services/kube-dns/spec.type")]


@dataclass(frozen=True, slots=True, kw_only=True)
class KubeadmUpgrade(Step):
    """A step that runs `kubeadm upgrade apply` or `kubeadm upgrade node`."""

    version: Version
    """the target version; `kubeadm upgrade node` reads it from the cluster's configuration instead"""
    ignore_preflight_errors: tuple[KubeadmError, ...] = ()
    apiserver_grace_seconds: Grace = KUBELETS_GRACE
    """how long the old API server may keep running after it has closed its port, before it gets a second SIGTERM"""
    nudge_kubelet: bool = False
    """start each new static pod as soon as the old one is gone, instead of 10 to 15 s later"""
    emulated: MinorLine = "none"
    """the minor version that the new components emulate; if set, upgrade-add-ons upgrades CoreDNS and kube-proxy later
    """

    def kubeadm_effects(self, site: Site) -> Effects:
        """What both commands change."""
        yield from (*kubeadm.KUBELET_SETTINGS, kubeadm.KUBEADM_BACKUPS, kubeadm.SOCKET_ANNOTATION)
        if self.emulated == "none":
            yield from kubeadm.add_ons(site.configuration)
        shortens_grace = self.apiserver_grace_seconds < KUBELETS_GRACE
        yield from kubeadm.speed_ups(shortens_grace=shortens_grace, nudges=self.nudge_kubelet)
        restart = (*before_stop(site.configuration), kubeadm.MANIFESTS, *kubeadm.CERTIFICATES, *kubeadm.STALE_PODS)
        if site.kubeadm_restarts:
            yield from restart
        else:
            yield from only("if the static pods are not up to date", *restart)
        yield from kubeadm.ETCD_ROLLBACK

    def kubeadm_arguments(self, target: NodeTarget) -> tuple[str, ...]:
        """The arguments that both actions take."""
        optional = optional_arguments(
            grace_seconds=self.apiserver_grace_seconds, nudge=self.nudge_kubelet, emulated=self.emulated
        )
        return (target.patches, ignored_errors_argument(self.ignore_preflight_errors), *optional)

    def missing_effect(self, host: HostFacts) -> str | None:
        return older_manifest(host, self.version)


@step(
    "kubeadm upgrade apply",
    work="kubeadm",
    seconds=38,
    restarts={"etcd", "control-plane"},
    software="other",
    requires=InstallKubeadm,
    changes={"apiserver", "controllerManager", "scheduler", "etcd", "manifests"},
)
class KubeadmApply(KubeadmUpgrade):
    """Upgrade the cluster's configuration and this node's static pods. An abort does not undo this."""

    repeat_preflight: bool = True
    """false if kubeadm-preflight has already run kubeadm's preflight checks"""

    def effects(self, site: Site) -> Effects:
        yield from kubeadm.upgrade(f"apply {self.version}", site.patches, self.ignore_preflight_errors)
        if self.repeat_preflight:
            yield kubeadm.HEALTH_CHECK
        yield from kubeadm.CLUSTER_CONFIGURATION
        if self.version.line == "v1.29":
            yield kubeadm.ADMIN_BACKUPS
        yield from self.kubeadm_effects(site)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        preflight = () if self.repeat_preflight else ("preflight=done",)
        return Action("kubeadm-apply", (str(self.version), *self.kubeadm_arguments(target), *preflight), LIMIT_SECONDS)


@step(
    "kubeadm upgrade node",
    work="kubeadm",
    seconds=36,
    restarts={"etcd", "control-plane"},
    software="other",
    requires=InstallKubeadm,
    changes={"apiserver", "controllerManager", "scheduler", "etcd", "manifests"},
)
class KubeadmNode(KubeadmUpgrade):
    """Upgrade this control plane node to the cluster's configuration: its static pods and its kubelet's settings."""

    def effects(self, site: Site) -> Effects:
        yield from kubeadm.upgrade("node", site.patches, self.ignore_preflight_errors)
        yield from self.kubeadm_effects(site)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action("kubeadm-node", self.kubeadm_arguments(target), LIMIT_SECONDS)


# run by `abort`, because kubeadm may have been interrupted before the preserved settings were restored
GIVE_BACK = Action("give-settings-back", (), 120)


@step(
    "preserve settings that kubeadm would overwrite",
    work="rest",
    seconds=1,
    requires=None,
    undo="not needed: it changes nothing",
    non_disruptive=True,
    abort_action=GIVE_BACK.name,
)
class KeepSettings(Step):
    """Record the current values of these settings, on this node or in the API. Every later step of this run that runs
    kubeadm on this node preserves them: manifest and kubelet settings become kubeadm patches, and settings of API
    objects are restored afterwards. An object that is `absent` remains absent. The plan contains only the names, so
    editing it cannot introduce a value that the cluster did not have. A node also keeps the manual edits of its
    config.yaml that the plan does not name, even without this step.
    """

    settings: Annotated[tuple[KeptSetting, ...], Size(0, 90)]
    lost: Annotated[tuple[LostSetting, ...], Size(0, 90)] = ()
    """settings of API objects that the upgrade is allowed to overwrite; the trial fails if it finds others"""
    dropped_gates: Annotated[tuple[DroppedGate, ...], Size(0, 60)] = ()
    """feature gates that the new version removes; where they have these values, the node's new manifests, config.yaml
    and kubeadm-flags.env are written without them
    """
    regenerated: Annotated[tuple[KubeletField, ...], Size(0, 200)] = ()
    """fields of config.yaml that differ from kubelet-config and kubeadm's patches, and get the values in those"""

    def effects(self, site: Site) -> Effects:
        return ()

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        further = (*(f"lost={name}" for name in self.lost), *(f"drop={gate}" for gate in self.dropped_gates))
        regenerated = (f"regenerate={name}" for name in self.regenerated)
        return Action(self.NAME, (*self.settings, *further, *regenerated), 600)


def ignored_errors_argument(errors: tuple[str, ...]) -> str:
    """The preflight errors to ignore, as an argument of the actions: names joined by commas, or `none`."""
    return ",".join(errors) or "none"


def optional_arguments(*, grace_seconds: int, nudge: bool, emulated: str = "none") -> tuple[str, ...]:
    """The optional arguments of actions that replace static pods. Defaults are left out."""
    wanted = {
        f"apiserver-grace={grace_seconds}": grace_seconds < KUBELETS_GRACE,
        "nudge-kubelet=yes": nudge,
        f"emulated={emulated.removeprefix('v')}": emulated != "none",
    }
    return tuple(argument for argument, is_wanted in wanted.items() if is_wanted)


def older_manifest(host: HostFacts, version: Version) -> str | None:
    """Report a static pod manifest whose image is older than the one kubeadm wrote."""
    if not isinstance(host.manifests, ManifestFiles):
        return None
    for component in CONTROL_PLANE_COMPONENTS:
        image = host.manifests.images.get(component, "")
        current = image_version(image)
        if current is not None and current < version:
            return f"the manifest of {component} has the image {image}, not {version}"
    return None
