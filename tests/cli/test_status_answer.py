"""`status` begins with the run's state, its reason, its progress and a command that continues it."""

import asyncio
import json
from datetime import timedelta

import pytest

from kubectl_upgrade.cli.commands.status import lines
from kubectl_upgrade.engine.run_state.last_apply import short_reason
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import StoppedError
from kubectl_upgrade.operations.status import status_of
from kubectl_upgrade.planner.options import Options, PoolOptions
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources.api_paths import LEASES
from kubectl_upgrade.simulation.sample import sample
from tests.cli.operator_shell import copied, plan, run, simulated_cluster, upgraded
from tests.cli.program import run_program
from tests.support import golden
from tests.support.operator import Operator, when_noted

APPLY = ("apply", "p.yaml", "--yes")


@pytest.fixture
def model(tmp_path, monkeypatch):
    with simulated_cluster(tmp_path, monkeypatch) as cluster:
        yield cluster


def answer(*words):
    return run("status", *words).partition("\n\n")[0]


def annotations_of_lock(model):
    return model.store.find(LEASES, "upgrade-cp", "kube-system")["metadata"]["annotations"]


@pytest.mark.slow
def test_a_pause_and_then_a_closed_window(model, tmp_path, monkeypatch):
    plan("--canary", "1", "--pause-after-canary", "--window", "Thu 00:00-06:00 UTC")
    run(*APPLY, code=8)
    golden.check(answer(), "Paused", "canary", "2 of 3", "p.yaml")
    model.epoch += timedelta(days=1)
    run(*copied(answer()), "--yes", code=8)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "colleague"))
    golden.check(answer("p.yaml"), "Waiting", "2026-01-08", "2 of 3", "p.yaml --take-over")
    data = json.loads(run("status", "-o", "json"))
    assert (data["answer"]["state"], data["state"]) == ("waiting", "")


@pytest.mark.slow
def test_a_colleague_continues_a_failed_run_within_its_limits(model, tmp_path, monkeypatch):
    plan()
    model.faults.add(Fault(kind="action-fails", node="w1", action="replace-kubelet"))
    run(*APPLY, "--only", "w1", "--backup-to", "copies", code=5)
    golden.check(answer(), "Failed", "w1", "1 of 3", "--only w1", "/copies")
    assert "copies" not in str(annotations_of_lock(model))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "colleague"))
    golden.check(answer("p.yaml"), "Failed", "--backup-to DIR")
    run(*copied(answer("p.yaml")), "--yes", code=8)
    assert upgraded(model) == {"cp1", "w1"}


@pytest.mark.slow
async def test_a_run_is_running_only_while_its_client_is_seen():
    operator = Operator(sample(1, 2), limits=Limits(pause_after="prepare"))
    made = await operator.plan(options=Options(pool_options=PoolOptions(canary=1, soak_seconds=600)))
    with pytest.raises(StoppedError):
        await operator.apply(made)
    operator.limits, soaking = Limits(), asyncio.Event()
    when_noted(operator, "soaking", soaking.set)
    client = asyncio.create_task(operator.apply(made))
    await soaking.wait()
    golden.check(list(lines(await status_of(operator.successor().world())))[:4], "Running", "soaking", "2 of 3")
    client.cancel()
    await asyncio.sleep(60)
    golden.check(list(lines(await status_of(operator.world())))[:4], "unknown", "interrupted")


@pytest.mark.slow
@pytest.mark.parametrize("machine", ["laptop", "colleague"])
def test_an_unfinished_abort_is_finished_and_not_continued(model, tmp_path, monkeypatch, machine):
    plan()
    run(*APPLY, "--pause-after", "add-ons", code=8)
    model.faults.add(Fault(kind="ssh-cut", call="nodes.release", node="cp1", seconds=200))
    assert run_program("abort").returncode
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / machine))
    advice = answer("p.yaml")
    golden.check(advice, "Aborting", "abort")
    assert "apply" not in advice
    run(*copied(advice, "abort"))
    assert json.loads(run("status", "-o", "json"))["answer"]["state"] == "none"


@pytest.mark.slow
def test_the_report_counts_finished_nodes_as_status_does(model):
    plan()
    model.faults.add(Fault(kind="action-fails", node="w2", action="replace-kubelet"))
    run(*APPLY, code=5)
    assert upgraded(model) == {"cp1", "w1"}
    assert "2 of 3" in answer()
    assert "2 of 3" in run("report")
    run("abort")
    report = json.loads(run("report", "-o", "json"))
    assert report["nodes"] == {"done": 2, "planned": 3}
    results = {target["name"]: target["result"] for target in report["targets"] if target["role"] != "cluster"}
    assert results == {"cp1": "done", "w1": "done", "w2": "failed"}


@pytest.mark.slow
@pytest.mark.usefixtures("model")
def test_the_report_counts_no_node_that_the_plan_leaves_unchanged():
    plan("--exclude", "w2")
    run(*APPLY)
    run("plan", "--to", "v1.37.3", "-o", "rest.yaml")
    run("apply", "rest.yaml", "--yes")
    assert json.loads(run("report", "-o", "json"))["nodes"] == {"done": 1, "planned": 1}


def test_the_lock_cannot_put_paths_or_other_flags_into_the_command(model, tmp_path, monkeypatch):
    plan()
    run(*APPLY, "--pause-after", "prepare", code=8)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "colleague"))
    expected = copied(answer())
    for command in ({"file": "other.yaml", "yes": True, "ignore_workload": ["shop"]}, {"only": ["--yes"]}, 7):
        annotations_of_lock(model)["upgrade-cp/last-apply"] = json.dumps({"state": "paused", "command": command})
        assert copied(answer()) == expected
    del annotations_of_lock(model)["upgrade-cp/progress"]
    golden.check(answer(), "unknown", "--only")


@pytest.mark.parametrize(
    ("message", "reason"),
    [
        ("w1: exited 1. Last output:\nprivate", "w1: exited 1"),
        ("2 failed:\n  w1: exited 1. Its last lines:\nprivate\n  w2", "2 failed: w1: exited 1"),
    ],
)
def test_the_reason_has_no_output_of_scripts(message, reason):
    assert short_reason(message) == reason
