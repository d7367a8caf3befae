"""Backups on control planes are listed and deleted, and nobody loses a rollback without knowing it."""

import asyncio
import json

import pytest

from kubectl_upgrade.cli.commands.backups import _print, prune
from kubectl_upgrade.engine.run_state.run import Limits, Stop
from kubectl_upgrade.model.errors import AccessError, LockedError, PreflightError, StoppedError, UsageError
from kubectl_upgrade.model.names import LOCK_PATH
from kubectl_upgrade.operations.plan import plan_rollback
from kubectl_upgrade.operations.stored_backups import find_backups
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.cli.program import run_program
from tests.support import golden
from tests.support.operator import Operator, leftovers

FIRST, SECOND = "v1.36.3", "v1.37.3"
NODES = ("cp1", "cp2", "cp3")


async def upgraded():
    """An operator who has upgraded a cluster twice, and the names of both backups."""
    operator = Operator(sample(3, 0, version="v1.35.4"))
    runs = [(await operator.apply(await operator.plan(to))).journal.run[:8] for to in (FIRST, SECOND)]
    return operator, f"{runs[0]}-{FIRST}", f"{runs[1]}-{SECOND}"


async def listed(operator, capsys, output="text"):
    """What the command prints."""
    world = simulated_world(operator.model)
    capsys.readouterr()
    _print(await find_backups(world), output, world.clock.now())
    return capsys.readouterr()


async def pruned(operator, *names, older=None, answer="yes"):
    """Delete backups, and return the questions that were asked."""
    asked = []

    async def confirm(question):
        asked.append(question)
        return answer

    await prune(simulated_world(operator.model), names, older, Stop(), confirm)
    return asked


def stored(operator):
    """The names of all backups by control plane."""
    return {name: [*operator.model.nodes[name].saved_states] for name in NODES}


@pytest.mark.slow
async def test_each_backup_is_listed_with_its_rollback(capsys):
    operator, old, new = await upgraded()
    first, *rows = (await listed(operator, capsys)).out.splitlines()
    assert first.split() == ["BACKUP", "ROLLBACK", "NEEDED", "NODES", "AGE", "SIZE"]
    assert [row.split()[:8] for row in rows] == [
        [new, SECOND, "to", FIRST, "yes", "cp1,", "cp2,", "cp3"],
        [old, FIRST, "to", "v1.35.4", "no", "cp1,", "cp2,", "cp3"],
    ]
    assert all(row.endswith("72 MiB") for row in rows)
    data = json.loads((await listed(operator, capsys, "json")).out)
    assert data["unknown"] == []
    found = data["backups"][0]
    assert (found["name"], found["needed"], found["complete"]) == (new, True, True)
    assert found["rollback"] == {"from": SECOND, "to": FIRST}
    assert [node["name"] for node in found["nodes"]] == [*NODES]
    assert found["nodes"][0]["madeAt"].startswith(operator.model.epoch.date().isoformat())


@pytest.mark.slow
async def test_only_what_no_rollback_needs_is_deleted(capsys):
    operator, old, new = await upgraded()
    await pruned(operator)
    assert stored(operator) == {key: [new] for key in NODES}
    printed = capsys.readouterr()
    assert old in printed.out
    assert new not in printed.out
    assert "no rollback" not in printed.err
    assert await leftovers(operator.model) == []
    await plan_rollback(simulated_world(operator.model), Options())
    assert await pruned(operator) == []


@pytest.mark.slow
@pytest.mark.parametrize("older", [None, 0], ids=["by name", "by age"])
async def test_a_needed_backup_is_deleted_after_a_yes_that_knows_what_is_lost(capsys, older):
    operator, old, new = await upgraded()
    names = () if older is not None else (new[:8], old)
    with pytest.raises(StoppedError, match="nothing was deleted"):
        await pruned(operator, *names, older=older, answer="y")
    assert stored(operator) == {key: [old, new] for key in NODES}
    said = capsys.readouterr().err
    golden.check(said, SECOND, FIRST)
    await pruned(operator, *names, older=older)
    assert stored(operator) == {key: [] for key in NODES}
    golden.check((await listed(operator, capsys)).err)
    with pytest.raises(PreflightError):
        await plan_rollback(simulated_world(operator.model), Options())


@pytest.mark.slow
async def test_young_backups_and_unknown_names_are_left_alone():
    operator, old, new = await upgraded()
    assert await pruned(operator, older=1) == []
    with golden.raises(UsageError, "00000000"):
        await pruned(operator, old, "00000000")
    assert stored(operator) == {key: [old, new] for key in NODES}


@pytest.mark.slow
async def test_a_control_plane_that_does_not_answer_is_unknown(capsys):
    operator, old, new = await upgraded()
    operator.model.nodes["cp3"].up = False
    printed = await listed(operator, capsys)
    assert printed.out.splitlines()[-1].split() == ["unknown", "unknown", "unknown", "cp3"]
    golden.check(printed.err, "cp3")
    assert f"{SECOND} to {FIRST}  yes" in printed.out
    with golden.raises(AccessError, "cp3"):
        await pruned(operator)
    assert stored(operator) == {"cp1": [new], "cp2": [new], "cp3": [old, new]}


async def test_another_machine_at_a_nodes_address_is_left_alone(capsys):
    operator, old, new = await upgraded()
    operator.model.nodes["cp2"].joined = ("cp2", f"sha256:{'f' * 64}")
    golden.check((await listed(operator, capsys)).err, "cp2")
    with pytest.raises(AccessError):
        await pruned(operator, older=0)
    assert stored(operator) == {"cp1": [], "cp2": [old, new], "cp3": []}


@pytest.mark.slow
async def test_nothing_is_deleted_while_a_run_holds_the_cluster(capsys):
    operator, old, new = await upgraded()
    operator.limits = Limits(pause_after="backup")
    operator.model.newest_patches["v1.37"] = 4
    with pytest.raises(StoppedError):
        await operator.apply(await operator.plan("v1.37.4"))
    run = await operator.run_id()
    golden.check((await listed(operator, capsys)).out, run[:8], SECOND, "-v1.37.4")
    with pytest.raises(LockedError):
        await pruned(operator, old)
    # somebody has deleted the lock, but the nodes still know their run
    api = simulated_world(operator.model).cluster
    await api.delete(LOCK_PATH, uid=(await api.get(LOCK_PATH))["metadata"]["uid"])
    with pytest.raises(LockedError, match=run):
        await pruned(operator, old)
    assert all(names[:2] == [old, new] for names in stored(operator).values())


async def test_what_a_reboot_leaves_of_a_backup_is_deleted_when_its_run_is_over(capsys):
    operator = Operator(sample(3, 0, version=FIRST))
    for kind in ("client-kill", "node-reboot"):
        operator.model.faults.add(Fault(kind=kind, node="cp1", action="backup-etcd", phase="snapshot"))
    with pytest.raises(ClientKilled):
        await operator.apply(await operator.plan(SECOND))
    await asyncio.sleep(120)
    name = f"{(await operator.run_id())[:8]}-{SECOND}.partial"
    assert (await listed(operator, capsys)).out.splitlines()[1].split()[:4] == [name, "none", "yes", "cp1"]
    with pytest.raises(LockedError):
        await pruned(operator)
    await operator.abort()
    await pruned(operator)
    assert not operator.model.nodes["cp1"].partial_backups
    assert (await listed(operator, capsys)).out == ""


async def test_many_backups_are_deleted_in_several_calls():
    operator = Operator(sample(1, 0))
    node = operator.model.nodes["cp1"]
    node.partial_backups = {f"{number:08x}-v1.38.0-rc.0.partial" for number in range(25)}
    await pruned(operator)
    assert not node.partial_backups
    assert len(operator.model.trace) == 3


def test_wrong_words_are_refused_before_the_cluster_is_asked():
    for words, message in (
        (("list", "0123abcd"), "`backups list` does not take names"),
        (("prune", "0123abcd", "--older-than", "3"), "--older-than cannot be combined with names"),
        (("save", "0123abcd"), "`backups save` does not take names"),
        (("prune", "--keep", "3"), "does not take --keep"),
        (("prune",), "there is no terminal to ask for confirmation"),
    ):
        done = run_program("backups", *words)
        assert (done.returncode, message in done.stderr) == (2, True), done.stderr


OLD_DATA, OLD_KEYS = "repair-etcd-20260301T093000", "repair-certificates-1a2b3c4d"


def repaired():
    operator = Operator(sample(3, 0))
    for name in NODES[:2]:
        operator.model.nodes[name].repair_copies = {
            OLD_DATA: "/var/lib/etcd/member.before-repair-20260301T093000",
            OLD_KEYS: "/var/backups/upgrade-cp-repair/1a2b3c4d-certificates.tar",
        }
    return operator


async def test_the_copies_of_repairs_are_listed(capsys):
    operator = repaired()
    printed = await listed(operator, capsys)
    golden.check(printed.out + printed.err, OLD_DATA, OLD_KEYS, "cp2")
    copies = json.loads((await listed(operator, capsys, "json")).out)["repairCopies"]
    assert {(one["node"], one["name"]) for one in copies} == {
        (node, name) for node in NODES[:2] for name in (OLD_DATA, OLD_KEYS)
    }


async def test_the_copies_of_repairs_are_deleted_only_by_name():
    operator = repaired()
    assert await pruned(operator) == await pruned(operator, older=0) == []
    with pytest.raises(UsageError):
        await pruned(operator, "1a2b3c4d")
    with pytest.raises(StoppedError):
        await pruned(operator, OLD_DATA, answer="no")
    assert len(operator.model.nodes["cp1"].repair_copies) == 2
    await pruned(operator, OLD_DATA)
    assert [[*operator.model.nodes[name].repair_copies] for name in NODES] == [[OLD_KEYS], [OLD_KEYS], []]
