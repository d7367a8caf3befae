"""A plan replaces removed flags in kubeadm-config with their successors, and a rollback reverts that."""

from dataclasses import replace

import pytest

from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.operations.plan import plan_rollback
from kubectl_upgrade.planfile.plan import Stage, planned_steps
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.rules.replacements import argument_changes, replaced_flags
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.components.flags import ReplaceFlags
from tests.support import golden
from tests.support.operator import Operator
from tests.support.rollback import rollback_plan

COMPACT, CORRUPT = "experimental-compact-hash-check-enabled", "experimental-corrupt-check-time"
INITIAL = "experimental-initial-corrupt-check"
OLD = {COMPACT: "true", CORRUPT: "240m", "quota-backend-bytes": "8589934592"}
NEW = {
    "quota-backend-bytes": "8589934592",
    "corrupt-check-time": "240m",
    "feature-gates": "InitialCorruptCheck=true,CompactHashCheck=true",
}


def operator_at(version):
    model = sample(1, 1, version=version)
    model.configuration.extra_args["etcd"] = dict(OLD)
    model.publish_configuration()
    return Operator(model)


@pytest.mark.slow
async def test_flags_are_replaced_and_a_rollback_restores_them():
    operator = operator_at("v1.36.3")
    plan = await operator.plan("v1.37.3")
    golden.check(
        [(one.result, one.message.partition(": ")[2]) for one in plan.preflight if one.check == "removed-flags"],
        COMPACT,
        CORRUPT,
        "--feature-gates",
    )
    stages = [stage.stage for stage in plan.hops[0].stages]
    assert stages.index("backup") < stages.index("replace-flags") < stages.index("trial")
    await operator.apply(plan)
    assert operator.model.configuration.extra_args["etcd"] == NEW
    rollback = await rollback_plan(operator)
    assert [one for one in rollback.preflight if one.check == "changed-since-upgrade"] == []
    await operator.apply(rollback)
    assert operator.model.configuration.extra_args["etcd"] == OLD


async def test_a_rollback_still_notices_later_changes_of_a_successor():
    operator = operator_at("v1.36.3")
    await operator.apply(await operator.plan("v1.37.3"))
    operator.model.configuration.extra_args["etcd"]["corrupt-check-time"] = "1h"
    operator.model.publish_configuration()
    rollback = await plan_rollback(simulated_world(operator.model, operator.folder), Options())
    (found,) = (one for one in rollback.plan.preflight if one.check == "changed-since-upgrade")
    assert found.message.endswith("changed etcd.local.extraArgs.corrupt-check-time")


async def test_only_the_hop_that_removes_a_flag_replaces_it():
    operator = operator_at("v1.35.4")
    plan = await operator.plan("v1.37.3", Options(via=(Version.parse("v1.36.3"),)))
    first, second = ([stage.steps_of(ReplaceFlags) for stage in hop.stages] for hop in plan.hops)
    assert not any(first)
    (steps,) = filter(None, second)
    assert steps == (ReplaceFlags(flags=(f"etcd/{CORRUPT}", f"etcd/{COMPACT}")),)


async def test_a_plan_that_replaces_a_flag_too_early_changes_nothing():
    operator = operator_at("v1.34.4")
    plan = await operator.plan("v1.35.4")
    early = Stage(stage="early", targets="cluster", steps=planned_steps(ReplaceFlags(flags=(f"etcd/{CORRUPT}",))))
    (hop,) = plan.hops
    with golden.raises(StepError, "v1.34"):
        await operator.apply(replace(plan, hops=(replace(hop, stages=(early, *hop.stages)),)))
    assert operator.model.configuration.extra_args["etcd"] == OLD


@pytest.mark.parametrize(
    ("arguments", "successors"),
    [
        ({CORRUPT: "1h", "corrupt-check-time": "2h"}, {"corrupt-check-time": "2h"}),
        ({INITIAL: "false", COMPACT: "true"}, {"feature-gates": "InitialCorruptCheck=false,CompactHashCheck=true"}),
        ({COMPACT: "true", "feature-gates": "A=false"}, {"feature-gates": "A=false,CompactHashCheck=true"}),
        ({COMPACT: "true", "feature-gates": "CompactHashCheck=false"}, {"feature-gates": "CompactHashCheck=false"}),
    ],
)
def test_what_the_operator_has_set_wins_over_defaults(arguments, successors):
    rules = replaced_flags(Version(1, 36, 0), Version(1, 37, 0))
    removed = {name: None for name in arguments if name.startswith("experimental-")}
    assert argument_changes(arguments, rules) == removed | successors
