"""Parses recorded and damaged output: tests/data/facts/FACT/CASE.txt, with the expected fact in CASE.json.

A first line `exit N` is the script's exit code. `make golden` updates the expected facts.
"""

import dataclasses
import json
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.world import FactOutput
from tests.support import golden

DATA = Path(__file__).parents[1] / "data" / "facts"
CASES = sorted(DATA.glob("*/*.txt"))


def output(text: str) -> FactOutput:
    first, _, rest = text.partition("\n")
    return FactOutput(int(first.removeprefix("exit ")), rest) if first.startswith("exit ") else FactOutput(0, text)


def as_json(fact: object) -> object:
    """The fact as JSON-compatible values."""
    if isinstance(fact, Unknown):
        return {"unknown": fact.reason}
    if isinstance(fact, Version):
        return str(fact)
    if dataclasses.is_dataclass(fact):
        return {field.name: as_json(getattr(fact, field.name)) for field in dataclasses.fields(fact)}
    if isinstance(fact, dict):
        return {str(key): as_json(value) for key, value in fact.items()}
    if isinstance(fact, tuple):
        return [as_json(item) for item in fact]
    return fact


@pytest.mark.parametrize("case", CASES, ids=lambda path: f"{path.parent.name}/{path.stem}")
def test_recorded_output_is_parsed(case: Path) -> None:
    got = as_json(FACTS[case.parent.name].parse(output(case.read_text())))
    golden.check_file(case.with_suffix(".json"), json.dumps(got, indent=2) + "\n")


def test_every_fact_has_a_good_and_a_bad_case() -> None:
    for name in FACTS:
        found = [json.loads(case.with_suffix(".json").read_text()) for case in DATA.glob(f"{name}/*.txt")]
        unknown = {isinstance(fact, dict) and "unknown" in fact for fact in found}
        assert unknown == {True, False}, name


@pytest.mark.slow
@given(name=st.sampled_from(sorted(FACTS)), code=st.integers(0, 255), text=st.text())
def test_random_output_never_raises(name: str, code: int, text: str) -> None:
    FACTS[name].parse(FactOutput(code, text))


@given(case=st.sampled_from(CASES), data=st.data())
def test_damaged_output_never_raises(case: Path, data: st.DataObject) -> None:
    text = case.read_text()
    at = data.draw(st.integers(0, len(text)))
    FACTS[case.parent.name].parse(FactOutput(0, text[:at] + data.draw(st.text(max_size=5)) + text[at + 1 :]))
