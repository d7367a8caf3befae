"""Adds the cause to the error of a failed wait or action, and saves diagnostics from the node that is at fault.

The cause may be a broken control plane component, or the last Warning, crash or failed pull of an awaited pod. It may
also be the first broken *link* of an awaited node, in the chain from its container runtime to its pod network. A wait
only attaches to its error what it has awaited, with `awaiting`. Nothing is queried unless that error reaches the
operator.

For an action, its own node is examined, unless it has reported the health of a static pod that no longer exists.
"""

import asyncio
from collections.abc import AsyncIterator, Container, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from itertools import chain

from kubectl_upgrade.causes import Cause, first_cause, rejected_request
from kubectl_upgrade.causes.crashes import Crash, crash_of, last_error_of
from kubectl_upgrade.causes.failed_pulls import failed_pull_of
from kubectl_upgrade.causes.last_warning import last_warnings, selected_pods
from kubectl_upgrade.engine.run_state.control_plane_watch import broken_control_planes, nodes_in_progress
from kubectl_upgrade.engine.run_state.events import Note, Watch
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.retry import GENERAL_FIX
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.hosts.health import health as parse_health
from kubectl_upgrade.facts.pods.images import read_nodes_with
from kubectl_upgrade.facts.probe_hosts import probe_host
from kubectl_upgrade.model.awaited import Awaited, AwaitedPod
from kubectl_upgrade.model.errors import StepError, UpgradeError
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.text.formatting import some_of, visible
from kubectl_upgrade.world import FactOutput, Json, Machine, World

# for each of the pods, the nodes and the diagnostics, so that an API server that hangs cannot hide a node's error
_API_SECONDS, _NODE_SECONDS = 15, 60
_MOST_PODS, _MOST_NODES, _MOST_DIAGNOSTICS = 10, 7, 3


@dataclass(frozen=True, slots=True)
class FailureCauses:
    """Explains the errors of one run. It only adds notes, and never raises an error of its own."""

    world: World
    history: History
    watch: Watch
    machines: Mapping[str, Machine]
    """the nodes that may be asked, by name"""
    control_planes: Sequence[Machine] = ()
    """examined first after any wait"""

    @staticmethod
    def of(run: Run) -> FailureCauses:
        """For the nodes of a run's plan."""
        return FailureCauses(run.world, run.history, run.watch, run.machines, run.health.control_planes)

    async def explain(self, error: StepError, step: StepId | None = None, own: Machine | None = None) -> None:
        """Add notes about the cause to the error, and improve its advice.

        `own` is the node of the failed `step`. Its diagnostics are saved unless the fault is elsewhere.
        """
        awaited, at_fault = _take_awaited(error), []
        if own and (restored := _restored_pod(error, own)):
            error.add_note(restored)
        elif awaited is not None:
            if awaited.is_empty and own:
                awaited = Awaited(nodes=(own.name,))
            busy = nodes_in_progress(self.history, step)
            unhealthy = await self._explain_control_planes(error, busy)
            pods = await self._explain_pods(error, awaited)
            objects = await self._read_pods(pods[:_MOST_PODS])
            await self._explain_pulls(error, objects)
            crashed = await self._explain_crashes(error, objects)
            names = dict.fromkeys((*awaited.nodes, *(pod.node for pod in pods)))
            left_out = busy | {node.name for node in unhealthy}
            nodes = [self.machines[name] for name in names if name in self.machines and name not in left_out]
            broken = unhealthy + await self._explain_nodes(error, nodes[:_MOST_NODES])
            _advise(error, broken, crashed)
            at_fault = broken or [node for node in nodes if any(pod.node == node.name for pod in pods)][:1]
        for node in at_fault[:_MOST_DIAGNOSTICS] or ([own] if own else []):
            file = step.file if step and node == own else f"diagnostics_{node.name}.txt"
            await self._save_diagnostics(error, node, file)

    async def _explain_control_planes(self, error: StepError, busy: Container[str]) -> list[Machine]:
        """Add a note for each control plane that has a broken component and is not `busy`, and return those nodes."""
        causes: dict[str, Cause] = {}
        async with self._attempt("examine the control plane", _NODE_SECONDS):
            idle = (node for node in self.control_planes if node.name not in busy)
            causes = await broken_control_planes(self.world, idle)
        for name, cause in causes.items():
            error.add_note(_cause_note(name, cause))
        return [self.machines[name] for name in causes]

    async def _explain_pods(self, error: StepError, awaited: Awaited) -> list[AwaitedPod]:
        """Add the last Warning event of each awaited pod, with one note for equal ones. Returns all awaited pods."""
        cluster, pods = self.world.cluster, list(dict.fromkeys(awaited.pods))
        if pods or awaited.selectors:
            self.watch(Note("reading the events of the awaited pods"))
        async with self._attempt("read the events of the awaited pods", _API_SECONDS):
            for selector in awaited.selectors:
                pods += await selected_pods(cluster, selector)
            by_warning: dict[str, list[str]] = {}
            for pod, warning in (await last_warnings(cluster, pods[:_MOST_PODS])).items():
                by_warning.setdefault(warning, []).append(str(pod))
            for warning, names in by_warning.items():
                error.add_note(f"last warning of {visible(some_of(names))}: {warning}")
        return pods

    async def _read_pods(self, pods: Sequence[AwaitedPod]) -> list[Json]:
        """Read these pods, each with a list request: our RBAC role may list pods, but not get them."""
        objects: list[Json] = []
        async with self._attempt("read the status of the awaited pods", _API_SECONDS):
            for pod in pods:
                path = f"/api/v1/namespaces/{pod.namespace}/pods"
                objects += await self.world.cluster.list(path, fields=f"metadata.name={pod.name}")
        return objects

    async def _explain_pulls(self, error: StepError, pods: Sequence[Json]) -> None:
        """Say which nodes have the images that these pods cannot pull."""
        pulls = {pull: pod["metadata"]["namespace"] for pod in pods if (pull := failed_pull_of(pod))}
        if not pulls:
            return
        steps = StepId.among(reversed(self.history.steps_begun))
        drained = list(dict.fromkeys(step.target for step in steps if step.step == DrainNode.NAME))
        async with self._attempt("find the nodes that have the images of the awaited pods", _API_SECONDS):
            nodes = await read_nodes_with(self.world.cluster, {pull.image for pull in pulls}, set(pulls.values()))
            for pull in pulls:
                error.add_note(pull.note(nodes[pull.image], drained))

    async def _explain_crashes(self, error: StepError, pods: Sequence[Json]) -> list[Crash]:
        """Add a note for each crashed container, once for all pods that have it in a namespace. Returns the crashes."""
        crashes: dict[tuple[str, str], Crash] = {}
        for crash in filter(None, map(crash_of, pods)):
            crashes.setdefault((crash.pod.namespace, crash.container), crash)

        async def explain(crash: Crash) -> str:
            pod = visible(str(crash.pod))
            if crash.of_add_on and (node := self.machines.get(crash.pod.node)):
                self.watch(Note(f"reading the log of {pod}"))
                async with self._attempt(f"read the log of {pod}", _NODE_SECONDS):
                    if quoted := await last_error_of(self.world.nodes, node, crash):
                        return f"{quoted}\n  for the full log, run: {crash.logs_command}"
            return f"to see why {pod} has exited, run: {crash.logs_command}"

        for note in await asyncio.gather(*map(explain, crashes.values())):
            error.add_note(note)
        return list(crashes.values())

    async def _explain_nodes(self, error: StepError, nodes: Sequence[Machine]) -> list[Machine]:
        """Add a note with the cause on each of these nodes, and return those that have a broken link."""
        broken: set[Machine] = set()

        async def explain(node: Machine) -> list[str]:
            notes = []
            async with self._attempt(f"ask {node.name} for the cause", _NODE_SECONDS):
                health = (await probe_host(self.world.nodes, node, "health")).health
                if isinstance(health, Unknown):
                    return [f"{node.name} could not be examined: {visible(health.reason)}"]
                if cause := first_cause(node.name, health):
                    broken.add(node)
                    notes.append(_cause_note(node.name, cause))
                if rejected := rejected_request(node.name, health):
                    notes.append(rejected)
            return notes

        if nodes:
            self.watch(Note(f"looking for the cause on {some_of([node.name for node in nodes])}"))
        for note in chain.from_iterable(await asyncio.gather(*map(explain, nodes))):
            error.add_note(note)
        return [node for node in nodes if node in broken]

    async def _save_diagnostics(self, error: StepError, node: Machine, file: str) -> None:
        async with self._attempt(f"save the diagnostics from {node.name}", _NODE_SECONDS):
            evidence = (await probe_host(self.world.nodes, node, "evidence")).evidence
            if isinstance(evidence, str):
                if where := await self.history.journal.keep(file, evidence):
                    error.add_note(f"diagnostics from {node.name} (logs, containers, disk usage): {where}")
            else:
                self.watch(Note(f"could not collect diagnostics from {node.name}: {evidence.reason}"))

    @asynccontextmanager
    async def _attempt(self, what: str, seconds: int) -> AsyncIterator[None]:
        """Run the block with a time limit. If it fails or times out, tell the operator and continue."""
        try:
            async with asyncio.timeout(seconds):
                yield
        except TimeoutError:
            self.watch(Note(f"could not {what} within {seconds} s"))
        except UpgradeError as failure:
            self.watch(Note(f"could not {what}: {failure.message}"))
        except Exception as failure:  # noqa: BLE001 - even a bug must not replace the first error
            self.watch(Note(f"could not {what}: {failure!r}"))


def _cause_note(node: str, cause: Cause) -> str:
    return f"cause on {node}: {cause.message}\n  to fix it: {cause.fix}"


def _advise(error: StepError, broken: Sequence[Machine], crashes: Sequence[Crash]) -> None:
    """Point to the cause, unless the wait has advice of its own."""
    if error.fix != GENERAL_FIX:
        return
    if broken:
        error.fix = f"repair {some_of([node.name for node in broken])} as described above, then run apply again"
    elif crashes:
        error.fix = f"fix the error in the log of {visible(str(crashes[0].pod))}, then run apply again"


def _restored_pod(error: StepError, node: Machine) -> str:
    """The note about a static pod that kubeadm has given up on; empty if the action has reported none."""
    lines = Tag.HEALTH.texts(error.output.text.splitlines()) if error.output else []
    health = parse_health(FactOutput(0, "\n".join(lines)))
    cause = None if isinstance(health, Unknown) else first_cause(node.name, health)
    if cause is None:
        return ""
    # the fix of the cause would refer to the manifest and the log, which are now those of the previous pod
    return (
        f"cause on {node.name}, before kubeadm restored the previous manifest: {cause.message}\n"
        "  to fix it: correct the error on the node, then run apply again. If it comes from a setting in the ConfigMap "
        "kubeadm-config or in kubeadm's patches, run abort, correct the setting, and plan again"
    )


def _take_awaited(error: StepError) -> Awaited | None:
    """What the error, or one that it was raised from, has awaited. It is removed, so that it is explained only once."""
    candidates: list[Awaited] = []
    link: BaseException | None = error
    while link is not None:
        if isinstance(link, StepError) and link.awaited is not None:
            candidates.append(link.awaited)
            link.awaited = None
        link = link.__cause__
    return min(candidates, key=lambda awaited: awaited.is_empty, default=None)


@asynccontextmanager
async def explain_failed_wait(run: Run) -> AsyncIterator[None]:
    """Explain a wait that fails outside a step, such as at a gate."""
    try:
        yield
    except StepError as error:
        await FailureCauses.of(run).explain(error)
        raise
