"""Plans by released versions are valid, keep their digest, and can be applied unless they have retired steps."""

import json
from datetime import date

import pytest

from kubectl_upgrade.planfile.plan import digest
from kubectl_upgrade.planfile.schema import validate
from kubectl_upgrade.repair.plans.schema import validate_any
from kubectl_upgrade.review.plan_warnings import warnings_of
from tests.cli.operator_shell import run
from tests.compatibility.samples import RELEASES, SAMPLES, releases_with, sample_name

PLANS = {
    f"{release.name}/{file}": (release / file, expected)
    for release in releases_with("digests.json")
    for file, expected in json.loads((release / "digests.json").read_text()).items()
    if (release / file).exists()
}
REFUSED = {
    "5705a85/plans/every-waiver.yaml": "kubeadm-node on workers",
    "e9e9f789/plans/canary-and-window.yaml": "try-pod without",
}


@pytest.mark.slow
@pytest.mark.parametrize(("file", "expected"), PLANS.values(), ids=PLANS)
def test_a_released_plan_is_valid_and_keeps_its_digest(file, expected):
    assert digest(validate(file.read_bytes(), str(file))) == expected


@pytest.mark.slow
@pytest.mark.parametrize(
    "file",
    sorted([*SAMPLES.glob("*/plans/*.yaml"), *SAMPLES.glob("56b25c7/*/plan.yaml")]),
    ids=sample_name,
)
def test_a_released_plan_is_shown_and_compared(file):
    for words in (["show"], ["show", "--node", "cp1"], ["show", "--text"], ["show", "-o", "json"], ["diff", file]):
        assert run(*words, file)


@pytest.mark.slow
@pytest.mark.parametrize("name", PLANS)
def test_a_released_plan_is_applied_or_refused_for_its_retired_steps(name):
    words = ("rehearse", SAMPLES / name, "--pace", "0", "--progress", "plain")
    if name in REFUSED:
        assert REFUSED[name] in run(*words, code=3)
    else:
        errors = [line for line in run(*words).splitlines() if line.startswith("error: ")]
        assert all("the plan pauses after" in line for line in errors)


# warnings other than waivers that a plan already had at its release
WARNED_AT_RELEASE = {"eb7128cc/plans/policy-upgrade.yaml": ["empty-soak/web"]}


@pytest.mark.slow
@pytest.mark.parametrize("release", ["d623d9db", "eb7128cc"])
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
