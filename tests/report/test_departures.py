"""The comparison with the default plan covers every stage, step and field, without knowing any of them."""

from dataclasses import fields, replace
from pathlib import Path

import pytest

from kubectl_upgrade.planfile.edits.detect import find_edits
from kubectl_upgrade.planfile.invariants import check
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.summary.overview import overview
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.review.departures import departures
from kubectl_upgrade.review.first_screen import review
from tests.compatibility.samples import RELEASES
from tests.support import golden

PLANS = Path(__file__).parents[2] / "plans"
BY_DEFAULT = ("three-control-planes", "single-control-plane", "two-minors", "old-etcd", "machine-deployments")
OTHER_PURPOSES = ("rollback", "patch-night", "containerd")


def example(name):
    return load_checked((PLANS / f"{name}.yaml").read_bytes(), name)


def with_other_values(value):
    """The dataclass with one number or switch changed, for each that it has."""
    for field in fields(value):
        old = getattr(value, field.name)
        if isinstance(old, int):
            yield replace(value, **{field.name: not old if isinstance(old, bool) else old + 1})


def edits_of(items, edits_of_item):
    """The tuple with one item removed, swapped with the next one, or edited."""
    for at, item in enumerate(items):
        before, after = items[:at], items[at + 1 :]
        yield (*before, *after)
        yield from [(*before, after[0], item, *after[1:])] if after else []
        yield from ((*before, other, *after) for other in edits_of_item(item))


def edits_of_stage(stage):
    yield from with_other_values(stage)
    for steps in edits_of(stage.steps, lambda one: (replace(one, step=step) for step in with_other_values(one.step))):
        yield from [replace(stage, steps=steps)] if steps else []


@pytest.mark.parametrize("name", [*BY_DEFAULT, *OTHER_PURPOSES])
def test_a_plan_with_default_options_has_no_departure(name):
    assert departures(example(name)) == ()


@pytest.mark.slow
@pytest.mark.parametrize("name", ["three-control-planes", "two-steps", "new-settings", *OTHER_PURPOSES])
def test_every_valid_edit_of_a_stage_changes_the_first_screen(name):
    plan = example(name)
    (hop,) = plan.hops
    # the default plan has no keep-settings, so that stage is listed as added wherever it is
    hop = replace(hop, stages=tuple(stage for stage in hop.stages if stage.stage != "keep-settings"))
    plan = replace(plan, hops=(hop,))
    file, unedited = write(plan).encode(), (departures(plan), overview(plan))
    edited = (replace(plan, hops=(replace(hop, stages=stages),)) for stages in edits_of(hop.stages, edits_of_stage))
    valid = [one for one in edited if not check(one)]
    assert len(valid) > 10
    for one in valid:
        assert (departures(one), overview(one)) != unedited, find_edits(one, file).parts
        assert find_edits(one, file).parts


def test_flags_are_departures_too():
    told = "\n".join(map(str, departures(example("canary-and-window"))))
    golden.check_lines(told, "--canary")
    assert "~ step drain-node onTimeout: stop -> skip-node [in canary, workers]" in told
    golden.check_lines(told, "Europe/Berlin")


def test_a_renamed_stage_is_shown_with_all_its_steps():
    text = (PLANS / "three-control-planes.yaml").read_text().replace("stage: workers", "stage: others")
    removed, added = departures(
        load_checked(text.replace("do: try-pod", "do: try-pod, with: {timeoutSeconds: 7}").encode(), "p")
    )
    assert str(removed).startswith("- stage workers: ")
    assert str(added).startswith("+ stage others: targets: {pool: workers}")
    assert "try-pod (timeoutSeconds: 7)" in added.what


def test_checksums_survive_another_encoding():
    text = (PLANS / "three-control-planes.yaml").read_text().replace("\n", "\r\n")
    assert find_edits(example("three-control-planes"), text.encode("utf-16")).parts == []


@pytest.mark.slow
def test_every_released_plan_can_be_reviewed():
    files = [file for release in RELEASES for file in release.glob("plans/*.yaml")]
    assert files
    for file in files:
        data = file.read_bytes()
        assert review(load_checked(data, file.name), data).summary["Edited"].startswith(("unknown", "no,"))


def test_the_api_row_names_a_single_point_of_failure():
    golden.check(overview(example("single-control-plane"))["API"], "cp1")
    plan = example("three-control-planes")
    direct = replace(plan.cluster_configuration, control_plane_endpoint=f"{plan.control_planes[1].address}:6443")
    golden.check(overview(replace(plan, cluster_configuration=direct))["API"], "cp2")
