"""Planning again never costs a stopped run its plan, and the advice for continuing the run works."""

import asyncio
import json
import re
import shlex
from pathlib import Path

import pytest

from kubectl_upgrade.cli.plan_files.open_runs import protect_from_repair
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.names import LOCK_PATH
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world.state.directory import default_root
from kubectl_upgrade.world.state.stored_runs import stored_runs
from tests.support import golden
from tests.support.advice import commands_for_a_lost_plan, follow, printed_commands
from tests.support.commands import kubelets, run
from tests.support.operator import Operator
from tests.support.simulated_program import connected_to

FROM, TO = "v1.36.3", "v1.37.3"
PLAN = ("plan", "--to", TO, "--no-availability-probe")


def stdout_of(*words):
    return run(*words).stdout


def first_command(error):
    return shlex.split(re.search(r"kubectl upgrade-cp (apply .*)", error)[1])


@pytest.fixture
def stopped(tmp_path, monkeypatch):
    """A cluster whose run of p.yaml has stopped after the first control plane. The plan leaves w2 for later."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "laptop"))
    with connected_to(sample(1, 2, FROM, pods_per_worker=1), monkeypatch) as model:
        run(*PLAN, "--exclude", "w2", "--no-trial", "-o", "p.yaml")
        run("apply", "p.yaml", "--yes", "--pause-after", "first-control-plane", code=8)
        assert kubelets(model) == {"cp1": TO, "w1": FROM, "w2": FROM}
        yield model


def test_a_run_is_finished_with_the_commands_in_the_errors(stopped):
    """The simulated twin of tests/e2e/test_lost_plan.py."""
    Path("p.yaml").write_text("")
    empty = run("apply", "p.yaml", "--yes", code=3).stderr
    planned = run(*PLAN, code=4)
    Path("p.yaml").write_text(planned.stdout)
    refused = run("apply", "p.yaml", "--yes", code=3).stderr
    golden.check([empty, planned.stderr.partition("checking")[0], refused], "runs plan")
    assert "--force" not in planned.stderr
    assert printed_commands(empty) == printed_commands(planned.stderr) == printed_commands(refused)

    follow(refused, stdout_of)
    assert kubelets(stopped) == {"cp1": TO, "w1": TO, "w2": FROM}


@pytest.mark.slow
@pytest.mark.usefixtures("stopped")
def test_runs_plan_prints_exactly_the_recorded_text():
    (stored,) = stored_runs(default_root())
    printed = stdout_of("runs", "plan")
    assert printed == stdout_of("runs", "plan", stored.run[:8]) == stored.plan_text
    Path("again.yaml").write_text(printed)
    original, again = json.loads(stdout_of("validate", "p.yaml", "again.yaml", "-o", "json"))
    assert original["digest"] == again["digest"]
    run("runs", "plan", "-o", "json", code=2)
    (stored.folder / "journal.jsonl").write_text("")
    assert run("runs", "plan", code=2).stdout == ""


@pytest.mark.slow
@pytest.mark.parametrize("machine", ["laptop", "colleague"])
def test_the_plan_of_the_open_run_is_not_overwritten(stopped, tmp_path, monkeypatch, machine):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / machine))
    reviewed = f"# approved\n{Path('p.yaml').read_text()}"
    Path("p.yaml").write_text(reviewed)
    Path("link.yaml").symlink_to("p.yaml")
    run("rollback", "-o", "link.yaml", code=2)
    error = run(*PLAN, "-o", "p.yaml", code=2).stderr
    golden.check(error, "p.yaml")
    assert Path("p.yaml").read_text() == reviewed

    other = re.search(r"such as -o (\S+)", error)[1]
    for _ in range(2):  # a file with any other plan is overwritten
        run(*PLAN, "-o", other, code=4)
    run(*first_command(error), "--yes")
    assert kubelets(stopped)["w1"] == TO
    run(*PLAN, "-o", "p.yaml")


@pytest.mark.slow
@pytest.mark.parametrize("machine", ["laptop", "colleague"])
async def test_a_repair_plan_does_not_overwrite_it_either(tmp_path, machine):
    operator = Operator(sample(1, 1))
    plan = await operator.plan_and_crash(Fault(kind="client-kill", action="kubeadm-apply"))
    file, fences = tmp_path / "p.yaml", {operator.model.nodes["cp1"].fence.run}
    file.write_text(write(plan))
    world = operator.world() if machine == "laptop" else operator.successor().world()
    with golden.raises(UsageError, "p.yaml"):
        await protect_from_repair(world, file, plan.cluster.ca_hash, fences)
    await protect_from_repair(operator.successor().world(), file, plan.cluster.ca_hash, ())


@pytest.mark.slow
def test_a_colleague_is_told_where_the_plan_is(stopped, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "colleague"))
    advice = run(*PLAN, "-o", "new.yaml", code=4).stderr.splitlines()[0]
    take_over, print_plan = map(shlex.split, re.findall(r"`kubectl upgrade-cp (.*?)`", advice))
    assert shlex.join(print_plan) in run("apply", "new.yaml", *take_over[2:], "--yes", code=3).stderr

    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "laptop"))
    Path("PLAN").write_text(stdout_of(*print_plan))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "colleague"))
    run(*take_over, "--yes")
    assert kubelets(stopped)["w1"] == TO


@pytest.mark.slow
def test_the_plan_for_the_remaining_worker_leaves_the_control_plane_alone(stopped):
    run("apply", "p.yaml", "--yes")
    before = len(stopped.trace)
    planned = run(*PLAN, "-o", "w2.yaml").stderr
    run("validate", "--strict", "w2.yaml")
    review = stdout_of("show", "w2.yaml")
    applied = run("apply", "w2.yaml", "--yes").stderr
    golden.check_lines(review, "API  ")
    assert "quorum" not in planned + review + applied
    assert "Upgraded 1 node " in applied
    on_control_plane = {record.action for record in stopped.trace[before:] if record.node == "cp1"}
    assert not on_control_plane & {"try-control-plane", "replace-control-plane", "kubeadm-apply"}
    assert set(kubelets(stopped).values()) == {TO}
    run("rollback", "-o", "back.yaml")
    run("apply", "back.yaml", "--yes")
    assert set(kubelets(stopped).values()) == {FROM}


@pytest.mark.slow
@pytest.mark.parametrize("content", ["another plan", "nothing"])
def test_the_printed_commands_keep_the_connection_flags(stopped, content):
    """An empty file is refused before the command connects."""
    Path("p.yaml").write_text(run(*PLAN, code=4).stdout if content == "another plan" else "")
    refused = run("apply", "p.yaml", "--yes", "--ssh-user", "ops", code=3).stderr
    print_plan, apply = printed_commands(refused)
    assert apply == ["apply", "--ssh-user", "ops", print_plan[-1]]
    follow(refused, stdout_of)
    assert kubelets(stopped)["w1"] == TO


@pytest.mark.slow
def test_the_manual_ends_a_run_whose_machine_is_lost(stopped, tmp_path, monkeypatch):
    async def delete_the_lock():
        api = simulated_world(stopped).cluster
        await api.delete(LOCK_PATH, uid=(await api.get(LOCK_PATH))["metadata"]["uid"])

    run("apply", "p.yaml", "--yes")
    run(*PLAN, "--no-trial", "-o", "p.yaml")
    stopped.faults.add(Fault(kind="action-fails", node="w2", action="replace-kubelet"))
    run("apply", "p.yaml", "--yes", code=5)

    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "colleague"))
    plan, _, abort = commands_for_a_lost_plan(json.loads(stdout_of("status", "-o", "json"))["run"], TO)
    run(*plan, code=4)
    run(*abort, code=3)
    asyncio.run(delete_the_lock())
    run(*abort)
    run(*PLAN, "-o", "new.yaml")
    assert "Upgraded 1 node " in run("apply", "new.yaml", "--yes").stderr
    assert set(kubelets(stopped).values()) == {TO}
