"""Commands for reviewers of plans: show, diff and validate; and the list of past runs."""

import json
import subprocess
import sys
from contextlib import redirect_stdout
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner, Result

from kubectl_upgrade.cli.app import app
from kubectl_upgrade.cli.commands.diff import find_drift
from kubectl_upgrade.cli.views.plan_review import review_text
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import StoppedError
from kubectl_upgrade.planfile.plan import digest
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.review.first_screen import review
from kubectl_upgrade.review.plan_diff import changes
from kubectl_upgrade.review.stage_details import stages
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world.state.journal import JournalFile
from tests.support import golden
from tests.support.operator import Operator
from tests.support.output import lines_with
from tests.support.simulated_runs import simulate_run
from tests.support.terminal import Terminal

ROOT = Path(__file__).parents[2]
PLANS = sorted((ROOT / "plans").glob("*.yaml"))
PLAN = ROOT / "plans" / "three-control-planes.yaml"


def _run(*words: object, code: int = 0) -> Result:
    done = CliRunner().invoke(app, [str(word) for word in words])
    assert done.exit_code == code, (done.output, done.exception)
    return done


def test_show_has_one_line_for_each_stage_unless_verbose() -> None:
    file = ROOT / "plans" / "three-control-planes.yaml"
    data = json.loads(_run("show", "-o", "json", file).stdout)
    short, verbose = _run("show", file).stdout, _run("show", "--verbose", file).stdout
    assert len(short.splitlines()) <= 40
    assert [line.split()[0] for line in lines_with(short, "  v1.37.3/")] == [stage["stage"] for stage in data["stages"]]
    assert all(text in short for text in (data["digest"], "\nWaivers ", "\nEdited ", "WARN  etcd-minimum"))
    assert all(text in verbose and text not in short for text in ("drain-node", "info  package-holds"))
    golden.check_lines(_run("show", ROOT / "plans" / "canary-and-window.yaml").stdout, "  v1.37.3/")


def test_show_prints_every_step_and_its_action() -> None:
    out = _run("show", "--text", PLAN).stdout
    assert digest(load_checked(PLAN.read_bytes(), "")) in out
    assert "      script: kubeadm-apply v1.37.3 none none " in out
    assert "(version: v1.37.3, repeatPreflight: false)" in out
    assert "===== actions/apt-install-kubelet.sh =====\n#!/bin/sh" in out
    # an explanation shared by several stages is printed once
    assert len(lines_with(out, "  # kubeadm first", "temporary copy")) == 1


def test_show_prints_the_steps_of_one_node() -> None:
    out = _run("show", "--node", "w2", PLAN).stdout
    assert "\n  w2\n    - " in out
    assert "    - prepare-kubelet: " in out
    assert "kubeadm upgrade apply" not in out
    arguments_of_an_action = "none apt none"
    assert arguments_of_an_action not in out
    assert "no node w99" in str(_run("show", "--node", "w99", PLAN, code=1).exception)


@pytest.mark.parametrize("verbose", [False, True])
def test_show_wraps_every_line_between_words_on_a_terminal(monkeypatch: pytest.MonkeyPatch, *, verbose: bool) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("NO_COLOR", "1")
    plan = load_checked((ROOT / "plans" / "canary-and-window.yaml").read_bytes(), "p")
    piped = review_text(review(plan), list(stages(plan)), verbose=verbose)
    with redirect_stdout(Terminal()):
        wrapped = review_text(review(plan), list(stages(plan)), verbose=verbose)
    assert wrapped.split() == piped.split()
    assert max(map(len, wrapped.splitlines())) <= 80 < max(map(len, piped.splitlines()))


def test_show_prints_markdown_for_a_pull_request(tmp_path: Path) -> None:
    plan = tmp_path / "plan.yaml"
    # `show` compares the waiver's date with the real clock
    plan.write_text((ROOT / "plans" / "with-a-waiver.yaml").read_text().replace("2027-03-31", "2999-03-31"))
    out = _run("show", "-o", "markdown", plan).stdout
    (waiver,) = load_checked(plan.read_bytes(), "").waivers
    assert f"| Waivers | {waiver.check} until {waiver.until} ({waiver.reason})" in out
    assert f"--digest {digest(load_checked(plan.read_bytes(), ''))}`" in out
    assert out.count("<details>") == out.count("</details>") > 5
    # the longest comment that GitHub accepts
    assert len(out) < 65536


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("was", "now", "expected"),
    [
        ("maxUnavailable: 10%", "maxUnavailable: 50%", "v1.37/workers (w1, w2, w3): maxUnavailable: 10% -> 50%"),
        (
            "wait-node, with: {version: v1.37.3}",
            "wait-node, with: {version: v1.37.3, timeoutSeconds: 400}",
            "v1.37/workers (w1, w2, w3): steps[wait-node].timeoutSeconds: 300 -> 400",
        ),
        ("v1.37.3", "v1.37.4", "hop v1.37.to: v1.37.3 -> v1.37.4"),
        ("everySeconds: 1}", "everySeconds: 2}", "availability.everySeconds: 1 -> 2"),
        ("targets: [cp2, cp3]", "targets: [cp3, cp2]", "v1.37/other-control-planes (cp3, cp2): targets: "),
    ],
)
def test_diff_names_each_change_and_its_place(was: str, now: str, expected: str, tmp_path: Path) -> None:
    newer = tmp_path / "newer.yaml"
    newer.write_text(PLAN.read_text().replace(was, now))
    lines = _run("diff", PLAN, newer, code=1).stdout.splitlines()
    assert any(line.startswith(expected) for line in lines), lines
    # a changed patch version is not repeated at every step
    assert len(lines) < 8


@pytest.mark.slow
def test_diff_is_empty_only_for_equal_plans() -> None:
    plans = [load_checked(path.read_bytes(), path.name) for path in PLANS]
    for one in plans:
        for other in plans:
            assert bool(list(changes(one, other))) == (digest(one) != digest(other))


@pytest.mark.slow
def test_diff_has_different_exit_codes_for_errors_and_differences(tmp_path: Path) -> None:
    assert "the plans have no differences" in _run("diff", PLAN, PLAN).stderr
    for words in ((PLAN, tmp_path / "none.yaml"), (PLAN, "--kubeconfig", tmp_path / "none")):
        program = [Path(sys.executable).with_name("kubectl-upgrade_cp"), "diff", *words]
        assert subprocess.run(program, capture_output=True, check=False).returncode > 1


async def test_diff_with_the_cluster_names_drift_but_no_finished_steps() -> None:
    model = sample()
    operator = Operator(model, limits=Limits(pause_after="first-control-plane"))

    plan = await operator.plan()
    fresh = await find_drift(simulated_world(model), plan)
    with pytest.raises(StoppedError, match="stopped after"):
        await operator.apply(plan)
    paused = await find_drift(simulated_world(model), plan)
    model.nodes["cp2"].held = ["kubeadm"]
    changed = await find_drift(simulated_world(model), plan)
    assert (fresh, paused) == ([], [])
    assert changed == ["controlPlanes[cp2].held: was [kubeadm, kubectl, kubelet], is [kubeadm]"]


@pytest.mark.slow
def test_validate_accepts_several_files(tmp_path: Path) -> None:
    """Several files in one call, as pre-commit passes them."""
    hook, _ = yaml.safe_load((ROOT / ".pre-commit-hooks.yaml").read_text())
    program, *words = hook["entry"].split()
    assert program == "kubectl-upgrade_cp"
    assert _run(*words, *PLANS).stdout.count(": valid, ") == len(PLANS)
    wrong = tmp_path / "wrong.yaml"
    wrong.write_text(PLAN.read_text().replace("do: wait-etcd", "do: rest"))
    done = _run(*words, wrong, PLAN, code=1)
    assert "wrong.yaml:" in str(done.exception)
    assert f"{PLAN}: valid" in done.stdout


@pytest.fixture
def state_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A state folder with two runs, one finished and one unfinished."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    run = simulate_run(1, 1)
    cluster = tmp_path / "upgrade-cp" / "e57f8628-b39f-45ce-91d2-9f598e8027e9"
    for name, entries in ((run.run, run.entries), ("0" * 32, run.entries[:9])):
        (cluster / name).mkdir(parents=True)
        (cluster / name / "run.json").write_text("{}")
        lines = JournalFile(cluster / name / "journal.jsonl")
        for entry in entries:
            lines.append(entry)
        lines.close()
    (cluster / "unfinished").write_text("0" * 32)
    return cluster


def test_runs_can_be_listed_shown_and_pruned(state_folder: Path) -> None:
    ended, unfinished = sorted((path.name for path in state_folder.iterdir() if path.is_dir()), reverse=True)
    header, *rows = _run("runs").stdout.splitlines()
    assert header.split() == ["RUN", "LAST", "AT", "CLUSTER", "TO", "STATE"]
    assert [row.split()[0] + " " + row.split()[-1] for row in rows] == [
        f"{ended[:8]} done",
        f"{unfinished[:8]} unfinished",
    ]
    assert f"{state_folder / ended}\n" in _run("runs", "show").stdout
    assert "# sample is at v1.35.4" in _run("report").stdout
    assert json.loads(_run("report", ended[:4], "-o", "json").stdout)["run"] == ended
    assert lines_with(str(_run("report", "beef", code=1).exception), "no run", "beef")
    _run("runs", "prune", "--older-than", 0, "--keep", 0)
    assert (state_folder / ended).is_dir()
    assert ended[:8] in _run("runs", "prune", "--older-than", 0, "--keep", 0, "--yes").stdout
    assert [path.name for path in state_folder.iterdir() if path.is_dir()] == [unfinished]


def test_an_empty_list_of_runs_is_explained(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    assert "there are no runs in" in _run("runs").stderr
    assert not list(tmp_path.iterdir())


@pytest.mark.slow
def test_show_prints_only_the_scripts_that_a_node_can_load() -> None:
    def printed(node: str) -> set[str]:
        for_actions, _ = _run("show", "--text", "--node", node, PLAN).stdout.split("===== probe.sh =====")
        return {line.split()[1] for line in for_actions.splitlines() if line.startswith("===== ")}

    worker = printed("w2")
    assert {"helper.sh", "actions/prepare-kubelet.sh", "lib/action.sh", "lib/include.sh"} <= worker
    assert not [path for path in worker if path.startswith(("lib/repair", "lib/containerd-guard", "lib/trial-relay"))]
    assert {"lib/trial-relay.sh", "actions/apt-install-kubelet.sh"} <= printed("cp1")
