"""Creates the inputs of the commands from a simulated cluster: plans, and a state directory with its runs.

The seed chooses the names, the pools, and where the run is interrupted.
"""

import asyncio
import json
from dataclasses import replace
from pathlib import Path
from random import Random
from shutil import copytree

from kubectl_upgrade.cli.main import collect_garbage_less_often
from kubectl_upgrade.engine.apply import execute
from kubectl_upgrade.engine.ready_plan import preflight
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade, plan_upgrade
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import LabelPool, Options, PoolLimits, PoolOptions
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.faults import ClientKilled, parse_fault
from kubectl_upgrade.simulation.resources.api_paths import NODES
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world.state.journal import journal_line

PLAN, NEWER_PLAN, FLEET, STATE = "plan.yaml", "newer.yaml", "fleet", "state"
# a year of quarterly upgrades
RUNS = 4
FLEET_SIZE = 10
_FROM, _TARGET, _NEXT = "v1.34.4", RequestedVersion.parse("v1.35.4"), RequestedVersion.parse("v1.36")
_POOL_LABEL = "example.org/pool"
_POOLS = ("general", "batch", "memory-optimized", "gpu", "ingress", "storage")


def create_inputs(directory: Path, workers: int, seed: int) -> None:
    """Simulate an upgrade in which the client is killed once and a step fails once. 5,000 workers take minutes."""
    collect_garbage_less_often()
    random = Random(seed)  # noqa: S311 - no secret
    model = sample(3, workers, _FROM, seed, pods_per_worker=1)
    options = Options(label_pools=_assign_pools(model, random))
    killed, failed = (f"w{random.randint(1, workers)}" for _ in range(2))
    faults = f"client-kill,node={killed},action=prepare-kubelet", f"action-fails,node={failed},action=replace-kubelet"
    plan, newer = loop.run(_plan_and_apply(model, options, faults), seed=seed)
    (directory / FLEET).mkdir(parents=True)
    (directory / PLAN).write_text(write(plan))
    (directory / NEWER_PLAN).write_text(write(newer))
    for number in range(FLEET_SIZE):
        cluster = replace(plan.cluster, name=f"site-{number}", uid=f"{number:08x}{plan.cluster.uid[8:]}")
        (directory / FLEET / f"{cluster.name}.upgrade.yaml").write_text(write(replace(plan, cluster=cluster)))
    _save_runs(model, directory / STATE / "upgrade-cp" / plan.cluster.uid)


def _assign_pools(model: ModelCluster, random: Random) -> tuple[LabelPool, ...]:
    names = random.sample(_POOLS, random.randint(3, len(_POOLS)))
    weights = [random.paretovariate(1) for _ in names]
    for node in model.store.within(NODES):
        if not model.nodes[node["metadata"]["name"]].control_plane:
            node["metadata"]["labels"][_POOL_LABEL] = random.choices(names, weights)[0]
    return tuple(
        LabelPool(
            name=name,
            selector=f"{_POOL_LABEL}={name}",
            optional=True,
            limits=PoolLimits(
                max_unavailable=random.choice(("10%", "20%", "25%")),
                pool_options=PoolOptions(canary=random.randint(0, 2)),
            ),
        )
        for name in names
    )


async def _plan_and_apply(model: ModelCluster, options: Options, faults: tuple[str, ...]) -> tuple[Plan, Plan]:
    """The plan that was applied, and one that goes a minor further, without the pools."""
    plan = plan_upgrade(await check_upgrade(simulated_world(model), _TARGET, options))
    newer = plan_upgrade(await check_upgrade(simulated_world(model), _NEXT))
    model.faults.add(*map(parse_fault, faults))
    for _ in range(len(faults) + 1):
        world = simulated_world(model)
        apply_options = ApplyOptions(who="bench", watch=lambda _: None, stop=Stop())
        try:
            await execute(world, await preflight(world, plan), apply_options)
        except ClientKilled, StepError:
            await asyncio.sleep(600)
        else:
            return plan, newer
    raise SystemExit("the simulated upgrade has not finished")


def _save_runs(model: ModelCluster, cluster: Path) -> None:
    """Write the simulated run to disk, and copy it under other ids."""
    ((run,),) = model.folder.runs.values()
    (cluster / run.run).mkdir(parents=True)
    cluster.parent.chmod(0o700)
    with (cluster / run.run / "journal.jsonl").open("wb") as journal:
        journal.writelines(journal_line(number, json.loads(entry)) for number, entry in enumerate(run.entries, 1))
    for name, text in run.kept.items():
        (cluster / run.run / name).write_text(text)
    for number in range(1, RUNS):
        copytree(cluster / run.run, cluster / f"{number:08x}{run.run[8:]}")
