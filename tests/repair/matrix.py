"""Interrupts every simulated repair at every point: `python -m tests.repair.matrix [SCENARIO...]`."""

import asyncio
import sys
from contextlib import suppress
from functools import cache

from kubectl_upgrade.model.errors import PlanError, StepError, StoppedError
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.faults import ClientKilled
from kubectl_upgrade.simulation.state import Folder
from tests.repair.model import BACKUP, Cluster, Data
from tests.repair.world import WAIVERS, Site

EMPTY = Data(9, "e0", (("e0", "cp1", False),), 200, frozenset())
# name → the broken cluster, and the operator's choices
SCENARIOS = {
    "certificates": (lambda: Cluster(workers=2).change("cp1 cp2 cp3 w1 w2", expired=True), {}),
    "member": (lambda: Cluster().change("cp2", damage="pages"), {}),
    "wiped-member": (lambda: Cluster().change("cp1", data=EMPTY), {}),
    "corrupt": (lambda: Cluster().change("cp1 cp2 cp3", alarms=frozenset({(2, "a1")})).change("cp3", hash=2), {}),
    "two-of-five": (lambda: Cluster(5).change("cp1 cp4", damage="header"), {}),
    "gone": (lambda: Cluster().change("cp3", up=False), {"excluded": {"cp3"}, "waivers": WAIVERS}),
    "full": (lambda: Cluster().change("cp1 cp2 cp3", full=True, alarms=frozenset({(1, "a0")})), {}),
    "quorum": (lambda: Cluster().change("cp1", damage="pages").change("cp3", damage="header"), {}),
    "two-gone": (lambda: Cluster().change("cp1 cp2", up=False), {"excluded": {"cp1", "cp2"}, "waivers": WAIVERS}),
    "expired-quorum": (lambda: Cluster().change("cp1 cp2 cp3", expired=True).change("cp1 cp3", data=None), {}),
    "backup": (Cluster, {"restore": BACKUP}),
    "single": (lambda: Cluster(1).change("cp1", damage="header"), {"restore": BACKUP}),
}
# After a kill, the operator applies again; takes over from another machine; or applies a new plan.
KILLS = ("kill", "take-over", "new-plan")


async def run_case(scenario, fault="", point=-1):
    """Repair the cluster, and check the result. `fault` is one of KILLS, or a node that loses power."""
    build, choices = SCENARIOS[scenario]
    site, points = Site(build()), []
    before = {node.name: node.data for node in site.cluster.nodes.values() if node.data and node.up}
    plan = await site.plan(**choices)

    def on_point(name):
        if len(points) == point:
            site.kill_clients() if fault in KILLS else site.cut_power(fault)
        points.append(name)

    site.on_point = on_point
    try:
        await site.apply(plan)
    except ClientKilled, StepError:
        assert fault
        await _finish(site, plan, choices, fault)
    await asyncio.sleep(60)
    after = await site.plan()
    assert (site.cluster.violations, after.diagnosis, after.stages, site.holder) == ([], (), (), "")
    assert len(after.control_planes) == len(plan.control_planes)
    for node in map(site.cluster.nodes.get, after.nodes):
        assert node.data.hash == 1
        assert node.data.objects == ({"first"} if "restore" in choices else {"first", "last"})
        assert node.name not in before or before[node.name].member in {
            one.member for one in (node.data, *node.old_data)
        }
        assert len(node.old_data) <= 1 or fault == "new-plan", "data was replaced twice"
    return points


async def _finish(site, plan, choices, fault):
    if fault == "take-over":
        site.folder = Folder(0, "colleague")
    if fault == "new-plan":
        await asyncio.sleep(600)
        new = await site.plan(**choices)
        plan = new if new.stages or new.blockers else plan
    # A run that was killed while it was ending is refused or reported as ended. The caller checks the cluster.
    with suppress(PlanError, StoppedError):
        await site.apply(plan, take_over=site.holder if fault == "take-over" else "")


@cache
def cases(scenario):
    nodes = [node.name for node in SCENARIOS[scenario][0]().nodes.values() if node.up]
    return [
        (scenario, fault, index)
        for index, point in enumerate(loop.run(run_case(scenario)))
        if not point.startswith("journal.append target-")
        for fault in (*KILLS, *nodes)
        if fault == "kill" or not point.startswith("journal.append step-")
        if not fault.startswith("w") or point.endswith(fault)
    ]


def failures(chosen):
    for case in chosen:
        try:
            loop.run(run_case(*case))
        except Exception as error:  # noqa: BLE001 - every kind of failure is reported with its case
            yield f"{case}: {error!r}"


def main(names):
    wrong = []
    for scenario in names or SCENARIOS:
        found = list(failures(cases(scenario)))
        sys.stdout.write("\n".join([*found, f"repair {scenario}: {len(cases(scenario))} cases, {len(found)} wrong\n"]))
        wrong += found
    return bool(wrong)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
