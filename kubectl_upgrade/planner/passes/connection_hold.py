"""Sets `holdConnections` on the steps that restart a cluster's only API server.

With that field, clients wait during the restart instead of having their connections refused.
"""

from dataclasses import replace

from kubectl_upgrade.checks.control_plane.restarts import connection_hold
from kubectl_upgrade.planfile.plan import Plan, Stage
from kubectl_upgrade.steps.restart import OneRestart


def with_connection_hold(plan: Plan) -> Plan:
    """Set `holdConnections` wherever it applies, unless the plan records an obstacle on its node."""
    has_obstacle = any(entry.check == connection_hold.name and entry.node for entry in plan.preflight)
    if not plan.may_hold_connections or has_obstacle:
        return plan
    return replace(plan, hops=tuple(replace(hop, stages=tuple(map(_holding, hop.stages))) for hop in plan.hops))


def _holding(stage: Stage) -> Stage:
    if stage.works_on_pool:
        return stage
    steps = (
        replace(planned, step=replace(planned.step, hold_connections=True))
        if isinstance(planned.step, OneRestart)
        else planned
        for planned in stage.steps
    )
    return replace(stage, steps=tuple(steps))
