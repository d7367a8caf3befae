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

from kubectl_upgrade.checks import CheckResult
from kubectl_upgrade.cli.terminal.findings import print_check_results
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.wrapping import columns_of
from kubectl_upgrade.cli.views.plan_review import first_screen
from kubectl_upgrade.engine.run_state.events import Note, StageBegins
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade, plan_upgrade
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.report.review import DEPARTURES, review
from kubectl_upgrade.simulation.api_paths import BUDGETS, Location
from kubectl_upgrade.simulation.world import simulated_world

if TYPE_CHECKING:
    from kubectl_upgrade.engine.run_state.events import Event, Watch
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.simulation.cluster import ModelCluster
    from kubectl_upgrade.world import Clock

FROM, TO = "v1.36.3", "v1.37.3"
# as `--fault` takes it: the control planes have different versions at this point
INTERRUPTION = "client-kill,node=cp2,action=kubeadm-node"
# real seconds for reading the blocker, the review, and where the run was interrupted
BLOCKER_SECONDS, REVIEW_SECONDS, INTERRUPTION_SECONDS = 6, 6, 3

_PDB = Location(BUDGETS, "payments", "ledger")
_PLAN = f"$ kubectl upgrade-cp plan --to {TO} -o p.yaml"
_APPLY = "$ kubectl upgrade-cp apply p.yaml"


@dataclass(slots=True)
class Demo:
    """What the operator does before and between the applies."""

    model: ModelCluster
    paced: bool
    """wait for the reader on a terminal"""
    findings: Sequence[CheckResult] = field(init=False, default=())
    """those of the plan; the review has counted them, so `apply` does not print them"""

    async def plan_and_review(self) -> Plan:
        """Plan, fix the blocker, plan again and review. The plan's text goes to stdout, unless that is a terminal."""
        self._set_max_unavailable(0)
        notify(f"\n# 1. The checks find a problem before anything is changed.\n{_PLAN}")
        checked = await check_upgrade(simulated_world(self.model), RequestedVersion.parse(TO))
        print_check_results([result for result in checked.check_results if result.result in {"pass", "blocker"}])
        await self._wait("the fix", BLOCKER_SECONDS)

        notify("\n# 2. Fix it, plan again, and review the plan.")
        patch = self._set_max_unavailable(1)
        notify(f"$ kubectl -n {_PDB.namespace} patch pdb {_PDB.name} -p '{patch}'\n{_PLAN}")
        checked = await check_upgrade(simulated_world(self.model), RequestedVersion.parse(TO))
        print_check_results([result for result in checked.check_results if result.result in {"pass", "blocker"}])
        self.findings = [result for result in checked.check_results if result.finding is not None]
        plan = plan_upgrade(checked)
        text = write(plan)
        if not sys.stdout.isatty():
            sys.stdout.write(text)
            sys.stdout.flush()
        notify("$ kubectl upgrade-cp show p.yaml")
        lines = first_screen(replace(review(plan, text.encode()), findings=[]), sys.stderr)
        summary = takewhile(lambda line: DEPARTURES not in line, lines)
        print("\n".join(filter(None, summary)), file=sys.stderr, flush=True)
        await self._wait("apply", REVIEW_SECONDS)

        notify(f"\n# 3. Apply the plan.\n{_APPLY}")
        return plan

    async def after_kill(self) -> None:
        """Show the state in which the killed `apply` has left the cluster, and start the next one."""
        versions = (
            f"{node.name} {node.static_pods['kube-apiserver'].image.rpartition(':')[2]}"
            for node in self.model.control_planes
        )
        notify("\n# 4. The demo has killed `apply` in the middle of the upgrade.")
        notify(f"#    API servers: {', '.join(versions)}")
        notify("#    The same command continues the run.")
        await self._wait("apply", INTERRUPTION_SECONDS)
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
