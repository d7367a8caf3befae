"""Lock, fences and journals stay consistent under random sequences of actions and crashes."""

import asyncio
from collections.abc import Coroutine
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import pytest
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule

from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.guarded_cluster import GuardedCluster
from kubectl_upgrade.model.errors import ConflictError, LockedError, StepError, UpgradeError
from kubectl_upgrade.model.names import EPOCH_ANNOTATION, LOCK_PATH
from kubectl_upgrade.simulation.loop import VirtualLoop
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import Fence, Journal, Machine, World

UID = "3f2b7c1e-0000-4000-8000-0123456789ab"
NAMES = ("ann", "bob", "cleo")
WHO = st.sampled_from(NAMES)
NODE = st.sampled_from(("cp1", "w1"))


@dataclass
class Operator:
    """An operator's state folder, and possibly a running client."""

    name: str
    folder: Folder
    world: World
    journal: Journal | None = None
    fence: Fence | None = None
    pending: list[tuple[str, dict[str, Any]]] = field(default_factory=list)
    """patches that a frozen client was about to send; it does nothing else before it wakes"""


class LockFenceJournal(RuleBasedStateMachine):
    """Calls the engine's own functions in small steps."""

    def __init__(self) -> None:
        super().__init__()
        self.loop = VirtualLoop()
        self.model = sample(1, 1)
        self.operators = {
            name: Operator(name, folder, simulated_world(self.model, folder))
            for number, name in enumerate(NAMES)
            for folder in [Folder(number, name)]
        }
        self.epochs: dict[str, Fence | None] = {"cp1": None, "w1": None}
        self.units = 0
        self.recorded: set[str] = set()
        self.stale_actions: list[str] = []

    def teardown(self) -> None:
        tasks = asyncio.all_tasks(self.loop)
        for task in tasks:
            task.cancel()
        self.do(asyncio.wait(tasks) if tasks else asyncio.sleep(0))
        self.loop.close()

    def do[T](self, work: Coroutine[Any, Any, T]) -> T:
        return self.loop.run_until_complete(work)

    def machine(self, name: str) -> Machine:
        return Machine(name, self.model.nodes[name].address)

    async def _take_lock_and_fence(self, operator: Operator, epoch: int, *, create: bool) -> None:
        assert operator.journal is not None
        fence = Fence(operator.journal.run, epoch, lock.owner(operator.journal.nonce))
        claim = lock.Claim(fence=fence, nonce=operator.journal.nonce, plan="p", who=operator.name, since="now")
        try:
            await lock.take(operator.world.cluster, claim, create=create)
        except LockedError:
            await operator.journal.close()
            operator.journal = None
            raise
        nodes = operator.world.nodes
        await nodes.install(self.machine("cp1"))
        try:
            await nodes.raise_fence(self.machine("cp1"), fence)
        except LockedError:  # somebody deleted the lock during a run, but its fences keep others out
            if create:
                await lock.release(operator.world.cluster, fence)
            await operator.journal.close()
            operator.journal = None
            raise
        operator.fence = fence

    @rule(who=WHO)
    def begin(self, who: str) -> None:
        operator = self.operators[who]
        if operator.journal is not None or operator.pending:
            return

        async def work() -> None:
            operator.journal = await operator.world.state.resume(UID) or await operator.world.state.begin(UID, "p")
            held = await lock.holder(operator.world.cluster)
            await self._take_lock_and_fence(operator, held.epoch if held is not None else 1, create=True)

        with suppress(LockedError):
            self.do(work())

    @rule(who=WHO)
    def take_over(self, who: str) -> None:
        operator = self.operators[who]

        async def work() -> None:
            held = await lock.holder(operator.world.cluster)
            if held is None or operator.journal is not None:
                return
            operator.journal = await operator.world.state.adopt(UID, held.run, "p")
            await self._take_lock_and_fence(operator, held.epoch + 1, create=False)
            # change the node, so that requests prepared by the old client meet a newer one
            guarded = GuardedCluster(operator.world.cluster, operator.fence)  # type: ignore[arg-type]
            for name in ("cp1", "w1"):
                annotation = {"metadata": {"annotations": {EPOCH_ANNOTATION: f"{held.run[:8]}-{held.epoch + 1}"}}}
                await guarded.patch(f"/api/v1/nodes/{name}", annotation)

        with suppress(LockedError):
            self.do(work())

    @rule(who=WHO, node=NODE)
    def act(self, who: str, node: str) -> None:
        """Write the journal, check fence and lock, then start: the engine's order."""
        operator = self.operators[who]
        if operator.fence is None or operator.pending:
            return
        self.units += 1
        unit = f"upgrade-cp-{operator.fence.run[:8]}-{self.units:012x}-1"

        async def work() -> None:
            assert operator.journal is not None
            assert operator.fence is not None
            await operator.journal.append({"event": "step-begins", "subject": unit})
            self.recorded.add(unit)
            await operator.world.nodes.install(self.machine(node))
            await operator.world.nodes.raise_fence(self.machine(node), operator.fence)
            if node == "w1":
                await lock.require(operator.world.cluster, operator.fence)
            words = ["v1.34.4", "apt"]
            await operator.world.nodes.start(self.machine(node), operator.fence, unit, "restart-kubelet", words)
            if node == "w1":  # on a control plane only the fence decides, even without a lock
                await self._check_lock_holder(operator, f"start {unit}")

        with suppress(LockedError, StepError):
            self.do(work())

    async def _check_lock_holder(self, operator: Operator, what: str) -> None:
        """The lock belongs to whoever acts, or somebody has deleted it."""
        held = await lock.holder(self.operators["ann"].world.cluster)
        own = operator.fence
        if held is not None and own is not None and (held.run, held.epoch) != (own.run, own.epoch):
            self.stale_actions.append(what)

    @rule(who=WHO, node=NODE)
    def write(self, who: str, node: str) -> None:
        operator = self.operators[who]
        if operator.fence is None or operator.pending:
            return
        guarded = GuardedCluster(operator.world.cluster, operator.fence)

        async def work() -> None:
            path = f"/api/v1/nodes/{node}"
            version = (await guarded.get(path))["metadata"]["resourceVersion"]
            body = {"metadata": {"resourceVersion": version, "annotations": {"by": operator.name}}}
            await guarded.patch(path, body)
            await self._check_lock_holder(operator, f"patch {node}")

        with suppress(LockedError, ConflictError):
            self.do(work())

    @rule(node=NODE)
    def freeze_before_writing(self, node: str) -> None:
        """The lock's holder has read the node and the lock, and then the laptop is closed."""
        for operator in self.operators.values():
            if operator.fence is not None:
                self._freeze(operator, node)

    def _freeze(self, operator: Operator, node: str) -> None:
        async def work() -> None:
            path = f"/api/v1/nodes/{node}"
            version = (await operator.world.cluster.get(path))["metadata"]["resourceVersion"]
            await lock.require(operator.world.cluster, operator.fence)  # type: ignore[arg-type]
            body = {"metadata": {"resourceVersion": version, "annotations": {"late": operator.name}}}
            operator.pending.append((path, body))

        with suppress(LockedError):
            self.do(work())

    @rule()
    def wake(self) -> None:
        """The frozen client sends its requests. After a take-over the nodes have changed, so they fail.

        If the lock was only deleted, the old run still holds the fences. Its one pending request may succeed then.
        """
        for operator in self.operators.values():
            self._wake(operator)

    def _wake(self, operator: Operator) -> None:
        pending, operator.pending = operator.pending, []

        async def work() -> None:
            for path, body in pending:
                with suppress(ConflictError):
                    await operator.world.cluster.patch(path, body)
                    if self.model.nodes["cp1"].fence != operator.fence:
                        await self._check_lock_holder(operator, f"late patch of {path}")

        self.do(work())

    @rule(who=WHO)
    def crash(self, who: str) -> None:
        """Kill the client. Its state folder stays."""
        old = self.operators[who]
        for client in self.model.clients:
            if getattr(old.world.nodes, "_client", None) is client:
                client.kill()
        self.operators[who] = Operator(who, old.folder, simulated_world(self.model, old.folder))

    @rule(node=NODE)
    def wait(self, node: str) -> None:
        """Wait until the node's action has ended."""
        self.do(asyncio.sleep(120))
        assert all(unit.state != "running" for unit in self.model.nodes[node].units.values())

    @precondition(lambda self: self.model.landed)
    @rule()
    def unlock(self) -> None:
        """Somebody deletes the lock. The fences stay."""
        world = simulated_world(self.model, Folder(99, "somebody"))

        async def work() -> None:
            held = await lock.holder(world.cluster)
            if held is not None:
                await world.cluster.delete(LOCK_PATH, uid=held.uid)

        self.do(work())

    @rule(who=WHO)
    def end(self, who: str) -> None:
        """Release the nodes first and the lock last."""
        operator = self.operators[who]
        if operator.fence is None or operator.journal is None or operator.pending:
            return

        async def work() -> None:
            for name in ("cp1", "w1"):
                await operator.world.nodes.release(self.machine(name), operator.fence)  # type: ignore[arg-type]
            await lock.release(operator.world.cluster, operator.fence)  # type: ignore[arg-type]
            await operator.journal.finish()  # type: ignore[union-attr]
            await operator.journal.close()  # type: ignore[union-attr]
            operator.journal = operator.fence = None

        with suppress(UpgradeError):
            self.do(work())

    @invariant()
    def only_the_lock_holder_acts(self) -> None:
        assert self.stale_actions == []

    @invariant()
    def every_action_is_in_the_journal(self) -> None:
        for node in self.model.nodes.values():
            assert set(node.units) <= self.recorded

    @invariant()
    def epochs_never_go_down(self) -> None:
        for name, before in self.epochs.items():
            now = self.model.nodes[name].fence
            if before is not None and now is not None and before.run == now.run:
                assert now.epoch >= before.epoch
            self.epochs[name] = now

    @invariant()
    def one_action_runs_at_a_time_on_a_node(self) -> None:
        for node in self.model.nodes.values():
            assert sum(unit.state == "running" for unit in node.units.values()) <= 1


def _settings(examples: int) -> settings:
    return settings(
        max_examples=examples, stateful_step_count=40, deadline=None, suppress_health_check=[HealthCheck.too_slow]
    )


class TestLockFenceJournal(LockFenceJournal.TestCase):
    settings = _settings(20)


@pytest.mark.slow
class TestManyOrdersOfLockFenceJournal(LockFenceJournal.TestCase):
    settings = _settings(300)
