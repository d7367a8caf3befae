"""Count the requests that the stage `workers` sends to a simulated API server, and the objects that it lists."""

import argparse
import asyncio
import sys
from collections import Counter
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import partial
from random import Random
from typing import Any, NamedTuple

from bench.figures import print_figure
from kubectl_upgrade.cli.main import collect_garbage_less_often
from kubectl_upgrade.engine.apply import execute
from kubectl_upgrade.engine.ready_plan import preflight
from kubectl_upgrade.engine.run_state.events import Event, StageBegins
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade, plan_upgrade
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.client.api import SimulatedApi
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.workloads import READY_AFTER, Workloads
from kubectl_upgrade.simulation.node import Node
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import DEPLOYMENTS, NAMESPACES, PODS
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import Json

_TARGET = RequestedVersion.parse("v1.35.4")
_SECONDS_PER_OBJECT = 0.0002
_READY_SECONDS = 20
_TEAM = "team"


class Listed(NamedTuple):
    """One list request."""

    path: str
    objects: int
    began: float
    ended: float


@dataclass
class Load:
    """What a client has asked for."""

    requests: int = 0
    lists: list[Listed] = field(default_factory=list)
    seconds: float = 0

    def objects(self) -> Counter[str]:
        """How many objects of each resource the lists have returned."""
        found: Counter[str] = Counter()
        for one in self.lists:
            found[one.path.rpartition("/")[2]] += one.objects
        return found


class CountingApi(SimulatedApi):
    """The API of the model's newest client. Its lists take longer the more objects they return."""

    def __init__(self, model: ModelCluster, extra_seconds: Callable[[str], float] = lambda _: 0) -> None:
        super().__init__(model.clients[-1])
        self.load = Load()
        self.extra_seconds = extra_seconds

    async def list(self, path: str, *, labels: str = "", fields: str = "") -> list[Json]:
        found = await super().list(path, labels=labels, fields=fields)
        await self._transfer(path, len(found))
        return found

    async def list_mapped[T](
        self,
        path: str,
        keep: Callable[[Json], T | None],
        *,
        shape: type[Any] = dict,
        labels: str = "",
        fields: str = "",
    ) -> tuple[T, ...]:
        found = await super().list_mapped(path, lambda obj: (keep(obj),), shape=shape, labels=labels, fields=fields)
        await self._transfer(path, len(found))
        return tuple(one for (one,) in found if one is not None)

    async def _transfer(self, path: str, count: int) -> None:
        now, seconds = self._cluster.now, count * _SECONDS_PER_OBJECT + self.extra_seconds(path)
        self.load.lists.append(Listed(path, count, now, now + seconds))
        await asyncio.sleep(seconds)

    @asynccontextmanager
    async def _request(self, call: str, path: str) -> AsyncIterator[Node]:
        self.load.requests += 1
        async with super()._request(call, path) as server:
            yield server


class _SlowWorkloads(Workloads):
    """The teams' pods take a while to start, and their controller may be behind."""

    lag = 0.0

    def start(
        self, owner: Json, node: str = "", *, name: str = "", anywhere: bool = False, at_once: bool = False
    ) -> Json:
        create = partial(super().start, owner, node, name=name, anywhere=anywhere, at_once=at_once)
        if at_once or not (self.lag and _is_of_team(owner)):
            return create()
        self._cluster.later(self.lag, create)
        return {}

    def run_pod(self, obj: Json) -> None:
        self._cluster.later(_READY_SECONDS - READY_AFTER if _is_of_team(obj) else 0, partial(super().run_pod, obj))

    def _start_containers(self, obj: Json) -> None:
        super()._start_containers(obj)
        _date_conditions(obj, self._cluster.epoch + timedelta(seconds=self._cluster.now))


def _date_conditions(pod: Json, moment: datetime) -> None:
    """A kubelet says when a condition has changed."""
    conditions = [{**one, "lastTransitionTime": f"{moment:%Y-%m-%dT%H:%M:%SZ}"} for one in pod["status"]["conditions"]]
    pod["status"] = {**pod["status"], "conditions": conditions}


def _is_of_team(obj: Json) -> bool:
    return bool(obj["metadata"]["namespace"].startswith(_TEAM))


def cluster_of_teams(
    workers: int, replicas: int, *, namespaces: int = 30, pods_per_worker: int = 28, lag: float = 0
) -> ModelCluster:
    """A cluster whose Deployments have `replicas` pods each. Their controller creates a pod `lag` seconds late."""
    model = sample(1, workers, pods_per_worker=0)
    workloads = _SlowWorkloads(model)
    vars(workloads).update(vars(model.workloads), lag=lag)
    model.workloads = workloads
    for number in range(namespaces):
        model.store.add(NAMESPACES, objects.namespace(f"{_TEAM}{number}"))
    owners = []
    for number in range(workers * pods_per_worker // replicas):
        name, space = f"app{number}", f"{_TEAM}{number % namespaces}"
        app = objects.workload(
            "Deployment", name, space, "example.org/app:1", labels={"k8s-app": name}, replicas=replicas
        )
        owners += [workloads.replica_set(model.store.add(DEPLOYMENTS, app))] * replicas
    Random(0).shuffle(owners)  # noqa: S311 - it only spreads the pods
    for owner in owners:
        _date_conditions(workloads.start(owner, at_once=True), model.epoch)
    return model


async def load_of_workers(
    model: ModelCluster, max_unavailable: str, extra_seconds: Callable[[str], float] = lambda _: 0
) -> Load:
    """Upgrade the cluster, and return the load of the stage `workers`."""
    options = Options(availability_probe=False, max_unavailable=max_unavailable)
    plan = plan_upgrade(await check_upgrade(simulated_world(model), _TARGET, options))
    world = simulated_world(model)
    api = CountingApi(model, extra_seconds)
    world = replace(world, cluster=api)
    stages: dict[str, Load] = {}
    began = model.now

    def watch(event: Event) -> None:
        nonlocal began
        api.load.seconds = model.now - began
        if isinstance(event, StageBegins):
            api.load = stages[event.stage] = Load()
            began = model.now

    await execute(world, await preflight(world, plan), ApplyOptions(who="bench", watch=watch, stop=Stop()))
    return stages["workers"]


def main(words: Sequence[str] = ()) -> None:
    """Upgrade one cluster and print the figures."""
    parser = argparse.ArgumentParser(prog="python -m bench.api_load", description=__doc__)
    parser.add_argument("--workers", type=int, default=100)
    parser.add_argument("--replicas", type=int, default=10, help="of each Deployment")
    parser.add_argument("--max-unavailable", default="10%")
    parser.add_argument("--lag", type=float, default=0, help="seconds until the controller replaces a pod")
    given = parser.parse_args(words)
    collect_garbage_less_often()
    model = cluster_of_teams(given.workers, given.replicas, lag=given.lag)
    pods = len(list(model.store.within(PODS)))
    load = loop.run(load_of_workers(model, given.max_unavailable))
    name, listed = f"api-load-{given.workers}", load.objects()
    print_figure(f"{name}-virtual", load.seconds, "s", "")
    print_figure(f"{name}-pods", listed["pods"] / pods, "whole clusters", "<= 48")
    print_figure(f"{name}-requests-per-worker", load.requests / given.workers, "", "")
    print_figure(f"{name}-pods-per-worker", listed["pods"] / given.workers, "", "")
    print_figure(f"{name}-other-objects-per-worker", (listed.total() - listed["pods"]) / given.workers, "", "")


if __name__ == "__main__":
    main(sys.argv[1:])
