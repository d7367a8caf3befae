"""Warnings appear for every edit that removes something, agree with `apply`, and spare what is harmless."""

from dataclasses import replace
from datetime import date
from pathlib import Path

import pytest

from kubectl_upgrade import checks
from kubectl_upgrade.engine.preflight.examine import examine
from kubectl_upgrade.model.errors import PlanError, PreflightError
from kubectl_upgrade.planfile.invariants import check
from kubectl_upgrade.planfile.plan import PreflightEntry
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Maintenance, Options, PoolOptions, Selection
from kubectl_upgrade.review.plan_warnings import warnings_of
from kubectl_upgrade.review.plan_warnings.base import KINDS
from kubectl_upgrade.review.plan_warnings.outdated_findings import PROMISES
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support.operator import Operator
from tests.support.plan_edits import EDITS, PLANS, RiskyEdit, setting
from tests.support.pools import NEXT, NOW
from tests.support.sample_facts import waivers

TODAY = date(2027, 1, 1)


def names(plan, file=None, today=TODAY):
    return [warning.name for warning in warnings_of(plan, file or write(plan).encode(), today)]


def example(name):
    return load_checked((PLANS / f"{name}.yaml").read_bytes(), name)


def removals(stages):
    """The stages without one stage, one step, or one named target."""
    for at, stage in enumerate(stages):
        before, after = stages[:at], stages[at + 1 :]
        yield stage.stage, (*before, *after)
        for step in stage.steps if len(stage.steps) > 1 else ():
            fewer = replace(stage, steps=tuple(other for other in stage.steps if other is not step))
            yield f"{stage.stage}/{step.name}", (*before, fewer, *after)
        if isinstance(stage.targets, tuple) and len(stage.targets) > 1:
            yield f"{stage.stage}/{stage.targets[0]}", (*before, replace(stage, targets=stage.targets[1:]), *after)


@pytest.mark.repeated
@pytest.mark.parametrize(
    "plan",
    [
        *(example(name) for name in ("canary-and-window", "two-steps", "new-settings", "rollback", "patch-night")),
        example("machine-deployments"),
    ],
    ids=lambda plan: plan.purpose,
)
def test_every_valid_removal_is_a_warning(plan):
    assert_removals_warn(plan)


@pytest.mark.repeated
async def test_every_valid_removal_of_a_hook_or_reboot_is_a_warning():
    hooks = dict.fromkeys(("before-drain", "after-drain", "before-uncordon", "after-uncordon"), f"sha256:{'0' * 64}")
    options = Options(maintenance=Maintenance(updates="all", reboot="always"))
    assert_removals_warn(await Operator(sample(3, 2, NOW), hooks=hooks).plan(NEXT, options))


def assert_removals_warn(plan):
    (hop,) = plan.hops
    file = write(plan).encode()
    assert names(plan) == []
    edited = {what: replace(plan, hops=(replace(hop, stages=stages),)) for what, stages in removals(hop.stages)}
    valid = {what: one for what, one in edited.items() if not check(one)}
    assert len(valid) > 2
    assert [what for what, one in valid.items() if not names(one, file)] == []


@pytest.mark.parametrize(
    "replacements",
    [
        pytest.param([("stage: trial", "stage: try-it")], id="a stage renamed"),
        pytest.param([(r"(.*name: w1.*\n)(.*\n.*\n)", r"\2\1")], id="workers reordered"),
        pytest.param(
            [(r"targets: \[cp1\]", "targets: [cp2]"), (r"targets: \[cp2, cp3\]", "targets: [cp3, cp1]")],
            id="another first control plane",
        ),
        pytest.param([setting("drain-node", "timeoutSeconds: 300")], id="another timeout"),
        pytest.param([setting("drain-node", "emptyDir: stop")], id="a stricter drain"),
        pytest.param([("(?m)^ +#.*\n", "")], id="comments removed"),
    ],
)
def test_a_harmless_edit_is_no_warning(replacements):
    file = RiskyEdit(replacements, []).text().encode()
    assert names(load_checked(file, "p"), file) == []


@pytest.mark.parametrize(
    ("to", "options"),
    [
        (NEXT, Options(one_restart=False)),
        (NEXT, Options(one_restart=False, kubelet_via_endpoint=False, two_step=True)),
        (NEXT, Options(maintenance=Maintenance(updates="all"), pool_options=PoolOptions(canary=1))),
        (NEXT, Options(selection=Selection(exclude=("w2",)), availability_probe=False)),
        ("v1.36.8", Options(maintenance=Maintenance(reboot="always"))),
        ("", Options(same_version=True, renew_certificates=True)),
    ],
)
async def test_flags_that_remove_no_safeguard_give_no_warning(to, options):
    assert names(await Operator(sample(3, 2, NOW, pods_per_worker=0)).plan(to, options)) == []


async def test_a_flag_that_removes_a_safeguard_is_a_warning():
    plan = await Operator(sample(1, 1, NOW, pods_per_worker=0)).plan(NEXT, Options(trial=False))
    assert "removed/try-control-plane" in names(plan)


@pytest.mark.repeated
@pytest.mark.parametrize("name", ["etcd's patch upgrade removed", "expired waiver", "backup removed", "trial removed"])
async def test_apply_refuses_exactly_the_edits_that_are_marked_as_refused(name):
    file = EDITS[name].text().encode()
    plan, refused = load_checked(file, "p"), False
    try:
        await examine(simulated_world(sample(3, 3, NOW)), plan)
    except PlanError, PreflightError:
        refused = True
    assert any(warning.refused for warning in warnings_of(plan, file, TODAY)) is refused


def test_an_etcd_that_is_pinned_or_waived_needs_no_patch_upgrade():
    plan = replace(load_checked(EDITS["etcd's patch upgrade removed"].text().encode(), "p"), preflight=())
    pinned = replace(plan.cluster_configuration, etcd_image_tag="3.6.8-0")
    assert names(plan) == ["blocker/etcd-minimum"]
    assert names(replace(plan, cluster_configuration=pinned)) == []
    assert names(replace(plan, waivers=waivers("etcd-minimum", until="2027-01-01"))) == ["waiver/etcd-minimum"]


def test_a_waiver_is_valid_on_its_last_day():
    assert names(example("with-a-waiver"), today=date(2027, 3, 31)) == ["waiver/cgroup-v1"]
    assert names(example("with-a-waiver"), today=date(2027, 4, 1)) == ["expired-waiver/cgroup-v1"]


def test_a_blocker_that_plan_found_despite_its_waiver_still_blocks():
    blocked = replace(example("rollback"), preflight=(PreflightEntry(check="cgroup-v1", result="blocker"),))
    waived = replace(blocked, waivers=waivers("cgroup-v1", until="2027-01-01"))
    assert names(waived) == ["blocker/cgroup-v1", "waiver/cgroup-v1"]
    assert names(waived, write(blocked).encode()) == ["waiver/cgroup-v1"]


@pytest.mark.parametrize("words", PROMISES)
def test_a_check_still_makes_each_promise_in_these_words(words):
    source = "".join(file.read_text() for file in Path(checks.__file__).parent.rglob("*.py"))
    assert words in source.replace("{_STEP}", "refresh-repository-key")


def test_the_manual_describes_every_warning():
    page = (PLANS.parent / "docs/reference/plan-file.md").read_text()
    assert [kind for kind in KINDS if f"| `{kind}" not in page] == []
