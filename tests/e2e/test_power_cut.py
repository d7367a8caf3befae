"""The only control plane loses power at each stage of its restart."""

import time
from pathlib import Path

import pytest

from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.figures import figure
from tests.e2e.support.operator import FROM, TO, WAIVER, Operator
from tests.e2e.support.restarts import EXCHANGE, LEFT, not_serving
from tests.lab import faults
from tests.lab.lab import Lab
from tests.lab.until import until

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "The only control plane node recovers from a power cut at each stage of its restart.",
    "nodes": ["1+0"],
    "versions": "v1.36 to v1.37",
}

TRIED = "tried"
NODE = "cp1"
# the moment of a power cut → what is true on the node then
MOMENTS = {
    "before the files are exchanged": f"ls {EXCHANGE}/open",
    "after the files were exchanged": f"ls {EXCHANGE}/started",
    "while the new programs start": f"ls {EXCHANGE}/started && pgrep -x kube-apiserver",
}


@pytest.fixture(scope="module")
def single():
    with new_cluster("power cuts during a restart", 1, 0) as lab:
        yield lab


@pytest.fixture(scope="module")
def paused(single: Lab, tmp_path_factory: pytest.TempPathFactory) -> tuple[Operator, Path]:
    """The operator and the plan of a run that has passed its trial. A snapshot includes its journal."""
    directory = tmp_path_factory.mktemp("power-cut")
    operator = Operator(single, directory / "state")
    plan = operator.plan(directory / "p.yaml", *WAIVER)
    operator.run("apply", str(plan), "--yes", "--pause-after", "forecast", code=8)
    single.snapshot(TRIED, [operator.state])
    return operator, plan


@pytest.mark.parametrize("moment", MOMENTS)
def test_after_a_power_cut_the_old_control_plane_serves_again(single: Lab, paused, moment: str) -> None:
    """The kubelet puts everything back before it starts. The same apply then replaces the control plane again."""
    operator, plan = paused
    single.restore(TRIED)
    single.wait_settled()
    apply = operator.start("apply", str(plan), "--yes")
    single.run(NODE, f"until {{ {MOMENTS[moment]}; }} >/dev/null 2>&1; do sleep 0.02; done", limit=600)
    with faults.powered_off(single, NODE):
        began = time.monotonic()
    until(f"the API server of {FROM}", 300, lambda: not_serving(single, FROM), every=0.5)
    figure(f"one-restart-power-cut-{moment.replace(' ', '-')}", time.monotonic() - began, "s", "60")
    _, output = apply.communicate(timeout=1800)
    assert f"is at {TO}" in output
    assert not_serving(single, TO) == ""
    assert single.run(NODE, LEFT).out == ""
