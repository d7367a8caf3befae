"""Steps that only appear in plans of earlier releases. The planner no longer uses them; do not extend them.

They are kept so that such a plan runs exactly as it was reviewed, and so that its run can be resumed or aborted.
"""

from dataclasses import dataclass
from typing import Annotated

from kubectl_upgrade.facts.kubeadm_config import PATH, kubeadm_config
from kubectl_upgrade.facts.kubeadm_config_edits import NONE, with_etcd_tag
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.etcd import EtcdPin, etcd_version
from kubectl_upgrade.model.facts import HostFacts, ManifestFiles
from kubectl_upgrade.model.inventory import ClusterConfiguration
from kubectl_upgrade.model.kept_settings import RESTORABLE
from kubectl_upgrade.model.names import ETCD_TAG_ANNOTATION
from kubectl_upgrade.model.types import EtcdTag, Pattern, Size
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.api_objects import EDIT_KUBEADM_CONFIG, PATCH_KUBEADM_CONFIG, change_kubeadm_config
from kubectl_upgrade.steps.base import Action, Step, StepContext, step
from kubectl_upgrade.steps.effects import Effects, Site, api, kubeadm
from kubectl_upgrade.steps.effects.restart import before_stop
from kubectl_upgrade.steps.kubeadm import LIMIT_SECONDS
from kubectl_upgrade.steps.targets import NodeTarget
from kubectl_upgrade.world import Json

_FORGET = f"kubectl -n kube-system annotate cm kubeadm-config {ETCD_TAG_ANNOTATION}-"
# removes the annotation and leaves the tag
_WITHOUT_ANNOTATION: Json = {"metadata": {"annotations": {ETCD_TAG_ANNOTATION: None}}}
Resource = Annotated[str, Pattern(RESTORABLE, "a resource such as limits.memory=1Gi, or limits.memory=none")]


@step(
    "restore the resources of CoreDNS",
    work="rest",
    seconds=1,
    restarts=(),
    software="none",
    requires=None,
    changes=(),
    undo="not needed: these are the values from before the upgrade",
    non_disruptive=True,
)
class KeepDnsResources(Step):
    """Restore the resource requests and limits that CoreDNS had before the upgrade. New plans use keep-settings."""

    resources: Annotated[tuple[Resource, ...], Size(1, 4)]

    def effects(self, site: Site) -> Effects:
        yield api("update", "deployments", "kube-system/coredns", "its resources")

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, self.resources, 600)


@step(
    "set etcd.local.imageTag",
    work="rest",
    seconds=1,
    restarts=(),
    software="other",
    requires=None,
    on="cluster",
    undo="unpin-etcd and `abort` restore the previous value",
    changes={"etcdImageTag"},
    permissions=(PATCH_KUBEADM_CONFIG,),
)
class PinEtcd(Step):
    """Set `etcd.local.imageTag` in kubeadm's ClusterConfiguration, and save the previous value in an annotation. A
    member does not change until kubeadm next runs on its node. New plans use replace-etcd.
    """

    tag: EtcdTag

    def effects(self, site: Site) -> Effects:
        yield api("patch", "configmaps", "kube-system/kubeadm-config", "etcd.local.imageTag")

    async def done(self, context: StepContext) -> bool:
        pin = await read_pin(context)
        return pin.is_of(context) and pin.tag == self.tag

    async def run(self, context: StepContext) -> None:
        await set_pin(context, self.tag)


@step(
    "upgrade etcd to the pinned tag",
    work="kubeadm",
    seconds=30,
    restarts={"etcd"},
    software="other",
    requires=None,
    changes={"etcd", "manifests"},
)
class MoveEtcd(Step):
    """Run `kubeadm upgrade node phase control-plane` with the installed kubeadm. It backs up etcd's data, writes etcd's
    manifest with the new tag, and restores both if etcd does not start. It never downgrades etcd, and does not renew
    certificates (https://github.com/kubernetes/kubernetes/blob/v1.33.9/cmd/kubeadm/app/phases/upgrade/staticpods.go).
    It would also overwrite manual edits in the other manifests, so a plan only has this step if there are none. New
    plans use replace-etcd.
    """

    version: Version
    """the current version of the control plane, and of kubeadm on the node"""
    tag: EtcdTag

    def effects(self, site: Site) -> Effects:
        yield from before_stop(site.configuration)
        yield from kubeadm.upgrade("node phase control-plane", site.patches)
        yield from (kubeadm.MANIFESTS, kubeadm.KUBEADM_BACKUPS, *kubeadm.ETCD_ROLLBACK)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, (str(self.version), self.tag, target.patches), LIMIT_SECONDS)

    def missing_effect(self, host: HostFacts) -> str | None:
        if not isinstance(host.manifests, ManifestFiles):
            return None
        image = host.manifests.images.get("etcd", "")
        current, wanted = etcd_version(image.rpartition(":")[2]), etcd_version(self.tag)
        older = current is not None and wanted is not None and current < wanted
        return f"the manifest of etcd has the image {image}, not {self.tag}" if older else None


@step(
    "restore etcd.local.imageTag",
    work="rest",
    seconds=1,
    restarts=(),
    software="other",
    requires=None,
    on="cluster",
    changes={"etcdImageTag"},
)
class UnpinEtcd(Step):
    """Restore the value that `etcd.local.imageTag` had before pin-etcd. Otherwise, later upgrades would keep etcd at
    the pinned version. Upgraded members keep their version, because kubeadm never downgrades etcd. New plans use
    replace-etcd.
    """

    def effects(self, site: Site) -> Effects:
        yield api("patch", "configmaps", "kube-system/kubeadm-config", "etcd.local.imageTag")

    async def done(self, context: StepContext) -> bool:
        pin = await read_pin(context)
        return not pin.is_of(context) and pin.tag == context.configuration.etcd_image_tag

    async def run(self, context: StepContext) -> None:
        await clear_pin(context)


@dataclass(frozen=True, slots=True, kw_only=True)
class Pin:
    """etcd.local.imageTag, and the annotation in which a run saved its previous value."""

    tag: str
    """`none` when there is none"""
    annotation: EtcdPin

    def is_of(self, context: StepContext) -> bool:
        return self.annotation.short_run_id == context.short_run_id


async def read_pin(context: StepContext) -> Pin:
    """Read the tag and its annotation."""
    return _pin(await context.cluster.get(PATH))


async def set_pin(context: StepContext, tag: str) -> None:
    """Set the tag and save its previous value in an annotation, in one patch.

    Raises StepError if the current tag is not the one that the plan expects.
    """
    planned = context.configuration.etcd_image_tag

    def put(config_map: Json) -> Json | None:
        pin = _pin(config_map)
        if pin.is_of(context) and pin.tag == tag:
            return None
        other = pin.annotation.short_run_id
        if other or pin.tag != planned:
            whose = f", and its annotation {ETCD_TAG_ANNOTATION} belongs to run {other}" if other else ""
            raise StepError(
                f"setting etcd.local.imageTag to {tag}: it is {pin.tag} in kubeadm-config{whose}; the plan has "
                f"{planned}",
                fix=f"correct it ({EDIT_KUBEADM_CONFIG}{f'; `{_FORGET}` if that run has ended' if other else ''}) and "
                "apply again, or end this run with `kubectl upgrade-cp abort` and create a new plan",
            )
        return _patch(config_map, tag, f"{context.short_run_id} {tag} {planned}")

    await change_kubeadm_config(context, put)


async def clear_pin(context: StepContext) -> None:
    """Restore the previous tag. Raises StepError without changing anything if a user has changed the tag since."""
    planned = context.configuration.etcd_image_tag

    def restore(config_map: Json) -> Json | None:
        pin = _pin(config_map)
        ours, annotation = pin.is_of(context), pin.annotation
        if ours and pin.tag == annotation.before:
            return _WITHOUT_ANNOTATION  # already restored manually
        if (ours and pin.tag != annotation.set_to) or (not ours and pin.tag != planned):
            raise StepError(
                f"restoring etcd.local.imageTag to {planned}: it is {pin.tag} in kubeadm-config, which this run did "
                "not set",
                fix=f"kubeadm would keep etcd at that tag: correct it and remove the annotation {ETCD_TAG_ANNOTATION} "
                f"({EDIT_KUBEADM_CONFIG}), then apply or abort again",
            )
        return _patch(config_map, annotation.before, None) if ours else None

    await change_kubeadm_config(context, restore)


async def forget_pin(context: StepContext) -> None:
    """Remove this run's annotation, and keep the tag that a user has set since."""

    def forget(config_map: Json) -> Json | None:
        return _WITHOUT_ANNOTATION if _pin(config_map).is_of(context) else None

    await change_kubeadm_config(context, forget)


def _pin(config_map: Json) -> Pin:
    config = kubeadm_config(config_map)
    return Pin(tag=config.etcd_image_tag, annotation=config.etcd_pin)


def _patch(config_map: Json, tag: str, written: str | None) -> Json:
    try:
        text = with_etcd_tag(config_map["data"]["ClusterConfiguration"], tag)
    except ValueError as error:
        raise StepError(
            f"changing etcd.local.imageTag in kubeadm-config: {error}",
            fix=f"set it to {tag} manually ({EDIT_KUBEADM_CONFIG}; {NONE} means to remove the field), then apply again",
        ) from error
    return {"metadata": {"annotations": {ETCD_TAG_ANNOTATION: written}}, "data": {"ClusterConfiguration": text}}
