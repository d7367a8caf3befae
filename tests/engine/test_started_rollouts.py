"""Stuck MachineDeployment rollouts are found without the journal, and while none of their Machines is a node."""

import pytest

from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.names import ROLLOUT_LABEL
from tests.support import golden
from tests.support.machine_deployments import TO, capi, cluster, kubelets, objects, pool
from tests.support.operator import Operator, when_noted


@pytest.mark.repeated
@pytest.mark.parametrize("how", ["take-over", "abort"])
async def test_a_stuck_rollout_is_known_without_its_journal(how: str) -> None:
    """The run's label marks it. A successor goes on waiting; an abort removes the label and says so."""
    model = cluster(pool())
    model.machines.stuck = "quota"
    operator = Operator(model)
    successor = operator.successor()
    plan = await operator.plan(TO)
    with pytest.raises(StepError, match="no progress for"):
        await operator.apply(plan)
    run = await operator.run_id()
    if how == "abort":
        golden.check("".join(await successor.abort(run=run, plan=plan)))
    else:
        with pytest.raises(StepError, match="no progress for"):
            await successor.apply(plan, run)
        model.machines.stuck = ""
        await successor.apply(plan)
        assert set(kubelets(model).values()) == {TO}
    (obj,) = objects(model)
    assert ROLLOUT_LABEL not in obj["metadata"]["labels"]


@pytest.mark.slow
async def test_a_rollout_whose_only_machine_is_gone_is_waited_for() -> None:
    """Until the new Machine boots no Machine of the Cluster is a node. That does not mean that they have left."""
    model = cluster(capi(replicas=1))
    model.machines.stuck = "no hardware"
    operator = Operator(model)
    api = "cluster.x-k8s.io/v1beta2"

    async def delete_machine() -> None:
        machine = model.machines.of(objects(model, api)[0])[0]
        await model.machines._delete(machine)  # noqa: SLF001 - as a rollout without surge does

    when_noted(operator, "->", lambda: model.spawn(delete_machine()))
    plan = await operator.plan(TO)
    for _ in range(2):
        with pytest.raises(StepError, match="no progress for"):
            await operator.apply(plan)
    assert ROLLOUT_LABEL in objects(model, api)[0]["metadata"]["labels"]
