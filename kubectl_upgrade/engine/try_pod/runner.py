"""Runs take-pod-baseline and try-pod on one worker: schedules the pod, runs the action on it, and deletes it.

The action also runs if there is no pod, so that the node has a record of every outcome. The outcome follows the plan's
arguments: `pod UID`, `unschedulable`, or `skipped` and the words of the reason.
"""

import re
from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import dataclass, replace

from kubectl_upgrade.engine.remote.actions import Attempt
from kubectl_upgrade.engine.run_state.retry import retry_ssh
from kubectl_upgrade.engine.try_pod.manifest import pod_manifest, taint_id, taint_name
from kubectl_upgrade.engine.try_pod.pod_start import PodStart, read_start
from kubectl_upgrade.engine.try_pod.scheduling import (
    BASELINE_SCHEDULING_SECONDS,
    NoPodError,
    PodScheduling,
    UnschedulableError,
)
from kubectl_upgrade.facts.hosts.try_pod import pod_test
from kubectl_upgrade.model.awaited import Awaited, AwaitedPod
from kubectl_upgrade.model.errors import StepError, awaiting
from kubectl_upgrade.model.host.try_pod import PodTest
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.steps.base import Action
from kubectl_upgrade.steps.try_pod import TakePodBaseline, TryPod
from kubectl_upgrade.text.formatting import visible
from kubectl_upgrade.workloads.regressions.node_record import blocking_taints
from kubectl_upgrade.world import Json, Machine, Nodes

# node/helper.sh accepts fewer than 100 arguments
_MOST_WORDS = 80


@dataclass(frozen=True, slots=True, kw_only=True)
class PodTestRunner:
    """Runs one of the two steps."""

    nodes: Nodes
    machine: Machine
    scheduling: PodScheduling
    act: Callable[[Action], Awaitable[str]]
    """runs an action on the node, and returns its output"""
    last: Attempt | None = None
    """the action's latest attempt on the node. If it is still running, `run` attaches to it and creates no new pod"""
    warn: Callable[[str], None] = lambda _: None
    """receives the reason why the baseline has no pod"""
    on_start: Callable[[PodStart], None] = lambda _: None
    """receives whether the pod of the baseline has started"""
    earlier_taints: Collection[str] = ()
    """the keys of the taints that the node had at the start of its turn, which may be days after the baseline"""

    async def run(self, step: TakePodBaseline | TryPod, action: Action) -> str:
        """Return the action's output. Raises StepError if try-pod finds a regression.

        If the client is interrupted, the pod is kept, because the action continues on the node.
        """
        test_facts = await self._read_node()
        baseline = test_facts.baseline if isinstance(test_facts, PodTest) and isinstance(step, TryPod) else None
        namespace = baseline.namespace if baseline else await self.scheduling.choose_namespace()
        try:
            if self.last is not None and self.last.state == "running":
                output = await self.act(replace(action, args=self.last.action[1:]))
                if isinstance(step, TakePodBaseline):
                    await self._report_start(output, namespace)
            elif isinstance(step, TryPod):
                output = await self._try_pod(step, action, test_facts)
            else:
                output = await self._take_baseline(action, test_facts, namespace)
        except StepError as error:
            if rejection := await self.scheduling.kubelet_rejection(namespace):
                error.add_note(f"the kubelet has rejected the pod: {visible(rejection)}")
            await self.scheduling.delete(namespace)
            raise
        await self.scheduling.delete(namespace)
        return output

    async def _take_baseline(self, action: Action, test_facts: Maybe[PodTest], namespace: str) -> str:
        """Schedule a pod that tolerates the node's current taints, and have the action record the result."""
        if isinstance(test_facts, Unknown):
            return await self._skip_baseline(action, test_facts.reason, PodStart("untested"))
        taints = blocking_taints(await self.scheduling.read_node())
        manifest = self._manifest(action, test_facts, namespace, taints)
        try:
            uid = await self.scheduling.schedule(manifest, BASELINE_SCHEDULING_SECONDS)
        except NoPodError as error:
            return await self._skip_baseline(action, str(error), PodStart.prevented_by(error))
        except UnschedulableError as error:
            why = f"kube-scheduler does not place it: {error}"
            return await self._skip_baseline(action, why, PodStart.prevented_by(error))
        output = await self._act(action, "pod", uid, namespace, *map(taint_id, taints[:_MOST_WORDS]))
        await self._report_start(output, namespace)
        return output

    async def _report_start(self, output: str, namespace: str) -> None:
        """Tell `on_start` whether the baseline's pod has started, and whether its network works."""
        lines = output.splitlines()
        if Tag.TRIED.texts(lines) and not Tag.NOT_TRIED.texts(lines):
            self.on_start(PodStart("started", has_network=True))
        elif Tag.TRIED.texts(lines):  # the pod has started, but has not passed the test of its network
            test_facts = await self._read_node()
            baseline = test_facts.baseline if isinstance(test_facts, PodTest) else None
            self.on_start(PodStart("started", network_error=baseline.network_error if baseline else "has no network"))
        else:
            self.on_start(await read_start(self.scheduling, namespace, "; ".join(Tag.NOT_TRIED.texts(lines))))

    async def _skip_baseline(self, action: Action, why: str, start: PodStart) -> str:
        self.on_start(start)
        self.warn(f"warning: try-pod will skip the workers on which no test pod can start: {visible(why)}")
        return await self._act(action, "skipped", *_words(why))

    async def _try_pod(self, step: TryPod, action: Action, test_facts: Maybe[PodTest]) -> str:
        """Schedule a pod that tolerates only the taints from before the change, and have the action judge it."""
        if isinstance(test_facts, Unknown):
            return await self._act(action, "skipped", *_words(test_facts.reason))
        baseline = test_facts.baseline
        if baseline is None:
            return await self._act(action, "skipped")  # the action knows why
        tolerated = [
            taint
            for taint in blocking_taints(await self.scheduling.read_node())
            if taint_id(taint) in baseline.taints or taint["key"] in self.earlier_taints
        ]
        manifest = self._manifest(action, test_facts, baseline.namespace, tolerated)
        try:
            uid = await self.scheduling.schedule(manifest, step.timeout_seconds)
        except NoPodError as error:
            return await self._act(action, "skipped", *_words(str(error)))
        except UnschedulableError as error:
            return await self._report_unschedulable(action, str(error), tolerated)
        pod = AwaitedPod(baseline.namespace, manifest["metadata"]["name"], uid, self.machine.name)
        with awaiting(lambda: Awaited(pods=(pod,))):
            return await self._act(action, "pod", uid)

    async def _report_unschedulable(self, action: Action, message: str, tolerated: Sequence[Json]) -> str:
        """Tell the action that the pod cannot be scheduled, and add the scheduler's message to its failure.

        The new taints are added too, because newer schedulers do not name them.
        """
        taints = blocking_taints(await self.scheduling.read_node())
        new = sorted({*map(taint_name, taints)} - {*map(taint_name, tolerated)})
        try:
            return await self._act(action, "unschedulable")
        except StepError as error:
            error.add_note(f"kube-scheduler: {visible(message)}")
            if new:
                error.add_note(f"taints that {self.machine.name} did not have before the run: {', '.join(new)}")
            raise

    async def _read_node(self) -> Maybe[PodTest]:
        outputs = await retry_ssh(self.scheduling.clock, lambda: self.nodes.probe(self.machine, ("pod-test",)))
        return pod_test(outputs["pod-test"])

    def _manifest(self, action: Action, test_facts: PodTest, namespace: str, tolerated: Sequence[Json]) -> Json:
        return pod_manifest(
            short_run_id=self.scheduling.short_run_id,
            node=self.machine.name,
            namespace=namespace,
            image=test_facts.image,
            tolerated=tolerated,
            lifetime_seconds=action.limit_seconds,
        )

    async def _act(self, action: Action, *outcome: str) -> str:
        return await self.act(replace(action, args=(*action.args, *outcome)))


def _words(text: str) -> list[str]:
    """The text as arguments of an action, without the characters that those may not contain."""
    allowed = re.sub(r"[^\sA-Za-z0-9._,:=+/-]", "", text)
    return re.findall(r"[A-Za-z0-9]\S{0,255}", allowed)[:_MOST_WORDS]
