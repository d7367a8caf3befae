"""The summary and the warnings of a plan whose pools have different limits."""

import asyncio
import re
from datetime import date

import pytest

from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.operations.plan import check_upgrade, plan_upgrade
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.review.first_screen import review
from kubectl_upgrade.review.plan_warnings import warnings_of
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden
from tests.support.label_pools import labelled, policy_choices

pytestmark = pytest.mark.slow

POLICY = """\
window: Sat,Sun 00:00-24:00 UTC
pools:
- {name: web, selector: tier=web, maxUnavailable: 50%, onDrainTimeout: skip-node, maxFailures: 1}
- {name: storage, selector: tier=ceph, maxUnavailable: 1, drainTimeout: 45m, canary: 2, soak: 30m}
"""
GPU = "- {name: gpu, selector: tier=gpu, maxUnavailable: 2, maxFailures: 2, drainTimeout: 30s}\n"
TIERS = (*["web"] * 4, *["ceph"] * 6)
_PLANS = {}


def planned(policy=POLICY, tiers=TIERS):
    if policy not in _PLANS:
        chosen = policy_choices(policy)
        checked = asyncio.run(check_upgrade(simulated_world(labelled(*tiers)), chosen.requested, chosen.options))
        _PLANS[policy] = write(plan_upgrade(checked))
    return _PLANS[policy]


def warnings(text):
    found = warnings_of(load_checked(text.encode(), "p"), text.encode(), date(2027, 1, 1))
    return {one.name: str(one) for one in found}


def summary(text):
    return review(load_checked(text.encode(), "p"), text.encode()).summary


def edited(text, *replacements):
    for pattern, replacement in replacements:
        text, count = re.subn(pattern, replacement, text, count=1)
        assert count, pattern
    return text


def moved(text, worker, before):
    line, other = (re.search(rf"  - {{name: {name}, .*\n", text)[0] for name in (worker, before))
    return text.replace(line, "").replace(other, line + other)


def test_each_pool_has_its_own_limits_in_the_summary():
    rows = summary(planned())
    golden.check([f"{key}: {rows[key]}" for key in ("Window", "Pool 1", "Pool 2", "Drains")], "00:00-24:00", "30 min")
    assert [key for key, text in rows.items() if "skipped" in text] == ["Pool 1"]
    assert [key for key, text in rows.items() if "45 min" in text and key != "Duration"] == ["Pool 2"]
    assert "extend" not in rows["Pool 2"]
    assert warnings(planned()) == {}


def test_the_summary_names_a_stage_without_the_window():
    rows = summary(edited(planned(), (r"(?s)(stage: storage\n.*?)    window: [^\n]*\n", r"\1")))
    assert rows["Window"].endswith("none for storage")


def test_a_worker_in_another_pool_is_a_warning():
    found = warnings(moved(moved(planned(), "w5", before="w1"), "w6", before="w1"))
    assert list(found) == ["nodes-moved/web"]
    golden.check(found["nodes-moved/web"], "w5", "w6", "storage")
    swapped = moved(moved(planned(), "w5", before="w4"), "w4", before="w6")
    assert list(warnings(swapped)) == ["nodes-moved/web", "nodes-moved/storage"]


def test_another_order_or_a_removed_worker_is_no_move():
    assert warnings(moved(planned(), "w4", before="w1")) == {}
    assert list(warnings(edited(planned(), (r".*name: w1, .*\n", "")))) == ["nodes-removed"]


@pytest.mark.parametrize(
    ("pattern", "value", "name"),
    [
        (r'(targets: {pool: storage}\n +maxUnavailable: )"1"', '"3"', "edited/maxUnavailable"),
        (r'(targets: {pool: storage}\n +maxUnavailable: )"1"', '"6"', "edited/maxUnavailable"),
        (r"(targets: {pool: storage}\n)", "    maxFailures: 2\n", "edited/maxFailures"),
        (r"(?s)(stage: storage\n.*?timeoutSeconds: )2700", "30", "edited/timeoutSeconds"),
    ],
)
def test_the_warnings_of_one_pool_do_not_cover_edits_of_another(pattern, value, name):
    text = planned(POLICY + GPU, (*TIERS, "gpu", "gpu"))
    allowed = warnings(text).keys()
    assert allowed == {"max-unavailable", "max-failures", "short-timeout"}
    found = warnings(edited(text, (pattern, rf"\g<1>{value}")))
    assert found.keys() - allowed == {name}
    assert "storage" in found[name]


def test_a_warning_covers_only_the_edit_that_causes_it():
    text = edited(planned(), ("maxUnavailable: 50%", "maxUnavailable: 100%"))
    assert list(warnings(text)) == ["max-unavailable"]
    text = edited(text, (r'(targets: {pool: storage}\n +maxUnavailable: )"1"', r'\1"3"'))
    assert list(warnings(text)) == ["max-unavailable", "edited/maxUnavailable"]


def test_the_summary_names_selectors_and_canaries():
    rows = summary(planned())
    assert "tier=web" in rows["Pool 1"]
    assert re.search(r"tier=ceph.*canary nodes \(w5, w6\)", rows["Pool 2"])
    assert list(warnings(edited(planned(), ('(selector: "?)tier=web', r"\1tier=gpu")))) == ["edited/poolSelectors"]


@pytest.mark.parametrize("work", ["", "reboot: always\n"], ids=["upgrade", "maintenance"])
def test_the_review_shows_excluded_workers_instead_of_their_side_effects(work):
    text = planned(f"{work}exclude: [w4, w5]\n", [""] * 5)
    screen = review(load_checked(text.encode(), "p"), text.encode())
    golden.check(screen.summary["Excluded"], "w4, w5")
    (departure,) = screen.departures
    assert "w4, w5" in departure.what
    assert warnings(text) == {}
    with golden.raises(PlanError, "--exclude w3"):
        summary(edited(text, (r"excludedWorkers: \[", "excludedWorkers: [w3, ")))
