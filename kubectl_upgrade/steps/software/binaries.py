"""Steps that download and install packages and images, and test the new components before anything changes."""

from dataclasses import dataclass
from typing import Annotated, Literal

from kubectl_upgrade.model.facts import HostFacts, Kubeadm
from kubectl_upgrade.model.plan.inventory import ClusterConfiguration, ControlPlane
from kubectl_upgrade.model.plan.types import MinorLine, Pattern, Size
from kubectl_upgrade.model.run.node_records import RunRecord
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.package_families import FAMILIES
from kubectl_upgrade.steps.base import Action, Step, StepContext, step
from kubectl_upgrade.steps.effects import Effects, Site, packages
from kubectl_upgrade.steps.effects.images import TRIAL_EFFECTS, pull_images
from kubectl_upgrade.steps.restart import manifest_arguments
from kubectl_upgrade.steps.targets import NodeTarget


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageStep(Step):
    """A step that downloads or installs Kubernetes packages."""

    version: Version
    back: bool = False
    """allow downgrades, for a rollback"""

    def family_action(self, target: NodeTarget, args: tuple[str, ...], limit_seconds: int) -> Action:
        """The step's action in the node's package family. A last argument `back` allows downgrades."""
        name = FAMILIES[target.packages].action(self.NAME)
        return Action(name, (*args, "back") if self.back else args, limit_seconds)


@step(
    "download packages",
    work="prepare",
    seconds=(9, 8),
    requires=None,
    undo="the downloads are deleted when the run ends",
    non_disruptive=True,
)
class FetchPackages(PackageStep):
    """Download the packages that will be installed. Also download the package of the running kubelet, so that it can be
    reinstalled. The node's package sources, installed packages and holds do not change.
    """

    def effects(self, site: Site) -> Effects:
        return packages.download_kubernetes(site.packages, self.version)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return self.family_action(target, (self.version.bare, self.version.line), 1800)


@step(
    "pull images",
    work="prepare",
    seconds=(15, 9),
    requires=FetchPackages,
    undo="the kubelet removes unused images",
    non_disruptive=True,
)
class PullImages(Step):
    """Pull the images of the new version: on a control plane all that kubeadm lists, on a worker kube-proxy, CoreDNS
    and pause. If the kubelet deletes any of them, they are pulled again before the node is drained.
    """

    version: Version

    def effects(self, site: Site) -> Effects:
        return pull_images(self.version, site)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        etcd = "external" if configuration.etcd == "external" else configuration.etcd_image_tag
        role: Literal["control-plane", "worker"] = "control-plane" if isinstance(target, ControlPlane) else "worker"
        return Action("pull-images", pull_images_arguments(self.version, etcd, configuration, role), 1800)


@step(
    "install kubeadm",
    work="rest",
    seconds=(5, 4),
    restarts=(),
    software="other",
    requires=None,
    runs_before_turn=True,
    undo="the previous repository file is restored; the new kubeadm remains installed, which is harmless",
    changes={"repository", "held"},
)
class InstallKubeadm(PackageStep):
    """Switch the node's package repository to the target minor version if necessary, and install kubeadm."""

    def effects(self, site: Site) -> Effects:
        return packages.install_kubeadm(site.packages, self.version)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return self.family_action(target, (self.version.bare, self.version.line), 900)

    def missing_effect(self, host: HostFacts) -> str | None:
        return older_binary(host, "kubeadm", self.version)


@step(
    "install kubelet and kubectl",
    work="rest",
    seconds=4,
    restarts=(),
    software="kubelet",
    requires=None,
    changes={"held"},
)
class InstallKubelet(PackageStep):
    """Install the new kubelet, after checking that it supports every flag that this node passes to it.

    The step restarts nothing. An old kubelet keeps running until restart-kubelet. After replace-kubelet, the running
    kubelet keeps its file, so that tools such as needrestart have no reason to restart it later.
    """

    def effects(self, site: Site) -> Effects:
        return packages.install_kubelet(site.packages, self.version)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return self.family_action(target, (self.version.bare,), 900)

    def was_reverted(self, host: HostFacts) -> bool:
        """Whether restart-kubelet has restored the previous kubelet because the new one failed.

        If the installed kubelet is not older than this step's version, it was a later hop's kubelet that was reverted.
        In a rollback, the previous kubelet is the newer one.
        """
        installed = host.kubeadm.kubelet if isinstance(host.kubeadm, Kubeadm) else None
        reverted = installed is None or (installed > self.version if self.back else installed < self.version)
        return reverted and isinstance(host.run, RunRecord) and "kubelet" in host.run.stepped_back

    def missing_effect(self, host: HostFacts) -> str | None:
        return older_binary(host, "kubelet", self.version)


def pull_images_arguments(
    version: Version, etcd: str, configuration: ClusterConfiguration, role: Literal["control-plane", "worker"]
) -> tuple[str, ...]:
    """The arguments of the action. `etcd` is its tag, `none` for kubeadm's default, or `external`."""
    pins = {
        "etcd-repository": configuration.etcd_image_repository,
        "dns-repository": configuration.dns_image_repository,
        "dns-tag": configuration.dns_image_tag,
        "dns": "disabled" if configuration.dns_disabled else "none",
        "proxy": "disabled" if configuration.proxy_disabled else "none",
    }
    pinned = [f"{name}={value}" for name, value in pins.items() if value != "none"]
    return (str(version), configuration.image_repository, etcd, role, *pinned)


def older_binary(host: HostFacts, name: Literal["kubeadm", "kubelet"], version: Version) -> str | None:
    """Report a binary that is older than the version that the step installed. A newer one is from a later hop."""
    installed = getattr(host.kubeadm, name) if isinstance(host.kubeadm, Kubeadm) else None
    return f"{name} is {installed}, not {version}" if installed is not None and installed < version else None


_UNDO = "not needed: the step works on a copy, which it deletes afterwards"
# enough to copy a database of 8 GiB, and for an API server to read it
_LIMIT_SECONDS = 7200
KIND = Pattern(
    r"[a-z0-9][a-z0-9-]{0,62}\.[a-z0-9][a-z0-9.-]{0,180}", "a kind such as widgets.example.org or secrets.core"
)
Kind = Annotated[str, KIND]


@dataclass(frozen=True, slots=True, kw_only=True)
class Trial(Step):
    """Run an action that changes nothing, and report the tests that it had to skip."""

    version: Version

    async def run(self, context: StepContext) -> None:
        for reason in Tag.NOT_TRIED.texts((await context.act()).splitlines()):
            context.notify(f"{self.NAME} was skipped: {reason}")
            context.record(Tag.NOT_TRIED.line(reason))


@step(
    "test the new control plane on a copy of the data",
    work="prepare",
    seconds=15,
    requires=None,
    undo=_UNDO,
    non_disruptive=True,
)
class TryControlPlane(Trial):
    """Before anything changes, start the new etcd, API server, controller manager and scheduler on a copy of this
    node's data. They run in their own network namespace, with the flags that the new kubeadm generates. This detects
    settings that they reject and stored objects that they cannot read. Because the copy contains every Secret, it is
    kept on a file system that only the trial can see, and that is removed even if the trial is killed. With external
    etcd, the copy is a snapshot taken with the API server's credentials, and etcd itself is not tested.

    The objects are read on only one node, if the other nodes have the same data, API server and encryption keys.

    In a rollback, the current API server runs alongside the older one, to detect objects and fields that the older one
    would lose.
    """

    emulated: MinorLine = "none"
    """the minor version that the components emulate in this trial; the trial fails if alpha features are enabled,
    because emulation does not support them
    """
    may_lose: Annotated[tuple[Kind, ...], Size(0, 20)] = ()
    """in a rollback: the kinds of objects whose loss is accepted"""
    add_ons: bool = True
    """false if kubeadm does not regenerate CoreDNS and kube-proxy, so that none of their settings can be lost"""

    def effects(self, site: Site) -> Effects:
        return TRIAL_EFFECTS

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        arguments = [str(self.version)]
        if isinstance(target, ControlPlane) and target.backup != "none":
            arguments += [target.backup, *(f"may-lose={kind}" for kind in self.may_lose)]
        if self.emulated != "none":
            arguments.append(f"emulated={self.emulated.removeprefix('v')}")
        arguments += manifest_arguments(target)
        if not self.add_ons:
            arguments.append("add-ons=stay")
        return Action(self.NAME, tuple(arguments), _LIMIT_SECONDS)


@step(
    "test that the new kubelet starts",
    work="prepare",
    seconds=2,
    requires=None,
    undo=_UNDO,
    non_disruptive=True,
)
class TryKubelet(Trial):
    """Before anything changes, start the new kubelet for a second with this node's flags and the configuration that the
    new kubeadm would generate. It has no network, no kubeconfig and no container runtime.
    """

    def effects(self, site: Site) -> Effects:
        return ()

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, (str(self.version), target.patches), 600)
