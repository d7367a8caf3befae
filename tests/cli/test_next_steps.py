"""What one command suggests or accepts also works in the others."""

import asyncio
import re
import shlex
from datetime import date
from pathlib import Path

import pytest

from kubectl_upgrade.cli.commands.rollback import earlier_waivers
from kubectl_upgrade.cli.flags.planning import waivers_of
from kubectl_upgrade.cli.plan_files.plan_file import load_plan
from kubectl_upgrade.planfile.plan import digest
from kubectl_upgrade.world.state.directory import DirectoryState, default_root
from tests.cli.program import run_program

PLANS = Path(__file__).parents[2] / "plans"
WAIVED = PLANS / "with-a-waiver.yaml"


@pytest.fixture(autouse=True)
def _empty_home(tmp_path, monkeypatch):
    for name in ("XDG_STATE_HOME", "XDG_CONFIG_HOME"):
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "missing"))


def test_abort_accepts_yes():
    done = run_program("abort", "--yes")
    assert done.returncode == 6
    assert "kubeconfig" in done.stderr


def test_the_waiver_for_drains_is_explained_wherever_it_is_typed():
    explained, planned = run_program("explain", "drain"), run_program("plan", "--waive", "drain=x@until=2999-01-30")
    assert (explained.returncode, planned.returncode) == (0, 2)
    assert "--no-drain" in explained.stdout
    assert "--no-drain" in planned.stderr


def test_report_without_a_run_names_the_flag_of_rehearse():
    assert "rehearse --report" in run_program("report").stderr


def test_a_command_for_one_plan_names_a_file_in_the_directory():
    done = run_program("rehearse", PLANS)
    assert done.returncode == 2
    assert str(PLANS / "CONTEXT.upgrade.yaml") in done.stderr


def test_a_rehearsal_names_the_window_and_does_not_repeat_a_refusal(tmp_path):
    text = (PLANS / "canary-and-window.yaml").read_text()
    expired = "waivers: [{check: cgroup-v1, reason: old, until: 2020-01-01}]\n"
    file = tmp_path / "p.yaml"
    file.write_text(re.sub(r"^waivers: \[\]\n", "", text, flags=re.MULTILINE) + expired)
    done = run_program("rehearse", file, "--pace", "0")
    assert done.returncode == 3
    assert "2020-01-01" in done.stderr
    assert "error:" not in done.stdout
    windows = {str(stage.window) for hop in load_plan(file).hops for stage in hop.stages if stage.window}
    assert windows
    assert all(window in done.stdout for window in windows)


def test_rollback_offers_the_waivers_of_the_upgrade():
    plan = load_plan(WAIVED)
    waiver = plan.waivers[0]

    async def record():
        journal = await DirectoryState(default_root()).begin(plan.cluster.uid, digest(plan))
        await journal.append({"at": "2026-01-01", "event": "run-begins", "subject": "", "plan": WAIVED.read_text()})
        await journal.close()
        return journal.run[:8]

    run, before = asyncio.run(record()), date(2020, 1, 1)
    (flag,) = earlier_waivers(run, {waiver.check}, before)
    assert shlex.split(flag) == ["--waive", f"{waiver.check}={waiver.reason}@until={waiver.until}"]
    (expired,) = earlier_waivers(run, {waiver.check}, date(2999, 1, 1))
    (renewed,) = waivers_of([shlex.split(expired)[1].replace("YYYY-MM-DD", "2999-01-02")], "", force=False)
    assert (renewed.check, renewed.reason, renewed.until) == (waiver.check, waiver.reason, "2999-01-02")
    assert earlier_waivers(run, {"another-check"}, before) == []
    assert earlier_waivers("unknown", {waiver.check}, before) == []
