"""One seed: a cluster with applications, one or two runs on it, and what interrupts them."""

import asyncio
import io
from collections import Counter
from contextlib import redirect_stderr
from dataclasses import replace
from random import Random

from kubectl_upgrade.cli.commands import status
from kubectl_upgrade.cli.terminal.summary import print_summary
from kubectl_upgrade.engine.run_state.events import StepEnds
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import AlreadyDoneError, PlanError, StepError, UpgradeError
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade, plan_rollback, plan_upgrade
from kubectl_upgrade.operations.status import status_of
from kubectl_upgrade.planner.options import Maintenance, Options, Selection
from kubectl_upgrade.report.formats.as_markdown import markdown_of
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.state import Folder
from tests.resilience.lives import steps_of
from tests.resilience.results.judge import Judge, NotConfirmedError
from tests.resilience.results.observer import Observer
from tests.support import harm
from tests.support.apps import live
from tests.support.data_apps import DataApp, empty_dir
from tests.support.operator import Operator, unfinished_run
from tests.support.outages import (
    add_virtual_machine,
    date_conditions,
    report_data,
    restart_container,
    set_ready,
    stored_report,
)
from tests.support.sample_facts import waivers
from tests.support.workloads import add_pod, add_stateful_set, pinned, remove_taints

# a patch release, a minor version, two of them, and a minor version whose rollback moves etcd in a second pass
_UPGRADES = (("v1.34.4", "v1.34.5"), ("v1.34.4", "v1.35.4"), ("v1.34.4", "v1.36.3"), ("v1.33.4", "v1.34.3"))
_STOPS = ("Ctrl-C", "kill", "kill at an eviction", "kill in the cleanup", "failure", "only one worker")
_MOST_APPLIES = 10
_APPLICATIONS = {
    "solo": lambda model, node, _: harm.deploy(model, "solo", node),
    "cart": lambda model, node, other: harm.deploy(model, "cart", node, other),
    "queue": lambda model, node, _: add_stateful_set(model, "queue", node),
    "db": lambda model, node, _: add_stateful_set(model, "db", node, pod=pinned(node)),
    "billing": lambda model, node, _: add_virtual_machine(model, "billing", node),
    "legacy": lambda model, node, _: add_virtual_machine(model, "legacy", node, restart_seconds=None),
    "debug": lambda model, node, _: add_pod(model, "debug", node),
    "history": lambda model, node, _: DataApp(model, "StatefulSet", "history", [node], {"/prometheus": empty_dir()}),
    "renderer": lambda model, node, _: DataApp(model, "Deployment", "renderer", [node], {"/tmp": empty_dir("tmp")}),  # noqa: S108 - in a simulated pod
}


class Story:
    """The operators continue each run until it ends. The judge hears what every command says."""

    def __init__(self, seed):
        self.seed, self.told, self.defect, self.counts = seed, [], "", Counter()
        self._random = Random(seed)  # noqa: S311 - reproducible, no secret
        self._operators = []

    def __str__(self):
        return "\n  ".join((f"seed {self.seed}: {self.defect or 'confirmed'}", *self.told))

    async def happen(self):
        random = self._random
        version, to = random.choice(_UPGRADES)
        self._furnish(version)
        try:
            if random.random() < 0.25:
                maintenance = Maintenance(updates="security", reboot=random.choice(("always", "needed")))
                await self._run("maintenance", "", maintenance=maintenance, same_version=True)
                return
            workers = [name for name in self.model.nodes if name.startswith("w")]
            excluded = tuple(workers[2:]) if to != "v1.36.3" and random.random() < 0.4 else ()
            await self._run("upgrade", to, selection=Selection(exclude=excluded))
            if random.random() < 0.5:
                await asyncio.sleep(600)
                await self._run("rollback", "")
        except NotConfirmedError as error:
            self.defect = str(error)

    def _furnish(self, version):
        random = self._random
        size = random.choice(((1, 0), (1, 1), (1, 2), (1, 2), (1, 3), (3, 1)))
        model = self.model = sample(*size, version, self.seed, pods_per_worker=1)
        if not size[1]:
            remove_taints(model, "cp1")
        nodes = [f"w{number + 1}" for number in range(size[1])] or ["cp1"]
        names = random.sample(sorted(_APPLICATIONS), random.randint(2, 4))
        for name in names:
            _APPLICATIONS[name](model, random.choice(nodes), random.choice(nodes))
            if name in {"solo", "queue", "db"} and random.random() < 0.5:
                live(model, name)[0]["spec"]["terminationGracePeriodSeconds"] = 25
        date_conditions(model)
        harm.start_slowly(model, {name: random.choice((0, 6, 30)) for name in names})
        self._disturbable = sorted({"solo", "queue", "db"}.intersection(names))
        self.told.append(f"{size[0]}+{size[1]} nodes at {version} with {', '.join(names)}")
        self._change_operator()

    def _change_operator(self):
        number = len(self._operators)
        self.operator = Operator(self.model, Folder(number, f"operator{number}"), f"operator{number}")
        self._operators.append(self.operator)

    async def _plan(self, purpose, to, **changes):
        random, world = self._random, self.operator.world()
        options = Options(
            waivers=waivers("disruption-budgets"),
            may_lose=("shop",),
            max_unavailable=random.choice(("1", "2")),
            availability_probe=random.random() < 0.2,
            **changes,
        )
        if purpose == "rollback":
            return (await plan_rollback(world, options)).plan
        return plan_upgrade(
            await check_upgrade(world, RequestedVersion.parse(to) if to else RequestedVersion(), options)
        )

    async def _run(self, purpose, to, **changes):
        random, model = self._random, self.model
        plan = await self._plan(purpose, to, **changes)
        self.told.append(f"{purpose} to {plan.cluster.to}")
        self.counts.update([f"{purpose}-runs"])
        self.operator.ignored = frozenset()
        observer = Observer(model)
        judge = Judge(observer, purpose, self.counts)
        stops = random.choices(_STOPS, k=random.choice((0, 1, 1, 2, 3)))
        try:
            for _ in range(_MOST_APPLIES):
                if await self._apply(plan, stops.pop() if stops else "", judge):
                    return
                await self._pause(judge)
            raise NotConfirmedError("the run does not end")
        finally:
            observer.stop()

    async def _apply(self, plan, stop, judge):
        """Returns whether the run has ended."""
        model, operator, began = self.model, self.operator, self.model.now
        self.told.append(f"{model.now:.0f} s: {operator.name} applies{self._arrange(stop, plan)}")
        try:
            history = await operator.go_on(plan)
        except ClientKilled:
            judge.note_apply(operator.name, began, killed=True)
            self.counts.update(["kills"])
            # nothing is left of a run that was killed after its cleanup
            return not await unfinished_run(model)
        except (AlreadyDoneError, PlanError) as error:
            raise NotConfirmedError(f"the plan is refused: {error}") from error
        except UpgradeError as error:
            judge.note_apply(operator.name, began)
            self.told.append(f"{model.now:.0f} s: {error.downtime} {str(error).splitlines()[0]}")
            self.counts.update(["stops"])
            judge.confirm_stop(error.downtime, report_data(operator))
            if isinstance(error, StepError):  # as its advice says
                operator.ignored |= {name for name in judge.observer.down if name in str(error)}
            return False
        finally:
            model.faults.clear()
            operator.on_event, operator.limits = None, Limits()
        judge.note_apply(operator.name, began)
        with redirect_stderr(io.StringIO()) as printed:
            print_summary(plan, history)
        self.told += filter(None, printed.getvalue().splitlines())
        await judge.confirm_result(printed.getvalue(), report_data(operator), markdown_of(stored_report(operator)))
        judge.confirm_exit([problem.name for problem in history.left_down], operator.ignored)
        await self._ask_status(judge)
        return True

    def _arrange(self, stop, plan):
        """Make the next apply end early. Returns how."""
        random, operator, faults = self._random, self.operator, self.model.faults
        step = random.choice([*steps_of(plan)])

        def interrupt(event):
            if isinstance(event, StepEnds) and event.id == step:
                operator.stop.ask("Ctrl-C")

        match stop:
            case "Ctrl-C":
                operator.on_event = interrupt
            case "kill":
                faults.add(Fault(kind="client-kill", path=f"{random.choice(('step-begins', 'step-done'))} {step}"))
            case "kill at an eviction":
                # If nobody sees it terminate, only its replacement dates the eviction of a StatefulSet's pod.
                for pod in (*live(self.model, "db"), *live(self.model, "queue")):
                    pod["spec"].pop("terminationGracePeriodSeconds", None)
                # A known limit: nothing shows the eviction of a virtual machine that has not reached the journal.
                moment = "before" if live(self.model, "billing") or live(self.model, "legacy") else "after"
                faults.add(Fault(kind="client-kill", call="cluster.create", moment=moment, nth=random.randint(2, 8)))
            case "kill in the cleanup":
                faults.add(Fault(kind="client-kill", path="run-ending done", moment=random.choice(("before", "after"))))
            case "failure":
                faults.add(Fault(kind="action-fails", nth=random.randint(10, 60)))
            case "only one worker" if len(plan.pools) and len(plan.pools[0].nodes) > 1:
                operator.limits = Limits(only=frozenset({plan.pools[0].nodes[0].name}))
            case _:
                return ""
        return f", until: {stop}" + (f" at {step}" if stop in {"Ctrl-C", "kill"} else "")

    async def _pause(self, judge):
        """The time between two applies. An application may fail by itself, and a colleague may take the run over."""
        random, model = self._random, self.model
        await asyncio.sleep(random.choice((1, 30, 100)))
        # A pod has the time of only its last change. So it fails only once, and not after an eviction that nobody saw.
        victims = [name for name in self._disturbable if f"shop/{name}" not in judge.observer.outages]
        # After its last comparison, a run only has to clean up, and its result stands.
        is_observed = judge.observer.has_begun and not report_data(self.operator)["comparison"]
        if victims and is_observed and random.random() < 0.6:
            self._disturb(random.choice(victims))
        await asyncio.sleep(random.choice((10, 60, 300)))
        await unfinished_run(model)  # which waits for the API
        await self._ask_status(judge)
        if random.random() < 0.4:
            ignored = self.operator.ignored
            self._change_operator()
            self.operator.ignored = ignored
            self.counts.update(["takeovers"])

    def _disturb(self, name):
        model, (pod,) = self.model, live(self.model, name)
        failure = self._random.choice(("restarts", "is deleted", "fails for good"))
        self.told.append(f"{model.now:.0f} s: {name} {failure}")
        if failure == "restarts":
            restart_container(model, pod, self._random.choice((8, 100)))
        elif failure == "is deleted":
            pod["spec"].pop("terminationGracePeriodSeconds", None)
            model.workloads.end(pod)
        else:
            set_ready(model, pod, ready=False)

    async def _ask_status(self, judge):
        colleague = replace(self.operator, folder=Folder(99, "colleague"))
        for person in (self.operator, colleague):
            report = await status_of(person.world())
            lines = list(status.lines(report))
            self.told.append(f"{self.model.now:.0f} s: status: {' '.join(lines[1:3])}")
            judge.confirm_status(report, lines, report_data(self.operator))
