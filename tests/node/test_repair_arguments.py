"""The real scripts accept the arguments with which repairs start them. Simulated repairs run none of them."""

import re

from kubectl_upgrade.repair.plans.steps import STEPS
from kubectl_upgrade.simulation import loop
from tests.repair.matrix import SCENARIOS
from tests.repair.world import Site
from tests.support.node.machine import action_line


class RecordingSite(Site):
    def __init__(self, cluster, started_actions):
        super().__init__(cluster)
        self._started_actions = started_actions

    async def run_unit(self, node, unit):
        self._started_actions.add((unit.action, *unit.args))
        return await super().run_unit(node, unit)


async def actions_of_all_repairs():
    started_actions = set()
    for build, choices in SCENARIOS.values():
        site = RecordingSite(build(), started_actions)
        await site.apply(await site.plan(**choices))
    return started_actions


def is_refused(machine, *words):
    """The node has no cluster and no network, so a script that accepts its arguments fails or waits."""
    isolated = f"unshare --net --pid --fork --kill-child --mount-proc {action_line(*words)}"
    return "Refused:" in machine.run(f"timeout --signal KILL 1 {isolated}").text


def test_no_script_refuses_the_arguments_of_a_repair(bare):
    actions = loop.run(actions_of_all_repairs())
    assert {name for name, *_ in actions} >= STEPS.keys() - {"remove-restored-locks", "delete-nodes"}
    one_of_each_form = {re.sub(r"\b[0-9a-f]{2,}\b|[0-9]", "", " ".join(words)): words for words in sorted(actions)}
    assert [words for words in one_of_each_form.values() if is_refused(bare, *words)] == []
    assert is_refused(bare, "backup-etcd", "v1.36.3", "no-id")
