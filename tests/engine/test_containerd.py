"""`plan --containerd` on a simulated cluster."""

from dataclasses import replace

import pytest

from kubectl_upgrade.model.errors import PlanError, PreflightError, StepError
from kubectl_upgrade.model.host.containerd import ContainerdRelease
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.default_plan import default_plan
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.review.plan_warnings.safeguards import missing_safeguards
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.operator import Operator, leftovers

OLD, NEW, CRIO = "containerd://1.7.24", "containerd://2.3.8", "cri-o://1.36.0"


def cluster(**runtimes):
    model = sample(3, 3, "v1.36.3")
    for node in model.nodes.values():
        node.runtime = runtimes.get(node.name, OLD)
        model.store.touch(model.node_object(node))
    return Operator(model)


async def planned(operator, version="2.3", to="", updates=None):
    maintenance = Maintenance(updates=updates, containerd=ContainerdRelease(version))
    return await operator.plan(to, Options(availability_probe=False, maintenance=maintenance, same_version=not to))


def states(operator):
    """Each node's runtime, and its number of reboots."""
    return {node.name: (node.runtime, node.boots - 1) for node in operator.model.nodes.values()}


def without(plan, name):
    (hop,) = plan.hops
    stages = (replace(stage, steps=tuple(one for one in stage.steps if one.name != name)) for stage in hop.stages)
    return replace(plan, hops=(replace(hop, stages=tuple(stages)),))


@pytest.mark.slow
@pytest.mark.parametrize(("to", "updates"), [("", None), ("v1.37.3", "security")])
async def test_each_node_reboots_once_into_the_newest_patch_and_can_go_back(to, updates):
    operator = cluster()
    plan = load_checked(write(await planned(operator, to=to, updates=updates)).encode(), "p.yaml")
    assert default_plan(plan).plan.hops == plan.hops
    await operator.apply(plan)
    assert set(states(operator).values()) == {(NEW, 1)}
    assert not (await planned(operator)).hops
    await operator.apply(await planned(operator, "1.7"))
    assert set(states(operator).values()) == {(OLD, 2)}
    assert await leftovers(operator.model) == []


async def test_nodes_that_need_nothing_are_not_rebooted():
    operator = cluster(cp2=CRIO, w1=NEW, w2=CRIO)
    plan = await planned(operator)
    assert [node.name for pool in plan.pools for node in pool.nodes] == ["w3"]
    golden.check([entry.message for entry in plan.preflight if "w2" in entry.message], CRIO)
    await operator.apply(plan)
    assert {name for name, (_, boots) in states(operator).items() if boots} == {"cp1", "cp3", "w3"}


@pytest.mark.slow
async def test_only_an_unchanged_runtime_is_recorded_as_not_upgraded():
    operator = cluster(w2=CRIO)
    history = await operator.apply(await planned(operator, to="v1.37.3"))
    assert history.neighbours.runtimes == ("cri-o 1.36.0 (1 node)",)


@pytest.mark.slow
async def test_a_failed_installation_stops_the_run_at_that_node():
    operator = cluster()
    plan = await planned(operator)
    operator.model.faults.add(Fault(kind="action-fails", action="install-containerd", phase="replace"))
    with pytest.raises(StepError):
        await operator.apply(plan)
    assert set(states(operator).values()) == {(OLD, 0)}
    await operator.apply(plan)
    assert set(states(operator).values()) == {(NEW, 1)}


@pytest.mark.slow
async def test_a_node_that_boots_into_another_version_stops_the_run():
    operator = cluster()
    with golden.raises(StepError, OLD, "2.3.8"):
        await operator.apply(without(await planned(operator), "install-containerd"))


async def test_a_version_that_is_not_offered_blocks_with_the_choices():
    operator = cluster()
    plan = await planned(operator, "2.4")
    with pytest.raises(PreflightError, match="containerd-offered"):
        await operator.apply(plan)
    golden.check([entry for entry in plan.preflight if entry.result == "blocker"], "2.3.8", "containerd.io")


@pytest.mark.parametrize("step", ["fetch-containerd", "reboot-node", "drain-node"])
async def test_a_plan_without_a_required_step_is_refused(step):
    with pytest.raises(PlanError, match=f"(?s)containerd.*{step}"):
        load_checked(write(without(await planned(cluster()), step)).encode(), "p.yaml")


@pytest.mark.parametrize("version", ["2.2.1", "1.5.0", "2.3.8/../x"])
async def test_a_step_with_another_version_is_refused(version):
    text = write(await planned(cluster())).replace("containerd: 2.3.8", f"containerd: {version}", 1)
    with pytest.raises(PlanError, match="containerd"):
        load_checked(text.encode(), "p.yaml")


@pytest.mark.parametrize("step", ["try-containerd", "keep-open-file-limit"])
async def test_the_review_warns_about_a_removed_safeguard(step):
    (warning,) = missing_safeguards(without(await planned(cluster()), step))
    assert step in str(warning)
