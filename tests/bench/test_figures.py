"""How the benchmarks measure and print figures."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from bench import __main__ as program
from bench import api_load, scale_apply
from bench.figures import median_seconds, print_figure, run_measured
from bench.scale.fill import collection_path, furnish_node, furnish_pod
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import BUDGETS, NODES, PODS


def test_a_figure_is_a_json_line(capsys: pytest.CaptureFixture[str]) -> None:
    print_figure("a-to-b", 1.23456, "ratio", "<= 1.5")
    line = capsys.readouterr().out
    assert line.endswith("\n")
    assert json.loads(line) == {"name": "a-to-b", "value": 1.235, "unit": "ratio", "goal": "<= 1.5"}


def test_functions_are_timed_in_turn() -> None:
    order: list[str] = []
    seconds = median_seconds(lambda: order.append("a"), lambda: order.append("b"), rounds=3)
    assert order == ["a", "b"] * 3
    assert len(seconds) == 2
    assert min(seconds) > 0


@pytest.mark.slow
def test_a_program_is_measured(tmp_path: Path) -> None:
    out = tmp_path / "out"
    text = "data = b'x' * 50_000_000; print(len(data))"
    own_memory = b"x" * 250_000_000  # must not count as the program's
    ended = run_measured([sys.executable, "-c", text], out)
    del own_memory
    assert out.read_text() == "50000000\n"
    assert 50 < ended.mib < 200
    assert ended.cpu_seconds > 0
    assert ended.seconds > 0


@pytest.mark.slow
def test_measuring_a_program_that_fails_raises_an_error() -> None:
    with pytest.raises(subprocess.CalledProcessError):
        run_measured([sys.executable, "-c", "raise SystemExit(3)"])


@pytest.mark.slow
def test_other_benchmarks_run_when_one_fails(capfd: pytest.CaptureFixture[str]) -> None:
    assert program.main(("nothing_of_this_name", "upgrade.figures")) == 1
    printed = capfd.readouterr().err
    assert "nothing_of_this_name failed" in printed
    assert "bench: upgrade.figures\n" in printed
    assert "upgrade.figures failed" not in printed


@pytest.mark.slow
def test_a_small_apply_has_every_figure(capsys: pytest.CaptureFixture[str]) -> None:
    scale_apply.main(["--workers", "4"])
    figures = {line["name"]: line["value"] for line in map(json.loads, capsys.readouterr().out.splitlines())}
    assert 1 <= figures["apply-4-to-ideal-schedule"] < 2
    # 4 workers and 3 control planes; each worker has two steps to prepare it and those from its mark to the mark's
    # removal
    assert figures["apply-4-steps"] > 4 * 9
    assert figures["apply-4-virtual-workers"] < figures["apply-4-virtual"]


@pytest.mark.slow
def test_the_load_of_a_small_cluster_is_counted(capsys: pytest.CaptureFixture[str]) -> None:
    api_load.main(["--workers", "3"])
    figures = {line["name"]: line["value"] for line in map(json.loads, capsys.readouterr().out.splitlines())}
    assert figures["api-load-3-pods"] > 1
    assert figures["api-load-3-requests-per-worker"] > 28  # one for each eviction


def test_objects_are_as_large_as_real_ones() -> None:
    node = {"metadata": {"name": "w1", "labels": {}}, "status": {}}
    furnish_node(node)
    assert 6_000 < len(json.dumps(node)) < 10_000
    pod = objects.pod("web-1", "shop", "example.org/web:1", labels={"k8s-app": "web"})
    furnish_pod(pod)
    assert 2_000 < len(json.dumps(pod)) < 5_000
    assert "status" not in pod


def test_objects_are_posted_to_the_path_of_their_namespace() -> None:
    obj = {"metadata": {"name": "x", "namespace": "shop"}}
    assert collection_path(PODS, obj) == "/api/v1/namespaces/shop/pods"
    assert collection_path(BUDGETS, obj) == "/apis/policy/v1/namespaces/shop/poddisruptionbudgets"
    assert collection_path(NODES, obj) == "/api/v1/nodes"
