"""Carries new kubelet certificates from a control plane to the workers. Their keys are never stored on this machine."""

import asyncio
from dataclasses import dataclass, field

from kubectl_upgrade.engine.remote.actions import StillRuns
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.repair.discovery.node_state import observe
from kubectl_upgrade.repair.execution.run import RepairRun
from kubectl_upgrade.repair.plans.plan import RepairNode
from kubectl_upgrade.repair.plans.steps import ISSUE
from kubectl_upgrade.steps.base import Action


@dataclass(slots=True)
class KubeletCertificates:
    """Renews the workers' kubelet certificates during one apply.

    The issuing control plane runs one action at a time, so each action serves all workers that are waiting by then.
    """

    run: RepairRun
    _waiting: set[str] = field(default_factory=set)
    _issued: dict[str, bytes] = field(default_factory=dict)
    _turn: asyncio.Lock = field(default_factory=asyncio.Lock)

    async def renew(self, step_id: StepId, action: Action) -> str:
        """Run the step on a worker, unless its kubelet has a valid certificate again."""
        run, name = self.run, step_id.target
        node = run.plan.nodes[name]
        await run.install_scripts(node)
        await run.raise_fence(node)
        await run.await_idle(node)
        if (output := await run.earlier_output(step_id)) is not None:
            return output
        if run.earlier_attempt(step_id) is None:
            state = await observe(run.world, node.machine, frozenset({run.plan.cluster.ca_hash}))
            if isinstance(state, Unknown):
                raise StepError(f"{step_id}: {state.reason}", fix="run apply again")
            if not state.expired():
                run.note(f"{name}: the kubelet has a valid certificate again, so it was left alone")
                return ""
        return (await self._exchange(step_id, action, await self._certificate(step_id)))[0]

    def _issuer(self) -> RepairNode:
        """A control plane whose API server is running."""
        plan = self.run.plan
        return min(plan.control_planes, key=lambda node: bool(plan.renewal and node.name in plan.renewal.keep_stopped))

    async def _certificate(self, step_id: StepId) -> bytes:
        """Return this worker's new certificate, and have it issued first unless another worker's request included it.

        The request has a line `NAME ADDRESS` for each worker, and the reply has a line `NAME CERTIFICATE`.
        """
        name, issuer = step_id.target, self._issuer()
        self._waiting.add(name)
        async with self._turn:
            if name not in self._issued:
                await self.run.await_idle(issuer)
                names, self._waiting = sorted({name, *self._waiting}), set()
                issue = StepId(step_id.hop, step_id.stage, issuer.name, ISSUE.name)
                message = "".join(f"{node} {self.run.plan.nodes[node].address}\n" for node in names)
                _, reply = await self._exchange(issue, ISSUE, message.encode())
                for line in reply.splitlines(keepends=True):
                    worker, _, certificate = line.partition(b" ")
                    self._issued[worker.decode(errors="replace")] = certificate
        if name not in self._issued:
            raise StepError(
                f"{step_id}: {issuer.name} has sent no certificate",
                fix=f"if `kubectl get node {name} -o wide` shows the address in the plan, run apply again; "
                "otherwise, plan again",
            )
        return self._issued.pop(name)

    async def _exchange(self, step_id: StepId, action: Action, message: bytes) -> tuple[str, bytes]:
        """Run an action that waits for one message. Returns its output and its reply."""
        run, replies = self.run, [b""]

        async def send(still_runs: StillRuns) -> None:
            replies.append(await run.send(step_id.target, message, still_runs))

        return await run.run_action(step_id, action, send), replies[-1]
