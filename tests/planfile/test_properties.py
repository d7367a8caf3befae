"""Properties of every plan, tested with random ones."""

import json
from dataclasses import replace
from typing import Any

import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from kubectl_upgrade.documents.codec import encode, fields_of
from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.planfile.findings import group_findings
from kubectl_upgrade.planfile.plan import Plan, digest
from kubectl_upgrade.planfile.read import load_checked, load_unchecked
from kubectl_upgrade.planfile.write import write

NAME = "p.yaml"
CHEAP = 300


@pytest.mark.slow
@given(data=st.data())
def test_a_written_plan_reads_back_equal(data: st.DataObject, random_plans: st.SearchStrategy[Plan]) -> None:
    plan = data.draw(random_plans)
    text = write(plan)
    assert load_unchecked(text.encode(), NAME) == plan
    assert write(load_unchecked(text.encode(), NAME)) == text


@pytest.mark.slow
@given(data=st.data())
def test_a_yaml_1_1_parser_reads_the_same_values(data: st.DataObject, random_plans: st.SearchStrategy[Plan]) -> None:
    plan = data.draw(random_plans)
    findings = {"preflight": list(group_findings(plan.preflight))} if plan.preflight else {}
    assert yaml.safe_load(write(plan)) == encode(plan) | findings


@pytest.mark.slow
@given(data=st.data())
def test_digest_ignores_order_and_written_defaults(data: st.DataObject, random_plans: st.SearchStrategy[Plan]) -> None:
    plan = data.draw(random_plans)
    rewritten = json.dumps(_with_defaults(plan), sort_keys=True, ensure_ascii=False)  # JSON is YAML
    assert digest(load_unchecked(rewritten.encode(), NAME)) == digest(plan)


@pytest.mark.slow
@given(data=st.data())
def test_every_other_change_gives_another_digest(data: st.DataObject, random_plans: st.SearchStrategy[Plan]) -> None:
    plan, other = data.draw(random_plans), data.draw(random_plans)
    assert (digest(plan) == digest(other)) == (plan == other)
    assert digest(replace(plan, cluster=replace(plan.cluster, name=f"{plan.cluster.name[:999]}+"))) != digest(plan)


@settings(max_examples=CHEAP)
@given(st.binary(max_size=300))
def test_bytes_are_refused_without_a_traceback(data: bytes) -> None:
    with pytest.raises(PlanError, match=r"^p\.yaml:\d+:\d+: "):
        load_checked(data, NAME)


@pytest.mark.slow
@settings(max_examples=CHEAP)
@given(st.lists(st.sampled_from([*"[]{}:,-?|>&*!%@`'\"#\n \t~", "a", "0", "<<", "---", "...", "\\u0000"]), max_size=60))
def test_broken_yaml_is_refused_without_a_traceback(parts: list[str]) -> None:
    with pytest.raises(PlanError, match=r"^p\.yaml:\d+:\d+: "):
        load_checked("".join(parts).encode(), NAME)


@pytest.mark.slow
@settings(max_examples=CHEAP)
@given(data=st.data())
def test_a_damaged_plan_is_read_or_refused_with_its_line(data: st.DataObject, three: str) -> None:
    lines = three.splitlines(keepends=True)
    for _ in range(data.draw(st.integers(1, 3))):
        index = data.draw(st.integers(10, len(lines) - 1))
        junk = data.draw(st.sampled_from(["", lines[index] * 2, lines[index - 1], "  ", "}\n", "- {}\n", "x: [\n"]))
        lines[index] = junk
    refusal = _refusal("".join(lines))
    assert refusal is None or (refusal.message.startswith(f"{NAME}:") and refusal.fix)


@pytest.mark.slow
@given(data=st.data())
def test_random_plans_are_checked_without_a_traceback(
    data: st.DataObject, random_plans: st.SearchStrategy[Plan]
) -> None:
    plan = data.draw(random_plans)
    if plan.hops:
        with pytest.raises(PlanError, match=r"^p\.yaml:\d+:\d+: "):
            load_checked(write(plan).encode(), NAME)


def _refusal(text: str) -> PlanError | None:
    try:
        load_checked(text.encode(), NAME)
    except PlanError as error:
        return error
    return None


def _with_defaults(plan: Plan) -> Any:
    """The plan as plain data, with every argument of every step."""
    data = encode(plan)
    for hop, hop_data in zip(plan.hops, data["hops"], strict=True):
        for stage, stage_data in zip(hop.stages, hop_data["stages"], strict=True):
            for planned, entry in zip(stage.steps, stage_data["steps"], strict=True):
                values = {field.key: getattr(planned.step, field.name) for field in fields_of(type(planned.step))}
                # a field that is None is left out
                entry["with"] = {key: encode(value) for key, value in values.items() if value is not None}
    return data
