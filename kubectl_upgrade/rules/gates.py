"""Finds the feature gates that a plan can drop, because they have the value that their removal makes permanent."""

from collections.abc import Iterator

from kubectl_upgrade.model.host.configuration import ComponentFlags
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import rules_between
from kubectl_upgrade.rules.rule_types import RemovedGate


def permanent_gates(component: str, current: Version, target: Version) -> Iterator[RemovedGate]:
    """The component's gates that minors after `current`, up to the target's, remove with a permanent value."""
    for rules in rules_between(current, target):
        yield from (gate for gate in rules.removed_gates if gate.value is not None and gate.is_read_by(component))


def droppable_gates(given: ComponentFlags, current: Version, target: Version) -> tuple[RemovedGate, ...]:
    """Those of them that these settings have with that value."""
    permanent = permanent_gates(given.component, current, target)
    return tuple(rule for rule in permanent if rule.gate in given.gates and rule.value is (rule.gate not in given.off))
