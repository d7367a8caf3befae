"""Plans by released versions are valid, keep their digest, and can be applied."""

import json
from datetime import date

import pytest
from typer.testing import CliRunner

from kubectl_upgrade.cli.app import app
from kubectl_upgrade.planfile.plan import digest
from kubectl_upgrade.planfile.schema import validate
from kubectl_upgrade.repair.schema import validate_any
from kubectl_upgrade.report.plan_warnings import warnings_of
from tests.compatibility.samples import RELEASES

PLANS = {
    f"{release.name}/{file}": (release / file, expected)
    for release in RELEASES
    for file, expected in json.loads((release / "digests.json").read_text()).items()
}


@pytest.mark.slow
@pytest.mark.parametrize(("file", "expected"), PLANS.values(), ids=PLANS)
def test_a_released_plan_is_valid_and_keeps_its_digest(file, expected):
    assert digest(validate(file.read_bytes(), str(file))) == expected


@pytest.mark.slow
@pytest.mark.parametrize(
    "file",
    [
        pytest.param(file, id=name, marks=() if file.stem == "three-control-planes" else pytest.mark.slow)
        for name, (file, _) in PLANS.items()
    ],
)
def test_a_released_plan_can_be_applied(file):
    done = CliRunner().invoke(app, ["rehearse", str(file), "--pace", "0", "--progress", "plain"])
    assert done.exit_code == 0, done.output
    errors = [line for line in done.output.splitlines() if line.startswith("error: ")]
    assert all("the plan pauses after" in line for line in errors), done.output


# the releases that did not have `validate --strict`
BEFORE_STRICT = {"5705a85", "56b25c7", "947b15c", "45908930"}
# warnings other than waivers that a plan already had at its release
WARNED_AT_RELEASE = {"eb7128cc/plans/policy-upgrade.yaml": ["empty-soak/web"]}


@pytest.mark.slow
@pytest.mark.parametrize("release", [one.name for one in RELEASES if one.name not in BEFORE_STRICT])
def test_an_unedited_released_plan_gets_no_new_warning(release):
    """`validate --strict` fails for any warning."""
    files = {name: file for name, (file, _) in PLANS.items() if name.startswith(f"{release}/")}
    assert files
    for name, file in files.items():
        plan = validate(file.read_bytes(), str(file))
        found = warnings_of(plan, file.read_bytes(), date(2027, 1, 1))
        assert [one.name for one in found if one.kind != "waiver"] == WARNED_AT_RELEASE.get(name, []), file


def test_released_repair_plans_are_valid_and_keep_their_digests():
    expected = {
        release / "repair-plans" / name: released
        for release in RELEASES
        for digests in release.glob("repair-digests.json")
        for name, released in json.loads(digests.read_text()).items()
    }
    assert expected
    assert {file: digest(validate_any(file.read_bytes(), str(file))) for file in expected} == expected
