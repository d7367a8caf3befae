"""Where a plan has the test pod and its baseline."""

from dataclasses import replace

import pytest

from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.invariants import check
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.read import load_checked, load_unchecked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.make_plan import make_plan
from kubectl_upgrade.planner.options import Maintenance, Options, PoolOptions
from tests.support.sample_facts import sample_facts
from tests.support.stages import comes_before

FACTS = sample_facts()
AT, MINOR = FACTS.kubeadm_config.kubernetes_version, Version.parse("v1.35.4")
PATCH = replace(AT, patch=AT.patch + 1)
REBOOT = Options(same_version=True, maintenance=Maintenance(reboot="always"))


def stages_with(plan: Plan, step: str) -> list[str]:
    return [f"{hop.to}/{s.stage}" for hop in plan.hops for s in hop.stages if step in [one.name for one in s.steps]]


@pytest.mark.parametrize(
    ("to", "options", "baseline", "before", "after"),
    [
        (MINOR, Options(), "prepare", "install-kubelet wait-node", "uncordon-node"),
        (MINOR, Options(hooks={"before-uncordon": f"sha256:{'0' * 64}"}), "prepare", "wait-node", "before-uncordon"),
        (PATCH, Options(), "prepare", "install-kubelet wait-node", "unmark-node"),
        (AT, REBOOT, "pod-baseline", "wait-machine", "uncordon-node"),
    ],
)
def test_the_pod_follows_the_restart(to: Version, options: Options, baseline: str, before: str, after: str) -> None:
    plan = make_plan(FACTS, to, (), options)
    assert check(plan) == []
    assert stages_with(plan, "take-pod-baseline") == [f"{to}/{baseline}"]
    assert stages_with(plan, "try-pod") == [f"{to}/workers"]
    (workers,) = (stage for stage in plan.hops[0].stages if stage.works_on_pool)
    assert f"{before} try-pod {after}" in " ".join(one.name for one in workers.steps)


def test_the_baseline_precedes_a_first_hop_that_leaves_workers_alone() -> None:
    plan = make_plan(FACTS, Version.parse("v1.36.3"), (), Options(via=(MINOR,)))
    assert stages_with(plan, "take-pod-baseline") == [f"{MINOR}/pod-baseline"]
    assert comes_before(plan.hops[0], "pod-baseline", "prepare")
    assert stages_with(plan, "try-pod") == ["v1.36.3/workers"]


def test_the_stage_after_a_canary_has_the_step_too() -> None:
    """The canary may leave the cluster, or be skipped."""
    plan = make_plan(FACTS, MINOR, (), Options(pool_options=PoolOptions(canary=1)))
    assert stages_with(plan, "try-pod") == [f"{MINOR}/canary", f"{MINOR}/workers"]


def test_a_plan_that_restarts_no_worker_starts_no_pod() -> None:
    renewal = make_plan(FACTS, AT, (), Options(same_version=True, renew_certificates=True))
    for plan in (renewal, make_plan(sample_facts(workers=0), PATCH, (), Options())):
        assert plan.hops
        assert stages_with(plan, "take-pod-baseline") == stages_with(plan, "try-pod") == []


@pytest.mark.parametrize(("to", "options", "stage"), [(MINOR, Options(), "prepare"), (AT, REBOOT, "pod-baseline")])
def test_a_cluster_without_workers_has_the_baseline_if_it_is_drained(to, options, stage):
    plan = make_plan(sample_facts(workers=0), to, (), options)
    assert check(plan) == []
    assert stages_with(plan, "take-pod-baseline") == [f"{to}/{stage}"]


def test_both_steps_may_be_deleted() -> None:
    lines = write(make_plan(FACTS, MINOR, (), Options())).splitlines(keepends=True)
    kept = [line for line in lines if "do: try-pod" not in line and "do: take-pod-baseline" not in line]
    assert len(lines) - len(kept) == 2
    assert stages_with(load_checked("".join(kept).encode(), "p.yaml"), "try-pod") == []


def test_the_package_may_not_be_installed_after_the_test():
    lines = write(make_plan(FACTS, MINOR, (), Options())).splitlines(keepends=True)
    install = lines.pop(max(index for index, line in enumerate(lines) if "do: install-kubelet" in line))
    lines.insert(max(index for index, line in enumerate(lines) if "do: unmark-node" in line), install)
    problems = check(load_unchecked("".join(lines).encode(), "p.yaml"))
    assert [problem.message.split()[0] for problem in problems] == ["install-kubelet"]
