"""What a report reads from a run's journal."""

import json

import pytest

from kubectl_upgrade.report.as_html import html_of
from kubectl_upgrade.report.as_json import json_of
from kubectl_upgrade.report.as_markdown import markdown_of
from kubectl_upgrade.report.availability import api_availability, missing_figures
from kubectl_upgrade.report.run_report import run_report_of
from kubectl_upgrade.report.run_summary import has_not_ended, interruptions
from kubectl_upgrade.report.run_summary import needing_attention as failed_targets
from tests.support import golden
from tests.support.simulated_runs import SimulatedRun, simulate_run


def test_every_apply_has_its_outcome(interrupted_run: SimulatedRun) -> None:
    report = interrupted_run.report()
    assert [apply.how for apply in report.applies] == ["open", "failed", "done"]
    assert {apply.who for apply in report.applies} == {"anna@ops-1"}
    golden.check(report.applies[1].message, "w3", "prepare-kubelet")
    assert "run apply again" in report.applies[1].fix
    whole = (report.applies[-1].ended - report.applies[0].began).total_seconds()
    assert 300 < report.seconds < whole - 7000  # the two hours between the applies do not count


def test_every_planned_stage_is_done(interrupted_run: SimulatedRun) -> None:
    report = interrupted_run.report()
    assert report.state == "done"
    assert [(stage.done, stage.skipped) for stage in report.stages] == [(s.planned, 0) for s in report.stages]
    assert {target.name: target.result for target in report.targets} == dict.fromkeys(
        ("cp1", "cp2", "cp3", "w1", "w2", "w3", "cluster"), "done"
    )
    steps = {"kubeadm-node", "prepare-kubelet"}
    tries = [work.how for target in report.targets for work in target.works if work.step in steps]
    assert sorted(tries) == ["done"] * 4 + ["failed", "open"]


def test_a_stopped_run_says_where_it_stopped(interrupted_run: SimulatedRun) -> None:
    failed = next(n for n, entry in enumerate(interrupted_run.entries) if entry["event"] == "apply-ends")
    report = interrupted_run.report(failed + 1)
    assert report.state == "unfinished"
    assert [target.name for target in failed_targets(report)] == ["w3"]
    (workers,) = (stage for stage in report.stages if stage.stage.endswith("/workers"))
    assert (workers.planned, workers.done) == (3, 2)


def test_an_apply_without_an_end_may_still_run(interrupted_run: SimulatedRun) -> None:
    before_end = next(n for n, entry in enumerate(interrupted_run.entries) if entry["event"] == "apply-ends") - 5
    report = interrupted_run.report(before_end)
    assert has_not_ended(report)
    assert [apply.how for apply in interruptions(report)] == ["open"]  # the first apply, which was killed
    assert not has_not_ended(interrupted_run.report())


def test_a_report_counts_etcd_members_over_time(interrupted_run: SimulatedRun) -> None:
    counts = [count for _, count in interrupted_run.report().etcd]
    # one drop for each control plane, which is replaced in one restart
    assert counts[0] == counts[-1] == 3
    assert set(counts) == {2, 3}
    assert counts.count(2) == 3


@pytest.mark.slow
def test_held_requests_are_no_outage() -> None:
    report = simulate_run(1, 1, one_restart=True).report()
    (measured,) = report.measured
    assert (report.outages, measured.failed, measured.delayed) == ([], 0, 2)


@pytest.mark.slow
def test_outages_have_their_time() -> None:
    """The only control plane is unavailable while kubeadm replaces its static pods."""
    report = simulate_run(1, 1, one_restart=False).report()
    (measured,) = report.measured
    longest = max(report.outages, key=lambda outage: outage.seconds)
    assert 30 < longest.seconds < 120
    assert longest.failed >= 10
    assert measured.since < longest.since < measured.until
    assert sum(outage.failed for outage in report.outages) == measured.failed
    assert min(count for _, count in report.etcd) == 0


def test_every_format_says_for_how_long_figures_are_missing(interrupted_run: SimulatedRun) -> None:
    report = interrupted_run.report()
    golden.check_lines(markdown_of(report), "- API")
    assert missing_figures(report) in html_of(report)
    assert "always available" not in html_of(report)
    missing = {period["reason"]: period["seconds"] for period in json.loads(json_of(report))["unmeasured"]}
    assert missing == pytest.approx({"client interrupted": 3620, "between applies": 3620}, abs=20)


def test_a_killed_client_of_a_released_version_has_left_no_figures(interrupted_run: SimulatedRun) -> None:
    report = run_report_of(interrupted_run.run, [one for one in interrupted_run.entries if not one.get("interim")])
    assert (report.unmeasured[0].reason, len(report.measured)) == ("client interrupted", 2)
    assert report.unmeasured[0].since == min(stage.began for stage in report.stages)


@pytest.mark.slow
def test_only_a_complete_measurement_says_always_available() -> None:
    run = simulate_run(3, 1)
    assert api_availability(run.report()) == "always available"
    assert api_availability(run.report(len(run.entries) // 2)) == "no request failed"


def test_json_contains_everything_but_the_plan(interrupted_run: SimulatedRun) -> None:
    found = json.loads(json_of(interrupted_run.report()))
    assert (found["run"], found["state"]) == (interrupted_run.run, "done")
    assert found["cluster"]["to"] == "v1.35.4"
    assert found["nodes"] == {"done": 6, "planned": 6}
    assert [apply["how"] for apply in found["applies"]] == ["open", "failed", "done"]
    assert found["targets"][0]["works"][0]["began"].endswith("+00:00")


def test_a_journal_without_applies_counts_as_one(interrupted_run: SimulatedRun) -> None:
    """The first lines were lost, or an older version wrote the journal."""
    entries = [entry for entry in interrupted_run.entries if not entry["event"].startswith("apply-")]
    report = run_report_of(interrupted_run.run, entries)
    assert report is not None
    assert [(apply.who, apply.how) for apply in report.applies] == [("", "done")]


def test_a_run_without_entries_has_no_report(interrupted_run: SimulatedRun) -> None:
    assert run_report_of("0" * 32, []) is None
    assert run_report_of("0" * 32, interrupted_run.entries[:1]) is None
