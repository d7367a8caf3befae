"""Refuses a plan if kubeadm would overwrite settings that it does not list, and that no later step would protect."""

from kubectl_upgrade.decisions.kept_settings import changed_objects, is_in_api, is_somebodys
from kubectl_upgrade.facts.gather import ask_others_for_objects
from kubectl_upgrade.facts.probe_hosts import probe_nodes
from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.configuration import KubeletSettings
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.older_formats.findings import regenerated_fields
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.targets import stage_targets
from kubectl_upgrade.steps.components.emulation import UpgradeAddOns
from kubectl_upgrade.steps.components.kubeadm import KeepSettings, KubeadmApply, KubeadmUpgrade
from kubectl_upgrade.steps.components.kubelet import PrepareKubelet
from kubectl_upgrade.steps.software.binaries import TryControlPlane
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.world import World


async def require_listed_settings(world: World, plan: Plan, facts: Facts) -> None:
    """Raise PlanError if an add-on or kubelet-config was changed after `plan`, so that a setting would be lost."""
    if edits := await _add_on_edits(world, plan, facts):
        raise PlanError(
            f"the plan is stale: kubeadm would overwrite manual edits that it does not list: {some_of(edits)}",
            fix="create a new plan, which keeps them",
        )
    if fields := await _outdated_fields(world, plan, facts):
        raise PlanError(
            "the plan is stale: kubelet-config is newer than the config.yaml of some nodes, and would overwrite "
            f"settings that the plan does not list: {some_of(fields)}",
            fix="create a new plan, without `--probe-workers none` or `--probe-workers sample`",
        )


async def _add_on_edits(world: World, plan: Plan, facts: Facts) -> list[str]:
    """Edits of CoreDNS and kube-proxy that the plan neither keeps nor lists as lost. A trial finds them itself."""
    if not plan.steps_of(KubeadmApply, UpgradeAddOns) or any(step.add_ons for step in plan.steps_of(TryControlPlane)):
        return []
    changed = changed_objects(await ask_others_for_objects(world, facts))
    if isinstance(changed, Unknown):
        return []  # `plan` blocks on that, unless settings-kept is waived
    named = {name for step in plan.steps_of(KeepSettings) for name in (*step.settings, *step.lost)}
    return [edit.what for edit in changed if is_somebodys(edit) and is_in_api(edit.what) and edit.what not in named]


async def _outdated_fields(world: World, plan: Plan, facts: Facts) -> list[str]:
    """Return the kubelet settings, as `SETTING on NODE`, that would be overwritten although the plan does not list
    them.

    This concerns nodes whose config.yaml is older than the ConfigMap kubelet-config. Such a node cannot tell whether a
    differing value is a manual edit, unless the plan names the fields to regenerate there. A plan that has the
    ConfigMap's hash needs no such test, because any change makes it stale.
    """
    if not facts.kubelet_config_changed or plan.replaced_objects or plan.reviewed_configuration:
        return []
    kept = _undecided_nodes(plan)
    nodes = [node for node in facts.linux if node.name in kept and isinstance(facts.hosts.get(node.name), HostFacts)]
    shown = set(regenerated_fields((entry.check, entry.result, entry.diff) for entry in plan.preflight))
    return [
        f"{difference.what} on {name}"
        for name, host in (await probe_nodes(world, nodes, ("kubelet-settings",))).items()
        if isinstance(host, HostFacts) and isinstance(settings := host.kubelet_settings, KubeletSettings)
        if settings.changed < facts.kubelet_config_changed and not isinstance(settings.differences, Unknown)
        for difference in settings.differences
        if difference.now is not None and difference.what not in kept[name] | shown
    ]


def _undecided_nodes(plan: Plan) -> dict[str, set[str]]:
    """Return the nodes that get a new config.yaml although the plan names no field to regenerate there.

    Each maps to the settings that the plan keeps on it.
    """
    keeps: dict[str, list[KeepSettings]] = {}
    written = set[str]()
    for stage_target in stage_targets(plan):
        keeps.setdefault(stage_target.target.name, []).extend(stage_target.stage.steps_of(KeepSettings))
        if stage_target.stage.steps_of(KubeadmUpgrade, PrepareKubelet):
            written.add(stage_target.target.name)
    return {
        name: {setting for step in keeps[name] for setting in step.settings}
        for name in written
        if not any(step.regenerated for step in keeps[name])
    }
