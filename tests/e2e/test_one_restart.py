"""A control plane that does not come up after its restart puts itself back, without a client and without the API."""

import re
from pathlib import Path

import pytest

from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.disturbed_upgrade import packages
from tests.e2e.support.figures import figure
from tests.e2e.support.operator import FROM, TO, WAIVER, Operator
from tests.e2e.support.restarts import EXCHANGE, LEFT, not_serving
from tests.lab import faults
from tests.lab.lab import Lab
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "A node reverts components that do not start, without the client or the API. Full disks are handled.",
    "nodes": ["1+1"],
    "versions": "v1.36 to v1.37",
}

FRESH = "fresh"
NODE = "cp1"
PATCHES = "/etc/kubernetes/patches"
# what the new program refuses → the patch that brings it, and its own words
REFUSED = {
    "kubelet": ("kubeletconfiguration0+merge.yaml", "evictionHard: {nonsense.available: 10%}", "nonsense.available"),
    "API server": (
        "kube-apiserver0+json.yaml",
        '[{"op": "add", "path": "/spec/containers/0/command/-", "value": "--nonsense=1"}]',
        "unknown flag: --nonsense",
    ),
    "etcd": (
        "etcd0+json.yaml",
        '[{"op": "add", "path": "/spec/containers/0/command/-", "value": "--nonsense=1"}]',
        "not defined: -nonsense",
    ),
}
WITH_VARIABLE = """\
- {op: add, path: /spec/containers/0/env, value: [{name: ADDRESS, value: 127.0.0.1}]}
- {op: add, path: /spec/containers/0/command/-, value: "--bind-address=$(ADDRESS)"}"""
# where new files are written, and where they are staged beside the current ones
FULL = ("/var/lib/upgrade-cp/keep-*", "/etc/kubernetes/manifests")
# when etcd, the API server and the kubelet were started
STARTED = "ps --no-headers -o comm,lstart -C etcd,kube-apiserver,kubelet"


@pytest.fixture(scope="module")
def single():
    with new_cluster("restarts that fail", 1, 1, may_skip=["$(ADDRESS)"]) as lab:
        lab.snapshot(FRESH)
        yield lab


@pytest.mark.parametrize("program", REFUSED)
def test_a_program_that_refuses_to_start_brings_the_old_ones_back(single: Lab, tmp_path: Path, program: str) -> None:
    single.restore(FRESH)
    single.wait_settled()
    file, patch, words = REFUSED[program]
    single.run(NODE, f"mkdir -p {PATCHES} && cat >{PATCHES}/{file} <<'END'\n{patch}\nEND")
    before = packages(single, NODE)
    operator = Operator(single, tmp_path / "state")
    # the trial would find it before anything changes
    plan = operator.plan(tmp_path / "p.yaml", "--no-trial", *WAIVER)
    output = operator.run("apply", str(plan), "--yes", code=5).stderr
    assert words in output
    seconds = re.search(rf"runs {FROM} again, after (\d+) s", output)
    assert seconds, output
    assert not_serving(single, FROM) == ""
    assert packages(single, NODE)["kubelet"] == before["kubelet"]
    assert single.run(NODE, LEFT).out == ""
    figure(f"one-restart-{program.replace(' ', '-')}-refused", float(seconds[1]), "s", "60")

    single.run(NODE, f"rm {PATCHES}/{file}")
    operator.run("abort")


def test_a_new_plan_succeeds_even_with_a_variable_in_a_flag(single: Lab, tmp_path: Path) -> None:
    """It continues from the reverted and aborted upgrade of the previous test."""
    single.wait_settled()
    single.run(NODE, f"mkdir -p {PATCHES} && cat >{PATCHES}/kube-scheduler0+json.yaml <<'END'\n{WITH_VARIABLE}\nEND")
    operator = Operator(single, tmp_path / "state")
    output = operator.run("apply", str(operator.plan(tmp_path / "p.yaml", *WAIVER)), "--yes").stderr
    assert lines_with(output, "variable", "kubelet"), output
    assert not_serving(single, TO) == ""
    assert "$(ADDRESS)" in single.run(NODE, "cat /etc/kubernetes/manifests/kube-scheduler.yaml").out
    assert single.run(NODE, LEFT).out == ""


@pytest.fixture(scope="module")
def paused(single: Lab, tmp_path_factory: pytest.TempPathFactory) -> tuple[Operator, Path]:
    """The operator and the plan of one run, which the following tests continue in turn. It will fail on w1."""
    single.restore(FRESH)
    single.wait_settled()
    file, patch, _ = REFUSED["kubelet"]
    single.run("w1", f"mkdir -p {PATCHES} && cat >{PATCHES}/{file} <<'END'\n{patch}\nEND")
    directory = tmp_path_factory.mktemp("paused")
    operator = Operator(single, directory / "state")
    plan = operator.plan(directory / "p.yaml", "--no-trial", *WAIVER)
    operator.run("apply", str(plan), "--yes", "--pause-after", "backup", code=8)
    return operator, plan


@pytest.mark.parametrize("directory", FULL)
def test_without_space_for_new_files_nothing_is_restarted(single: Lab, paused, directory: str) -> None:
    operator, plan = paused
    before = single.run(NODE, STARTED).out
    with faults.full_disk(single, NODE, single.run(NODE, f"ls -d {directory}").out.strip()):
        output = operator.run("apply", str(plan), "--yes", code=5).stderr
        assert "disk" in output.partition("What to do:")[2]
        assert not_serving(single, FROM) == ""
    assert single.run(NODE, STARTED).out == before


def test_a_disk_that_fills_up_during_the_restart_stops_no_component(single: Lab, paused) -> None:
    """All files are there by then, and renames need no free space. The package manager needs some, and fails."""
    operator, plan = paused
    apply = operator.start("apply", str(plan), "--yes")
    single.run(NODE, f"until ls {EXCHANGE}/open; do sleep 0.02; done >/dev/null 2>&1", limit=600)
    with faults.no_room(single):
        _, output = apply.communicate(timeout=1800)
        assert (apply.returncode, not_serving(single, TO)) == (5, ""), output
        assert "No space left on device" in output
    # The nodes share their disk, and a running kubelet would report DiskPressure for another five minutes.
    single.run("w1", "systemctl restart kubelet")


def test_a_workers_kubelet_that_refuses_to_start_is_reverted(single: Lab, paused) -> None:
    """The next apply prepares the new one again, because its settings may have changed."""
    operator, plan = paused
    file, _, words = REFUSED["kubelet"]
    output = operator.run("apply", str(plan), "--yes", code=5).stderr
    assert words in output
    assert f"runs {FROM} again" in output
    assert single.run("w1", "kubelet --version").out.split()[-1] == FROM
    assert single.run("w1", LEFT).out == ""

    single.run("w1", f"rm {PATCHES}/{file}")
    assert f"is at {TO}" in operator.run("apply", str(plan), "--yes").stderr
    assert single.run("w1", "kubelet --version").out.split()[-1] == TO
    assert single.run("w1", LEFT).out == ""
    assert single.run(NODE, LEFT).out == ""
