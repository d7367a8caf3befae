"""Runs the checks for `check` and `plan`, and prints which versions and pools were chosen."""

from typing import TYPE_CHECKING

from kubectl_upgrade.cli.policy.choices import Choices
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.engine.run_state.api_reachable import require_api

if TYPE_CHECKING:
    from kubectl_upgrade.operations.plan import CheckedUpgrade
    from kubectl_upgrade.world import World


def print_choices(checked: CheckedUpgrade) -> None:
    """Print why the versions were chosen, and which workers the pools of a policy have."""
    from kubectl_upgrade.planner.pools.label_pools import describe_members, members_of

    for line in checked.why:
        notify(line)
    if pools := checked.options.label_pools:
        for line in describe_members(pools, members_of(checked.facts, pools, checked.context.left_out)):
            notify(line)


async def checked_upgrade(world: World, chosen: Choices) -> CheckedUpgrade:
    """Inspect the cluster, choose the versions and run the checks."""
    await require_api(world)
    notify("checking the cluster and its nodes; this changes nothing")
    from kubectl_upgrade.checks import blockers
    from kubectl_upgrade.facts.nodes import known_nodes
    from kubectl_upgrade.operations.plan import check_upgrade

    checked = await check_upgrade(world, chosen.requested, chosen.options, probe_workers=chosen.probe_workers)
    await world.state.remember_nodes(checked.facts.ca_hash, known_nodes(checked.facts.nodes))
    for origin in chosen.origins_for({blocker.check for blocker in blockers(checked.check_results)}):
        notify(f"{origin}, which a check blocks (see below)")
    return checked
