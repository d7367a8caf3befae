"""An edit of any field in the schema is a warning, unless the manual lists it as harmless."""

import json
import re
from dataclasses import is_dataclass, replace
from datetime import date
from typing import Annotated, Literal, get_args, get_origin

import pytest

from kubectl_upgrade.documents.codec import fields_of, members
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.edits.detect import find_edits
from kubectl_upgrade.planfile.edits.trailer import COPIED, trailer_lines
from kubectl_upgrade.planfile.plan import After, Plan, PlannedStep, Stage
from kubectl_upgrade.planfile.read import load_checked, load_unchecked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.review.plan_warnings import warnings_of
from kubectl_upgrade.review.plan_warnings.edits import edit_warnings
from kubectl_upgrade.review.plan_warnings.harmless import MAY_DECREASE, MAY_INCREASE, SAFEST
from kubectl_upgrade.steps import STEPS
from tests.support.plan_edits import PLANS, RiskyEdit, setting
from tests.support.stages import stage_named, without_stages

PLAN = load_checked((PLANS / "single-control-plane.yaml").read_bytes(), "p")
SCHEMA = json.loads((PLANS.parent / "schemas" / "plan.v2.schema.json").read_text())["$defs"]
HARMLESS = {*MAY_INCREASE, *MAY_DECREASE, *SAFEST}


def values_of(hint):
    """Different values of a type. For a class: a first value, and copies of it with one field changed."""
    origin, arguments = get_origin(hint), get_args(hint)
    if origin is Annotated or members(hint):
        return values_of(arguments[0])
    if origin is Literal:
        return list(arguments)
    if origin is tuple:
        return [(value,) for value in values_of(arguments[0])] + [()]
    if is_dataclass(hint) and hint is not Version:
        values = {field.name: values_of(field.type) for field in fields_of(hint)}
        first = hint(**{name: some[0] for name, some in values.items()})
        return [first, *(replace(first, **{name: other}) for name, some in values.items() for other in some[1:])]
    return {bool: [False, True], int: [2, 3], str: ["2", "3"], Version: [PLAN.cluster.from_, PLAN.cluster.to]}[hint]


def warns(generated, edited):
    """Does the comparison alone lead to a warning? The values need not be valid, so the copies bypass the file."""
    options = {field.name: getattr(PLAN, field.name) for field in fields_of(Plan) if field.key in COPIED}
    edits = find_edits(edited, "\n".join(trailer_lines(replace(generated, **options))).encode())
    return any(edit_warnings(edited, edits._replace(original=edits.original._replace(plan=generated)), ()))


def with_stage(**fields):
    stage = replace(stage_named(PLAN.hops[0], "prepare"), stage="own", **fields)
    return replace(PLAN, hops=(replace(PLAN.hops[0], stages=(stage,)),))


def assert_edits_warn(kind, plan_with, but=()):
    """A field with a harmless direction must warn in exactly the other one, and any other field in both."""
    fields = {field.key: field for field in fields_of(kind)}
    assert SCHEMA.get(kind.__name__, {}).get("properties", {}).keys() == fields.keys()
    for key in fields.keys() - set(but):
        first, *others = values_of(fields[key].type)
        for was, now in (pair for other in others for pair in ((first, other), (other, first))):
            harmless = (key in MAY_INCREASE and now > was) or (key in MAY_DECREASE and now < was)
            plans = (plan_with(**{fields[key].name: value}) for value in (was, now))
            assert warns(*plans) != (harmless or SAFEST.get(key) == now), (key, was, now)


@pytest.mark.repeated
@pytest.mark.parametrize("name", [name for name, kind in STEPS.items() if fields_of(kind)])
def test_every_field_of_a_step(name):
    step = values_of(STEPS[name])[0]
    assert_edits_warn(STEPS[name], lambda **field: with_stage(steps=(PlannedStep(replace(step, **field)),)))


def test_every_field_of_a_stage():
    assert_edits_warn(Stage, with_stage, but=("stage", "steps", "after"))
    assert_edits_warn(After, lambda **field: with_stage(after=replace(After(soak_seconds=9), **field)))
    steps = stage_named(PLAN.hops[0], "prepare").steps
    for edited in steps[1:], steps[::-1], (*steps, replace(steps[0], as_="again")):
        assert warns(with_stage(), with_stage(steps=edited))


def test_every_field_of_the_plan():
    """Two fields are constants, madeBy has no effect, and every waiver is a warning even without an edit."""
    others = ("apiVersion", "kind", "madeBy", "waivers", "hops")
    assert_edits_warn(Plan, lambda **field: replace(PLAN, hops=(), **field), but=others)


def names(text):
    return {one.name for one in warnings_of(load_checked(text.encode(), "p"), text.encode(), date(2027, 1, 1))}


def with_longer_timeouts(text):
    return re.sub(r"(?<=timeoutSeconds: )\d+", lambda found: str(int(found[0]) + 7), text)


def test_values_from_flags_can_be_made_safer_all_at_once():
    text = RiskyEdit([setting("drain-node", "timeoutSeconds: 1000")], [], example="canary-and-window").text()
    text = with_longer_timeouts(write(load_checked(text.encode(), "p")))
    text = text.replace("soakSeconds: 600", "soakSeconds: 900").replace("25%", "20%").replace("skip-node", "stop")
    assert names(text) == set()


@pytest.mark.parametrize(
    ("other", "expected"),
    [
        (("stage: workers", "stage: others"), []),
        (setting("drain-node", "timeoutSeconds: 1000"), []),
        ((".*do: kubeadm-preflight.*\n", ""), ["removed/kubeadm-preflight"]),
    ],
)
def test_another_edit_of_the_stage_hides_no_risky_one(other, expected):
    text = RiskyEdit([other, setting("drain-node", "keepMajority: false")], []).text()
    assert names(text) == {"edited/keepMajority", *expected}


def test_a_removed_pool_stage_hides_no_removed_hook():
    hook = Stage(stage="hook", targets="cluster", steps=(PlannedStep(STEPS["after-hop"](file=f"sha256:{'0' * 64}")),))
    (hop,) = PLAN.hops
    file = write(replace(PLAN, hops=(replace(hop, stages=(*hop.stages, hook)),))).encode()
    edited = replace(PLAN, hops=(without_stages(hop, "workers"),))
    found = warnings_of(edited, file, date(2027, 1, 1))
    assert [one.name for one in found] == ["nodes-left-behind", "removed/after-hop"]


def test_reordered_stages_are_a_warning():
    assert warns(PLAN, replace(PLAN, hops=(replace(PLAN.hops[0], stages=PLAN.hops[0].stages[::-1]),)))


def test_the_original_survives_a_search_and_replace():
    text = (PLANS / "canary-and-window.yaml").read_text()
    assert names(text.replace("600", "700").replace("25%", "20%").replace("skip-node", "stop")) == set()
    assert names(text.replace("22:00", "21:00").replace("Berlin", "Paris")) == {"edited/window"}
    assert names(text.replace("pause: true", "pause: false").replace("\n", "\r\n")) == {"removed/pause"}


def test_a_warning_names_a_field_as_new_plans_do():
    text = RiskyEdit([("workersAtOnce: 2", "workersAtOnce: 3")], []).text().encode()
    (warning,) = warnings_of(load_checked(text, "p"), text, date(2027, 1, 1))
    assert warning.name == "edited/workersAtOnce"
    assert "workersAtOnce" in warning.text


def test_the_manual_lists_every_harmless_edit():
    section = (
        (PLANS.parent / "docs/reference/plan-file.md").read_text().partition("## Harmless edits")[2].partition("\n#")[0]
    )
    assert {field for field in HARMLESS if f"`{field}" not in section} == set()


def with_drains(fields):
    """The example, as if `plan` had written its drains with these fields."""
    return RiskyEdit([(r"\{do: drain-node.*", f"{{do: drain-node, with: {{{fields}}}}}")], []).text()


@pytest.mark.parametrize(
    ("fields", "consent", "expected"),
    [
        ("onTimeout: skip-node", {}, False),
        ("unfinishedWork: wait-then-evict", {}, True),
        ("failedSurge: evict", {}, True),
        ("unmanagedPods: delete", {}, True),
        ("onTimeout: stop", {"may_lose": ("batch",)}, True),
    ],
)
def test_a_shorter_drain_is_a_warning_if_it_ends_with_evictions(fields, consent, expected):
    plan = load_unchecked(with_drains(f"timeoutSeconds: 7000, {fields}").encode(), "p")
    generated = replace(plan, **consent)
    file = write(generated).replace("timeoutSeconds: 7000", "timeoutSeconds: 600").encode()
    found = warnings_of(load_unchecked(file, "p"), file, date(2027, 1, 1))
    assert ("edited/timeoutSeconds" in {one.name for one in found}) is expected


@pytest.mark.parametrize(
    ("was", "now", "expected"),
    [
        ("check: unmanaged-pods, covers: [a/b]", "check: unmanaged-pods, covers: [a/b, a/c]", True),
        ("check: unmanaged-pods, covers: [a/b]", "check: unmanaged-pods, covers: all", True),
        ("check: drain, pools: [workers]", "check: drain, pools: [workers], controlPlanes: true", True),
        ("check: etcd-quota", "check: etcd-quota", False),
    ],
)
def test_allowing_a_waiver_accepts_another_reason_and_date_but_no_wider_scope(was, now, expected):
    def plan_with(fields):
        return load_unchecked(f"waivers: [{{{fields}}}]\n{write(PLAN)}".encode(), "p")

    file = write(plan_with(f'{was}, reason: one, until: "2027-02-01"')).encode()
    found = warnings_of(plan_with(f'{now}, reason: another, until: "2027-03-01"'), file, date(2027, 1, 1))
    assert ("edited/waivers" in {one.name for one in found}) is expected
