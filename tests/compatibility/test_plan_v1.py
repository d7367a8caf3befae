"""A plan of the format v1 is converted while it is read. It keeps its digest and its meaning."""

import json
import re
from dataclasses import replace
from pathlib import Path

import pytest
from typer.testing import CliRunner

from kubectl_upgrade.cli.app import app
from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.planfile.plan import digest
from kubectl_upgrade.planfile.read import load_checked, load_unchecked
from kubectl_upgrade.planfile.retired import require_no_retired_steps
from kubectl_upgrade.planfile.schema import validate
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.review.plan_diff import changes
from kubectl_upgrade.steps.draining.drain import DrainNode
from tests.support.plan_edits import PLANS

RELEASE = Path(__file__).parents[1] / "data/released/eb7128cc"
TEXT = (RELEASE / "plans/policy-upgrade.yaml").read_text()
DIGEST = json.loads((RELEASE / "digests.json").read_text())["plans/policy-upgrade.yaml"]


def edited(pattern, replacement):
    text, count = re.subn(pattern, replacement, TEXT)
    assert count
    return text.encode()


@pytest.mark.parametrize(
    ("pattern", "replacement"),
    [
        ("workersInParallel:", "parallel:"),
        ("workersAtOnce:", "atOnce:"),
        ("repeatPreflight:", "preflight:"),
        ("before:", "version:"),
        ("after: (v.*)keepImagesFrom:", r"version: \1previous:"),
        ("onTimeout: stop, emptyDir: delete, ", "failedSurge: stop, "),
        ("do: mark-node", "do: mark-node, with: {}"),
        ('maxUnavailable: "1"', "maxUnavailable: 1"),
        ("(?m)^hops:", "surge: []\nrecoveryLimitSeconds: 1800\nhops:"),
    ],
)
def test_other_names_and_written_defaults_keep_the_digest(pattern, replacement):
    plan = load_checked(edited(pattern, replacement), "p")
    assert (digest(plan), plan) == (DIGEST, load_checked(TEXT.encode(), "p"))


@pytest.mark.parametrize(
    ("pattern", "replacement"), [(", keepMajority: true", ""), (", final: true", ""), ("AtOnce: 2", "AtOnce: 3")]
)
def test_an_edit_changes_the_digest(pattern, replacement):
    assert digest(load_checked(edited(pattern, replacement), "p")) != DIGEST


def test_the_copy_for_a_run_has_the_same_digest_whatever_the_encoding():
    plan = validate(TEXT.replace("\n", "\r\n").encode("utf-16"), "p")
    assert digest(load_unchecked(write(plan).encode(), "the run's plan")) == digest(plan) == DIGEST


def test_a_changed_copy_is_another_plan_in_the_current_format():
    changed = replace(load_checked(TEXT.encode(), "p"), recovery_limit_seconds=60)
    assert "\napiVersion: upgrade-cp/v2\n" in write(changed)
    assert digest(validate(write(changed).encode(), "p")) == digest(changed) != DIGEST


def test_a_drain_keeps_the_defaults_that_it_was_reviewed_with():
    plan = load_checked(edited(r"(do: drain-node).*", r"\1, with: {timeoutSeconds: 400}}"), "p")
    reviewed = DrainNode(timeout_seconds=400, max_timeout_seconds=400, unfinished_work="evict", keep_majority=False)
    assert set(plan.steps_of(DrainNode)) == {reviewed}


@pytest.mark.parametrize(("api_version", "covers"), [("v1", "all"), ("v2", ())])
@pytest.mark.parametrize("check", ["unmanaged-pods", "drain"])
def test_only_a_waiver_of_v1_has_no_limit_by_default(api_version, covers, check):
    text = TEXT if api_version == "v1" else (PLANS / "three-control-planes.yaml").read_text()
    waiver = f'waivers: [{{check: {check}, reason: accepted, until: "2099-12-31"}}]\n'
    plan = validate(re.sub("(?m)^(?=hops:)", waiver, text).encode(), "p")
    assert [waiver.covers for waiver in plan.waivers] == [covers]
    assert (plan.consent.rollouts_delete_any_pod or plan.waives_all_drains) == (api_version == "v1")


@pytest.mark.parametrize("field", ["everyWorker", "final", "required"])
def test_a_weaker_test_pod_can_be_reviewed_but_not_applied(field):
    plan = validate(edited(f"{field}: true", f"{field}: false"), "p")
    with pytest.raises(PlanError, match=f"without {field}"):
        require_no_retired_steps(plan)


def test_changing_the_api_version_does_not_select_the_old_defaults():
    text = (PLANS / "three-control-planes.yaml").read_text().replace("upgrade-cp/v2", "upgrade-cp/v1")
    done = CliRunner().invoke(app, ["rehearse", "-", "--pace", "0"], input=text)
    assert isinstance(done.exception, PlanError)
    assert "take-pod-baseline without required" in done.exception.message


@pytest.mark.parametrize(
    ("pattern", "replacement", "problem"),
    [
        ("workersAtOnce: 2", "workersAtOnce: 2\n    atOnce: 2", 'unknown field "atOnce"'),
        ("everyWorker: true", "everyWorker: 1", 'unknown field "everyWorker"'),
        ("keepMajority: true", "keepMajority: 0", "neither true nor false"),
        ("do: mark-node", "do: [mark-node]", "a list is not one of"),
        ("do: mark-node", "do: mark-node, with: 1", "expected a mapping"),
        ("targets: all", "targets: [[cp1]]", "a list is not"),
    ],
)
def test_a_mistake_is_reported_at_its_line(pattern, replacement, problem):
    line = TEXT[: TEXT.index(pattern)].count("\n") + 1 + replacement.count("\n")
    with pytest.raises(PlanError, match=rf"p:{line}:\d+: .*{problem}"):
        load_checked(edited(pattern, replacement), "p")


def test_it_has_no_differences_from_the_same_plan_in_v2():
    plan = load_checked(TEXT.encode(), "p")
    text = write(replace(plan))
    assert not re.search("keepMajority|unfinishedWork|maxTimeoutSeconds: 7200|everyWorker", text)
    assert text.count("workersInParallel") == TEXT.count("targets: all")
    assert not list(changes(plan, load_checked(text.encode(), "p")))
