"""Backups stay on the control planes, are copied to a folder on request, and do not count as begun work."""

from pathlib import Path

import pytest

from kubectl_upgrade.engine.handlers.backups import kept_backups
from kubectl_upgrade.engine.run_state.events import Event, Note
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import PlanError, StepError, StoppedError, UsageError
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.world.state.backup_directory import BackupDirectory
from tests.support import golden
from tests.support.backups import NODES, apply_with_backups, assert_copied
from tests.support.operator import Operator, changed_nodes


@pytest.mark.slow
async def test_backups_stay_on_every_control_plane_and_are_reported(operator: Operator) -> None:
    plan = await operator.plan()
    history = await operator.apply(plan)
    name = f"{history.journal.run[:8]}-v1.35.4"
    assert {node.name for node in operator.model.nodes.values() if name in node.backups} == set(NODES)
    (line,) = kept_backups(plan, history, history.journal.run)
    golden.check(line, name, "cp1", "cp2")
    prepared = {"apt-fetch-packages", "pull-images", "take-pod-baseline", "try-control-plane", "try-kubelet"}
    prepared.add("forecast-drains")
    first = [record.action for record in operator.model.trace if record.action not in prepared][:4]
    assert first == ["backup-etcd"] * 3 + ["apt-install-kubeadm"]


async def test_backups_are_copied_before_kubeadm_runs(operator: Operator, tmp_path: Path) -> None:
    operator.limits = Limits(pause_after="backup")
    events: list[Event] = []

    with pytest.raises(StoppedError):
        await apply_with_backups(operator, await operator.plan(), tmp_path / "new" / "backups", events)
    assert_copied(operator, tmp_path / "new" / "backups")
    notes = [event.line for event in events if isinstance(event, Note)]
    assert sum("contains every Secret of the cluster" in line for line in notes) == len(NODES)


@pytest.mark.slow
@pytest.mark.parametrize(
    "fault",
    [
        Fault(kind="client-kill", call="nodes.fetch", node="cp2", nth=2, moment=""),
        Fault(kind="client-kill", node="cp3", action="backup-etcd", moment=""),
        Fault(kind="ssh-cut", call="nodes.fetch", node="cp1", nth=3, seconds=30, moment=""),
    ],
    ids=["killed while it fetches", "killed while the last is saved", "cut while it fetches"],
)
async def test_a_fetch_that_is_cut_short_is_finished_by_the_next(
    operator: Operator, tmp_path: Path, fault: Fault
) -> None:
    plan = await operator.plan()
    operator.model.faults.add(fault)
    if fault.kind == "client-kill":
        with pytest.raises(ClientKilled):
            await apply_with_backups(operator, plan, tmp_path)
    await apply_with_backups(operator, plan, tmp_path)
    assert operator.model.faults.struck
    assert_copied(operator, tmp_path)


@pytest.mark.slow
async def test_a_copy_with_a_wrong_checksum_is_refused(operator: Operator, tmp_path: Path) -> None:
    plan = await operator.plan()
    operator.limits = Limits(pause_after="backup")
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    ((name, files),) = operator.model.nodes["cp2"].backups.items()
    files["etcd.db"] += b"more"
    with golden.raises(StepError, "cp2", "etcd.db", "sha256"):
        await apply_with_backups(operator, plan, tmp_path)
    assert not (tmp_path / f"sample-{name}" / "cp2" / "SHA256SUMS").exists()
    del files["etcd.db"]
    with golden.raises(StepError, "cp2", "v1.35.4"):
        await apply_with_backups(operator, plan, tmp_path)


def test_a_folder_that_cannot_be_written_is_refused_before_the_run(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    for path in (tmp_path / "file", tmp_path / "file" / "below"):
        with golden.raises(UsageError):
            BackupDirectory.at(path)


@pytest.mark.parametrize(("cluster", "folder"), [("lab", "lab"), ("../a/b c", "--a-b-c"), ("", ""), ("ä", "-")])
def test_any_cluster_name_gives_a_valid_folder_name(tmp_path: Path, cluster: str, folder: str) -> None:
    place = BackupDirectory.at(tmp_path).of(cluster, "01234567", "v1.35.4", "cp1")
    assert place.folder == tmp_path / f"{folder}-01234567-v1.35.4" / "cp1"


@pytest.mark.slow
async def test_a_backup_that_fails_stops_the_run_before_anything_is_changed(operator: Operator) -> None:
    plan = await operator.plan()
    operator.model.faults.add(Fault(kind="action-fails", node="cp2", action="backup-etcd", text="no room"))
    with pytest.raises(StepError, match="no room"):
        await operator.apply(plan)
    assert changed_nodes(operator.model) == set()
    await operator.apply(plan)


@pytest.mark.slow
@pytest.mark.parametrize("journal_lost", [False, True])
async def test_drift_on_a_node_with_only_a_backup_is_refused(operator: Operator, journal_lost: bool) -> None:  # noqa: FBT001 - a parameter
    """The run has taken this node's backup. A change there before its own turn is still drift."""
    plan = await operator.plan()
    operator.limits = Limits(pause_after="first-control-plane")
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    fence = operator.model.nodes["cp1"].fence
    assert fence is not None
    taken = fence.run if journal_lost else ""
    operator.model.nodes["cp2"].repository = "v1.35"
    with golden.raises(PlanError, "cp2", "controlPlanes", "v1.34"):
        await operator.apply(plan, taken)
    operator.model.nodes["cp2"].repository = "v1.34"
    operator.limits = Limits()
    await operator.apply(plan, taken)
