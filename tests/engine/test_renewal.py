"""New settings and certificates for all nodes, while Kubernetes stays at its version."""

from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.events import Note
from kubectl_upgrade.model.errors import PlanError, PreflightError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.steps.draining.drain import DrainNode
from tests.support import golden
from tests.support.operator import Operator, leftovers
from tests.support.renewal import AT, RECONFIGURE, planned, with_new_settings
from tests.support.stages import stage_named

RENEW = Options(availability_probe=False, same_version=True, renew_certificates=True)


def stages(plan: Plan) -> list[str]:
    return [stage.stage for hop in plan.hops for stage in hop.stages]


@pytest.mark.slow
async def test_changed_settings_reach_all_nodes_once() -> None:
    operator = Operator(with_new_settings())
    plan = await planned(operator, RECONFIGURE)
    assert stages(plan) == ["keep-settings", "prepare", "backup", "trial", "control-planes", "workers"]
    assert {entry.diff for entry in plan.preflight if entry.check == "reconfiguration"} == {
        ("+ --event-ttl: 2h",),
        ("+ maxPods: 200",),
    }
    first = plan.control_planes[0].new_manifests
    assert first is not None
    assert (first.kube_apiserver is None, first.etcd) == (False, None)
    await operator.plan_and_crash(Fault(kind="client-kill", action="renew-files", node="cp2"), plan)
    await operator.apply(plan)
    assert await leftovers(operator.model) == []
    started = [record.node for record in operator.model.trace if record.action == "renew-files"]
    assert sorted(started) == ["cp1", "cp2", "cp3", "w1", "w2"]
    again = await operator.plan("", RECONFIGURE)
    assert again.hops == ()


@pytest.mark.slow
@pytest.mark.parametrize("phase", ["write", "exchange", "restart"])
async def test_a_node_that_reboots_meanwhile_gets_them_too(phase: str) -> None:
    operator = Operator(with_new_settings())
    plan = await planned(operator, RECONFIGURE)
    operator.model.faults.add(Fault(kind="node-reboot", node="cp2", action="renew-files", phase=phase))
    await operator.apply(plan)
    assert await leftovers(operator.model) == []
    assert (await operator.plan("", RECONFIGURE)).hops == ()


async def test_a_configuration_that_was_changed_since_makes_the_plan_stale() -> None:
    operator = Operator(with_new_settings())
    plan = await planned(operator, RECONFIGURE)
    operator.model.configuration.extra_args["kube-apiserver"]["event-ttl"] = "3h"
    operator.model.publish_configuration()
    with pytest.raises(PlanError, match=r"reviewedConfiguration\.kubeadmConfig"):
        await operator.apply(plan)


async def test_certificates_are_renewed_on_control_planes_only() -> None:
    operator = Operator(sample(3, 2, AT))
    plan = await planned(operator, RENEW)
    assert stages(plan) == ["backup", "control-planes"]
    await operator.apply(plan)
    assert await leftovers(operator.model) == []
    assert all(node.certificates_made > 0 for node in operator.model.control_planes)
    told = [event.line for event in operator.events if isinstance(event, Note) and "valid until" in event.line]
    golden.check(told[0], "2027-01-01", "cp1")


async def test_both_take_one_restart() -> None:
    operator = Operator(with_new_settings())
    plan = await planned(operator, replace(RECONFIGURE, renew_certificates=True))
    await operator.apply(plan)
    ours = [record.args for record in operator.model.trace if record.action == "renew-files" and record.node == "cp1"]
    assert [args[-1] for args in ours] == ["certificates"]


@pytest.mark.slow
async def test_updates_of_the_operating_system_go_along() -> None:
    operator = Operator(with_new_settings())
    plan = await planned(operator, replace(RECONFIGURE, maintenance=Maintenance(updates="security")))
    assert stages(plan) == [
        "prepare-updates",
        "keep-settings",
        "prepare",
        "backup",
        "trial",
        "control-planes",
        "workers",
    ]
    assert all(stage_named(plan.hops[0], name).steps_of(DrainNode) for name in ("control-planes", "workers"))
    await operator.apply(plan)
    assert await leftovers(operator.model) == []


async def test_no_restart_starts_another_kubelet() -> None:
    """Somebody has installed a newer one and not restarted it."""
    operator = Operator(sample(1, 1, AT))
    operator.model.nodes["w1"].packages["kubelet"] = Version.parse("v1.36.8")
    with golden.raises(PreflightError, "w1", "v1.36.8"):
        await operator.plan("", RENEW)
