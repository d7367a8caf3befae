"""What a report reads from a run's journal."""

import json
import re
from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.history import JournalState
from kubectl_upgrade.report.availability import availability_lines, not_measured
from kubectl_upgrade.report.formats.as_html import html_of
from kubectl_upgrade.report.formats.as_json import json_of
from kubectl_upgrade.report.formats.as_markdown import markdown_of
from kubectl_upgrade.report.run_report import run_report_of
from kubectl_upgrade.report.run_summary import has_not_ended, interruptions
from kubectl_upgrade.report.run_summary import needing_attention as failed_targets
from kubectl_upgrade.text.formatting import duration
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
    golden.check_lines(markdown_of(report), "not measured")
    assert not_measured(report.unmeasured) in html_of(report)
    periods = json.loads(json_of(report))["unmeasured"]
    # an apply that stops looks at the workloads once more, after its probe has ended
    missing = {period["reason"]: period["seconds"] for period in periods if period["seconds"] >= 1}
    assert missing == pytest.approx({"client interrupted": 3620, "between applies": 3620}, abs=20)


def test_a_killed_client_of_a_released_version_has_left_no_figures(interrupted_run: SimulatedRun) -> None:
    report = run_report_of(interrupted_run.run, [one for one in interrupted_run.entries if not one.get("interim")])
    assert (report.unmeasured[0].reason, len(report.measured)) == ("client interrupted", 2)
    assert report.unmeasured[0].since == min(stage.began for stage in report.stages)


def test_every_format_has_the_figures_of_apply(single_control_plane_run: SimulatedRun) -> None:
    report, past = single_control_plane_run.report(), JournalState.of(single_control_plane_run.entries)
    data, lines = json.loads(json_of(report)), [" ".join(line.split()) for line in availability_lines(past)]
    gaps = {f"{figures['gap']:.1f}" for figures in data["availability"].values()}
    for text in (markdown_of(report), html_of(report)):
        assert all(line in text for line in (*lines, duration(past.total_seconds)))
        assert set(re.findall(r"gap (\S+) s", text)) == gaps
    # in the timeline, the table of times, and the list of steps
    assert html_of(report).count(f"{data['times']['w1']['total']:.1f}") >= 3
    assert data["seconds"] == round(past.total_seconds, 3)


def test_changes_and_their_cost_come_first_and_differences_last(interrupted_run: SimulatedRun) -> None:
    report = interrupted_run.report()
    for text, heading in ((markdown_of(report), "^## (.*)"), (html_of(report), "<h2>(.*?)</h2>")):
        first, second, *_, last = re.findall(heading, text, re.MULTILINE)
        assert (first, second, last) == ("What was changed", "Outages and data loss", "Differences")
        assert "kubernetesVersion" in text
        assert "kubernetesVersion" not in re.sub(r"<details>.*?</details>", "", text, flags=re.DOTALL)
    assert list(json.loads(json_of(report)))[-1] == "differences"


def test_the_page_of_a_large_run_has_every_node_and_the_steps_of_those_that_failed(interrupted_run) -> None:
    report = interrupted_run.report()
    healthy = next(target for target in report.targets if target.name == "w1")
    names = [f"more-{number}" for number in range(300)]
    report.targets[:0] = [replace(healthy, name=name) for name in names]
    report.times |= dict.fromkeys(names, replace(report.times["w1"], drain=900))
    page = html_of(report)
    with_steps = re.findall(r"<summary><b>(.*?)</b>", page)
    assert len(with_steps) == 200
    assert {"cp1", "cp2", "cp3", "w3"} <= set(with_steps)
    assert "107 others" in page
    assert all(f">{name}<" in page for name in names)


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


def test_a_run_that_another_client_has_ended_is_not_called_unchanged(interrupted_run: SimulatedRun) -> None:
    failed = next(n for n, entry in enumerate(interrupted_run.entries) if entry["event"] == "apply-ends")
    ended = {"at": "2030-01-01T00:00:00.000+00:00", "event": "run-ends", "subject": "elsewhere"}
    report = run_report_of(interrupted_run.run, [*interrupted_run.entries[: failed + 1], ended])
    assert (report.state, report.applies) == ("ended elsewhere", interrupted_run.report(failed + 1).applies)
    golden.check_lines(markdown_of(report), "ended by")


def test_a_run_without_entries_has_no_report(interrupted_run: SimulatedRun) -> None:
    assert run_report_of("0" * 32, []) is None
    assert run_report_of("0" * 32, interrupted_run.entries[:1]) is None
