"""The hook `after-apply` hears of every end of `apply`, and cannot change it."""

import asyncio
import json
import os
import shlex
import signal
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from kubectl_upgrade.cli.applying.after_apply import MAX_SUMMARY, run_hook_on_exit
from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.names import AFTER_APPLY, HOOK_VARIABLES
from kubectl_upgrade.world.hooks.directory import HooksDirectory
from tests.cli.program import PROGRAM, run_program
from tests.waves.fleet import Fleet
from tests.world.api_server import kubeconfig

PLAN = Path(__file__).parents[2] / "plans" / "single-control-plane.yaml"
PYTHON = shlex.quote(sys.executable)
RECORD = f"""exec {PYTHON} -IS -c 'import json, os; print(json.dumps(dict(os.environ)))' >>"$0.calls" """


def install(directory, text=RECORD, mode=0o700):
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    (directory / AFTER_APPLY).write_text(f"#!/bin/sh\n{text}\n")
    (directory / AFTER_APPLY).chmod(mode)
    return directory


def calls(directory):
    """The variables of each call, without their prefix."""
    lines = (directory / f"{AFTER_APPLY}.calls").read_text().splitlines()
    return [
        {name.removeprefix("UPGRADE_CP_"): value for name, value in json.loads(line).items() if name in HOOK_VARIABLES}
        for line in lines
    ]


@pytest.fixture
def hooks(tmp_path, monkeypatch):
    """The default hooks directory."""
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "missing"))
    return tmp_path / "upgrade-cp" / "hooks"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "settings", "exit_code", "named"),
    [
        (("missing.yaml",), "", 2, "missing.yaml"),
        ((PLAN, "--digest=sha256:0"), "", 3, "sha256:0"),
        ((PLAN, "--campaign=a b"), "", 2, "--campaign"),
        ((PLAN,), "", 6, "kubeconfig"),
        ((PLAN,), "sh: {}\nx: 1", 2, "config.yaml"),
    ],
)
def test_a_refusal_is_a_failure(hooks, words, settings, exit_code, named):
    install(hooks).with_name("config.yaml").write_text(settings)
    done = run_program("apply", *words, "--yes")
    (call,) = calls(hooks)
    assert (done.returncode, call["EXIT_CODE"], call["RESULT"]) == (exit_code, str(exit_code), "failed")
    assert call["FILE"] == str(words[0])
    assert named in call["SUMMARY"]
    assert done.stderr.endswith(call["SUMMARY"] + "\n")


@pytest.mark.slow
def test_a_pause_an_upgrade_a_repetition_and_an_unreachable_cluster(tmp_path):
    hooks = install(tmp_path / "hooks")
    with closing(Fleet(tmp_path)) as fleet:
        fleet.add("eu-1", "canary")
        words = ("apply", fleet.plan_of("eu-1"), "--context=eu-1", "--yes", "--campaign=c", f"--hooks={hooks}")
        assert fleet.run(*words).returncode == 8
        approval = calls(hooks)[0]["SUMMARY"].rpartition("--approve ")[2].split()[0]
        assert fleet.run(*words, "--approve", approval).returncode == 0
        assert fleet.run(*words).returncode == 0
        fleet.add("eu-2")
        fleet.sites["eu-2"].model.api_cut_until = float("inf")
        lost = fleet.run("apply", fleet.plan_of("eu-2"), "--context=eu-2", "--yes", f"--hooks={hooks}")
        wave = fleet.run("apply", fleet.plans, "--yes", "--campaign=c", f"--hooks={hooks}")
    assert (lost.returncode, wave.returncode) == (6, 5)
    found = calls(hooks)
    assert [(call["RESULT"], call["EXIT_CODE"], call["CONTEXT"]) for call in found] == [
        ("stopped", "8", "eu-1"),
        ("done", "0", "eu-1"),
        ("already-done", "0", "eu-1"),
        ("failed", "6", "eu-2"),
        ("failed", "5", ""),
    ]
    assert all(call["PLAN"].startswith("sha256:") for call in found)
    assert "v1.35.4" in found[1]["SUMMARY"]
    assert "eu-2: unreachable" in found[4]["SUMMARY"]


@pytest.mark.slow
def test_an_application_that_is_down_at_the_end_is_a_failure(tmp_path):
    hooks = install(tmp_path / "hooks")
    with closing(Fleet(tmp_path)) as fleet:
        fleet.break_during_run(fleet.add("eu-1", "upgrade"), "checkout")
        done = fleet.run("apply", fleet.plan_of("eu-1"), "--context=eu-1", "--yes", f"--hooks={hooks}")
    (call,) = calls(hooks)
    assert (done.returncode, call["EXIT_CODE"], call["RESULT"]) == (9, "9", "failed")
    assert "v1.35.4" in call["SUMMARY"]
    assert "shop/checkout" in call["SUMMARY"].splitlines()[-2]


@pytest.mark.parametrize(
    ("text", "mode", "named"),
    [("echo 401; exit 9", 0o700, "401"), ("true", 0o600, "chmod +x"), ("true", 0o777, "go-w")],
)
def test_a_hook_that_fails_or_may_not_run_changes_neither_success_nor_error(hooks, capsys, text, mode, named):
    install(hooks, text, mode)
    with run_hook_on_exit(PLAN, Connection()):
        pass
    assert named in capsys.readouterr().err
    done = run_program("apply", PLAN, "--digest=sha256:0", "--yes")
    assert done.returncode == 3
    assert f"warning: your hook {AFTER_APPLY}" in done.stderr
    assert "sha256:0" in done.stderr.splitlines()[-2]


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_stops_only_the_hook(hooks, number):
    install(hooks, "echo started; exec sleep 600")
    argv = [PROGRAM, "apply", PLAN, "--digest=sha256:0", "--yes"]
    with subprocess.Popen(argv, stderr=subprocess.PIPE, text=True) as command:
        assert any("started" in line for line in iter(command.stderr.readline, ""))
        command.send_signal(number)
        assert "sha256:0" in command.stderr.read()
    assert command.returncode == 3


@pytest.mark.parametrize(
    ("error", "result", "exit_code"),
    [(KeyError("k"), "failed", "1"), (SystemExit(143), "stopped", "143"), (KeyboardInterrupt(), "stopped", "130")],
)
def test_a_bug_or_an_interruption_is_reported_too(hooks, error, result, exit_code):
    install(hooks)
    with pytest.raises(type(error)), run_hook_on_exit(PLAN, Connection()):
        raise error
    assert [(call["RESULT"], call["EXIT_CODE"]) for call in calls(hooks)] == [(result, exit_code)]


def test_the_summary_is_short_and_has_no_secrets_or_control_characters(hooks):
    install(hooks)
    with pytest.raises(StepError), run_hook_on_exit(PLAN, Connection()):
        raise StepError("https://ops:hunter2@mirror \0\x1b[2J" + "x " * 200_000, fix="--take-over")
    summary = calls(hooks)[0]["SUMMARY"]
    assert len(summary) <= MAX_SUMMARY
    assert summary.endswith("--take-over")
    assert "mirror" in summary
    assert "hunter2" not in summary
    assert "\x1b" not in summary


def test_kubectl_uses_the_selected_cluster_and_a_lost_kubeconfig_does_not_stop_the_hook(hooks, tmp_path, capsys):
    install(hooks, 'echo "$KUBECONFIG"')
    path = kubeconfig(tmp_path, "https://127.0.0.1:1", {"token": "t"})
    for expected in (path, os.environ["KUBECONFIG"]):
        with run_hook_on_exit(PLAN, Connection(kubeconfig=path)) as outcome:
            outcome.context = "config"
        assert capsys.readouterr().err.endswith(f"{expected}\n")
        Path(path).unlink(missing_ok=True)


def test_plan_accepts_a_directory_with_only_this_hook(hooks):
    assert asyncio.run(HooksDirectory(install(hooks), chosen=True).found(["before-drain"])) == {}
