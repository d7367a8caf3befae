"""`backups save` is safe to run at any time, and its backups do not affect those of upgrades."""

import asyncio
import json
import os
import shutil
from dataclasses import replace

import pytest

from kubectl_upgrade.cli.commands.backups import _print, _yes, prune
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.views.saved_backup import save
from kubectl_upgrade.engine.run_state.run import Limits, Stop
from kubectl_upgrade.model.errors import AccessError, LockedError, StepError, StoppedError
from kubectl_upgrade.model.run.node_records import Backup
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.operations.save_backup import OnDemandBackup
from kubectl_upgrade.operations.stored_backups import find_backups
from kubectl_upgrade.planner.selection.backups import choose_backups
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world.state.backup_directory import BackupDirectory
from tests.cli.program import run_program
from tests.support import golden
from tests.support.backups import assert_copied
from tests.support.operator import Operator, leftovers
from tests.support.preparation import prepared
from tests.support.simulated_program import connected_to


async def saved(operator, keep=None, to=None, after=0):
    """Run the command, and return the backup's ID."""
    await asyncio.sleep(after)
    world, directory = simulated_world(operator.model), to and BackupDirectory.at(to)
    backup = OnDemandBackup(world=world, keep=keep, copy_to=directory, stop=Stop(), notify=notify)
    await save(backup, "json")
    return backup.id


def stored(operator, node="cp1"):
    return [name[:8] for name in operator.model.nodes[node].backups]


def copies(directory, node="cp1"):
    return {path.parent.name.split("-")[1] for path in directory.glob(f"*/{node}")}


def age(directory):
    """Make all copies two hours older."""
    for path in directory.rglob("*"):
        os.utime(path, (0, path.stat().st_mtime - 7200))


async def test_every_control_plane_is_saved_and_copied(tmp_path, capsys):
    operator = Operator(sample(3, 1, version="v1.35.4"))
    name = f"{await saved(operator, to=tmp_path)}-v1.35.4"
    data = json.loads(capsys.readouterr().out)
    copy = tmp_path / f"sample-{name}"
    assert data["name"] == name
    assert data["nodes"][0] == {"name": "cp1", "saved": True, "notSaved": [], "copy": str(copy / "cp1"), "error": ""}
    (copy / ".on-demand").unlink()
    assert_copied(operator, tmp_path)
    assert await leftovers(operator.model) == []


def test_only_keep_deletes_backups(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    operator, directory = Operator(sample(1, 0)), tmp_path / "copies"

    def save_and_list(*flags):
        done = run_program("backups", "save", "--backup-to", str(directory), *flags)
        assert done.returncode == 0, done.stderr
        age(directory)
        assert copies(directory) == {*stored(operator)}
        return stored(operator)

    with connected_to(operator.model, monkeypatch):
        *_, scheduled = [save_and_list("--keep", "14") for _ in range(15)]
        assert len(scheduled) == 14
        *earlier, manual = save_and_list()
        assert earlier == scheduled
        assert save_and_list("--keep", "2")[:-1] == [manual]


async def test_retention_and_prune_keep_each_others_backups(capsys):
    operator = Operator(sample(1, 0))
    run = (await operator.apply(await operator.plan())).journal.run[:8]
    ids = [await saved(operator, keep=2) for _ in range(3)]
    world = simulated_world(operator.model)
    await prune(world, (), None, Stop(), _yes)
    assert stored(operator) == [run, *ids[1:]]
    capsys.readouterr()
    _print(await find_backups(world), "json", world.clock.now())
    listed = json.loads(capsys.readouterr().out)["backups"]
    assert [(one["onDemand"], one["needed"]) for one in listed] == [(True, False), (True, False), (False, True)]
    await prune(world, ids[1:], None, Stop(), _yes)
    assert stored(operator) == [run]


@pytest.mark.parametrize("running", ["v1.35.4", "v1.37.3"], ids=["like an upgrade", "like a rollback"])
def test_a_rollback_ignores_an_on_demand_backup(running):
    upgrade = Backup(name="aaaaaaaa-v1.36.3", made=1, kib=1, objects=True, images={"kube-apiserver": "a:v1.35.4"})
    later = Backup(name="bbbbbbbb-v1.36.3", made=2, kib=1, images={"kube-apiserver": f"a:{running}"}, on_demand=True)
    assert choose_backups(Version.parse("v1.36.3"), {"cp1": (upgrade, later)}) == {"cp1": upgrade}


async def test_nodes_that_fail_keep_their_backups_and_do_not_affect_the_others(tmp_path):
    operator = Operator(sample(3, 0))
    first = await saved(operator, 1, tmp_path)
    age(tmp_path)
    operator.model.nodes["cp3"].up = False
    operator.model.faults.add(Fault(kind="action-fails", node="cp2", action="backup-etcd", text="disk full"))
    with golden.raises(StepError, "cp2", "cp3"):
        await saved(operator, 1, tmp_path)
    assert stored(operator, "cp2") == stored(operator, "cp3") == [first] != stored(operator)
    assert (copies(tmp_path), copies(tmp_path, "cp3")) == ({*stored(operator)}, {first})
    with golden.raises(AccessError, "cp3"):
        await saved(operator)


async def test_the_advice_is_that_of_each_nodes_own_error():
    class WrongMode:
        def __getattr__(self, name):
            return getattr(world.nodes, name)

        async def install(self, _):
            raise AccessError("/var/lib/upgrade-cp must have mode 0700", "run chmod")

    world = Operator(sample(1, 0)).world()
    backup = OnDemandBackup(world=replace(world, nodes=WrongMode()), keep=5, copy_to=None, stop=Stop(), notify=notify)
    with golden.raises(AccessError, "-> run chmod"):
        await save(backup, "json")


async def test_a_lost_connection_only_delays_the_backups():
    operator = Operator(sample(3, 0))
    operator.model.faults.add(Fault(kind="ssh-cut", call="nodes.start", seconds=300))
    await saved(operator)
    assert all(node.backups for node in operator.model.nodes.values())


async def test_only_this_clusters_old_and_abandoned_copies_are_deleted(tmp_path):
    operator = Operator(sample(1, 0))
    await saved(operator, 2, tmp_path)
    (first,) = tmp_path.iterdir()
    (shutil.copytree(first, tmp_path / "sample-apply") / ".on-demand").unlink()
    (shutil.copytree(first, tmp_path / "sample-other") / ".on-demand").write_text("another cluster")
    (shutil.copytree(first, tmp_path / "sample-killed") / "cp1" / "SHA256SUMS").unlink()
    second = await saved(operator, 2, tmp_path, after=1)
    assert "killed" in copies(tmp_path)
    age(first)
    age(tmp_path)
    third = await saved(operator, 2, tmp_path)
    assert copies(tmp_path) == {"apply", "other", second, third}
    assert not first.exists()


async def test_a_damaged_download_replaces_no_copy(tmp_path):
    operator = Operator(sample(1, 0))
    first = await saved(operator, 1, tmp_path)
    operator.model.faults.add(Fault(kind="client-freeze", call="nodes.fetch", seconds=60))
    second = asyncio.create_task(saved(operator, 1, tmp_path))
    await asyncio.sleep(30)
    (files,) = operator.model.nodes["cp1"].backups.values()
    files["etcd.db"] = b"damaged"
    with golden.raises(StepError, "etcd.db"):
        await second
    assert copies(tmp_path) == {first}


@pytest.mark.parametrize("kinds", [("client-kill",), ("client-kill", "node-reboot")])
async def test_the_next_command_cleans_up_after_a_killed_one(kinds):
    operator = Operator(sample(1, 0))
    for kind in kinds:
        operator.model.faults.add(Fault(kind=kind, action="backup-etcd", phase="snapshot"))
    with pytest.raises(ClientKilled):
        await saved(operator)
    assert [await saved(operator, keep=1, after=300)] == stored(operator)
    assert not operator.model.nodes["cp1"].partial_backups
    assert await leftovers(operator.model) == []


@pytest.mark.parametrize("call", ["raise_fence", "start", "wait", "fetch", "release"])
async def test_a_second_command_may_release_the_node_before_any_call(call, tmp_path):
    operator = Operator(sample(1, 0))
    operator.model.faults.add(Fault(kind="client-freeze", call=f"nodes.{call}", seconds=60))
    ids = await asyncio.gather(saved(operator, to=tmp_path), saved(operator, to=tmp_path, after=1))
    assert {*stored(operator)} == copies(tmp_path) == {*ids}
    assert await leftovers(operator.model) == []


@pytest.mark.parametrize("after", [0, 2, 15])
async def test_it_takes_turns_with_prepare(after):
    operator = Operator(sample(3, 1))
    plan = await operator.plan()
    one, found = await asyncio.gather(saved(operator, after=after), prepared(operator, plan))
    assert stored(operator) == [one]
    assert [node.error for node in found.values()] == [None] * 4
    assert await leftovers(operator.model) == []


async def test_an_upgrade_waits_for_a_backup_and_prevents_the_next():
    operator = Operator(sample(1, 0))
    plan = await operator.plan()
    saving = asyncio.create_task(saved(operator))
    await asyncio.sleep(2)
    assert operator.model.nodes["cp1"].partial_backups
    operator.limits = Limits(pause_after="backup")
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    with golden.raises(LockedError, "ops@test"):
        await saved(operator)
    assert stored(operator) == [await saving, (await operator.run_id())[:8]]
