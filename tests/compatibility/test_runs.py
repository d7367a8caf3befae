"""Unfinished runs of released versions can be finished or aborted, and their state folders can be read."""

import asyncio
import json
import shutil
from collections import Counter

import pytest
from typer.testing import CliRunner

from kubectl_upgrade import full_version
from kubectl_upgrade.cli.app import app
from kubectl_upgrade.engine.apply import execute
from kubectl_upgrade.engine.baseline.baseline_store import read_lease
from kubectl_upgrade.engine.campaigns.campaign import read_campaign_state
from kubectl_upgrade.engine.campaigns.campaign_results import read_result
from kubectl_upgrade.engine.cleanup.abort import abort
from kubectl_upgrade.engine.ready_plan import preflight
from kubectl_upgrade.engine.run_state.campaign_state import Campaign
from kubectl_upgrade.engine.run_state.lock import holder
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
from kubectl_upgrade.model import names
from kubectl_upgrade.model.errors import LockedError
from kubectl_upgrade.older_formats import marks
from kubectl_upgrade.planfile.plan import digest
from kubectl_upgrade.planfile.retired import retired_steps
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.state import Folder, StoredRun
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world.state.directory import DirectoryState
from tests.compatibility.samples import RUNS, SAMPLES, cluster_after, plan_of, releases_with, sample_name
from tests.support import golden
from tests.support.health_gate import crash, repair, stop
from tests.support.operator import Operator, assert_upgraded, leftovers

STOPPED = [release / "broken-off" for release in releases_with("broken-off")]
each_stopped_run = pytest.mark.parametrize("sample", STOPPED, ids=sample_name)
each_resumable_run = pytest.mark.parametrize(
    "sample", [run for run in STOPPED if not retired_steps(plan_of(run))], ids=sample_name
)


@pytest.fixture
def plan(sample):
    return plan_of(sample)


@pytest.fixture
def model(sample, plan):
    """The simulated cluster after everything that the released client has sent to it."""
    made = loop.run(cluster_after(sample))
    assert made.ca_hash == plan.cluster.ca_hash
    return made


@pytest.fixture
def folder(sample, plan, tmp_path):
    """The released client's state folder, read by today's code."""
    shutil.copytree(sample / "state", tmp_path / "state")
    journal = asyncio.run(DirectoryState(tmp_path / "state").resume(plan.cluster.uid))
    entries = [json.dumps(entry) for entry in asyncio.run(journal.entries())]
    assert not journal.damaged
    asyncio.run(journal.close())
    found = Folder(2, "released")
    found.runs[plan.cluster.uid] = [
        StoredRun(run=journal.run, nonce=journal.nonce, digest=journal.digest, entries=entries)
    ]
    return found


@pytest.mark.slow
@each_resumable_run
async def test_an_unfinished_run_can_be_finished(model, folder, plan):
    await Operator(model, folder).apply(plan)
    assert await leftovers(model) == []
    assert_upgraded(model, str(plan.cluster.to))
    runs = Counter(record.unit.rpartition("-")[0] for record in model.trace)
    assert set(runs.values()) == {1}, "a finished action of the released client was repeated"


@pytest.mark.slow
@each_resumable_run
async def test_an_unfinished_run_can_be_taken_over_without_its_state_folder(model, plan):
    operator = Operator(model, Folder(3, "heir"))
    with golden.raises(LockedError):
        await operator.apply(plan)
    found = await holder(simulated_world(model).cluster)
    await operator.apply(plan, take_over=found.run[:8])
    assert await leftovers(model) == []
    assert_upgraded(model, str(plan.cluster.to))


@pytest.mark.slow
@pytest.mark.parametrize("sample", [SAMPLES / "eb7128cc/broken-off"], ids=sample_name)
@pytest.mark.parametrize("has_journal", [True, False])
async def test_an_unfinished_run_resumes_with_its_stored_baseline(model, folder, plan, has_journal):
    """A new baseline would not have the workload that has failed since."""
    crash(model, "log-agent", "cp1")
    operator = Operator(model, folder if has_journal else Folder(3, "heir"))
    error = await stop(operator, plan, "" if has_journal else await operator.run_id())
    assert "monitoring/log-agent" in error.fix
    repair(model, "log-agent")
    await operator.apply(plan)
    assert await leftovers(model) == []


@pytest.mark.slow
async def test_the_leases_of_a_campaign_that_cannot_continue_are_read_and_removed():
    sample = SAMPLES / "45908930/campaign-paused"
    operator, plan = Operator(await cluster_after(sample), Folder(3, "heir")), plan_of(sample)
    run = await operator.run_id()
    baseline, _ = await read_lease(operator.world().cluster, run)
    assert "monitoring/log-agent" in {workload.name for workload in baseline.entries}
    assert (await read_campaign_state(operator.world(), plan, "2027-01")).approval in (sample / "sent.json").read_text()
    await operator.abort(run=run, plan=plan)
    assert set(await leftovers(operator.model)) <= {names.RESULTS_NAME}


@pytest.mark.slow
async def test_a_paused_campaign_continues_with_its_approval():
    sample = SAMPLES / "cb53f1e9/campaign-paused"
    model, plan = await cluster_after(sample), plan_of(sample)
    world = simulated_world(model, Folder(3, "next-job"))
    approval = (await read_campaign_state(world, plan, "2027-01")).approval
    assert approval in (sample / "sent.json").read_text()
    campaign = Campaign.of("2027-01", [approval])
    options = ApplyOptions(who="job@example", watch=lambda _: None, stop=Stop(), campaign=campaign)
    await execute(world, await preflight(world, plan, "", campaign), options)
    assert_upgraded(model, str(plan.cluster.to))


async def test_the_result_of_a_finished_campaign_is_read():
    sample = SAMPLES / "45908930/campaign-done"
    model, plan = await cluster_after(sample, only=names.RESULTS_NAME), plan_of(sample)
    assert (await read_result(simulated_world(model).cluster, "2027-01", digest(plan))).result == "done"


@pytest.mark.parametrize("release", releases_with("names.json"), ids=lambda release: release.name)
def test_labels_and_annotations_keep_their_names(release):
    """Otherwise the marks of an earlier version would be neither recognised nor removed."""
    released = json.loads((release / "names.json").read_text())
    known = vars(names) | vars(marks) | {"AHEAD": names.PREPARE_RUN_ID}
    assert {name: known[name] for name in released} == released


@pytest.mark.slow
@each_stopped_run
async def test_an_unfinished_run_can_be_aborted(model, folder):
    await abort(simulated_world(model, folder), ApplyOptions(who="ops@example", watch=lambda _: None, stop=Stop()))
    assert await leftovers(model) == []


@pytest.mark.repeated
@pytest.mark.parametrize("sample", [run for run in RUNS if (run / "report.json").exists()], ids=sample_name)
def test_a_released_state_folder_is_read(sample, tmp_path, monkeypatch):
    state = "done" if sample.name == "finished" else "unfinished"
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    shutil.copytree(sample / "state", tmp_path / "upgrade-cp")
    run = next(tmp_path.glob("upgrade-cp/*/*/run.json")).parent.name
    report = json.loads((sample / "report.json").read_text())

    listed = CliRunner().invoke(app, ["runs"]).stdout.splitlines()
    assert [line.split()[0] for line in listed] == ["RUN", run[:8]]
    assert listed[1].endswith(f"{report['cluster']['to']}  {state}")
    for form in ("markdown", "html", "json"):
        written = CliRunner().invoke(app, ["report", run[:8], "-o", form])
        assert (written.exit_code, run[:8] in written.stdout) == (0, True), written.output
    now = json.loads(written.stdout)
    if "tool" in report:
        report["tool"] = full_version()  # the version that writes the report, not the one that ran the plan
    # the release has left out the restarts of etcd by restore-manifests
    restores = sum(work["step"] == "restore-manifests" for target in now["targets"] for work in target["works"])
    corrections = [point for point in now["etcd"] if point not in report["etcd"]]
    assert len(corrections) == 2 * restores
    # a release with the stage clean-up has not counted an upgraded node as done before that stage
    if any(stage["stage"].endswith("/clean-up") for stage in report["stages"]):
        for node in report["targets"]:
            if node["result"] == "begun" and node["planned"] - node["done"] == 1:
                node["result"] = "done"
                report["nodes"]["done"] += 1
    _assert_contains(now | {"etcd": [point for point in now["etcd"] if point not in corrections]}, report)


def _assert_contains(now, released):
    """Check that today's data has everything that the release's has. It may have more."""
    if isinstance(released, dict):
        for key, value in released.items():
            _assert_contains(now[key], value)
    elif isinstance(released, list):
        for one, other in zip(now, released, strict=True):
            _assert_contains(one, other)
    elif isinstance(released, str):
        assert released in now
    else:
        assert now == released
