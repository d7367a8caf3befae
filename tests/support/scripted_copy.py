"""A copy of a simulated cluster that answers the forecast's requests. tests/forecast asks a real scheduler instead."""

import gzip
import json
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from urllib.parse import unquote

from kubectl_upgrade.engine.run_state.run import Stop
from kubectl_upgrade.model.errors import NodeUnreachableError
from kubectl_upgrade.operations.prepare import Preparation
from kubectl_upgrade.simulation.resources.api_paths import PODS
from kubectl_upgrade.simulation.resources.store import copy_json
from kubectl_upgrade.simulation.world import simulated_world

FULL = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "0/3 nodes. No victims."}


@dataclass
class NodesWithCopy:
    """Simulated nodes, of which one relays requests to a copy. Its scheduler takes the last worker that is not
    cordoned, that the pod's nodeSelector allows, and for which `fits(pod, pods on that worker)` holds.
    """

    world: object
    model: object
    fits: Callable[[dict, list[dict]], bool] = lambda _pod, _neighbours: True
    seconds_per_message: float = 0
    breaks_at: str = ""
    requests: list[str] = field(default_factory=list)
    pods: dict[str, dict] = field(default_factory=dict)
    cordoned: set[str] = field(default_factory=set)

    def __getattr__(self, name):
        return getattr(self.world.nodes, name)

    async def ask(self, _machine, _fence, message):
        await self.world.clock.sleep(self.seconds_per_message)
        lines = message.decode().splitlines()
        self.requests += lines
        if lines[0] == "BEGIN":
            self.pods = {pod["metadata"]["name"]: copy_json(pod) for pod in self.model.store.within(PODS)}
            for pod in self.pods.values():
                pod["spec"]["schedulerName"] = "default-scheduler"
        if lines[0] in {"BEGIN", "PASS", "FAIL"}:
            return b'"schedulerName":"default-scheduler"\n'
        if self.breaks_at and self.breaks_at in lines[0]:
            raise NodeUnreachableError("ssh to cp1: connection closed")
        bodies = [json.dumps(self._respond(*line.split(" ", 2))) for line in lines]
        return gzip.compress("".join(f"{body}\nHTTP 200\n" for body in bodies).encode())

    def _respond(self, method, path, body=""):
        path, _, query = path.partition("?")
        name, (_, _, selector) = path.rpartition("/")[2], unquote(query).partition("=")
        key, _, value = selector.partition("=")
        if method == "POST":
            pod = json.loads(body)
            pod["metadata"]["uid"], pod["status"] = pod["metadata"]["name"], {"conditions": [FULL]}
            self.pods[pod["metadata"]["name"]] = pod
            self._schedule(pod)
        elif method == "DELETE":
            self.pods.pop(name, None)
        elif method == "PATCH" and "/nodes/" in path:
            (self.cordoned.add if json.loads(body)["spec"]["unschedulable"] else self.cordoned.discard)(name)
            for pod in self._on(None):
                self._schedule(pod)
        elif key == "spec.nodeName":
            return {"items": self._on(value)}
        elif key:
            return {"items": [pod for pod in self.pods.values() if pod["metadata"]["labels"].get(key) == value]}
        return {"spec": {}}

    def _on(self, node):
        return [pod for pod in self.pods.values() if pod["spec"].get("nodeName") == node]

    def _schedule(self, pod):
        for node in reversed(self.model.nodes.values()):
            wanted = pod["spec"].get("nodeSelector", {}).get("kubernetes.io/hostname", node.name)
            usable = not node.control_plane and node.name not in self.cordoned
            if usable and wanted == node.name and self.fits(pod, self._on(node.name)):
                pod["spec"]["nodeName"], pod["status"] = node.name, {}
                return


def with_copy(model, **script):
    world = simulated_world(model)
    return replace(world, nodes=NodesWithCopy(world, model, **script))


async def forecast_of(world, plan):
    """The forecast that `prepare` makes."""
    preparation = Preparation(world=world, plan=plan, watch=lambda _: None, stop=Stop())
    await preparation.prepare()
    assert all(node.error is None for node in preparation.found.values())
    return preparation.forecasts[0]


def effects_on(forecast, name):
    """The kinds of effects on the workload `namespace/name`."""
    (found,) = (one for one in forecast.as_json()["workloads"] if one["name"] == name)
    return {effect["kind"] for effect in found["effects"]}
