"""Without a version, wait-node accepts only a Ready condition from the kubelet that runs now."""

from datetime import datetime

import pytest

from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.host.system import System
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.steps.waits import why_ready_is_stale
from tests.support import golden
from tests.support.operator import Operator, when_step_ends
from tests.support.renewal import RECONFIGURE, planned, with_new_settings

NOW = datetime.fromisoformat("2026-01-01T12:00:30.9Z").timestamp()


async def test_a_kubelet_that_exits_after_its_restart_stops_the_run() -> None:
    operator = Operator(with_new_settings())
    model = operator.model
    plan = await planned(operator, RECONFIGURE)

    def kubelet_exits() -> None:
        model.nodes["cp1"].kubelet.active = False
        model.settle(model.nodes["cp1"])

    when_step_ends(operator, "cp1", "reconfigure-node", kubelet_exits)
    with golden.raises(StepError, "300 s", "cp1"):
        await operator.apply(plan)
    assert [record.node for record in model.trace if record.action == "renew-files"] == ["cp1"]


@pytest.mark.parametrize(
    ("heartbeat", "kubelet_seconds", "problem"),
    [
        ("12:00:25", 10, ""),
        ("12:00:19", 10, ""),
        ("11:56:00", 86400, ""),
        ("12:00:15", 10, "has not posted the Node's status since it started 10 s ago"),
        ("12:00:30", None, "its kubelet is not running"),
    ],
)
def test_ready_must_be_as_new_as_the_kubelet(heartbeat: str, kubelet_seconds: int | None, problem: str) -> None:
    ready = {"type": "Ready", "status": "True", "lastHeartbeatTime": f"2026-01-01T{heartbeat}Z"}
    host = HostFacts(system=System(clock=NOW, kubelet_seconds=kubelet_seconds))
    said = why_ready_is_stale({"status": {"conditions": [ready]}}, host.system)
    assert problem in (said or "") if problem else said is None


def test_a_node_that_does_not_answer_is_not_back() -> None:
    assert why_ready_is_stale({}, Unknown("no route to host"))
