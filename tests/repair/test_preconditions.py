"""What a repair needs is tested before anything stops."""

import pytest

from kubectl_upgrade.model.errors import PreflightError, StepError
from kubectl_upgrade.repair.diagnosis.findings import line_of
from tests.repair.matrix import SCENARIOS
from tests.repair.world import Site
from tests.support import golden


def broken(scenario, node, **changes):
    return Site(SCENARIOS[scenario][0]().change(node, **changes))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("scenario", "origin", "address"),
    [
        ("member", "cp1", "192.0.2.12:2380"),
        ("member", "cp2", "192.0.2.11:2380"),
        ("member", "cp2", "192.0.2.13:2379"),
        ("quorum", "cp1", "192.0.2.13:2380"),
        ("quorum", "cp3", "192.0.2.12:2379"),
    ],
)
async def test_a_closed_port_stops_nothing(scenario, origin, address):
    site = broken(scenario, origin, blocked=(address,))
    plan = await site.plan()
    with golden.raises(StepError, f"from {origin}", address):
        await site.apply(plan)
    assert ("stop-control-plane" in dict(site.started), site.holder) == (False, "")
    site.cluster.change(origin, blocked=())
    await site.apply(plan)
    assert (await site.plan()).diagnosis == ()


async def test_a_port_that_the_repair_does_not_use_may_be_closed():
    site = broken("member", "cp1 cp3", blocked=("192.0.2.12:2379",))
    await site.apply(await site.plan())
    assert (await site.plan()).diagnosis == ()


@pytest.mark.parametrize(
    ("scenario", "limit"),
    [
        ("quorum", "read-only /var/lib/etcd"),
        ("member", "quota 2097152"),
        ("quorum", "free-mib 300"),
        ("quorum", "abstract-socket unix:///@kms"),
    ],
)
async def test_a_limit_blocks_new_and_existing_plans(scenario, limit):
    site = broken(scenario, "")
    earlier = await site.plan()
    site.cluster.change("cp1 cp2", limits=(limit,))
    blockers = [line_of(one) for one in (await site.plan()).blockers]
    golden.check(blockers, "cp")
    with pytest.raises(PreflightError):
        await site.apply(earlier)
    assert site.started == []
    assert bool((await site.plan(trial=False)).stages) == ("--no-trial" in blockers[0])


async def test_the_eviction_threshold_only_warns():
    site = broken("quorum", "cp1 cp2", limits=("free-mib 5000", "threshold-mib 4900"))
    plan = await site.plan()
    assert [one.result for one in plan.diagnosis if one.check == "free-space"] == ["warn"]
    await site.apply(plan)
    assert site.started
