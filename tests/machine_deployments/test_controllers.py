"""Upgrades MachineDeployments with the real controllers of Cluster API and machine-controller."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.e2e.support.clusters import SOURCE
from tests.lab.cache import Cache
from tests.lab.minors import build, newest
from tests.lab.place import Place
from tests.lab.timings import Timings
from tests.machine_deployments import builds
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release

_STORY_SECONDS = 1800


@pytest.fixture(scope="module")
def cache() -> Cache:
    return Cache(Place.default().cache, Timings(Place.default().timings))


@pytest.fixture(scope="module")
def programs(cache: Cache) -> tuple[str, str]:
    """The folders of a built etcd and Kubernetes."""
    release = build(cache, newest("v1.36"), SOURCE)  # `make lab-cache` builds it
    return str(release.etcd), str(release.kubernetes)


@pytest.fixture(scope="module")
def core(cache: Cache) -> tuple[str, str]:
    return builds.cluster_api(cache)


def output_of(scenario: str, *arguments: str) -> str:
    """Run a scenario in its own network namespace, and return its output."""
    apart = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
    command = [*apart, sys.executable, "-m", f"tests.machine_deployments.{scenario}", *arguments]
    done = subprocess.run(
        command, cwd=Path(__file__).parents[2], capture_output=True, text=True, check=False, timeout=_STORY_SECONDS
    )
    print(done.stdout)  # noqa: T201 - what happened, for who runs it
    assert done.returncode == 0, done.stderr
    return done.stdout


def parts(text: str) -> list[str]:
    """The text below each heading."""
    return [part.partition("\n")[2] for part in text.split("  # ")[1:]]


def assert_shared_cases(output: str, drain_limit: str) -> None:
    budget, pinned, second_plan, repaired = parts(output)[:4]
    assert lines_with(budget, "blocker disruption-budgets", "shop/db")
    assert lines_with(budget, "warn machine-drains", drain_limit)
    assert lines_with(budget, "warning", "pod shop/db-", "PDB shop/db", drain_limit)
    assert "done: kubelets ['v1.34.4']" in budget
    assert lines_with(pinned, "failed", "v1.35.4", "(v1.34.4)")
    assert lines_with(second_plan, "blocker machine-rollouts", "(v1.34.4)")
    assert lines_with(repaired, "blocker machine-deployments", "paused")
    assert "done: kubelets ['v1.35.4']" in repaired


def test_cluster_api_rolls_out_upgrades(tmp_path: Path, programs: tuple[str, str], core: tuple[str, str]) -> None:
    output = output_of("cluster_api", str(tmp_path), *programs, *core, "machine-deployment")
    assert_shared_cases(output, "nodeDrainTimeoutSeconds")
    stuck = parts(output)[4]
    assert lines_with(stuck, "blocker machine-rollouts", "PaperControlPlane")
    assert lines_with(stuck, "warning", "KubernetesVersionSkew")
    assert lines_with(stuck, "warning", "InfrastructureReady False", "quota")
    assert "done: kubelets ['v1.36.3']" in stuck


def test_cluster_api_upgrades_a_topology(tmp_path: Path, programs: tuple[str, str], core: tuple[str, str]) -> None:
    upgraded, deferred = parts(output_of("cluster_api", str(tmp_path), *programs, *core, "topology"))
    assert lines_with(upgraded, "warn machine-deployments", "MachinePool prod/prod-mp-0")
    assert "done: kubelets ['v1.36.3']" in upgraded
    assert lines_with(deferred, "blocker machine-deployments", "defer-upgrade")
    assert lines_with(deferred, "blocker machine-rollouts", "validation.cluster.cluster.x-k8s.io")


def test_machine_controller_rolls_out_upgrades(tmp_path: Path, programs: tuple[str, str], cache: Cache) -> None:
    assert_shared_cases(
        output_of("machine_controller", str(tmp_path), *programs, *builds.machine_controller(cache)),
        "-skip-eviction-after",
    )
