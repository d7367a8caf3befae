"""Generates one run from a seed: a mess before it, what others do meanwhile, and for odd seeds a harm."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, replace

from kubectl_upgrade.cli.terminal.summary import result_lines
from kubectl_upgrade.engine.run_state.events import Note, StageBegins, StepBegins, StepEnds
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.planner.options import Maintenance, Options, PoolOptions, Selection
from kubectl_upgrade.simulation.api_paths import DAEMON_SETS
from kubectl_upgrade.simulation.faults import ClientKilled
from tests.resilience.busy import judge
from tests.resilience.busy.cluster import BusyCluster
from tests.resilience.busy.harms import HARMS
from tests.resilience.busy.mess import MESS
from tests.resilience.busy.others import OTHERS
from tests.support.apps import live
from tests.support.operator import Operator
from tests.support.sample_facts import waivers
from tests.support.workloads import was_evicted


@dataclass
class Outcome:
    seed: int
    story: list[str]
    truth: judge.Truth
    exit_code: int
    output: str
    faults: list[str]


class Run:
    """The operator's side of a run."""

    def __init__(self, busy):
        self.busy, self.operator, self.has_begun = busy, Operator(busy.model), False

    async def plan(self):
        busy = self.busy
        options = Options(
            availability_probe=False,
            waivers=waivers("unmanaged-pods"),
            max_unavailable=str(busy.max_unavailable),
            pool_options=PoolOptions(max_failures=busy.max_failures),
            selection=Selection(exclude=busy.excluded),
            maintenance=Maintenance(reboot="always") if busy.reboots else None,
        )
        return await self.operator.plan("v1.35.4" if busy.drains else "v1.34.5", options)

    async def apply(self, plan):
        """The exit code, and the summary or the error. A killed client is followed by another one."""
        self.operator.on_event = self._on_event
        try:
            history = await self.operator.go_on(plan)
        except ClientKilled:
            await asyncio.sleep(self.busy.random.uniform(0, 600))
            if self.busy.chance(0.5):
                self.operator = replace(self.operator.successor(), limits=self.operator.limits)
            return await self.apply(plan)
        except UpgradeError as error:
            return error.exit_code, str(error)
        return 0, "\n".join(result_lines(plan, history, rehearsal=True))

    def _on_event(self, event):
        if isinstance(event, Note):
            self.busy.on_note(event.line)
            if event.line.startswith("all steps are done"):
                self.busy.cleanup_began = self.busy.model.now
        if isinstance(event, StageBegins) and not self.has_begun:
            self.busy.count_ready(again=False)
        if isinstance(event, StepBegins) or (isinstance(event, StepEnds) and event.how != "failed"):
            if event.id.step == "mark-node" and not self.has_begun:
                self.has_begun = True
                self.busy.count_ready(again=True)
            for listen in self.busy.listeners:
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


async def one_run(seed, setup):
    busy, harmless = BusyCluster(seed, setup), seed % 2 == 0
    _label_revisions(busy.model)
    _add(busy, MESS)
    await asyncio.sleep(120)
    _add(busy, {} if harmless else {HARMS[seed // 2 % len(HARMS)]: 1})
    busy.reboots |= busy.drains and busy.chance(0.15)
    run = Run(busy)
    plan = await run.plan()
    _add(busy, OTHERS)
    pauses = not harmless and busy.chance(0.15)
    if pauses:
        run.operator.limits = Limits(only=frozenset(busy.workers[: busy.random.randint(1, 4)]))
    code, output = await run.apply(plan)
    app = busy.harmed_app
    if code == judge.FAILED and app and app.name in output and app.desired and busy.story.count("api_breaks_app"):
        busy.story.append("restart_and_apply_again")
        app.release("-restarted", recreate=True)
        await asyncio.sleep(120)
        code, output = await run.apply(plan)
    truth = busy.truth(pauses=pauses)
    faults = list(judge.faults(truth, code, output))
    if harmless and (busy.outages or any(map(was_evicted, busy.runners))):
        faults.append("lost-work")
    return Outcome(seed, busy.story, truth, code, output, faults)
