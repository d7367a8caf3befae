"""The judge of busy clusters notices lost data that a plan or a report does not name."""

import pytest

from kubectl_upgrade.simulation import loop
from tests.resilience.busy import judge
from tests.resilience.busy.cluster import Setup
from tests.resilience.busy.one_run import one_run

LOST = [judge.LostData("shop/wiki", is_state=True)]
PLAN = "kind: UpgradePlan\napplications:\n  restart:\n  - shop/wiki\n  data:\n    scratch:\n    - {}\nhops: []\n"


@pytest.mark.parametrize(
    ("in_plan", "in_report", "unnamed"),
    [
        ("shop/wiki", "shop/wiki", []),
        ("shop/web", "shop/wiki", ["shop/wiki"]),
        ("shop/wiki", "shop/web", ["shop/wiki"]),
    ],
)
def test_a_loss_must_be_named_by_both(in_plan, in_report, unnamed):
    assert judge.unnamed_losses(LOST, PLAN.format(in_plan), in_report) == unnamed


@pytest.mark.slow
def test_busy_runs_name_what_they_lose_and_miss_only_what_no_spec_shows():
    outcomes = [loop.run(one_run(seed, Setup(6, add_ons=False, data=True))) for seed in range(7_000_000, 7_000_012, 2)]
    assert [fault for one in outcomes for fault in one.faults] == []
    assert any(lost.is_state and lost.name not in one.missed_state for one in outcomes for lost in one.lost)
    assert {name for one in outcomes for name in one.missed_state} <= {"shop/gallery"}


@pytest.mark.slow
def test_a_run_rightly_stops_for_a_database_that_has_arrived_from_a_node_outside_its_plan():
    outcome = loop.run(one_run(223_798_544, Setup(6, add_ons=False, data=True)))
    assert (outcome.exit_code, outcome.truth.endangered) == (judge.FAILED, {"shop/mysql"})
    assert outcome.faults == []
    assert "shop/mysql" not in [lost.name for lost in outcome.lost]
