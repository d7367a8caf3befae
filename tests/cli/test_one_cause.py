"""One cause is one finding, and the number of blockers is the number that is printed."""

import asyncio
import io

import pytest

from kubectl_upgrade.cli.terminal.findings import count_blockers, print_check_results
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade
from kubectl_upgrade.simulation.controllers.restarts import cut_ssh, reboot
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from tests.support.operator import Operator
from tests.support.output import lines_with

FROM, TO = "v1.36.3", "v1.37.3"


async def checked(operator):
    """The number of blockers, and the printed findings."""
    results = (await check_upgrade(operator.world(), RequestedVersion.parse(TO))).check_results
    file = io.StringIO()
    print_check_results(results, file)
    assert count_blockers(results) == len(lines_with(file.getvalue(), "BLOCKS"))
    return count_blockers(results), file.getvalue()


async def test_an_unfinished_run_is_one_blocker():
    operator = Operator(sample(1, 2, FROM, pods_per_worker=1))
    killed = Fault(kind="client-kill", node="cp1", action="replace-control-plane")
    await operator.plan_and_crash(killed, await operator.plan(TO))
    await asyncio.sleep(120)
    count, text = await checked(operator)
    assert count == 1
    assert lines_with(text, "BLOCKS", "no-upgrade-in-process", "cp1, w1, w2")


@pytest.mark.parametrize("node", ["cp2", "w1"])
async def test_an_unreachable_node_is_one_blocker(node):
    operator = Operator(sample(3, 2, FROM, pods_per_worker=1))
    cut_ssh(operator.model, operator.model.nodes[node], 3600)
    count, text = await checked(operator)
    assert count == 1
    assert len(lines_with(text, "No route to host")) == 1
    assert not lines_with(text, "info", node)


async def test_a_machine_that_is_down_is_one_blocker_with_the_advice_for_both():
    operator = Operator(sample(3, 2, FROM, pods_per_worker=1))
    await operator.plan(TO)
    operator.model.nodes["cp2"].boot_seconds = 3600
    reboot(operator.model, operator.model.nodes["cp2"])
    await asyncio.sleep(120)
    count, text = await checked(operator)
    assert count == 1
    assert lines_with(text, "BLOCKS", "cp2", "not Ready", "No route to host")
    assert lines_with(text, "->", "ssh ", "plan --repair")


async def test_unreachable_nodes_share_the_line_of_what_was_not_checked():
    operator = Operator(sample(1, 3, FROM, pods_per_worker=1))
    for node in ("w1", "w2"):
        cut_ssh(operator.model, operator.model.nodes[node], 3600)
    _, text = await checked(operator)
    (line,) = lines_with(text, "not checked")
    assert "w1, w2" in line
