"""A step's own declarations decide which safety rules and reports cover it."""

from dataclasses import replace
from pathlib import Path

import pytest

from kubectl_upgrade.planfile.invariants import check
from kubectl_upgrade.planfile.plan import PlannedStep, Stage
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.report.durations import DurationEstimate
from kubectl_upgrade.report.times import kind_of
from kubectl_upgrade.steps import STEPS
from kubectl_upgrade.steps.base import REGISTERED, Step, step
from kubectl_upgrade.steps.binaries import InstallKubeadm
from kubectl_upgrade.steps.restart import OneRestart

FILE = Path(__file__).parents[2] / "plans/three-control-planes.yaml"
PLAN = load_checked(FILE.read_bytes(), FILE.name)
DECLARED = {"work": "rest", "seconds": 1, "restarts": (), "software": "none", "requires": None}


def problems_with_new_step(**declared):
    """The problems of a plan that ends with a step on a worker, of a class that no invariant knows."""

    @step("do something new", **DECLARED | declared)
    class NewStep(Step):
        """Only this test has it."""

        def effects(self, _site):
            return ()

    del REGISTERED[NewStep.NAME]
    hop = PLAN.hops[-1]
    extra = Stage(stage="new", targets=(PLAN.pools[0].nodes[0].name,), steps=(PlannedStep(NewStep()),))
    plan = replace(PLAN, hops=(*PLAN.hops[:-1], replace(hop, stages=(*hop.stages, extra))))
    return " ".join(f"{problem.message} {problem.fix}" for problem in check(plan) if NewStep.NAME in problem.message)


@pytest.mark.parametrize("omitted", DECLARED)
def test_a_step_cannot_omit_a_declaration(omitted):
    with pytest.raises(TypeError, match=omitted):
        step("do something", **{name: value for name, value in DECLARED.items() if name != omitted})


def test_a_step_cannot_omit_what_it_changes():
    with pytest.raises(TypeError, match="effects"):
        step("do something", **DECLARED)(type("Secretive", (Step,), {}))
    assert "secretive" not in REGISTERED


@pytest.mark.parametrize("harmless", ["waits", "non_disruptive"])
@pytest.mark.parametrize("change", [{"restarts": {"etcd"}}, {"software": "other"}])
def test_a_step_that_needs_no_gate_cannot_change_its_node(harmless, change):
    with pytest.raises(TypeError, match="do something"):
        step("do something", **DECLARED | change | {harmless: True})


def test_a_step_that_changes_nothing_may_stand_alone():
    assert problems_with_new_step() == ""


@pytest.mark.parametrize(
    ("declared", "needed"),
    [
        ({"restarts": {"services"}}, ["mark-node", "drain-node", "wait-machine"]),
        ({"restarts": {"machine"}}, ["mark-node", "drain-node", "wait-machine"]),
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
