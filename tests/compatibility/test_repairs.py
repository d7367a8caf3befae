"""Released repair plans need today's proof to start, but not to finish."""

import asyncio
import json

import pytest

from kubectl_upgrade.model.errors import PlanError, PreflightError
from kubectl_upgrade.repair.plans.plan_file import load_any
from kubectl_upgrade.simulation.state import StoredRun
from kubectl_upgrade.world import Fence, Machine
from kubectl_upgrade.world.state.journal import read_entries
from tests.compatibility.samples import releases_with
from tests.repair.matrix import SCENARIOS
from tests.repair.model import Cluster
from tests.repair.world import Site

pytestmark = pytest.mark.parametrize("release", releases_with("repair-plans"), ids=lambda release: release.name)


def load(file):
    return load_any(file.read_bytes(), str(file))


@pytest.mark.repeated
@pytest.mark.parametrize("scenario", SCENARIOS)
async def test_a_plan_for_real_damage_is_applied(release, scenario):
    site = Site(SCENARIOS[scenario][0]())
    await site.apply(load(release / f"repair-plans/{scenario}.yaml"))
    assert (site.cluster.violations, (await site.plan()).diagnosis) == ([], ())


@pytest.mark.parametrize(
    ("scenario", "cluster", "error"),
    [
        ("member", Cluster().change("cp2", crash="out of memory"), PreflightError),
        ("quorum", Cluster().change("cp1", crash="out of memory").change("cp3", damage="header"), PreflightError),
        ("corrupt", Cluster().change("cp1 cp2 cp3", alarms={(2, "a2")}).change("cp1", hash=2), PlanError),
    ],
)
async def test_a_plan_for_intact_data_is_refused(release, scenario, cluster, error):
    site = Site(cluster)
    with pytest.raises(error):
        await site.apply(load(release / f"repair-plans/{scenario}.yaml"))
    assert (site.started, site.holder) == ([], "")


async def interrupted(sample, last_action):
    """The released client was killed when it had started this action once. cp1's data turns out to be intact."""
    site, plan = Site(SCENARIOS["quorum"][0]()), load(sample / "plan.yaml")
    nodes = site.world().nodes
    for call, machine, *words in json.loads((sample / "sent.json").read_text()):
        if call == "ask":
            words[1] = words[1].encode()
        await getattr(nodes, call)(Machine(**machine), *(Fence(**w) if isinstance(w, dict) else w for w in words))
        if call == "start":
            await nodes.wait(Machine(**machine), words[1], 30)
        await asyncio.sleep(5 if call == "ask" else 0)
        if last_action in words:
            break
    (file,) = sample.glob("state/*/*/run.json")
    entries = [*map(json.dumps, read_entries(file.with_name("journal.jsonl")))]
    last = next(index for index, entry in enumerate(entries) if f"/{last_action}" in entry)
    site.folder.runs[plan.cluster.uid] = [StoredRun(**json.loads(file.read_text()), entries=entries[: last + 1])]
    site.cluster.change("cp1", damage="", stopped=True)
    return site, plan


@pytest.mark.parametrize("last_action", ["stop-control-plane", "restore-etcd"])
async def test_a_repair_that_has_stopped_a_node_is_finished(release, last_action):
    site, plan = await interrupted(release / "repair-broken-off", last_action)
    await site.apply(plan)
    assert (site.cluster.violations, (await site.plan()).diagnosis, site.holder) == ([], (), "")
    assert [node for action, node in site.started if action == "restore-etcd"] == ["cp2"]


async def test_a_repair_that_has_only_made_copies_needs_proof(release):
    site, plan = await interrupted(release / "repair-broken-off", "try-restore")
    with pytest.raises(PreflightError):
        await site.apply(plan)
    assert ("stop-control-plane" in dict(site.started), site.holder) == (False, "")
