"""Generates one run from a seed: a mess before it, what others do meanwhile, and for odd seeds a harm."""

import asyncio
import json
import random
from dataclasses import dataclass, replace

from kubectl_upgrade.cli.terminal.summary import result_lines
from kubectl_upgrade.cli.views.run_report import format_report
from kubectl_upgrade.engine.campaigns.outage import require_no_outage
from kubectl_upgrade.engine.run_state.events import Note, StageBegins, StepBegins, StepEnds
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.operations.plan import plan_rollback
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Maintenance, Options, PoolOptions, Selection
from kubectl_upgrade.simulation.faults import ClientKilled
from kubectl_upgrade.simulation.resources.api_paths import DAEMON_SETS, EVENTS
from tests.resilience.busy import judge
from tests.resilience.busy.cluster import MAINTENANCE, ROLLBACK, UPGRADE, BusyCluster
from tests.resilience.busy.data import DataApps
from tests.resilience.busy.harms import HARMS
from tests.resilience.busy.hidden_harms import HIDDEN_HARMS
from tests.resilience.busy.mess import MESS
from tests.resilience.busy.others import OTHERS
from tests.resilience.busy.quiet_harms import QUIET_HARMS
from tests.resilience.busy.recoveries import RECOVERIES
from tests.resilience.busy.subtle_harms import SUBTLE_HARMS
from tests.support import harm, rollback
from tests.support.apps import live, timestamp
from tests.support.operator import Operator
from tests.support.sample_facts import waivers
from tests.support.workloads import was_evicted

_ALL_HARMS = (*HARMS, *HIDDEN_HARMS, *SUBTLE_HARMS, *QUIET_HARMS)
_NEED_UPGRADE = (
    "kubelet_virtual_machine",
    "kubelet_breaks_grown_app",
    "slow_crash_loop",
    "api_breaks_app_much_later",
    "canary_is_lost_during_pause",
)
# the API server's default --event-ttl
_EVENT_SECONDS = 3600


@dataclass
class Outcome:
    seed: int
    harm: str
    """the kind of harm that was prepared, if any"""
    story: list[str]
    truth: judge.Truth
    exit_code: int
    output: str
    comparison: dict | None
    faults: list[str]
    lost: list[judge.LostData]
    missed_state: list[str]


class Run:
    """The operator's side of a run."""

    def __init__(self, busy):
        self.busy, self.operator = busy, Operator(busy.model)

    async def upgrade_beforehand(self):
        """Give a rollback something to undo."""
        options = Options(availability_probe=False, max_unavailable=str(len(self.busy.workers) // 2))
        await self.operator.apply(await self.operator.plan(rollback.TO, options))
        await asyncio.sleep(900)

    async def plan(self):
        """The operator accepts the losses for which the first plan is blocked."""
        plan = await self._plan(())
        expected = plan.applications and plan.applications.data
        return await self._plan(expected.blocked) if expected and expected.blocked else plan

    async def _plan(self, may_lose):
        busy = self.busy
        pool_options = PoolOptions(
            max_failures=busy.max_failures,
            canary=int(busy.has_canary),
            soak_seconds=busy.soak_seconds,
            pause=bool(busy.pause_seconds),
        )
        options = Options(
            availability_probe=False,
            waivers=waivers("unmanaged-pods"),
            may_lose=may_lose,
            max_unavailable=str(busy.max_unavailable),
            pool_options=pool_options,
            selection=Selection(exclude=busy.excluded),
            maintenance=Maintenance(reboot="always") if busy.reboots else None,
        )
        if busy.kind == ROLLBACK:
            return (await plan_rollback(self.operator.world(), options)).plan
        if busy.kind == MAINTENANCE:
            return await self.operator.plan("", replace(options, same_version=True))
        return await self.operator.plan("v1.35.4" if busy.drains else "v1.34.5", options)

    async def apply(self, plan):
        """The exit code, and the summary or the error. A killed client is followed by another one."""
        busy = self.busy
        self.operator.on_event = self._on_event
        try:
            history = await self.operator.go_on(plan)
        except ClientKilled:
            await asyncio.sleep(busy.takeover_seconds or busy.random.uniform(0, 600))
            if busy.takeover_seconds or busy.chance(0.5):
                self.operator = replace(self.operator.successor(), limits=self.operator.limits)
            return await self.apply(plan)
        except UpgradeError as error:
            return error.exit_code, str(error)
        summary = "\n".join(result_lines(plan, history, rehearsal=True))
        try:
            await require_no_outage(self.operator.world(), history, None)
        except UpgradeError as error:
            return error.exit_code, f"{summary}\n{error}"
        return 0, summary

    async def resume_after_pause(self, plan):
        busy, model = self.busy, self.busy.model
        await asyncio.sleep(busy.pause_seconds)
        for event in list(model.store.within(EVENTS)):
            if event.get("lastTimestamp", "") < timestamp(model, _EVENT_SECONDS):
                harm.delete(model, EVENTS, event)
                busy.events_have_expired = True
        return await self.apply(plan)

    def report(self):
        """The output of `report -o json`."""
        ((*_, stored),) = (self.operator.folder or self.busy.model.folder).runs.values()
        return json.loads(format_report(stored.run, [*map(json.loads, stored.entries)], "json"))

    def _on_event(self, event):
        busy, observer = self.busy, self.busy.observer
        if isinstance(event, Note):
            busy.on_note(event.line)
            if event.line.startswith("all steps are done"):
                busy.cleanup_began = busy.model.now
        if isinstance(event, StageBegins) and not observer.has_begun:
            busy.count_ready(again=False)
        if isinstance(event, StepBegins) or (isinstance(event, StepEnds) and event.how != "failed"):
            if event.id.step in {"mark-node", "restore-objects"} and not observer.has_begun:
                observer.begin()
                busy.count_ready(again=True)
                for action in busy.start_actions:
                    action()
            if event.id.step == "unmark-node":
                observer.last_listed = None
            for listen in busy.listeners:
                listen(event.id.step, event.id.target, isinstance(event, StepEnds))


def _add(busy, choices):
    for add, probability in choices.items():
        if busy.chance(probability):
            busy.story.append(add.__name__)
            add(busy)


def _label_revisions(model):
    """Label the pods of a DaemonSet as its controller does."""
    template = model.store.find(DAEMON_SETS, "log-agent", "monitoring")["spec"]["template"]
    for obj in (template, *live(model, "log-agent")):
        obj["metadata"]["labels"]["controller-revision-hash"] = "first"


def _kind_of_plan(seed, setup, add_harm):
    """Mostly an upgrade. Some harm needs one, because it depends on a canary, a patch release or the order of steps."""
    name, weights = add_harm.__name__ if add_harm else "", {UPGRADE: 8, MAINTENANCE: 1, ROLLBACK: 1}
    if name == "api_breaks_app_after_probe":
        weights[ROLLBACK] = 16
    if setup.add_ons or add_harm in (*HIDDEN_HARMS, *QUIET_HARMS) or name in _NEED_UPGRADE:
        return UPGRADE
    if name.startswith("reboot_"):
        del weights[ROLLBACK]
    (kind,) = random.Random(f"kind {seed}").choices([*weights], [*weights.values()])  # noqa: S311 - no secret
    return kind


def _choose_canary(busy):
    if busy.kind != ROLLBACK and not busy.has_canary:
        if busy.chance(0.08):
            busy.soak_seconds = busy.random.choice((120, 600))
        if busy.chance(0.08):
            busy.pause_seconds = busy.random.choice((600, 4800))
    if busy.soak_seconds:
        busy.story.append("soak")
    if busy.pause_seconds:
        busy.story.append("pause")


def harm_of(seed):
    """The function that prepares the seed's harm; None for an even seed."""
    return _ALL_HARMS[seed // 2 % len(_ALL_HARMS)] if seed % 2 else None


async def one_run(seed, setup):
    add_harm = harm_of(seed)
    busy = BusyCluster(seed, setup, _kind_of_plan(seed, setup, add_harm))
    busy.story.append(busy.kind)
    busy.must_stop = add_harm not in (*SUBTLE_HARMS, *QUIET_HARMS)
    run = Run(busy)
    if busy.kind == ROLLBACK:
        await run.upgrade_beforehand()
    busy.install_apps()
    data_apps = DataApps(busy.model, busy.workers, seed) if setup.data else None
    _label_revisions(busy.model)
    _add(busy, MESS)
    await asyncio.sleep(120)
    _add(busy, {add_harm: 1} if add_harm else {})
    busy.reboots |= busy.kind == UPGRADE and busy.drains and busy.chance(0.15)
    _choose_canary(busy)
    plan = await run.plan()
    _add(busy, OTHERS | RECOVERIES)
    pauses = add_harm in HARMS and busy.kind != ROLLBACK and not busy.pause_seconds and busy.chance(0.15)
    if pauses:
        run.operator.limits = Limits(only=frozenset(busy.workers[: busy.random.randint(1, 4)]))
    busy.observer.watch()
    code, output = await run.apply(plan)
    if code == judge.PAUSED and busy.pause_seconds:
        code, output = await run.resume_after_pause(plan)
    app = busy.harmed_app
    if code == judge.FAILED and app and app.name in output and app.desired and busy.story.count("api_breaks_app"):
        busy.story.append("restart_and_apply_again")
        app.release("-restarted", recreate=True)
        await asyncio.sleep(120)
        code, output = await run.apply(plan)
        if code == judge.PAUSED and busy.pause_seconds:
            code, output = await run.resume_after_pause(plan)
    truth = busy.truth(pauses=pauses)
    if data_apps:  # the plan asks for no consent for the workloads of nodes that it leaves out
        truth = replace(truth, endangered=data_apps.moved_from(busy.excluded).difference(plan.may_lose))
    comparison = run.report().get("comparison") if code in judge.FINISHED else None
    faults = list(judge.faults(truth, code, output, comparison))
    if not add_harm and (busy.outages or any(map(was_evicted, busy.runners))):
        faults.append("lost-work")
    lost = data_apps.lost() if data_apps else []
    if lost:
        named = {key: run.report()[key] for key in ("lostData", "mayBeLostBeforeTakeover")}
        if judge.unnamed_losses(lost, write(plan), json.dumps(named)):
            faults.append("unnamed-data-loss")
    name, missed = add_harm.__name__ if add_harm else "", judge.missed_state(lost, plan.may_lose)
    return Outcome(seed, name, busy.story, truth, code, output, comparison, faults, lost, missed)
