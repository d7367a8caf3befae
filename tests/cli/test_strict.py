"""`validate --strict` as a gate for pull requests."""

import json

import pytest
from typer.testing import CliRunner

from kubectl_upgrade.cli.app import app
from tests.support.plan_edits import EDITS, PLANS
from tests.support.site_plans import renamed


def validate(*words, text=None):
    """The exit code that main() would give, and the output."""
    done = CliRunner().invoke(app, ["validate", *map(str, words)], input=text)
    return getattr(done.exception, "exit_code", done.exit_code), done


@pytest.mark.slow
@pytest.mark.parametrize("name", EDITS)
def test_a_risky_edit_fails_with_named_warnings(name):
    code, done = validate("--strict", "-o", "json", "-", text=EDITS[name].text())
    (result,) = json.loads(done.stdout)
    assert result["valid"], result
    assert (code, [warning["name"] for warning in result["warnings"]]) == (3, EDITS[name].warnings)


def test_without_the_flag_a_valid_plan_passes():
    code, done = validate("-", text=EDITS["expired waiver"].text())
    assert code == 0
    assert "[expired-waiver/cgroup-v1]" in done.stdout


@pytest.mark.slow
def test_generated_plans_pass():
    assert validate("--strict", *(file for file in PLANS.glob("*.yaml") if "waiver" not in file.name))[0] == 0


@pytest.mark.slow
def test_the_suggested_flags_allow_exactly_the_warnings_that_were_found():
    text = EDITS["three waivers until 2099"].text()
    fix = validate("--strict", "-", text=text)[1].exception.fix
    flags = fix[fix.index("--allow") :].split()
    assert validate("--strict", *flags, "-", text=text)[0] == 0
    assert validate("--strict", *flags[:-2], "-", text=text)[0] == 3
    assert validate("--strict", "--allow=waiver", "-", text=text)[0] == 0
    assert validate("--strict", "--allow=waiver", "-", text=EDITS["expired waiver"].text())[0] == 3


@pytest.mark.parametrize(
    "flags", [("--allow=waiver",), ("--strict", "--allow=wavier"), ("--strict", "--allow=blocker/etcd-minimum")]
)
def test_an_allow_that_can_have_no_effect_is_refused(flags):
    assert validate(*flags, PLANS / "rollback.yaml")[0] == 2


@pytest.mark.slow
def test_one_plan_fails_its_directory(tmp_path):
    (tmp_path / "a.yaml").write_text(renamed("three-control-planes", 1))
    assert validate("--strict", tmp_path)[0] == 0
    (tmp_path / "b.yaml").write_text(EDITS["backup removed"].text())
    code, done = validate("--strict", tmp_path)
    assert code == 3
    assert "b.yaml" in done.exception.message
    assert "a.yaml" not in done.exception.message
