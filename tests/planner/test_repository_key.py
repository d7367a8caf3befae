"""Which plans refresh the signing key of the repository."""

from dataclasses import replace

import pytest

from kubectl_upgrade.model.host.packages import Offers
from kubectl_upgrade.model.host.repository_key import SigningKey
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade
from kubectl_upgrade.planfile.invariants import check
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.make_plan import make_plan
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.planner.passes.repository_key import with_key_refresh
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support.checks import TARGET
from tests.support.operator import Operator
from tests.support.rollback import rollback_plan, upgraded
from tests.support.signing_keys import EXPIRED, EXPIRING, EXTENDED, OTHER, with_key
from tests.support.stages import comes_before, stage_named


@pytest.mark.parametrize("published", [(), (EXTENDED,), (EXPIRED,), (OTHER,)])
def test_a_valid_key_is_not_refreshed(published: tuple[SigningKey, ...]) -> None:
    assert "refresh-repository-key" not in write(make_plan(with_key(EXTENDED, *published), TARGET, (), Options()))


@pytest.mark.parametrize("published", [EXPIRING, EXTENDED], ids=["not extended yet", "extended"])
def test_plans_that_download_packages_start_with_the_refresh(published: SigningKey) -> None:
    facts = with_key(EXPIRING, published)
    current = facts.kubeadm_config.kubernetes_version
    reboot = Options(same_version=True, maintenance=Maintenance(reboot="always"))
    updates = replace(reboot, maintenance=Maintenance(reboot="always", updates="all"))
    for plan in (make_plan(facts, TARGET, (), Options()), make_plan(facts, current, (), updates)):
        (hop,) = plan.hops
        refresh = stage_named(hop, "refresh-repository-key")
        assert (refresh.targets, refresh.is_non_disruptive) == ("all", True)
        assert all(comes_before(hop, refresh.stage, stage.stage) for stage in hop.stages if stage is not refresh)
        assert "line: v1.35" in write(plan)
        assert check(plan) == []
    assert "refresh-repository-key" not in write(make_plan(facts, current, (), reboot))


async def test_the_repository_is_queried_for_os_updates_without_an_upgrade() -> None:
    options = Options(same_version=True, maintenance=Maintenance(updates="all"))
    checked = await check_upgrade(simulated_world(sample(1, 1)), RequestedVersion(), options)
    assert [type(host.offers) for host in checked.facts.hosts.values()] == [Offers, Offers]


@pytest.mark.slow
async def test_a_plan_with_the_refresh_can_be_applied() -> None:
    operator = Operator(sample(workers=1))
    plan = await operator.plan("v1.35.4")
    plan = replace(plan, hops=with_key_refresh(plan.hops, "v1.35", len(operator.model.nodes)))
    await operator.apply(plan)
    assert comes_before(plan.hops[0], "refresh-repository-key", "prepare")
    assert {node.packages["kubelet"] for node in operator.model.nodes.values()} == {TARGET}


@pytest.mark.slow
async def test_a_rollback_with_the_refresh_can_be_applied() -> None:
    operator, *_ = await upgraded(1, 1)
    plan = await rollback_plan(operator)
    plan = replace(plan, hops=with_key_refresh(plan.hops, "v1.35", len(operator.model.nodes)))
    assert comes_before(plan.hops[0], "refresh-repository-key", "prepare")
    assert check(plan) == []
    await operator.apply(plan)
    assert {node.packages["kubelet"] for node in operator.model.nodes.values()} == {plan.cluster.to}
