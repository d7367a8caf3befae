"""Upgrades MachineDeployments with Cluster API's real controllers and with one like machine-controller."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from tests.lab.cache import Cache
from tests.lab.host import run
from tests.lab.minors import STRIPPED, build, newest, tools
from tests.lab.place import Place
from tests.lab.timings import Timings
from tests.support.output import lines_with

pytestmark = pytest.mark.full

MODULE = Path(__file__).parent / "controllers"
_STORY_SECONDS = 1800


@pytest.fixture(scope="module")
def cache() -> Cache:
    return Cache(Place.default().cache, Timings(Place.default().timings))


@pytest.fixture(scope="module")
def programs(cache: Cache) -> tuple[str, str]:
    """The folders of a built etcd and Kubernetes."""
    release = build(cache, newest("v1.36"))  # other tests in the lab need the same one
    return str(release.etcd), str(release.kubernetes)


@pytest.fixture(scope="module")
def core(cache: Cache) -> str:
    """Cluster API's core provider. Building it takes five minutes or more."""
    return str(tools(cache, "cluster-api", MODULE, STRIPPED) / "core")


def output_of(scenario: str, *arguments: str) -> str:
    """Run a scenario in its own network namespace, and return its output."""
    apart = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
    command = [*apart, sys.executable, "-m", f"tests.machines.{scenario}", *arguments]
    done = subprocess.run(
        command, cwd=MODULE.parents[2], capture_output=True, text=True, check=False, timeout=_STORY_SECONDS
    )
    print(done.stdout)  # noqa: T201 - what happened, for who runs it
    assert done.returncode == 0, done.stderr
    return done.stdout


def parts(text: str) -> list[str]:
    """The text below each heading."""
    return [part.partition("\n")[2] for part in text.split("  # ")[1:]]


def test_cluster_api_rolls_out_upgrades(tmp_path: Path, programs: tuple[str, str], core: str) -> None:
    modules = ["go", "list", "-mod=readonly", "-m", "-f", "{{.Dir}}", "sigs.k8s.io/cluster-api"]
    crds = Path(run(modules, cwd=MODULE).out.strip()) / "core/config/crd/bases"
    comes_up, rolls, quota, raised, budget, gone = parts(
        output_of("cluster_api", str(tmp_path), *programs, str(crds), core)
    )
    assert "3 updated, 3 ready, 3 available of 3" in comes_up
    assert "owner='Cluster/prod'" in rolls
    assert "v1.34.4 -> v1.35.4, 3 Machines, RollingUpdate" in rolls
    assert "  1 updated, " in rolls
    assert "done: kubelets ['v1.35.4']" in rolls
    assert lines_with(quota, "failed", "prod/md-0", "no progress", "30 s"), quota
    assert "Machine prod/md-0-" in quota
    assert "InfrastructureReady False" in quota
    assert "server quota of project prod exceeded: 3 of 3 used" in quota
    assert "done: kubelets ['v1.36.3']" in raised
    assert lines_with(budget, "failed", "prod/md-0", "no progress", "45 s"), budget
    assert "Deleting True (DrainingNode)" in budget
    assert "db-0" in budget
    assert "done: kubelets ['v1.36.4']" in gone


def test_machine_controller_rolls_out_upgrades(tmp_path: Path, programs: tuple[str, str]) -> None:
    rolls, quota, mended = parts(output_of("machine_controller", str(tmp_path), *programs))
    assert "v1.34.4 -> v1.35.4, 2 Machines, RollingUpdate" in rolls
    assert "done: kubelets ['v1.35.4']" in rolls
    assert "errorReason InsufficientResources: failed to create server: quota exceeded for cores" in quota
    assert "done: kubelets ['v1.36.3']" in mended
    assert "written: {'kubelet': '1.36.3'}, {}" in mended
