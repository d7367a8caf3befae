"""What the steps of a plan change on each of its targets."""

from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.targets import stages_of
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.effects import NODE, Effect, Site
from kubectl_upgrade.steps.targets import Managed, Target, WholeCluster
from kubectl_upgrade.steps.traits import upgrades_in_one_restart


class StepEffects(NamedTuple):
    """A step, and what it changes on a target."""

    step: Step
    effects: tuple[Effect, ...]


def effects_of(plan: Plan) -> Iterator[tuple[str, Target, tuple[StepEffects, ...]]]:
    """The ID of each stage with each of its targets, in order. The effects have NODE in place of the target's name."""
    for hop, stage, targets in stages_of(plan):
        stage_id = str(hop.id_of(stage))
        restarts = not stage.has(upgrades_in_one_restart)
        whole = Site(configuration=plan.cluster_configuration, surge=plan.surge, kubeadm_restarts=restarts)
        known: dict[Site, tuple[StepEffects, ...]] = {}
        for target in targets:
            site = _site(whole, target)
            if site not in known:
                steps = (planned.step for planned in stage.steps)
                known[site] = tuple(StepEffects(step, tuple(dict.fromkeys(step.effects(site)))) for step in steps)
            yield stage_id, target, known[site]


def on_node(effect: Effect, name: str) -> Effect:
    """The effect with the name of a node."""
    return replace(effect, what=effect.what.replace(NODE, name))


def _site(site: Site, target: Target) -> Site:
    if isinstance(target, Managed):
        return replace(site, object_name=f"{target.entry.namespace}/{target.entry.name}")
    if isinstance(target, WholeCluster):
        return site
    return replace(
        site, is_control_plane=isinstance(target, ControlPlane), packages=target.packages, patches=target.patches
    )
