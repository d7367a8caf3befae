"""Figures that compare upgrades by this tool, Ansible and the documented commands, computed from saved results."""

import json
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from bench.upgrade.__main__ import main
from bench.upgrade.clients import InCluster
from bench.upgrade.figures import figures
from bench.upgrade.machine import Load, measuring
from bench.upgrade.ours import without_hold
from bench.upgrade.results import Measured, Result, Results, Rollback, Size
from tests.lab.errors import LabError
from tests.lab.in_cluster_probe import Availability
from tests.lab.probe import Request, report

CONTROL_PLANES = ("cp1", "cp2", "cp3")


def result(way: str, seconds: float, kubeadm: float, *, workers: int = 6, failures: Sequence[int] = ()) -> Result:
    requests = [Request(number, 0.02, "refused" if number in failures else "") for number in range(20)]
    ours = way == "ours"
    return Result(
        workers=workers,
        way=way,
        round=1,
        control_planes=CONTROL_PLANES,
        measured=Measured(
            seconds=seconds,
            kubeadm={**dict.fromkeys(CONTROL_PLANES, kubeadm), "w1": 500.0},
            nodes={"cp1": 20.0, "cp2": 31.0, "cp3": 25.0, "w1": 60.0} if ours else {},
            steps={"install-kubeadm": 3.0} if ours else {},
        ),
        reads=report("read", requests[:3]),
        writes=report("write", requests),
        at="2026-11-25T00:00:00+00:00",
        revision="6d3d361",
    )


ALL = [
    result("documented", 1000, 180, failures=[3, 4]),
    result("ansible", 800, 180),
    result("ours", 500, 90, failures=[7]),
]


def values(results: Sequence[Result]) -> dict[str, tuple[float, str]]:
    return {figure.name: (round(figure.value, 3), figure.goal) for figure in figures(results)}


def test_ratios_compare_this_tool_with_the_others() -> None:
    found = values(ALL)
    assert found["whole-run-ratio-to-documented-3+6"] == (0.5, "<= 0.45")
    assert found["whole-run-ratio-to-ansible-3+6"] == (0.625, "<= 0.45")
    assert found["failed-requests-ratio-to-documented-3+6"] == (0.5, "<= 0.333")
    assert "failed-requests-ratio-to-ansible-3+6" not in found  # none of its requests failed
    assert found["longest-write-gap-ratio-to-documented-3+6"][1] == "<= 1"
    assert found["longest-write-gap-ratio-to-documented-3+6"][0] < 1


def test_figures_are_medians_over_the_rounds() -> None:
    rounds = [replace(result("ours", seconds, 90), round=number) for number, seconds in enumerate((500, 900, 510), 1)]
    assert values([ALL[0], *rounds])["whole-run-3+6-ours"][0] == 510


def test_an_earlier_commit_is_a_way(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        main(["--ways", "ours", "0123456789abcdef", "--results", str(tmp_path)])
    assert "0123456789abcdef" in capsys.readouterr().err
    assert values([ALL[2], result("e9e9f789", 625, 90)])["whole-run-ratio-to-e9e9f789-3+6"][0] == 0.8


@pytest.mark.parametrize("estimate", [300, 675])
def test_an_estimate_can_be_off_in_both_directions(estimate: int) -> None:
    found = values([replace(ALL[2], measured=replace(ALL[2].measured, estimate=estimate, applied=450))])
    assert found["apply-estimate-off-by-3+6-ours"] == (1.5, "<= 2")


def test_kubeadm_on_workers_does_not_count() -> None:
    assert ALL[0].kubeadm == 540


def test_the_slowest_control_plane_has_to_reach_the_goal() -> None:
    assert values(ALL)["slowest-control-plane-3+6-ours"] == (31, "<= 30")


def test_only_this_tool_has_a_goal_for_failed_requests() -> None:
    found = values(ALL)
    assert found["api-writes-failed-twice-in-a-row-3+6-documented"] == (1, "reported")
    assert found["api-writes-failed-twice-in-a-row-3+6-ours"] == (0, "<= 0")
    assert found["api-writes-failed-3+6-ours"] == (1, "reported")
    assert found["api-reads-p99-3+6-ours"] == (20, "reported")


def test_ratios_come_first_then_goals() -> None:
    lines = [json.loads(figure.line()) for figure in figures(ALL)]
    order = [(line["unit"] != "ratio", line["goal"] == "reported") for line in lines]
    assert order == sorted(order)
    assert {"name", "value", "unit", "goal"} == {key for line in lines for key in line}


def test_names_are_unique() -> None:
    both = [*ALL, *(result(one.way, 100, 10, workers=2) for one in ALL)]
    names = [figure.name for figure in figures(both)]
    assert len(names) == len(set(names))


def test_missing_results_give_no_figures() -> None:
    assert figures([]) == []
    assert not any("ratio" in name for name in values(ALL[:2]))
    assert "whole-run-ratio-to-ansible-3+6" not in values([ALL[0], ALL[2]])


def test_results_are_saved(tmp_path: Path) -> None:
    file = tmp_path / "results.json"
    first = Results(file)
    for one in ALL:
        first.keep(one)
    first.keep(result("ours", 400, 90))
    again = Results(file)
    assert (Size(3, 6), "ours", 1) in again
    assert (Size(3, 6), "ours", 2) not in again
    assert again.of([Size(3, 2), Size(3, 6)], ["documented", "ours"]) == [ALL[0], result("ours", 400, 90)]


@pytest.mark.slow
def test_the_machines_load_is_measured_saved_and_printed(tmp_path: Path) -> None:
    with measuring(tmp_path) as load:
        sum(range(10**7))
    assert list(tmp_path.iterdir()) == []
    Results(tmp_path / "results.json").keep(replace(ALL[0], load=load))
    found = {
        one.name: one.value for one in figures(Results(tmp_path / "results.json").of([Size(3, 6)], ["documented"]))
    }
    assert 0 < found["processors-busy-3+6-documented"] <= 100
    assert found["cpu-time-3+6-documented"] > 0
    assert found["disk-longest-sync-3+6-documented"] == load.longest_sync > 0


def test_a_repeated_measurement_replaces_the_old_result(tmp_path: Path) -> None:
    results = Results(tmp_path / "results.json")
    results.keep(ALL[0])
    results.forget(ALL[0].key)
    results.forget(ALL[0].key)
    assert ALL[0].key not in Results(tmp_path / "results.json")


def test_saved_results_are_printed_and_not_measured_again(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    for one in ALL:
        Results(tmp_path / "results.json").keep(one)
    assert main(["--workers", "6", "--rounds", "1", "--results", str(tmp_path)]) == 0
    printed = capsys.readouterr()
    assert [json.loads(line)["name"] for line in printed.out.splitlines()] == [one.name for one in figures(ALL)]
    assert "3+6-ours-1 was measured at 2026-11-25T00:00:00+00:00, revision 6d3d361" in printed.err


def single(way: str, number: int, gap: float, failure: str = "") -> Result:
    writes = Availability.of([Request(0, gap, ""), Request(0, gap, failure)])
    seen = InCluster(old_syn_timing=number == 3, clients={"writes": writes})
    base = replace(result(way, 100, 10, workers=1), reads=None, writes=None)
    return replace(base, control_planes=("cp1",), etcd_mib=500, round=number, in_cluster=seen)


def test_each_round_with_the_hold_has_to_reach_the_goals(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    held = [single("ours", 1, 5), single("ours", 2, 5), single("ours", 3, 7, "refused")]
    for one in (*held, single("no-hold", 1, 10), single("documented", 1, 30)):
        Results(tmp_path / "results.json").keep(one)
    assert main(["--control-planes", "1", "--etcd-mib", "500", "--others-once", "--results", str(tmp_path)]) == 0
    found = {one["name"]: (one["value"], one["goal"]) for one in map(json.loads, capsys.readouterr().out.splitlines())}
    assert found["longest-write-gap-ratio-to-no-hold-1+1-500MiB-ours-3-old-syn-timing"] == (0.7, "<= 0.6")
    assert found["service-writes-failed-1+1-500MiB-ours-3-old-syn-timing"] == (1, "<= 0")
    assert found["operator-restarts-1+1-500MiB-no-hold-1"] == (0, "reported")


def test_a_request_that_waits_while_others_succeed_is_delayed_and_no_gap() -> None:
    requests = [Request(0, 4, "", retries=1), Request(1, 0, ""), Request(2, 0, "403: forbidden"), Request(3, 0, "")]
    assert str(Availability.of(requests)) == (
        "1 of 4 requests failed {'403': 1}, 1 delayed, 1 retried; slowest 4.0 s, longest gap 2.0 s"
    )


def test_a_plan_that_never_had_the_hold_is_no_comparison() -> None:
    assert without_hold("with: {holdConnections: true}") == "with: {holdConnections: false}"
    with pytest.raises(LabError, match="has no `holdConnections: true`"):
        without_hold("with: {}")


def test_the_gap_of_a_rollback_is_saved_and_has_a_goal(tmp_path: Path) -> None:
    writes = report("write", [Request(0, 0, ""), Request(6, 0, "")])
    rollback = Rollback(seconds=200, reads=report("read", []), writes=writes, load=Load())
    Results(tmp_path / "results.json").keep(replace(ALL[2], rollback=rollback))
    found = values(Results(tmp_path / "results.json").of([Size(3, 6)], ["ours"]))
    assert found["rollback-writes-longest-gap-3+6"] == (6, "<= 5")
