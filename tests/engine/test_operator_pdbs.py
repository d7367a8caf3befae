"""A PodDisruptionBudget over the pods of a custom resource is its operator's signal, also without an owner."""

import pytest

from kubectl_upgrade.engine.run_state.events import StepBegins
from kubectl_upgrade.simulation.resources.api_paths import BUDGETS
from tests.support import add_ons, harm
from tests.support.drains import delete_budget, notes, options, small
from tests.support.health_gate import finish
from tests.support.scripted_copy import effects_on, forecast_of, with_copy
from tests.support.surge import add
from tests.support.workloads import add_pod, findings_in

WORKERS = ("w1", "w2", "w3")


def with_instance_managers(owner=("longhorn.io/v1beta2", "InstanceManager")):
    """Like Longhorn's generateInstanceManagerPDBManifest: one PDB for each node, with minAvailable 1 and no owner."""
    operator = small()
    for node in WORKERS:
        name = f"instance-manager-{node}"
        add_pod(operator.model, name, node, owner=owner, restartPolicy="Never")
        add(operator.model, BUDGETS, name, {"minAvailable": 1, "selector": {"matchLabels": {"k8s-app": name}}})
    return operator


@pytest.mark.slow
async def test_a_longhorn_cluster_is_upgraded_without_a_waiver():
    operator = with_instance_managers()
    plan = await operator.plan(options=options(waivers=()))
    (finding,) = findings_in(plan, "disruption-budgets")
    assert finding.startswith("warn")
    assert "InstanceManager.longhorn.io" in finding
    forecast = await forecast_of(with_copy(operator.model), plan)
    assert effects_on(forecast, "shop/instance-manager-w1") == set()

    def release(event):
        if isinstance(event, StepBegins) and event.id.step == "drain-node" and event.id.target in WORKERS:
            operator.model.later(20, lambda: delete_budget(operator.model, f"instance-manager-{event.id.target}"))

    operator.on_event = release
    await finish(operator, plan)
    assert "InstanceManager instance-manager-w1 manages it" in notes(operator)
    assert "never" not in notes(operator)


@pytest.mark.parametrize("owner", [("apps/v1", "ReplicaSet"), ("v1", "ReplicationController")])
async def test_the_same_pdb_over_a_built_in_controller_blocks(owner):
    plan = await with_instance_managers(owner).plan(options=options(waivers=()))
    assert {one.partition(":")[0] for one in findings_in(plan, "disruption-budgets")} == {"blocker"}


@pytest.mark.parametrize("storage_nodes", [(), WORKERS])
async def test_the_forecast_knows_that_storage_nodes_take_turns(storage_nodes):
    operator = small()
    add_ons.longhorn(operator.model, storage_nodes)
    harm.deploy(operator.model, "app", "w3")
    forecast = await forecast_of(with_copy(operator.model), await operator.plan(options=options(max_unavailable="3")))
    assert ("down" in effects_on(forecast, "shop/app")) is not bool(storage_nodes)
