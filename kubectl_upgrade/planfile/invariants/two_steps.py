"""Two-step upgrades: all control planes first emulate the previous minor version, and later all stop emulating."""

import re
from collections.abc import Iterator

from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.model.cluster.kubeadm_config import EMULATION_SINCE
from kubectl_upgrade.planfile.invariants.resolved_plan import ResolvedHop, ResolvedPlan, ResolvedStage
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.control_plane import ReplaceControlPlane
from kubectl_upgrade.steps.components.emulation import EmulateVersion, EndEmulation, RewriteManifests, UpgradeAddOns
from kubectl_upgrade.steps.components.kubeadm import KubeadmApply, KubeadmNode, KubeadmUpgrade
from kubectl_upgrade.steps.components.kubelet import PrepareKubelet
from kubectl_upgrade.steps.machines.upgrade import Rollout
from kubectl_upgrade.steps.software.binaries import TryControlPlane
from kubectl_upgrade.steps.traits import changes_only_kubelet, is_a
from kubectl_upgrade.steps.waits import WaitAddOns

_OWN = (EmulateVersion, EndEmulation, RewriteManifests, UpgradeAddOns)
_ORDER = re.compile(
    f"{EmulateVersion.NAME} {KubeadmApply.NAME} (?:{KubeadmNode.NAME} )*{EndEmulation.NAME} "
    f"(?:(?:{RewriteManifests.NAME} )+|(?:{ReplaceControlPlane.NAME} )+){UpgradeAddOns.NAME} "
)


def emulation_begins_and_ends(resolved: ResolvedPlan) -> Iterator[Problem]:
    """emulate-version runs before the hop's first kubeadm step, and end-emulation after its last. The manifests are
    then rewritten once on every control plane. Add-ons follow, because kubeadm does not upgrade them in such a hop.
    """
    for hop in resolved.upgrading_hops:
        steps = list(hop.steps(*_OWN, KubeadmUpgrade, ReplaceControlPlane))
        own = [(stage, index) for stage, index, step in steps if isinstance(step, _OWN)]
        if not own:
            continue
        if not _ORDER.fullmatch("".join(f"{step.NAME} " for _, _, step in steps)):
            message = (
                "a two-step hop must have emulate-version, kubeadm on all control planes, end-emulation, "
                "replace-control-plane or rewrite-manifests, and upgrade-add-ons, in this order"
            )
            yield Problem(own[0][0].at(own[0][1]), message, "plan again with --two-step")
        written = [node.name for stage in hop.stages if _rewrites(stage) for node in stage.control_planes]
        for node in resolved.plan.control_planes:
            if written.count(node.name) != 1:
                message = f"the emulation is ended {written.count(node.name)} times on {node.name}"
                yield Problem((*hop.where, "stages"), message, "end it exactly once on each control plane")


def emulated_minors_are_the_hops(resolved: ResolvedPlan) -> Iterator[Problem]:
    """If a hop uses emulation, all of its components emulate the minor version that the hop starts from."""
    for hop in resolved.hops:
        emulated_lines = {step.line for step in hop.hop.steps_of(EmulateVersion)}
        wanted = hop.hop.from_.line if emulated_lines else "none"
        can_emulate = (
            hop.hop.to >= EMULATION_SINCE and hop.hop.from_.line != hop.hop.to.line and hop.hop.from_ < hop.hop.to
        )
        for stage in hop.stages:
            for index, step in stage.steps(EmulateVersion):
                if not can_emulate:
                    message = f"components of {hop.hop.to} cannot emulate {step.line} in a hop from {hop.hop.from_}"
                    yield Problem(stage.at(index), message, "plan again without --two-step")
                elif step.line != wanted:
                    yield Problem(
                        stage.at(index, "with", "line"),
                        f"{step.line} is not {wanted}, the version that this hop starts from",
                    )
            for index, kubeadm in stage.steps(Step):
                emulated = getattr(kubeadm, "emulated", None)
                allowed = {wanted, "none"} if isinstance(kubeadm, TryControlPlane) else {wanted}
                if emulated is not None and emulated not in ({"none"} if stage.workers else allowed):
                    message = f"{kubeadm.NAME} has emulated: {emulated}, but this hop emulates {wanted}"
                    yield Problem(stage.at(index), message, "plan again")


def nothing_is_newer_than_what_is_emulated(resolved: ResolvedPlan) -> Iterator[Problem]:
    """The version skew policy applies to the version that the API servers emulate (https://kep.k8s.io/4330)."""
    for hop in resolved.hops:
        if not hop.hop.steps_of(EmulateVersion):
            continue
        for name, kubelet in hop.kubelets.items():
            if kubelet.minors_above(hop.hop.from_) > 0:
                message = f"{name} has kubelet {kubelet}, which is newer than the emulated version {hop.hop.from_.line}"
                yield Problem((*hop.where, "from"), message, "plan again without --two-step")
        for stage in hop.stages[: _last_rewritten(hop) + 1]:
            later = is_a(PrepareKubelet, Rollout, UpgradeAddOns, WaitAddOns)
            for index, step in stage.steps_that(changes_only_kubelet, later):
                message = f"{step.NAME} runs before every control plane has stopped emulating {hop.hop.from_.line}"
                yield Problem(stage.at(index), message, "move it to a later stage")


def _rewrites(stage: ResolvedStage) -> bool:
    return bool(stage.stage.steps_of(RewriteManifests, ReplaceControlPlane))


def _last_rewritten(hop: ResolvedHop) -> int:
    return max((place for place, stage in enumerate(hop.stages) if _rewrites(stage)), default=len(hop.stages) - 1)
