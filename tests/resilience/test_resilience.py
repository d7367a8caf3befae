"""Runs a sample of the cases of each command in this directory, and tests their judges."""

import inspect
import json
import re
import sys
from collections.abc import Callable, Sequence
from dataclasses import replace

import pytest

from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.faults import Fault
from tests.resilience import busy, chaos, crash_matrix, journal, lives, mutation, races, removed_rules
from tests.resilience.busy import judge, mutants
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


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("crash matrix", "--every 83"),
        ("chaos", "--seeds 30"),
        ("races", "--seeds 8"),
        ("journal", "--flips 1000 --every 19 --cuts 23"),
        ("lives", "--seeds 25"),
        # In seed 48, an app fails by itself and stops the run. So few seeds do not allow for the 1 % of such stops.
        ("busy", "--seeds 48"),
        ("busy", "--first 49 --seeds 7"),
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


@pytest.mark.slow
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


@pytest.mark.slow
def test_the_crash_matrix_finds_errors() -> None:
    """A reboot without recovery, like a defect of the engine."""
    case = next(case for case in crash_matrix.cases(3) if case.how == "client-kill" and case.state == "deleted")
    assert crash_matrix.run_case(case) == ""
    expected = crash_matrix.undisturbed(3).state
    changed = {**expected, "kube-proxy": "another"}
    assert difference(changed, expected).startswith(".kube-proxy: ")


@pytest.mark.slow
def test_a_forked_case_reports_its_own_result() -> None:
    *_, good = (case for case in crash_matrix.cases(1) if case.how == "ssh-cut")
    bad = replace(good, node="missing")
    assert crash_matrix.run_together([bad, good]) == {bad: "KeyError: 'missing'", good: ""}


def test_the_judge_of_busy_clusters_imports_nothing_but_the_standard_library():
    imports = re.findall(r"^(?:from|import) (\w+)", inspect.getsource(judge), re.MULTILINE)
    assert set(imports) <= sys.stdlib_module_names


@pytest.mark.parametrize("mutant", [*mutants.MUTANTS, *removed_rules.MUTANTS], ids=lambda one: one.name)
def test_each_weakened_rule_still_matches_the_code(mutant):
    original = mutant.function.__code__
    with mutants.weakened(mutant):
        assert mutant.function.__code__ is not original
    assert mutant.function.__code__ is original


_CART = ("Deployment", "a/b")
_WORSE = {"worse": judge.Worse(frozenset({_CART}))}
_NAMED = {"worse": [{"kind": "Deployment", "name": "a/b"}]}


@pytest.mark.parametrize(
    ("changes", "exit_code", "output", "result", "expected"),
    [
        ({"damage": (judge.Damage("a/b"),)}, 0, "a/b was redeployed", {}, ["false-success"]),
        ({"damage": (judge.Damage("a/b"),)}, 5, "timed out", None, ["unexplained-stop"]),
        ({"damage": (judge.Damage("a/b", must_stop=False),), **_WORSE}, 0, "a/b is worse", _NAMED, []),
        (_WORSE, 0, "All workloads are as healthy as before", _NAMED, ["false-claim"]),
        (_WORSE, 0, "", {}, ["inexact-result"]),
        ({**_WORSE, "down": _WORSE["worse"]}, 0, "", _NAMED, ["hidden-outage"]),
        ({**_WORSE, "down": _WORSE["worse"]}, 9, "", _NAMED, []),
        (_WORSE, 9, "", _NAMED, ["false-outage"]),
        ({}, 0, "", _NAMED, ["inexact-result"]),
        ({"noteworthy": {_CART}}, 0, "", {}, ["inexact-result"]),
        ({"noteworthy": {_CART}}, 0, "", {"recovered": _NAMED["worse"]}, []),
        ({"damage": (judge.Damage("a/b", must_stop=False),)}, 0, "", {}, ["unnamed-harm"]),
        ({}, 0, "", None, ["inexact-result"]),
        ({**_WORSE, "hidden": {_CART}}, 0, "", {}, ["inexact-result"]),
        ({**_WORSE, "hidden": {_CART}}, 0, "", {"unread": ["Deployments"]}, []),
        ({"harmless": True}, 5, "timed out", None, ["needless-stop"]),
        ({}, 5, "c/d has not recovered", None, ["needless-stop"]),
        ({"harmless": True}, 8, "stopped", None, ["needless-stop"]),
        ({"damaged_nodes": 4, "vanished_nodes": 4}, 5, "w1", None, ["spread"]),
        ({"damage": (judge.Damage("a/b"),), "damaged_nodes": 2}, 5, "a/b", None, []),
    ],
)
def test_the_judge_of_busy_clusters_finds_each_fault(changes, exit_code, output, result, expected):
    quiet = {"damage": (), "worse": judge.Worse(), "hidden": frozenset(), "damaged_nodes": 0, "vanished_nodes": 0}
    usual = {"harmless": False, "pauses": False, "causes": ("a/b", "w1"), "bystanders": ("c/d",), "limit": 2}
    truth = judge.Truth(**{**quiet, **usual, **changes})
    comparison = None if result is None else {"worse": [], "unread": [], **result}
    assert list(judge.faults(truth, exit_code, output, comparison)) == expected


@pytest.mark.parametrize(
    ("before", "ends", "expected"),
    [
        (judge.State(2, 2), [judge.State(8, 4)], "certain"),
        (None, [judge.State(1, 0)], "certain"),
        (judge.State(4, 4), [judge.State(1, 1)], ""),
        (judge.State(3, 1), [judge.State(4, 2)], ""),
        (judge.State(2, 2), [judge.State(3, 2, starting=1)], ""),
        (judge.State(2, 2), [judge.State(2, 1, starting=1)], "certain"),
        (judge.State(2, 2), [judge.State(2, 2, is_broken=True)], "certain"),
        (judge.State(restarts={"a": 4}), [judge.State(restarts={"a": 7}, crash_looping={"a"})], "certain"),
        (judge.State(restarts={"a": 4}), [judge.State(restarts={"a": 6}, crash_looping={"a"})], "borderline"),
        (judge.State(restarts={"a": 4}), [judge.State(restarts={"a": 7})], ""),
        (judge.State(results=(True,)), [judge.State(failed={"b"}, results=(True, False, True))], ""),
        (judge.State(crash_looping={"a"}), [judge.State(restarts={"b": 4}, crash_looping={"b"})], ""),
        (judge.State(crash_looping={"a"}), [judge.State(restarts={"b": 4}, crash_looping={"a", "b"})], "certain"),
        (judge.State(1, 1, crash_looping={"a"}, between_crashes=1), [judge.State(1, 0, crash_looping={"a"})], ""),
        (judge.State(results=(True, False)), [judge.State(failed={"b"}, results=(True, False, False))], ""),
        (judge.State(results=(False,)), [judge.State(failed={"b"}, results=(False, True, False))], "certain"),
        (judge.State(failed={"a"}), [judge.State(failed={"b"})], "certain"),
        (judge.State(failed={"a"}), [judge.State(failed={"a"})], ""),
        (judge.State(2, 2), [judge.State(2, 1), judge.State(2, 2)], "borderline"),
    ],
)
def test_the_judge_of_busy_clusters_tells_what_is_worse(before, ends, expected):
    found = judge.worse([{_CART: before} if before else {}], [{_CART: one} for one in ends])
    assert found == judge.Worse(**({expected: frozenset({_CART})} if expected else {}))


@pytest.mark.parametrize(
    ("counts", "exit_code"),
    [
        pytest.param({"killed": 1800, "survived": 200}, 0, id="90%"),
        pytest.param({"killed": 1799, "survived": 100, "no_tests": 101}, 1, id="below 90%"),
        pytest.param({"killed": 1500}, 1, id="interrupted"),
        pytest.param({"total": 0}, 1, id="no mutants"),
    ],
)
def test_the_mutation_suite_passes_only_with_a_complete_run_and_a_high_score(counts, exit_code):
    nothing = dict.fromkeys(("killed", "survived", "no_tests", "timeout", "suspicious", "segfault"), 0)
    assert mutation.judge({"total": 2000, **nothing, **counts}) == exit_code
