"""A step's own declarations decide which safety rules and reports cover it."""

from dataclasses import asdict, replace
from pathlib import Path

import pytest

from kubectl_upgrade.planfile.invariants import check
from kubectl_upgrade.planfile.plan import PlannedStep, Stage
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planner.check_context import context_of_plan
from kubectl_upgrade.report.times import kind_of
from kubectl_upgrade.review.durations import DurationEstimate
from kubectl_upgrade.steps import STEPS
from kubectl_upgrade.steps.base import REGISTERED, Step, step
from kubectl_upgrade.steps.maintenance.operating_system import RebootNode
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.steps.restart import OneRestart
from kubectl_upgrade.steps.software.binaries import InstallKubeadm
from tests.support.sample_facts import sample_facts

FILE = Path(__file__).parents[2] / "plans/three-control-planes.yaml"
PLAN = load_checked(FILE.read_bytes(), FILE.name)
DECLARED = {"work": "rest", "seconds": 1, "restarts": (), "software": "none", "requires": None, "changes": ()}


def declare(base, **declared):
    """A class of steps that no rule knows."""

    @step("do something new", **DECLARED | declared)
    class NewStep(base):
        """Only this test has it."""

        def effects(self, _site):
            return ()

    del REGISTERED[NewStep.NAME]
    return NewStep


def problems_with_new_step(**declared):
    """The problems of a plan that ends with a new step on a worker."""
    return problems_with(declare(Step, **declared)())


def problems_with(new):
    hop = PLAN.hops[-1]
    extra = Stage(stage="new", targets=(PLAN.pools[0].nodes[0].name,), steps=(PlannedStep(new),))
    plan = replace(PLAN, hops=(*PLAN.hops[:-1], replace(hop, stages=(*hop.stages, extra))))
    return " ".join(f"{problem.message} {problem.fix}" for problem in check(plan) if new.NAME in problem.message)


@pytest.mark.parametrize("omitted", DECLARED)
def test_a_step_cannot_omit_a_declaration(omitted):
    with pytest.raises(TypeError, match=omitted):
        step("do something", **{name: value for name, value in DECLARED.items() if name != omitted})


@pytest.mark.parametrize(
    ("argument", "value"),
    [
        ("changes", {"kublet"}),
        ("changes", "kubelet"),
        ("restarts", {"kublet"}),
        ("software", "kublet"),
        ("work", "wait"),
    ],
)
def test_a_misspelled_declaration_is_rejected(argument, value):
    with pytest.raises(TypeError, match=argument):
        declare(Step, **{argument: value})


@pytest.mark.parametrize(("base", "restarts"), [(Step, {"machine"}), (RebootStep, {"services"})])
def test_a_step_restarts_the_machine_exactly_if_it_is_a_reboot_step(base, restarts):
    with pytest.raises(TypeError, match="RebootStep"):
        declare(base, restarts=restarts)


def test_the_invariants_cover_a_new_reboot():
    problems = problems_with(declare(RebootStep, restarts={"machine"})(when="always"))
    assert [name for name in ("mark-node", "drain-node", "wait-machine") if name not in problems] == []


def with_reboots_replaced(plan, kind):
    def swap(planned):
        if isinstance(planned.step, RebootNode):
            return replace(planned, step=kind(**asdict(planned.step)))
        return planned

    hops = []
    for hop in plan.hops:
        stages = tuple(replace(stage, steps=tuple(map(swap, stage.steps))) for stage in hop.stages)
        hops.append(replace(hop, stages=stages))
    return replace(plan, hops=tuple(hops))


def test_a_new_reboot_is_treated_like_reboot_node():
    original = load_checked(FILE.with_name("patch-night.yaml").read_bytes(), "patch-night.yaml")
    plan = with_reboots_replaced(original, declare(RebootStep, restarts={"machine"}, software="other"))
    assert plan != original
    assert check(plan) == []
    assert context_of_plan(plan, sample_facts()).reboots
    for before, after in zip(original.hops[0].stages, plan.hops[0].stages, strict=True):
        assert (after.may_reboot, after.longest_seconds) == (before.may_reboot, before.longest_seconds)


def test_no_rule_selects_reboots_by_the_class_of_one_step():
    """RebootNode is named only where it is defined, added to a plan, or suggested as a fix."""
    package = FILE.parents[1] / "kubectl_upgrade"
    naming = {str(path.relative_to(package)) for path in package.rglob("*.py") if b"RebootNode" in path.read_bytes()}
    assert naming == {
        "steps/maintenance/operating_system.py",
        "planner/order/maintenance.py",
        "planfile/invariants/pairs.py",
    }


def test_a_step_cannot_omit_what_it_changes():
    with pytest.raises(TypeError, match="effects"):
        step("do something", **DECLARED)(type("Secretive", (Step,), {}))
    assert "secretive" not in REGISTERED


@pytest.mark.parametrize("kind", [{"work": "waits"}, {"non_disruptive": True}])
@pytest.mark.parametrize("change", [{"restarts": {"etcd"}}, {"software": "other"}, {"changes": {"kubelet"}}])
def test_a_step_that_needs_no_gate_cannot_change_its_node(kind, change):
    with pytest.raises(TypeError, match="do something"):
        step("do something", **DECLARED | change | kind)


def test_a_step_that_changes_nothing_may_stand_alone():
    assert problems_with_new_step() == ""


@pytest.mark.parametrize(
    ("declared", "needed"),
    [
        ({"restarts": {"services"}}, ["mark-node", "drain-node", "wait-machine"]),
        ({"restarts": {"kubelet"}}, ["mark-node", "wait-node"]),
        ({"software": "kubelet"}, ["mark-node", "restart-kubelet", "try-pod"]),
        ({"software": "other"}, ["try-pod"]),
        ({"requires": InstallKubeadm}, ["install-kubeadm"]),
    ],
)
def test_the_invariants_cover_a_new_step(declared, needed):
    problems = problems_with_new_step(**declared)
    assert [name for name in needed if name not in problems] == []


@pytest.mark.parametrize("name", [name for name, kind in STEPS.items() if issubclass(kind, OneRestart)])
def test_every_restart_of_a_control_plane_is_reported_and_estimated(name):
    assert "etcd" in STEPS[name].RESTARTS
    assert kind_of(name) == "kubeadm"
    assert DurationEstimate(PLAN).step("cp1", name) > DurationEstimate(PLAN).step("cp1", "wait-control-plane")
