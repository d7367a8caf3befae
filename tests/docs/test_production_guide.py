"""The production guide works as it is written. tests/e2e/test_production_guide.py follows it with a real scheduler."""

import asyncio
from datetime import datetime
from zoneinfo import ZoneInfo

import pytest

from tests.cli.program import run_program
from tests.support.label_pools import labelled
from tests.support.production_guide import POLICY, Reader
from tests.support.review_workflow import Repository
from tests.support.simulated_program import connected_to

WINDOW_OPENS = datetime(2026, 1, 3, 22, tzinfo=ZoneInfo("Europe/Berlin"))


def test_the_guide_and_its_workflow_lead_to_a_clean_report(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    reader = Reader(tmp_path, run_program)
    with connected_to(labelled("web", "web", "web", "storage", "storage", version="v1.36.3"), monkeypatch) as model:
        reader.before_the_window(POLICY)
        asyncio.run(asyncio.sleep((WINDOW_OPENS - model.epoch).total_seconds()))
        reader.in_the_window()
    assert reader.soaked_pods() > 0
    reader.assert_clean_result(skipped=["forecast-drains"])  # the simulation has no scheduler


@pytest.mark.slow
def test_the_workflow_validates_a_policy_that_changes_alone(tmp_path):
    repository = Repository(tmp_path)
    without_unit = POLICY.replace("soak: 10m", "soak: 10")
    repository.commit({"upgrade.yaml": without_unit, ".github/workflows/upgrade.yaml": "name: no policy\n"})
    assert repository.comment() == ""
    assert repository.step("Validate") != 0
    repository.settings["VALIDATE_FLAGS"] = "--allow no-unit"
    assert repository.step("Validate") == 0
