"""Chooses the feature gates that a hop drops."""

from dataclasses import dataclass

from kubectl_upgrade.checks.versions.flag_sources import in_config_maps, is_rewritten_on_node, on_nodes
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.configuration import ComponentFlags
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.rules.gates import droppable_gates
from kubectl_upgrade.steps.components.flags import ReplaceFlags
from kubectl_upgrade.steps.components.kubeadm import KeepSettings


@dataclass(frozen=True, slots=True)
class GivenGates:
    """The feature gates in the places that a plan can change."""

    config_maps: tuple[ComponentFlags, ...] = ()
    files: tuple[ComponentFlags, ...] = ()
    """those of all nodes together, because a worker that was not probed may have the same gates as one that was"""

    @classmethod
    def of(cls, facts: Facts) -> GivenGates:
        files = (
            flags for _, given in on_nodes(facts) for flags in given if flags.gates and is_rewritten_on_node(flags)
        )
        return cls(tuple(in_config_maps(facts)), tuple(dict.fromkeys(files)))

    def dropped_from_config_maps(self, before: Version, to: Version) -> tuple[str, ...]:
        """The gates of replace-flags: `kubelet/NodeSwap=true`."""
        dropped = ((flags.component, gate) for flags in self.config_maps for gate in droppable_gates(flags, before, to))
        return tuple(f"{component}/{gate.setting}" for component, gate in dropped)

    def dropped_on_node(self, before: Version, to: Version, *, control_plane: bool) -> tuple[str, ...]:
        """The gates of keep-settings: `NodeSwap=true`. They include those of kubelet-config, because the kubelet's
        trial precedes the change of that ConfigMap.
        """
        given = (
            *(flags for flags in self.config_maps if flags.component == "kubelet"),
            *(flags for flags in self.files if control_plane or flags.component == "kubelet"),
        )
        return tuple(sorted({gate.setting for flags in given for gate in droppable_gates(flags, before, to)}))


def missed_gates(plan: Plan, facts: Facts) -> frozenset[str]:
    """The gates that a new plan would drop and this one does not, because they were set later or it was edited."""
    if not plan.hops:
        return frozenset()
    given, start, to = GivenGates.of(facts), facts.effective_version, plan.cluster.to
    oldest = min((start, *(pool.kubelet for pool in plan.pools)))
    in_maps = set(given.dropped_from_config_maps(start, to))
    in_maps -= {gate for step in plan.steps_of(ReplaceFlags) for gate in step.gates}
    in_files = set(given.dropped_on_node(oldest, to, control_plane=True))
    in_files -= {gate for step in plan.steps_of(KeepSettings) for gate in step.dropped_gates}
    return frozenset(gate.rpartition("/")[2].partition("=")[0] for gate in in_maps | in_files)
