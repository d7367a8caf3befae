"""Steps of a two-step upgrade: the new control planes emulate the previous minor until the operator continues."""

from kubectl_upgrade.facts.kubeadm.cluster_configuration import PATH, emulation, kubeadm_config
from kubectl_upgrade.facts.kubeadm.kubeadm_config_edits import with_emulation, without_emulation
from kubectl_upgrade.model.cluster.kubeadm_config import EMULATED_VERSION, KubeadmConfig
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS, EMULATION_ANNOTATION
from kubectl_upgrade.model.plan.inventory import ClusterConfiguration
from kubectl_upgrade.model.plan.types import MinorLine
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.api_objects import EDIT_KUBEADM_CONFIG, PATCH_KUBEADM_CONFIG, change_kubeadm_config
from kubectl_upgrade.steps.base import Action, Step, StepContext, step
from kubectl_upgrade.steps.components.kubeadm import KUBELETS_GRACE, LIMIT_SECONDS, Grace, optional_arguments
from kubectl_upgrade.steps.effects import Effects, Site, api, kubeadm
from kubectl_upgrade.steps.effects.restart import VIRTUAL_IP
from kubectl_upgrade.steps.targets import NodeTarget
from kubectl_upgrade.world import Json

_REMOVE_ANNOTATION = f"kubectl -n kube-system annotate cm kubeadm-config {EMULATION_ANNOTATION}-"


@step(
    "configure the new control planes to emulate the previous minor version",
    work="rest",
    seconds=1,
    restarts=(),
    software="other",
    requires=None,
    changes=(),
    on="cluster",
    undo="end-emulation and `abort` remove the argument",
    permissions=(PATCH_KUBEADM_CONFIG,),
)
class EmulateVersion(Step):
    """Add the `emulated-version` argument for the API server, controller manager and scheduler to kubeadm's
    ClusterConfiguration. The same patch annotates the ConfigMap with this run. Nothing else changes yet: kubeadm writes
    the argument into the manifests when it upgrades each control plane. The new components then serve the APIs and
    features of the previous minor version, and store nothing that this version cannot read (https://kep.k8s.io/4330).
    """

    line: MinorLine
    """the minor to emulate: `v1.36`"""

    def effects(self, site: Site) -> Effects:
        yield api("patch", "configmaps", "kube-system/kubeadm-config", f"emulates {self.line}")

    async def done(self, context: StepContext) -> bool:
        return is_emulating(await read_configuration(context), context, self.line)

    async def run(self, context: StepContext) -> None:
        await begin_emulation(context, self.line)


@step(
    "stop emulating the previous minor version",
    work="rest",
    seconds=1,
    restarts=(),
    software="other",
    requires=None,
    changes=(),
    on="cluster",
)
class EndEmulation(Step):
    """Remove the argument that emulate-version added to kubeadm's ClusterConfiguration. Each control plane keeps
    emulating the previous minor version until rewrite-manifests runs on it.
    """

    def effects(self, site: Site) -> Effects:
        yield api("patch", "configmaps", "kube-system/kubeadm-config", "ends the emulation")

    async def done(self, context: StepContext) -> bool:
        config = await read_configuration(context)
        return config.emulation.short_run_id != context.short_run_id and not config.emulated

    async def run(self, context: StepContext) -> None:
        await finish_emulation(context)
        left = (await read_configuration(context)).emulated
        if left:
            listed = ", ".join(f"{component} {line}" for component, line in left.items())
            raise StepError(
                f"kubeadm-config still has an {EMULATED_VERSION} that this run did not set ({listed})",
                fix=f"remove it ({EDIT_KUBEADM_CONFIG}), then apply again",
            )


@step(
    "regenerate the control plane's manifests",
    work="kubeadm",
    seconds=30,
    restarts={"control-plane"},
    software="other",
    requires=None,
    changes={"manifests"},
)
class RewriteManifests(Step):
    """Run `kubeadm upgrade node phase control-plane` with the installed kubeadm. The API server, controller manager and
    scheduler restart without the `emulated-version` argument. etcd and certificates do not change.
    """

    version: Version
    """the current version of the control plane, and of kubeadm on the node"""
    apiserver_grace_seconds: Grace = KUBELETS_GRACE
    """as in kubeadm-apply"""
    nudge_kubelet: bool = False
    """as in kubeadm-apply"""

    def effects(self, site: Site) -> Effects:
        yield from VIRTUAL_IP
        yield from kubeadm.upgrade("node phase control-plane", site.patches)
        yield from (kubeadm.MANIFESTS, kubeadm.KUBEADM_BACKUPS)
        shortens_grace = self.apiserver_grace_seconds < KUBELETS_GRACE
        yield from kubeadm.speed_ups(shortens_grace=shortens_grace, nudges=self.nudge_kubelet)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        optional = optional_arguments(grace_seconds=self.apiserver_grace_seconds, nudge=self.nudge_kubelet)
        return Action(self.NAME, (str(self.version), target.patches, *optional), LIMIT_SECONDS)


@step(
    "upgrade CoreDNS and kube-proxy",
    work="kubeadm",
    seconds=1,
    restarts=(),
    software="other",
    requires=None,
    changes=(),
)
class UpgradeAddOns(Step):
    """Run `kubeadm upgrade node phase addon all`, once for the whole cluster. kubeadm normally does this on the last
    control plane. It is postponed while the API servers emulate an older minor version, because kube-proxy must not be
    newer than that version.
    """

    version: Version

    def effects(self, site: Site) -> Effects:
        yield from kubeadm.upgrade("node phase addon {all,coredns,kube-proxy}", site.patches)
        yield from kubeadm.add_ons(site.configuration)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, (str(self.version), target.patches), LIMIT_SECONDS)


async def begin_emulation(context: StepContext, line: str) -> None:
    """Set the argument for all three components. The same patch annotates the ConfigMap with this run and the time.

    Raises StepError if another run or a user has already set the argument.
    """

    def put(config_map: Json) -> Json | None:
        config = kubeadm_config(config_map)
        if is_emulating(config, context, line):
            return None
        ours = config.emulation
        if ours.short_run_id not in {"", context.short_run_id}:
            raise StepError(
                f"setting {EMULATED_VERSION} in kubeadm-config: run {ours.short_run_id} has set it to {ours.line}",
                fix=f"finish or abort that run; if it has already ended, run `{_REMOVE_ANNOTATION}`; then apply again",
            )
        text = config_map["data"]["ClusterConfiguration"]
        try:
            # a user may have removed the argument from one component
            text = with_emulation(without_emulation(text, ours.line) if ours.line else text, line)
        except ValueError as error:
            raise StepError(
                f"setting {EMULATED_VERSION} in kubeadm-config: {error}",
                fix=f"correct the ConfigMap ({EDIT_KUBEADM_CONFIG}), then apply again; or abort, and plan without "
                "--two-step",
            ) from error
        since = ours.since or context.clock.now().isoformat(timespec="seconds")
        return _patch(text, f"{context.short_run_id} {line} {since}")

    await change_kubeadm_config(context, put)


async def finish_emulation(context: StepContext) -> bool:
    """Remove the argument if this run set it, and return whether it did. Later changes by others are kept."""

    def remove(config_map: Json) -> Json | None:
        ours = emulation(config_map)
        if ours.short_run_id != context.short_run_id:
            return None
        text = config_map["data"]["ClusterConfiguration"]
        try:
            text = without_emulation(text, ours.line)
        except ValueError as error:
            raise StepError(
                f"removing {EMULATED_VERSION} from kubeadm-config: {error}",
                fix=f"remove the argument ({EDIT_KUBEADM_CONFIG}) and its annotation ({_REMOVE_ANNOTATION}) manually, "
                "then apply or abort again",
            ) from error
        return _patch(text, None)

    return await change_kubeadm_config(context, remove)


async def read_configuration(context: StepContext) -> KubeadmConfig:
    """Read kubeadm's current configuration."""
    return kubeadm_config(await context.cluster.get(PATH))


def is_emulating(config: KubeadmConfig, context: StepContext, line: str) -> bool:
    """Whether this run has configured all three components to emulate the minor version `line`."""
    return config.emulation.short_run_id == context.short_run_id and config.emulated == dict.fromkeys(
        CONTROL_PLANE_COMPONENTS, line
    )


def _patch(text: str, written: str | None) -> Json:
    """The patch that sets the ClusterConfiguration to `text`, and the annotation to `written`; None removes it."""
    return {"metadata": {"annotations": {EMULATION_ANNOTATION: written}}, "data": {"ClusterConfiguration": text}}
