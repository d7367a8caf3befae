"""Compare a simulated cluster with its earlier state, without a run."""

import asyncio

from kubectl_upgrade.engine.baseline.snapshot_store import decode_snapshot, encode_snapshot
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.workloads.read_health import HealthReader
from kubectl_upgrade.workloads.snapshots.comparison import compare
from kubectl_upgrade.workloads.snapshots.read import read_snapshot
from tests.support.apps import timestamp
from tests.support.workloads import add_job


async def snapshot_of(model, before=None):
    reader = HealthReader(world=simulated_world(model), short_run_id="run", control_planes=(), notify=lambda _: None)
    return await read_snapshot(reader, before)


async def compare_around(model, change, seconds=0):
    """The second snapshot is taken this long after the change."""
    before = decode_snapshot(encode_snapshot(await snapshot_of(model)))
    change()
    await asyncio.sleep(seconds)
    return compare(before, await snapshot_of(model, before))


def names(problems):
    return [one.subject for one in problems]


def end_job(model, name, result, cron_job=""):
    job = add_job(model, name)
    job["metadata"]["creationTimestamp"] = timestamp(model)
    job["status"]["conditions"] = [{"type": result, "status": "True"}]
    if cron_job:
        job["metadata"]["ownerReferences"] = [{"kind": "CronJob", "name": cron_job, "controller": True}]
    return job
