"""The step that replaces removed flags, and drops removed feature gates, in kubeadm's ConfigMaps."""

from dataclasses import replace
from typing import Annotated

from kubectl_upgrade.facts.kubeadm.cluster_configuration import PATH, kubeadm_config
from kubectl_upgrade.facts.kubeadm.kubeadm_config_edits import extra_args, with_extra_args
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.plan.types import Pattern, Size
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules.replacements import argument_changes, replaced_flags
from kubectl_upgrade.steps.api_objects import EDIT_KUBEADM_CONFIG, PATCH_KUBEADM_CONFIG, change_kubeadm_config
from kubectl_upgrade.steps.base import Permission, Step, StepContext, step
from kubectl_upgrade.steps.components.feature_gates import config_map_of, drop_gates, has_gates
from kubectl_upgrade.steps.effects import Effects, Site, api
from kubectl_upgrade.world import Json

ComponentFlag = Annotated[
    str, Pattern(r"[a-z-]{1,30}/[a-z0-9-]{1,80}", "a component's flag, such as etcd/experimental-corrupt-check-time")
]
ComponentGate = Annotated[
    str,
    Pattern(
        r"(kubeadm|kubelet|kube-(apiserver|controller-manager|scheduler|proxy))/[A-Za-z0-9]{1,80}=(true|false)",
        "a component's feature gate, such as kubelet/NodeSwap=true",
    ),
]


@step(
    "replace removed flags and feature gates in kubeadm's ConfigMaps",
    work="rest",
    seconds=1,
    restarts=(),
    software="other",
    requires=None,
    changes=(),
    on="cluster",
    undo="a rollback restores the ConfigMaps; `abort` leaves the changes, which the running version also accepts",
    permissions=(PATCH_KUBEADM_CONFIG,),
)
class ReplaceFlags(Step):
    """In the extraArgs of kubeadm's ClusterConfiguration, replace the flags that the next minor version removes with
    their successors, keeping the values. The successors come from this tool's rules, not from the plan. Each control
    plane gets the new flags when it is upgraded. Feature gates that this version removes are dropped from
    kubeadm-config, kubelet-config and the ConfigMap kube-proxy, if they have the value that becomes permanent.
    """

    flags: Annotated[tuple[ComponentFlag, ...], Size(0, 50)] = ()
    gates: Annotated[tuple[ComponentGate, ...], Size(0, 200)] = ()
    """the feature gates to drop; the step fails if one of them has the other value by then"""

    def permissions(self) -> tuple[Permission, ...]:
        edited = (config_map_of(gate.partition("/")[0]) for gate in self.gates)
        return (*self.PERMISSIONS, *(replace(PATCH_KUBEADM_CONFIG, name=name) for name in edited))

    def effects(self, site: Site) -> Effects:
        if self.flags:
            yield api("patch", "configmaps", "kube-system/kubeadm-config", "extraArgs")
        for name in dict.fromkeys(config_map_of(gate.partition("/")[0]) for gate in self.gates):
            yield api("patch", "configmaps", f"kube-system/{name}", "feature gates")

    async def done(self, context: StepContext) -> bool:
        return not self._still_set(await context.cluster.get(PATH)) and not await has_gates(context, self.gates)

    async def run(self, context: StepContext) -> None:
        await change_kubeadm_config(context, self._patch)
        await drop_gates(context, self.gates)

    def _still_set(self, config_map: Json) -> set[str]:
        given = kubeadm_config(config_map).given
        return {f"{source.component}/{flag}" for source in given for flag in source.flags}.intersection(self.flags)

    def _patch(self, config_map: Json) -> Json | None:
        """The patch that replaces the flags with their successors, or None if none of them is set any more."""
        wanted = self._still_set(config_map)
        if not wanted:
            return None
        # Only the minor directly before the removal is sure to support the successor.
        running = kubeadm_config(config_map).kubernetes_version
        known = replaced_flags(Version(0, 0, 0), Version(running.major, running.minor + 1, 0))
        rules = [rule for rule in known if rule.name in wanted]
        unknown = ", ".join(sorted(wanted - {rule.name for rule in rules}))
        if unknown:
            raise StepError(
                f"replacing flags in kubeadm-config: no successor of {unknown} is known for {running.line}",
                fix="end this run with `kubectl upgrade-cp abort`, then plan again",
                resumable=False,
            )
        text = config_map["data"]["ClusterConfiguration"]
        try:
            for component in sorted({rule.component for rule in rules}):
                own = [rule for rule in rules if rule.component == component]
                text = with_extra_args(text, component, argument_changes(extra_args(text, component), own))
        except ValueError as error:
            by_hand = ", ".join(f"--{rule.flag} with {rule.successor}" for rule in rules)
            raise StepError(
                f"replacing flags in kubeadm-config: {error}",
                fix=f"replace {by_hand} yourself ({EDIT_KUBEADM_CONFIG}), then apply again",
            ) from error
        return {"data": {"ClusterConfiguration": text}}
