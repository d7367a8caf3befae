"""A control plane that does not come up after its restart puts itself back, without a client and without the API."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.disturbed_upgrade import packages
from tests.e2e.figures import figure
from tests.e2e.operator import FROM, TO, WAIVER, Operator
from tests.lab import faults
from tests.lab.lab import Lab
from tests.lab.spec import Spec
from tests.lab.until import until
from tests.lab.versions import Version
from tests.support.output import lines_with

pytestmark = pytest.mark.full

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
EXCHANGE = "/var/lib/upgrade-cp/keep-*/exchange"
# the moment of a power cut → what is true on the node then
MOMENTS = {
    "before the files are exchanged": f"ls {EXCHANGE}/open",
    "after the files were exchanged": f"ls {EXCHANGE}/started",
    "while the new programs start": f"ls {EXCHANGE}/started && pgrep -x kube-apiserver",
}
# what is done when the disk is full → a folder on that disk
FULL = {
    "new programs and files are written": "/var/lib/upgrade-cp/keep-*",
    "new files are laid beside the present ones": "/etc/kubernetes/manifests",
}
# when etcd, the API server and the kubelet were started
STARTED = "ps --no-headers -o comm,lstart -C etcd,kube-apiserver,kubelet"
LEFT = "find / -xdev -name '.upgrade-cp-*'; ls -d /etc/systemd/system/kubelet.service.d 2>/dev/null || true"


@pytest.fixture(scope="module")
def single() -> Iterator[Lab]:
    new = Version.parse(TO)
    lab = Lab(Spec(control_planes=1, workers=1, version=Version.parse(FROM), also=(new,), source=new.minor_name))
    with lab.hold("restarts that fail"):
        lab.up()
        lab.snapshot(FRESH)
        yield lab
        lab.down()


def _serves(lab: Lab, version: str) -> str:
    """Empty if the only API server is ready at this version."""
    try:
        found = lab.api.get("/version")["gitVersion"]
        code, _ = lab.api.ask("GET", "/readyz")
    except OSError as error:
        return str(error)
    return "" if (found, code) == (version, 200) else f"{found}, {code}"


@pytest.mark.parametrize("program", REFUSED)
def test_a_program_that_refuses_to_start_brings_the_old_ones_back(single: Lab, tmp_path: Path, program: str) -> None:
    single.restore(FRESH)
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
    assert _serves(single, FROM) == ""
    assert packages(single, NODE)["kubelet"] == before["kubelet"]
    assert single.run(NODE, LEFT).out == ""
    figure(f"one-restart-{program.replace(' ', '-')}-refused", float(seconds[1]), "s", "60")

    single.run(NODE, f"rm {PATCHES}/{file}")
    operator.run("abort")
    again = operator.plan(tmp_path / "again.yaml", *WAIVER)
    assert f"is at {TO}" in operator.run("apply", str(again), "--yes").stderr
    assert single.run(NODE, LEFT).out == ""


def test_a_program_with_a_variable_in_its_flags_is_replaced(single: Lab, tmp_path: Path) -> None:
    single.restore(FRESH)
    single.run(NODE, f"mkdir -p {PATCHES} && cat >{PATCHES}/kube-scheduler0+json.yaml <<'END'\n{WITH_VARIABLE}\nEND")
    operator = Operator(single, tmp_path / "state")
    output = operator.run("apply", str(operator.plan(tmp_path / "p.yaml", *WAIVER)), "--yes").stderr
    assert lines_with(output, "variable", "kubelet"), output
    assert _serves(single, TO) == ""
    assert "$(ADDRESS)" in single.run(NODE, "cat /etc/kubernetes/manifests/kube-scheduler.yaml").out


def test_a_workers_kubelet_that_refuses_to_start_brings_the_old_one_back(single: Lab, tmp_path: Path) -> None:
    """The next apply prepares the new one again, as its settings may be others by then."""
    single.restore(FRESH)
    file, patch, words = REFUSED["kubelet"]
    single.run("w1", f"mkdir -p {PATCHES} && cat >{PATCHES}/{file} <<'END'\n{patch}\nEND")
    operator = Operator(single, tmp_path / "state")
    plan = operator.plan(tmp_path / "p.yaml", "--no-trial", *WAIVER)
    output = operator.run("apply", str(plan), "--yes", code=5).stderr
    assert words in output
    assert f"runs {FROM} again" in output
    assert single.run("w1", "kubelet --version").out.split()[-1] == FROM
    assert single.run("w1", LEFT).out == ""

    single.run("w1", f"rm {PATCHES}/{file}")
    assert f"is at {TO}" in operator.run("apply", str(plan), "--yes").stderr
    assert single.run("w1", "kubelet --version").out.split()[-1] == TO
    assert single.run("w1", LEFT).out == ""


@pytest.mark.parametrize("moment", MOMENTS)
def test_after_a_power_cut_the_old_control_plane_serves_again(single: Lab, tmp_path: Path, moment: str) -> None:
    """The kubelet puts everything back before it starts. The same apply then replaces the control plane again."""
    single.restore(FRESH)
    operator = Operator(single, tmp_path / "state")
    plan = operator.plan(tmp_path / "p.yaml", *WAIVER)
    apply = operator.start("apply", str(plan), "--yes")
    single.run(NODE, f"until {{ {MOMENTS[moment]}; }} >/dev/null 2>&1; do sleep 0.02; done", limit=600)
    with faults.powered_off(single, NODE):
        began = time.monotonic()
    until(f"the API server of {FROM}", 300, lambda: _serves(single, FROM), every=0.5)
    figure(f"one-restart-power-cut-{moment.replace(' ', '-')}", time.monotonic() - began, "s", "60")
    _, output = apply.communicate(timeout=1800)
    assert f"is at {TO}" in output
    assert _serves(single, TO) == ""
    assert single.run(NODE, LEFT).out == ""


@pytest.mark.parametrize("moment", FULL)
def test_without_room_for_new_files_nothing_is_restarted(single: Lab, tmp_path: Path, moment: str) -> None:
    single.restore(FRESH)
    operator = Operator(single, tmp_path / "state")
    plan = operator.plan(tmp_path / "p.yaml", "--no-trial", *WAIVER)
    operator.run("apply", str(plan), "--yes", "--pause-after", "backup", code=8)
    before = single.run(NODE, STARTED).out
    folder = single.run(NODE, f"ls -d {FULL[moment]}").out.strip()
    with faults.full_disk(single, NODE, folder):
        output = operator.run("apply", str(plan), "--yes", code=5).stderr
        assert "disk" in output.partition("What to do:")[2]
        assert _serves(single, FROM) == ""
    assert single.run(NODE, STARTED).out == before
    assert f"is at {TO}" in operator.run("apply", str(plan), "--yes").stderr
    assert single.run(NODE, LEFT).out == ""


def test_a_disk_that_fills_up_during_the_restart_keeps_no_program_away(single: Lab, tmp_path: Path) -> None:
    """All files are there by then, and renames need no room. The package manager needs some, and fails."""
    single.restore(FRESH)
    operator = Operator(single, tmp_path / "state")
    plan = operator.plan(tmp_path / "p.yaml", "--no-trial", *WAIVER)
    apply = operator.start("apply", str(plan), "--yes")
    single.run(NODE, f"until ls {EXCHANGE}/open; do sleep 0.02; done >/dev/null 2>&1", limit=600)
    with faults.no_room(single):
        _, output = apply.communicate(timeout=1800)
        assert (apply.returncode, _serves(single, TO)) == (5, ""), output
        assert "No space left on device" in output
    assert f"is at {TO}" in operator.run("apply", str(plan), "--yes").stderr
    assert single.run(NODE, LEFT).out == ""
