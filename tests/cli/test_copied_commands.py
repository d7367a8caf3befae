"""A command that is copied from a message does what the operator has asked for."""

import json
import re
import shutil
from pathlib import Path

import pytest

from kubectl_upgrade.cli.app import command
from kubectl_upgrade.cli.applying.new_plan_advice import with_plan_command
from kubectl_upgrade.cli.plan_files.plan_file import load_plan
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.planfile.plan import digest
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import BUDGETS
from tests.cli.operator_shell import TO, copied, plan, run, simulated_cluster, upgraded
from tests.cli.program import run_program
from tests.support import harm

PLANS = Path(__file__).parents[2] / "plans"
APPLY = ("apply", "p.yaml", "--yes")
# a single plan refuses the first two, and the others change neither the cluster that is contacted nor the run
NOT_REPEATED = {"parallel", "max_failures", "level", "namespace", "cache_dir", "disable_compression"}
VALUES = {
    "take_over": "0badcafe",
    "campaign_name": "jan",
    "approve": "canary@0badcafe",
    "pause_after": "workers",
    "only": "w1",
    "ignore_workload": "auth/token",
    "progress": "plain",
    "ssh_become": "doas",
    "ssh_bundle": "installed",
    "token": "TOKEN",
    "server": "https://rancher.example.org/k8s/clusters/c-m-4x7kq9zt",
    "binaries_url": "https://nexus.example.org/repository/k8sbinaries-proxy/{version}",
}


@pytest.fixture
def model(tmp_path, monkeypatch):
    with simulated_cluster(tmp_path, monkeypatch) as cluster:
        yield cluster


def forbid_evictions(model):
    return model.store.add(BUDGETS, objects.budget("web", "shop", labels={"k8s-app": "web"}, max_unavailable=0))


def test_every_flag_of_apply_is_repeated_if_nothing_has_happened(model):
    """For a new flag, add a field to ApplyCommand, or its name to NOT_REPEATED."""
    shutil.copy(PLANS / "single-control-plane.yaml", "my plan.yaml")
    values = VALUES | {"pinned": digest(load_plan(Path("my plan.yaml")))}
    apply, typed = command("apply"), ["my plan.yaml"]
    for flag in (one for one in apply.params if one.name not in {"file", *NOT_REPEATED}):
        typed += [flag.opts[0]] if flag.is_flag else [flag.opts[0], values.get(flag.name, f"my {flag.name}")]
    model.faults.add(Fault(kind="ssh-cut", call="nodes.probe", seconds=9999))
    printed = copied(run("apply", *typed, code=6))[1:]
    assert apply.make_context("apply", printed).params == apply.make_context("apply", typed).params


def test_after_a_failed_download_the_limits_and_the_backup_remain(model):
    reviewed = re.search(r"sha256:\w+", plan())[0]
    model.faults.add(Fault(kind="action-fails", node="cp1", action="pull-images"))
    failed = run(*APPLY, "--only", "w1", "--backup-to", "copies", "--digest", reviewed, code=5)
    stopped = run(*copied(failed), code=8)
    assert upgraded(model) == {"cp1", "w1"}
    assert any(path.is_file() for path in Path("copies").rglob("*"))
    assert copied(stopped) == ["apply", "p.yaml", "--digest", reviewed, "--backup-to", "copies", "--yes"]


@pytest.mark.slow
def test_after_kubeadm_has_failed_the_run_still_pauses(model):
    plan()
    model.faults.add(Fault(kind="kubeadm-killed", action="kubeadm-apply"))
    paused = run(*copied(run(*APPLY, "--pause-after", "add-ons", code=5)), code=8)
    assert upgraded(model) == {"cp1"}
    assert copied(paused) == list(APPLY)


@pytest.mark.slow
def test_a_takeover_is_repeated_until_it_is_complete(model, tmp_path, monkeypatch):
    plan()
    run(*APPLY, "--pause-after", "prepare", code=8)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "colleague"))
    budget = forbid_evictions(model)
    blocked = run(*APPLY, "--take-over", model.nodes["cp1"].fence.run[:8], "--only", "w2", code=4)
    harm.delete(model, BUDGETS, budget)
    model.faults.add(Fault(kind="action-fails", node="w2", action="replace-kubelet"))
    failed = run(*copied(blocked), code=5)
    assert "--take-over" not in copied(failed)
    run(*copied(failed), code=8)
    assert upgraded(model) == {"cp1", "w2"}


@pytest.mark.slow
def test_a_campaign_gets_only_the_approval_that_it_needs(model):
    plan("--canary", "1", "--pause-after-canary")
    paused = run(*APPLY, "--campaign", "jan", code=8)
    model.faults.add(Fault(kind="action-fails", node="w2", action="replace-kubelet"))
    failed = run(*copied(paused), code=5)
    assert [word.partition("@")[0] for word in copied(failed) if "@" in word] == ["workers"]
    run(*copied(failed))
    assert upgraded(model) == {"cp1", "w1", "w2"}


@pytest.mark.slow
def test_after_a_blocked_drain_the_other_worker_still_waits(model):
    plan("--drain-timeout", "1m")
    run(*APPLY, "--pause-after", "add-ons", code=8)
    budget = forbid_evictions(model)
    failed = run(*APPLY, "--only", "w1", code=5)
    harm.delete(model, BUDGETS, budget)
    run(*copied(failed), code=8)
    assert upgraded(model) == {"cp1", "w1"}


@pytest.mark.slow
@pytest.mark.usefixtures("model")
def test_a_requested_pause_is_also_reached_if_the_plan_pauses_there():
    plan("--canary", "1", "--pause-after-canary")
    assert copied(run(*APPLY, "--pause-after", "canary", code=8)) == list(APPLY)


@pytest.mark.slow
def test_a_requested_pause_is_kept_for_every_hop(tmp_path, monkeypatch):
    with simulated_cluster(tmp_path, monkeypatch, "v1.34.4") as model:
        plan()
        words = [*APPLY, "--pause-after", "add-ons"]
        for minor in ("v1.35", "v1.36", "v1.37"):
            words = copied(run(*words, code=8))
            assert model.nodes["cp1"].kubelet.version.line == minor
        assert words == list(APPLY)


@pytest.mark.slow
def test_a_pause_that_names_the_first_hop_is_the_only_one(tmp_path, monkeypatch):
    with simulated_cluster(tmp_path, monkeypatch, "v1.35.4"):
        plan("--via", "v1.36.8")
        assert copied(run(*APPLY, "--pause-after", "v1.36.8/prepare", code=8)) == list(APPLY)


@pytest.mark.slow
def test_a_pause_that_names_a_middle_hop_is_the_only_one(tmp_path, monkeypatch):
    with simulated_cluster(tmp_path, monkeypatch, "v1.34.4"):
        plan("--via", "v1.35.4", "--via", "v1.36.8")
        assert copied(run(*APPLY, "--pause-after", "v1.36.8/prepare", code=8)) == list(APPLY)


@pytest.mark.slow
def test_a_requested_pause_is_kept_for_every_hop_after_a_takeover(tmp_path, monkeypatch):
    with simulated_cluster(tmp_path, monkeypatch, "v1.34.4"):
        plan()
        run(*APPLY, "--pause-after", "add-ons", code=8)
        monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "colleague"))
        assert "v1.37.3/add-ons" in copied(run(*copied(run("status", "p.yaml")), "--yes", code=8))


@pytest.mark.slow
@pytest.mark.usefixtures("model")
def test_json_progress_ends_with_the_exit_code_at_the_time_of_the_stop():
    plan()
    done = run_program(*APPLY, "--progress", "json", "--pause-after", "prepare")
    *_, before, last = map(json.loads, done.stdout.splitlines())
    assert (done.returncode, last["event"], last["exitCode"]) == (8, "ends", 8)
    assert last["time"] >= before["time"]


@pytest.mark.usefixtures("model")
def test_status_as_data_names_the_cluster_in_its_commands():
    plan()
    run(*APPLY, "--pause-after", "prepare", code=8)
    for form in ("json", "yaml"):
        output = run("status", "--context", "prod", "-o", form)
        assert set(re.findall(r"kubectl\s+upgrade-cp\s+\w+\s+(\S+\s\w+)", output)) == {"--context prod"}


@pytest.mark.slow
@pytest.mark.usefixtures("model")
def test_the_plan_after_an_abort_keeps_the_policy_and_overwrites_nothing():
    Path("site.yaml").write_text("apiVersion: upgrade-cp/v1\nkind: UpgradePolicy\nexclude: [w2]\n")
    plan("-f", "site.yaml", "--window", "Thu 00:00-09:00 UTC", "--drain-timeout", "7m")
    shutil.copy("p.yaml", "new.yaml")
    run(*APPLY, "--pause-after", "add-ons", code=8)
    again = copied(run("abort"), "plan")
    run(*again)
    assert Path("new.yaml").read_text() == Path("p.yaml").read_text()
    before, after = load_plan(Path("p.yaml")), load_plan(Path(again[-1]))
    assert (after.origin, after.excluded_workers) == (before.origin, ("w2",))


@pytest.mark.slow
def test_the_plan_after_an_abort_in_a_later_hop_leaves_out_the_versions_behind_it(tmp_path, monkeypatch):
    with simulated_cluster(tmp_path, monkeypatch, "v1.35.4"):
        plan("--via", "v1.36.8")
        run(*APPLY, "--pause-after", "add-ons", code=8)
        run(*copied(run("abort"), "plan"))


@pytest.mark.slow
def test_the_plan_after_an_abort_between_two_steps_finishes_the_upgrade(model):
    plan("--two-step")
    run(*APPLY, code=8)
    run(*copied(run(*copied(run("abort"), "plan"))), "--yes")
    assert upgraded(model) == {"cp1", "w1", "w2"}


@pytest.mark.slow
def test_a_ready_worker_without_ssh_is_left_out_instead_of_deleted(model):
    plan()
    model.faults.add(Fault(kind="ssh-cut", node="w2", action="apt-install-kubeadm", seconds=999_999))
    run_program(*APPLY)
    unreachable = run_program(*APPLY).stderr
    assert "delete node" not in unreachable
    pods = [pod["metadata"]["uid"] for pod in model.store.pods_on("w2") if pod["metadata"]["namespace"] == "shop"]
    run(*copied(run(*copied(unreachable, "abort")), "plan"))
    assert load_plan(Path("new.yaml")).excluded_workers == ("w2",)
    assert pods
    assert set(pods) <= {pod["metadata"]["uid"] for pod in model.store.pods_on("w2")}


@pytest.mark.slow
@pytest.mark.parametrize("content", ["", (PLANS / "single-control-plane.yaml").read_text()], ids=["empty", "another"])
def test_the_command_for_a_recorded_plan_keeps_the_limits(model, content):
    plan()
    model.faults.add(Fault(kind="action-fails", node="cp1", action="pull-images"))
    run(*APPLY, "--only", "w1", code=5)
    Path("p.yaml").write_text(content)
    assert copied(run(*APPLY, "--pause-after", "backup", code=3))[2:] == ["--pause-after", "backup", "--only", "w1"]


@pytest.mark.slow
def test_the_plan_for_an_excluded_worker_keeps_the_version(model):
    planned = plan("--exclude", "w2", to="v1.36.8")
    run(*copied(planned, "prepare"))
    applied = run(*APPLY)
    stale = run(*APPLY, code=3)
    assert all(copied(output, "plan")[1:3] == ["--to", "v1.36.8"] for output in (planned, applied, stale))
    run(*copied(run(*copied(applied, "plan"))), "--yes")
    assert {str(node.kubelet.version) for node in model.nodes.values()} == {"v1.36.8"}


@pytest.mark.parametrize(
    ("example", "ending"),
    [
        ("two-minors", f"plan --to {TO} --via v1.36.8 -o new.yaml"),
        ("rollback", "rollback -o new.yaml"),
        ("patch-night", "plan --os-updates security -o new.yaml"),
    ],
)
def test_the_advice_of_a_script_gets_the_command_for_its_kind_of_plan(example, ending):
    loaded = load_plan(PLANS / f"{example}.yaml")
    assert with_plan_command(loaded, StepError("-> abort and plan again", "see above")).endswith(ending)
    assert with_plan_command(loaded, StepError("locked", "apply its plan again")) == "apply its plan again"


def test_a_markdown_review_names_the_plan_with_its_directory(monkeypatch):
    monkeypatch.chdir(PLANS.parent)
    assert copied(run("show", "plans/rollback.yaml", "-o", "markdown"))[1] == "plans/rollback.yaml"
