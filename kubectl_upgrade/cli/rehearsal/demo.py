"""`rehearse` without a plan: an upgrade of a sample cluster that meets a blocker and an interruption.

The demo plays the operator, and leaves time to read. Every result comes from the checks, the planner and the engine.
"""

import asyncio
import json
import os
import select
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from dataclasses import dataclass, field, replace
from itertools import takewhile
from typing import TYPE_CHECKING

from kubectl_upgrade.checks import CHECKS, CheckResult
from kubectl_upgrade.cli.connecting.logins import failed_logins, report_logins
from kubectl_upgrade.cli.terminal.findings import print_check_results
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.wrapping import columns_of
from kubectl_upgrade.cli.views.plan_review import first_screen
from kubectl_upgrade.cli.views.prepared_nodes import node_result, readiness, with_prepared_stages
from kubectl_upgrade.engine.run_state.events import Note, StageBegins
from kubectl_upgrade.engine.run_state.run import Stop
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade, plan_upgrade
from kubectl_upgrade.operations.prepare import Preparation
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.review.first_screen import DEPARTURES, review
from kubectl_upgrade.simulation.resources.api_paths import BUDGETS, Location
from kubectl_upgrade.simulation.world import simulated_world

if TYPE_CHECKING:
    from kubectl_upgrade.engine.run_state.events import Event, Watch
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.simulation.cluster import ModelCluster
    from kubectl_upgrade.world import Clock

FROM = "v1.36.3"
# as `--fault` takes it: the control planes have different versions at this point
INTERRUPTION = "client-kill,node=cp2,action=kubeadm-node"
# real seconds for reading the review, and each of the shorter results
REVIEW_SECONDS, RESULT_SECONDS = 6, 4

_PDB = Location(BUDGETS, "payments", "ledger")
_PLAN = "$ kubectl upgrade-cp plan -o p.yaml"
_APPLY = "$ kubectl upgrade-cp apply p.yaml"


@dataclass(slots=True)
class Demo:
    """What the operator does before and between the applies: the commands of the README."""

    model: ModelCluster
    paced: bool
    """wait for the reader on a terminal"""
    shown: Sequence[CheckResult] = field(init=False, default=())
    """the plan's findings, and every pass: the demo counts the checks once, so `apply` prints only new findings"""

    async def plan_and_review(self) -> Plan:
        """Plan, fix the blocker, plan again and review. The plan's text goes to stdout, unless that is a terminal."""
        self._set_max_unavailable(0)
        notify("\n$ kubectl upgrade-cp host-keys")
        report_logins(await failed_logins(simulated_world(self.model)))
        notify(f"\n# 1. The checks find a problem before anything is changed.\n{_PLAN}")
        checked = await check_upgrade(simulated_world(self.model), RequestedVersion())
        print_check_results([_without_pods(result) for result in checked.check_results if result.result == "blocker"])
        await self._wait("the fix", RESULT_SECONDS)

        notify("\n# 2. Fix it, plan again, and review the plan.")
        patch = self._set_max_unavailable(1)
        notify(f"$ kubectl -n {_PDB.namespace} patch pdb {_PDB.name} -p '{patch}'\n{_PLAN}")
        checked = await check_upgrade(simulated_world(self.model), RequestedVersion())
        print_check_results([result for result in checked.check_results if result.result in {"pass", "blocker"}])
        self.shown = [*checked.check_results, *(CheckResult(name, "pass") for name in CHECKS)]
        plan = plan_upgrade(checked)
        text = write(plan)
        if not sys.stdout.isatty():
            sys.stdout.write(text)
            sys.stdout.flush()
        notify("$ kubectl upgrade-cp show p.yaml")
        lines = first_screen(replace(review(plan, text.encode()), findings=[]), sys.stderr)
        summary = takewhile(lambda line: DEPARTURES not in line, lines)
        print("\n".join(filter(None, summary)), file=sys.stderr, flush=True)
        await self._wait("prepare", REVIEW_SECONDS)
        return plan

    async def prepare(self, plan: Plan, show: Callable[..., AbstractContextManager[Watch]]) -> None:
        """Prepare the nodes, show the result of a control plane node and a worker, and start `apply`."""
        notify("\n# 3. Download and test the new version. This restarts nothing.\n$ kubectl upgrade-cp prepare p.yaml")
        world = simulated_world(self.model)
        with show(world.clock, with_prepared_stages(plan)) as watch:
            preparation = Preparation(world=world, plan=plan, watch=watch, stop=Stop(command="prepare"))
            await preparation.prepare()
        for name in ("cp1", "w1"):
            notify(node_result(plan, name, preparation.found[name]))
        notify(readiness(replace(preparation, forecasts=[])))  # a simulated cluster has no scheduler for a forecast
        await self._wait("apply", RESULT_SECONDS)
        notify(f"\n# 4. Apply the plan.\n{_APPLY}")

    async def after_kill(self) -> None:
        """Show the state in which the killed `apply` has left the cluster, and start the next one."""
        versions = (
            f"{node.name} {node.static_pods['kube-apiserver'].image.rpartition(':')[2]}"
            for node in self.model.control_planes
        )
        notify("\n# 5. The demo has killed `apply` in the middle of the upgrade.")
        notify(f"#    API servers: {', '.join(versions)}")
        notify("#    The same command continues the run.")
        await self._wait("apply", RESULT_SECONDS)
        notify(_APPLY)

    def _set_max_unavailable(self, pods: int) -> str:
        """Change the sample's PodDisruptionBudget. Returns the patch."""
        patch = {"spec": {"maxUnavailable": pods}}
        self.model.store.patch(_PDB, patch)
        return json.dumps(patch, separators=(",", ":"))

    async def _wait(self, following: str, seconds: int) -> None:
        if self.paced and sys.stderr.isatty():
            _count_down(following, seconds)
        await asyncio.sleep(0)  # Ctrl-C takes effect here


def _without_pods(result: CheckResult) -> CheckResult:
    """The blocker without its list of pods, whose generated names would fill the first screen."""
    finding = result.finding and replace(result.finding, message=result.finding.message.partition(": the drain")[0])
    return replace(result, finding=finding)


@contextmanager
def shortened_progress(
    model: ModelCluster, show: Callable[..., AbstractContextManager[Watch]], clock: Clock, plan: Plan
) -> Iterator[Watch]:
    """The progress without finished nodes, and without the note that a simulated cluster has no forecast."""
    stage, earlier_faults = "", len(model.faults.struck)

    def shortened(event: Event) -> None:
        nonlocal stage
        if any(fault.kind == "client-kill" for fault, _ in model.faults.struck[earlier_faults:]):
            return  # the simulation unwinds a killed client, but a real one prints nothing more
        if isinstance(event, StageBegins):
            stage = event.stage
        if not (isinstance(event, Note) and stage == "forecast"):
            watch(event)

    with show(clock, plan, brief=True) as watch:
        yield shortened


def _count_down(following: str, seconds: int) -> None:
    """Wait until the time is up, or the user presses Enter or Ctrl-C. It blocks, so no simulated time passes."""
    keyboard = [sys.stdin] if _has_keyboard() else []
    hint = "; press Enter to continue now" if keyboard else ""
    task, width = asyncio.current_task(), (columns_of(sys.stderr) or 80) - 1
    for left in range(seconds, 0, -1):
        if task is not None and task.cancelling():
            break
        print(f"\r{f'[{following} follows in {left} s{hint}] ':.{width}}", end="", file=sys.stderr, flush=True)
        if select.select(keyboard, [], [], 1)[0]:
            os.read(sys.stdin.fileno(), 4096)
            return  # the terminal has echoed the end of the line
    print(f"\r{' ' * width}\r", end="", file=sys.stderr, flush=True)


def _has_keyboard() -> bool:
    """Whether stdin is a terminal that this process may read. A job in the background would be stopped for trying."""
    with suppress(OSError):
        return os.tcgetpgrp(0) == os.getpgrp()
    return False
