"""Runs `plan`, `apply` and `abort` against real controllers, and prints what an operator would read."""

import asyncio
import json
import shlex
import time
import traceback
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

from kubectl_upgrade.cli.terminal.summary import result_lines
from kubectl_upgrade.engine.run_state.events import Event, Note, StageBegins
from kubectl_upgrade.facts.machines.membership import objects_of_cluster
from kubectl_upgrade.facts.machines.read import read_machines
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.model.errors import ApiError, PreflightError, StepError
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.world import Cluster, World
from kubectl_upgrade.world.api.client import KubernetesCluster
from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions
from tests.lab.until import until
from tests.machine_deployments.control_plane import ControlPlane
from tests.machine_deployments.joined_api import JoinedApi, RealTime
from tests.machine_deployments.nodes import run_pods
from tests.machine_deployments.provider import Provider
from tests.support.operator import Operator
from tests.support.sample_facts import waivers
from tests.support.stages import stage_names

HERE = Path(__file__).parent
PATCH, MINOR, NEXT_MINOR = "v1.34.4", "v1.35.4", "v1.36.3"
_ROLLOUT_STAGES = {"machine-deployments", "cluster-topologies"}


class Scenario(Operator):
    """An operator whose control plane is simulated, and whose workers belong to real controllers."""

    def __init__(self, plane: ControlPlane, provider: Provider) -> None:
        super().__init__(sample(1, 0, "v1.34.3"), on_event=self._print_event)
        self.plane, self.provider = plane, provider
        self.reactions: dict[str, Any] = {}
        """a text in a warning → what the operator does when it is printed"""
        self._began, self._is_rolling = time.monotonic(), False
        self._real_time = RealTime()
        self._real = KubernetesCluster(KubernetesOptions(kubeconfig=str(plane.kubeconfig)))
        self._cloud = self._real_time.start(self._run_cloud())
        self.model.spawn(self._keep_pace())

    def world(self) -> World:
        world = super().world()
        return replace(world, cluster=cast("Cluster", JoinedApi(world.cluster, self._real, self._real_time)))

    def notify(self, line: str) -> None:
        print(f"{time.monotonic() - self._began:6.1f} s  {line}", flush=True)  # noqa: T201 - it is a program

    def wait_for_nodes(self, count: int) -> None:
        """Wait until this many Nodes belong to Machines or MachinePools, and no rollout is in progress."""

        async def missing() -> str:
            found = objects_of_cluster(await read_machines(self._real), await read_nodes(self._real))
            joined = sum(len(one.kubelets) for one in found.groups)
            return "" if joined == count and all(one.rollout.done for one in found.deployments) else str(found)

        until("the workers have joined", 600, lambda: self._real_time.start(missing()).result(), every=3)

    async def show_plan(self, to: str, *waived: str) -> Plan:
        plan = await self.plan(to, Options(availability_probe=False, waivers=waivers(*waived)))
        self.notify(f"plan --to {to}: its last hop has {', '.join(stage_names(plan.hops[-1]))}")
        for one in plan.preflight:
            if one.result == "blocker" or (one.message and one.check.startswith("machine-")):
                self.notify(f"{one.result} {one.check}: {one.message}")
        return plan

    async def show_apply(self, plan: Plan) -> str:
        """Returns the advice of the error, if it fails."""
        try:
            history = await self.apply(plan)
        except (PreflightError, StepError) as error:
            self.notify(f"failed: {error.message}\nfix: {error.fix}")
            return error.fix
        finally:
            self._is_rolling = False
        kubelets = sorted({str(node.kubelet) for node in await read_nodes(self.world().cluster)})
        self.notify(f"done: kubelets {kubelets}; {' '.join(result_lines(plan, history))}")
        return ""

    def follow(self, advice: str) -> list[str]:
        """Run the kubectl command in this advice, and return its arguments."""
        arguments = shlex.split(advice.split("`")[1])[1:]
        self.notify(self.plane.kubectl(*arguments).strip())
        return arguments

    async def blocking_budget(self) -> None:
        self.notify("# a patch upgrade with a blocking PodDisruptionBudget")
        kubectl = self.plane.kubectl
        self.plane.start_controllers("disruption", "replicaset")
        kubectl("create", "namespace", "shop")
        kubectl("create", "-f", str(HERE / "workload.yaml"))
        kubectl("-n", "shop", "wait", "pdb/db", "--for=jsonpath={.status.currentHealthy}=1", "--timeout=300s")
        await self.show_plan(PATCH)
        self.reactions["PDB shop/db"] = lambda: self.notify(kubectl("-n", "shop", "delete", "pdb", "db").strip())
        await self.show_apply(await self.show_plan(PATCH, "disruption-budgets"))

    async def pinned_image(self, new_image: Any) -> None:
        """`new_image`: the change of the Machines' spec that selects another image."""
        self.notify("# the image pins the kubelet")
        self.provider.image = PATCH
        advice = await self.show_apply(await self.show_plan(MINOR))
        self.notify("# abort, and a second plan")
        self.notify("\n".join(await self.abort()))
        await self.show_plan(MINOR)
        self.notify("# the rollout is paused, and resumed with another image")
        patch = self.follow(advice)[:-1]
        await self.show_plan(MINOR)
        self.provider.image = ""
        self.plane.kubectl(*patch, json.dumps({"spec": {"paused": False, "template": {"spec": new_image}}}))
        await self.show_apply(await self.show_plan(MINOR))

    def _print_event(self, event: Event) -> None:
        if isinstance(event, StageBegins):
            self._is_rolling = event.stage in _ROLLOUT_STAGES
        elif isinstance(event, Note) and self._is_rolling:
            self.notify(event.line)
            for text in [text for text in self.reactions if text in event.line and "warning" in event.line]:
                self.reactions.pop(text)()

    async def _keep_pace(self) -> None:
        """Slow simulated time down to real time while the real controllers are working."""
        while True:
            await asyncio.sleep(1)
            if self._cloud.done():
                raise SystemExit("".join(traceback.format_exception(self._cloud.exception())))
            time.sleep(1 if self._is_rolling else 0)  # noqa: TID251 - it has to stop the simulated loop

    async def _run_cloud(self) -> None:
        while True:
            try:
                await self.provider.reconcile(self._real)
                await run_pods(self._real)
            except ApiError as error:
                self.notify(f"provider: {error.message}")
            await asyncio.sleep(3)
