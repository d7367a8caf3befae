"""Runs a few cases of each command in this folder, and hundreds with the marker `slow`."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from dataclasses import replace

import pytest

from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.faults import Fault
from tests.resilience import busy, chaos, crash_matrix, journal, lives, races
from tests.resilience.branches import CAN_BRANCH
from tests.resilience.world import cluster, difference
from tests.support.operator import Operator

Command = Callable[[Sequence[str]], int]

COMMANDS: dict[str, Command] = {
    "crash matrix": crash_matrix.main,
    "chaos": chaos.main,
    "races": races.main,
    "journal": journal.main,
    "lives": lives.main,
    "busy": busy.main,
}


@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("crash matrix", "--every 1000"),
        ("chaos", "--seeds 3"),
        ("races", "--seeds 1"),
        ("journal", "--flips 50 --every 1000 --cuts 1000"),
        ("lives", "--seeds 2"),
        ("busy", "--seeds 2"),
        # an app that was already broken is moved to a node in progress
        ("busy", "--only healthy --first 21 --seeds 1"),
        # another drain moves a slow pod that is still starting
        ("busy", "--only healthy --first 51 --seeds 1"),
        pytest.param("crash matrix", "--every 19", marks=pytest.mark.slow),
        pytest.param("chaos", "--seeds 125", marks=pytest.mark.slow),
        pytest.param("races", "--seeds 30", marks=pytest.mark.slow),
        pytest.param("journal", "--flips 2000 --every 10", marks=pytest.mark.slow),
        pytest.param("lives", "--seeds 100", marks=pytest.mark.slow),
        pytest.param("busy", "--seeds 14", marks=pytest.mark.slow),
    ],
)
def test_the_command_finds_no_error(name: str, words: str, capsys: pytest.CaptureFixture[str]) -> None:
    code = COMMANDS[name](words.split())
    output = capsys.readouterr()
    assert code == 0, output.err
    figures = [json.loads(line) for line in output.out.splitlines()]
    assert all(figure["value"] == 0 for figure in figures if "wrong" in figure["name"])
    assert any(figure["value"] > 0 for figure in figures)


def test_every_kind_of_crash_is_in_the_matrix() -> None:
    cases = list(crash_matrix.cases(3))
    assert {case.how for case in cases} == {"client-kill", "ssh-cut", "node-reboot", "kubeadm-killed"}
    assert {case.moment for case in cases if case.moment} == set(crash_matrix.MOMENTS)
    assert {case.state for case in cases} == {"kept", "deleted", "elsewhere"}
    steps = {case.step.rpartition("/")[2] for case in cases}
    assert {"mark-node", "kubeadm-apply", "kubeadm-node", "drain-node", "replace-kubelet", "wait-add-ons"} <= steps
    assert {"kubeadm-preflight", "replace-control-plane"} <= steps
    killed = {case.phase for case in cases if case.how == "kubeadm-killed" and "/replace-control-plane" in case.step}
    assert {"write", "exchange", "restart"} <= killed
    assert len({str(case) for case in cases}) == len(cases) > 300


@pytest.mark.parametrize("phase", ["exchange", "restart"])
def test_a_reboot_puts_a_half_replaced_control_plane_back_which_is_then_replaced(phase: str) -> None:
    model = cluster()
    model.traces_facts = True
    operator = Operator(model, model.folder)

    async def scenario() -> None:
        plan = await operator.plan()
        reboot = Fault(kind="node-reboot", node="cp2", action="replace-control-plane", phase=phase, moment="after")
        model.faults.add(reboot)
        await operator.apply(plan)

    loop.run(scenario())
    tries = [record for record in model.trace if (record.node, record.action) == ("cp2", "replace-control-plane")]
    assert [record.exit_code for record in tries] == [None, 0]
    assert "installed kubelet 1.34.4" in tries[1].before["packages"].text
    assert "installed kubelet 1.35.4" in tries[1].after["packages"].text


def test_the_crash_matrix_finds_errors() -> None:
    """A reboot without recovery, like a defect of the engine."""
    case = next(case for case in crash_matrix.cases(3) if case.how == "client-kill" and case.state == "deleted")
    assert crash_matrix.run_case(case) == ""
    expected = crash_matrix.undisturbed(3).state
    changed = {**expected, "kube-proxy": "another"}
    assert difference(changed, expected).startswith(".kube-proxy: ")


@pytest.mark.skipif(not CAN_BRANCH, reason="cases only share a run with Python 3.11")
def test_a_forked_case_reports_its_own_result() -> None:
    *_, good = (case for case in crash_matrix.cases(1) if case.how == "ssh-cut")
    bad = replace(good, node="missing")
    assert crash_matrix.run_together([bad, good]) == {bad: "KeyError: 'missing'", good: ""}
