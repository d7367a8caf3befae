"""Trials, forecasts, backups and downloads give way to the live control plane, and to whoever stops them."""

import asyncio
import json
import re
from dataclasses import dataclass, replace
from itertools import pairwise

import pytest

from kubectl_upgrade.cli.views.saved_backup import save
from kubectl_upgrade.engine.run_state.run import Limits, Stop
from kubectl_upgrade.model.errors import StepError, StoppedError
from kubectl_upgrade.model.run.ended_work import ENDED_BY_NODE, ENDED_ON_REQUEST
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.operations.abort_prepare import abort_prepare
from kubectl_upgrade.operations.prepare import Preparation
from kubectl_upgrade.operations.save_backup import OnDemandBackup
from kubectl_upgrade.simulation.controllers.restarts import reboot, replace_static_pod
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.sample import sample
from tests.cli.program import run_program
from tests.support import golden
from tests.support.campaigns import scheduler
from tests.support.operator import Operator, assert_upgraded, changed_nodes, leftovers
from tests.support.scripted_copy import NodesWithCopy, forecast_of
from tests.support.simulated_program import connected_to

TRIAL, FORECAST, BACKUP = "try-control-plane", "forecast-drains", "backup-etcd"
REASON = "the live API server has not responded for 5 s"


@pytest.fixture
def operator():
    return Operator(sample(3, 1))


def ends(action, times):
    return Fault(kind="action-fails", action=action, times=times, exit_code=ENDED_BY_NODE, text=Tag.ENDED.line(REASON))


def runs_of(model, action):
    return [record for record in model.trace if record.action == action]


def nodes_of(model, action):
    return [record.node for record in runs_of(model, action)]


def stop_etcd(model, name, seconds):
    model.spawn(replace_static_pod(model, model.nodes[name], "etcd", down=seconds))


async def until_running(model, action, command):
    """Start the command. Returns its task, and the node on which it runs the action first."""
    task = asyncio.create_task(command)
    while not task.done():
        for node in model.control_planes:
            if node.running_unit and node.running_unit.action == action:
                await asyncio.sleep(0.1)
                return task, node
        await asyncio.sleep(0.2)
    raise AssertionError(await task)


async def preparation_for(operator, world=None):
    plan, stop = await operator.plan(), Stop(command="prepare")
    return Preparation(world=world or operator.world(), plan=plan, watch=operator.events.append, stop=stop)


def errors_of(preparation):
    return {name: node.error for name, node in preparation.found.items() if node.error}


async def save_backup(operator, world=None):
    world, stop = world or operator.world(), Stop(command="backups save")
    await save(OnDemandBackup(world=world, keep=5, copy_to=None, stop=stop, notify=print), "text")


@pytest.mark.repeated
@pytest.mark.parametrize("action", [TRIAL, BACKUP, "pull-images"])
async def test_apply_waits_for_the_last_member_before_it_loads_the_next(operator, action):
    model, operator.limits = operator.model, Limits(pause_after="trial")
    task, _ = await until_running(model, action, operator.apply(await operator.plan()))
    stop_etcd(model, "cp1", 100)
    back = model.now + 100
    with pytest.raises(StoppedError):
        await task
    assert [one.node for one in runs_of(model, action) if one.started > back] == ["cp2", "cp3"]


async def test_prepare_tries_no_other_node_after_one_has_hung(operator):
    preparation = await preparation_for(operator)
    task, node = await until_running(operator.model, TRIAL, preparation.prepare())
    node.boot_seconds = 7200
    reboot(operator.model, node)
    await task
    assert nodes_of(operator.model, TRIAL) == ["cp1"]
    golden.check([errors_of(preparation)[name].message for name in ("cp2", "cp3")], "cp1")


@pytest.mark.slow
@pytest.mark.parametrize(("seconds", "failed"), [(60, []), (3600, ["cp1"])])
async def test_prepare_examines_its_last_node(operator, seconds, failed):
    preparation = await preparation_for(operator)
    task, _ = await until_running(operator.model, FORECAST, preparation.prepare())
    stop_etcd(operator.model, "cp1", seconds)
    await task
    assert (list(errors_of(preparation)), len(preparation.guard.incidents)) == (failed, 1)


@pytest.mark.slow
async def test_a_member_that_was_already_down_holds_up_nothing(operator):
    preparation = await preparation_for(operator)
    stop_etcd(operator.model, "cp2", 3600)
    await asyncio.sleep(60)
    await preparation.prepare()
    assert (errors_of(preparation), preparation.guard.incidents) == ({}, [])


@pytest.mark.repeated
@pytest.mark.parametrize("action", [TRIAL, BACKUP, "replace-control-plane"])
async def test_a_campaign_retries_once_after_a_pause(action):
    job = await scheduler(workers=0)
    job.model.faults.add(ends(action, 1))
    assert await job.apply() == 0
    first, second = runs_of(job.model, action)
    assert second.started - first.started - first.duration >= 30


@pytest.mark.slow
@pytest.mark.parametrize("action", [TRIAL, BACKUP])
async def test_apply_gives_up_after_the_second_time_and_can_be_resumed(operator, action):
    plan = await operator.plan()
    operator.model.faults.add(ends(action, 2))
    with golden.raises(StepError, "cp1", REASON):
        await operator.apply(plan)
    assert (nodes_of(operator.model, action), changed_nodes(operator.model)) == (["cp1", "cp1"], set())
    await operator.apply(plan)
    assert_upgraded(operator.model)


@dataclass
class SlowNodes:
    """Facts take 5 s longer while `is_slow()`."""

    nodes: object
    is_slow: object

    def __getattr__(self, name):
        return getattr(self.nodes, name)

    async def probe(self, machine, facts):
        await asyncio.sleep(5 if self.is_slow() else 0)
        return await self.nodes.probe(machine, facts)


@pytest.mark.repeated
@pytest.mark.parametrize(("always", "tried"), [(False, ["cp1"]), (True, ["cp1", "cp1", "cp2", "cp3"])])
async def test_a_retry_needs_the_earlier_speed_of_the_node(operator, always, tried):
    model, world = operator.model, operator.world()
    nodes = SlowNodes(world.nodes, lambda: always or runs_of(model, TRIAL))
    model.faults.add(ends(TRIAL, 1))
    await (await preparation_for(operator, replace(world, nodes=nodes))).prepare()
    assert nodes_of(model, TRIAL) == tried


async def test_a_forecast_that_is_ended_twice_is_only_a_warning(operator):
    operator.model.faults.add(ends(FORECAST, 2))
    forecast = await forecast_of(operator.world(), await operator.plan())
    assert forecast.skipped
    assert REASON in forecast.incomplete


async def test_a_copy_that_vanishes_is_reported_with_the_reason_of_its_node(operator):
    class Vanishing(NodesWithCopy):
        async def ask(self, machine, fence, message):
            return await super().ask(machine, fence, message) if message == b"BEGIN\n" else None

    world, text = operator.world(), Tag.NOT_TRIED.line("no memory")
    operator.model.faults.add(Fault(kind="action-fails", action=FORECAST, moment="after", exit_code=0, text=text))
    forecast = await forecast_of(replace(world, nodes=Vanishing(world, operator.model)), await operator.plan())
    assert forecast.incomplete.endswith("no memory")


def test_prepare_ends_with_what_the_api_has_suffered(tmp_path, monkeypatch):
    file, text = str(tmp_path / "p.yaml"), Tag.SLOW_API.line("up to 3 s to respond")
    with connected_to(sample(1, 1, "v1.36.3", pods_per_worker=1), monkeypatch) as model:
        assert run_program("plan", "--to", "v1.37.3", "-o", file).returncode == 0
        model.faults.add(
            ends(TRIAL, 1), Fault(kind="action-fails", action=TRIAL, moment="after", exit_code=0, text=text)
        )
        done = run_program("prepare", file, "-o", "json")
        assert run_program("abort").returncode == 2
    assert (done.returncode, len(json.loads(done.stdout)["apiIncidents"])) == (0, 2)
    golden.check_lines(done.stderr, "live API")


async def test_only_the_node_of_the_forecast_keeps_its_snapshot(operator):
    await (await preparation_for(operator)).prepare()
    keeping = [one.node for one in operator.model.trace if "keep-snapshot" in one.args]
    assert keeping == nodes_of(operator.model, FORECAST) == ["cp1"]


@pytest.mark.parametrize("action", [TRIAL, pytest.param(FORECAST, marks=pytest.mark.slow)])
@pytest.mark.parametrize("how", ["Ctrl-C", "SIGTERM", "systemctl stop", "abort", "kill and abort"])
async def test_work_that_somebody_stops_ends_and_is_not_restarted(operator, action, how):
    model, preparation = operator.model, await preparation_for(operator)
    model.faults.delays[action] = 600
    task, node = await until_running(model, action, preparation.prepare())
    if how == "Ctrl-C":
        preparation.stop.ask("stopped on request")
    elif how == "SIGTERM":
        task.cancel()
    elif how == "systemctl stop":
        node.running_unit.interrupt()
    else:
        if how == "kill and abort":
            for client in model.clients:
                client.kill()
        assert await abort_prepare(operator.world(), frozenset(), print)
    (result,) = await asyncio.gather(task, return_exceptions=True)
    await asyncio.sleep(700)
    (only,) = runs_of(model, action)
    assert only.duration < 5
    if not isinstance(result, asyncio.CancelledError | ClientKilled):
        assert isinstance(errors_of(preparation)["cp1"], StoppedError)
        assert await leftovers(model) == []


async def test_abort_ends_the_trial_of_a_killed_run(operator):
    operator.model.faults.delays[TRIAL] = 600
    await operator.plan_and_crash(Fault(kind="client-kill", call="nodes.start", action=TRIAL, moment="after"))
    await operator.abort()
    assert [one.exit_code for one in runs_of(operator.model, TRIAL)] == [ENDED_ON_REQUEST]
    assert await leftovers(operator.model) == []


@pytest.mark.slow
@pytest.mark.parametrize("how", ["SIGTERM", "systemctl stop"])
async def test_a_campaign_needs_no_approval_after_a_stopped_trial(how):
    job = await scheduler(workers=0)
    task, node = await until_running(job.model, TRIAL, job.apply())
    if how == "SIGTERM":
        task.cancel()
        await asyncio.wait([task])
    else:
        node.running_unit.interrupt()
        assert await task == StoppedError.exit_code
    assert (await job.apply(), job.started(TRIAL)) == (0, {"cp1": 2})


async def test_slow_backups_never_overlap(operator):
    operator.model.faults.delays[BACKUP] = 150
    await save_backup(operator)
    pairs = pairwise(runs_of(operator.model, BACKUP))
    assert [one.started + one.duration <= following.started for one, following in pairs] == [True, True]


async def test_a_cluster_that_ends_its_backups_gets_one_on_a_follower(operator):
    operator.model.faults.add(ends(BACKUP, 2))
    with golden.raises(StepError, REASON):
        await save_backup(operator)
    found = [(one.node, "unwatched" in one.args) for one in runs_of(operator.model, BACKUP)]
    assert found == [("cp2", False), ("cp2", False), ("cp2", True)]
    assert operator.model.nodes["cp2"].backups


@pytest.mark.parametrize(("seconds", "last_resorts"), [(3600, 0), pytest.param(380, 1, marks=pytest.mark.slow)])
async def test_the_last_resort_waits_for_a_member_that_the_first_backup_took_down(operator, seconds, last_resorts):
    model = operator.model
    model.faults.delays[BACKUP] = 30
    model.faults.add(replace(ends(BACKUP, 1), moment="after"))
    task, node = await until_running(model, BACKUP, save_backup(operator))
    stop_etcd(model, node.name, seconds)
    back = model.now + seconds
    with pytest.raises(StepError):
        await task
    assert [later.started > back for later in runs_of(model, BACKUP)[1:]] == [True] * last_resorts


async def test_a_member_that_was_already_down_does_not_prevent_the_last_resort(operator):
    stop_etcd(operator.model, "cp3", 3600)
    await asyncio.sleep(60)
    operator.model.faults.add(ends(BACKUP, 2))
    with pytest.raises(StepError):
        await save_backup(operator)
    assert operator.model.nodes["cp2"].backups


async def test_a_last_resort_on_another_node_is_not_reported_as_not_started(operator):
    operator.model.faults.delays[BACKUP] = 30
    operator.model.faults.add(replace(ends(BACKUP, 2), moment="after"))
    task, node = await until_running(operator.model, BACKUP, save_backup(operator))
    operator.model.leader = node.name
    with golden.raises(StepError, "cp1"):
        await task
    assert nodes_of(operator.model, BACKUP) == ["cp2", "cp2", "cp1"]


def test_backups_are_listed_in_the_simulation(monkeypatch):
    with connected_to(sample(1, 0), monkeypatch):
        name = json.loads(run_program("backups", "save", "-o", "json").stdout)["name"]
        listed = run_program("backups")
    assert (listed.returncode, name in listed.stdout) == (0, True)


async def test_one_backup_is_enough_if_it_has_harmed_its_member(operator):
    operator.model.faults.delays[BACKUP] = 30
    task, node = await until_running(operator.model, BACKUP, save_backup(operator))
    stop_etcd(operator.model, node.name, 3600)
    with pytest.raises(StepError):
        await task
    assert nodes_of(operator.model, BACKUP) == [node.name]


async def test_the_next_backup_waits_for_an_api_server_whose_etcd_is_healthy(operator):
    model = operator.model
    model.faults.delays[BACKUP] = 10
    task, node = await until_running(model, BACKUP, save_backup(operator))
    model.spawn(replace_static_pod(model, node, "kube-apiserver", down=100))
    back = model.now + 100
    await task
    assert [later.started > back for later in runs_of(model, BACKUP)[1:]] == [True, True]


@dataclass
class WithoutLeader:
    """While `is_cut_off()`, a member responds, but knows no leader. Its API server uses the other members."""

    nodes: object
    is_cut_off: object

    def __getattr__(self, name):
        return getattr(self.nodes, name)

    async def probe(self, machine, facts):
        outputs = dict(await self.nodes.probe(machine, facts))
        if "etcd" in outputs and self.is_cut_off():
            text = re.sub(r'"leader": ?\d+', '"leader":0', outputs["etcd"].text)
            outputs["etcd"] = replace(outputs["etcd"], text=text)
        return outputs


async def test_the_next_backup_waits_for_a_member_without_a_leader(operator):
    model, world = operator.model, operator.world()
    back = model.now + 100
    nodes = WithoutLeader(world.nodes, lambda: runs_of(model, BACKUP) and model.now < back)
    await save_backup(operator, replace(world, nodes=nodes))
    assert [later.started > back for later in runs_of(model, BACKUP)[1:]] == [True, True]


async def test_a_relapse_restarts_the_time_that_a_node_must_be_healthy(operator):
    model = operator.model
    model.faults.delays[BACKUP] = 10
    model.faults.add(replace(ends(BACKUP, 1), moment="after"))
    task, node = await until_running(model, BACKUP, save_backup(operator))
    await asyncio.sleep(28)  # the backup has ended, and the node is about halfway through its healthy period
    stop_etcd(model, node.name, 10)
    back = model.now + 10
    await task
    assert runs_of(model, BACKUP)[1].started > back + 25


async def test_a_sick_member_is_backed_up_last(operator):
    stop_etcd(operator.model, "cp2", 3600)
    await asyncio.sleep(60)
    with pytest.raises(StepError, match="1 of 3"):
        await save_backup(operator)
    assert nodes_of(operator.model, BACKUP) == ["cp3", "cp1", "cp2"]
