"""Files written by released versions: tests/data/released/COMMIT/ has a directory for each release."""

import asyncio
import json
from pathlib import Path

from kubectl_upgrade.engine.run_state.lock import holder
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.simulation.sample import from_plan
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import Fence, Machine

SAMPLES = Path(__file__).parents[1] / "data/released"
RELEASES = sorted(path for path in SAMPLES.iterdir() if path.is_dir())
# the directories of runs
RUNS = sorted(state.parent for state in SAMPLES.glob("*/*/state"))


def releases_with(sample):
    """A release has samples only of what it has stored in a new form."""
    return [release for release in RELEASES if (release / sample).exists()]


def sample_name(path):
    return str(path.relative_to(SAMPLES))


def plan_of(run):
    return load_checked((run / "plan.yaml").read_bytes(), sample_name(run))


async def cluster_after(run, only=""):
    """The simulated cluster after the calls of the released client that contain `only`."""
    model = from_plan(plan_of(run))
    world = simulated_world(model, Folder(1, "released"))
    for call in json.loads((run / "sent.json").read_text()):
        if only in str(call):
            await (_call_api if isinstance(call[1], str) else _call_node)(world, *call)
    await asyncio.sleep(300)  # rollouts that it has begun continue
    return model


async def _call_api(world, method, path, *bodies):
    for body in bodies:
        for assigned in ("uid", "resourceVersion"):
            body["metadata"].pop(assigned, None)
        for owner in body["metadata"].get("ownerReferences", ()):  # the lock, which has another uid now
            owner["uid"] = (await holder(world.cluster)).uid
    await getattr(world.cluster, method)(path, *bodies)


async def _call_node(world, method, node, *words):
    machine, words = Machine(**node), [Fence(**word) if isinstance(word, dict) else word for word in words]
    if "move-etcd" in words:  # the simulation has only its successor, which takes just the tag
        words[2:] = "replace-etcd", words[3][1:2]
    await getattr(world.nodes, method)(machine, *words)
    while method == "start" and (await world.nodes.wait(machine, words[1], 30)).state == "running":
        pass
