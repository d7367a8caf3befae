"""A later hop does not start if it would leave a kubelet more than three minor versions behind."""

from dataclasses import replace

import pytest

from kubectl_upgrade.engine.gates.kubelet_skew import require_supported_kubelets
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.run import Run, Stop
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import Fence
from tests.support.operator import Operator

VIA, TO = "v1.35.4", "v1.36.3"


@pytest.fixture(scope="module")
def plan():
    return loop.run(Operator(sample(1, 1)).plan(TO, Options(via=(Version.parse(VIA),))))


async def _start_second_hop(plan, *, kubelet="v1.32.9", apiserver=VIA, ready=True, planned=True, started=()):  # noqa: PLR0913 - each changes the situation
    model = sample(1, 1, apiserver)
    worker = model.nodes["w1"]
    worker.kubelet.version = worker.kubelet.reported = Version.parse(kubelet)
    if not ready:
        worker.heartbeat_lost = model.now - 1000
    if not planned:
        plan = replace(plan, pools=(replace(plan.pools[0], nodes=()),))
    run = Run(
        world=simulated_world(model),
        plan=plan,
        fence=Fence("0badcafe" * 4, 1, "o" * 16),
        history=History(journal=None, clock=None, targets_begun=set(started)),
        watch=lambda _: None,
        stop=Stop(),
    )
    await require_supported_kubelets(run, plan.hops[1])


@pytest.mark.parametrize(
    "situation",
    [
        pytest.param({}, id="four minor versions behind"),
        pytest.param({"ready": False}, id="down, but in the plan"),
        pytest.param({"planned": False}, id="joined later"),
        pytest.param({"started": [f"{TO}/prepare/cp1"]}, id="the hop has only downloaded"),
        pytest.param({"started": [f"{VIA}/first-control-plane/cp1"]}, id="only the first hop has started"),
    ],
)
async def test_an_old_kubelet_stops_the_hop(plan, situation):
    with pytest.raises(PreflightError, match=r"w1 \(v1.32.9\)"):
        await _start_second_hop(plan, **situation)


@pytest.mark.parametrize(
    "situation",
    [
        pytest.param({"kubelet": "v1.33.0"}, id="three minor versions behind"),
        pytest.param({"ready": False, "planned": False}, id="down, and not in the plan"),
        pytest.param({"started": [f"{TO}/first-control-plane/cp1"]}, id="the journal shows that the hop has started"),
        pytest.param({"apiserver": TO}, id="an API server shows that the hop has started"),
    ],
)
async def test_the_hop_continues(plan, situation):
    await _start_second_hop(plan, **situation)
