"""The World of the simulated cluster, whose API never answers, and an operator who repairs it."""

import asyncio
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import timedelta

from kubectl_upgrade.engine.run_state.run import ApplyOptions, Limits, Stop
from kubectl_upgrade.model.errors import ApiError, LockedError, NodeUnreachableError, StepError
from kubectl_upgrade.model.names import REPAIR_RUN_SUFFIX
from kubectl_upgrade.repair.apply import abort_repair, apply_repair
from kubectl_upgrade.repair.diagnosis import Choices, diagnose
from kubectl_upgrade.repair.discovery import Leads, discover
from kubectl_upgrade.repair.plan import GONE, GoneWaiver
from kubectl_upgrade.repair.plan_file import load_any, write_repair
from kubectl_upgrade.simulation.faults import ClientKilled
from kubectl_upgrade.simulation.state import Folder, MemoryState
from kubectl_upgrade.world import FactOutput, Machine, UnitStatus, World
from tests.repair.actions import ActionFailedError, Actions
from tests.repair.model import CA, START

# cp2 holds it
VIRTUAL_IP = "192.0.2.250"
WAIVERS = (GoneWaiver(check=GONE, reason="the machine has burnt out", until="2999-12-31"),)


@dataclass
class Unit:
    action: str
    state: str = "running"
    code: int | None = None
    output: str = ""
    task: object = None
    message: object = None
    reply: bytes = b""


class Site:
    def __init__(self, cluster):
        self.cluster = cluster
        self.folder = Folder(0)
        self.clients, self.events, self.started = [], [], []
        self.on_point = lambda _: None
        """is called wherever a fault can be injected"""
        machines = {Machine(node.name, node.address): node.control_plane for node in cluster.nodes.values()}
        self.leads = Leads(
            name="prod",
            ca_hashes=frozenset({CA}),
            control_planes=tuple(one for one in machines if machines[one]),
            workers=tuple(one for one in machines if not machines[one]),
        )

    def world(self):
        self.clients.append(client := Client(self))
        return World(nodes=client, cluster=client, clock=client, state=MemoryState(client, self.folder), hooks=None)

    async def plan(self, **choices):
        survey = await discover(self.world(), self.leads, choices.get("restore", ""))
        return load_any(write_repair(diagnose(survey, self.leads, Choices(**choices))).encode(), "the plan")

    async def apply(self, plan, take_over="", pause_after=""):
        options = ApplyOptions(who="ops", watch=self.events.append, stop=Stop(), limits=Limits(pause_after))
        await apply_repair(self.world(), plan, self.leads, options, take_over=take_over)

    async def abort(self, plan, run=""):
        options = ApplyOptions(who="ops", watch=self.events.append, stop=Stop(command="abort"))
        await abort_repair(self.world(), plan, options, run)

    @property
    def holder(self):
        return next((node.fence.run[:8] for node in self.cluster.nodes.values() if node.fence), "")

    def kill_clients(self):
        for client in self.clients:
            client.killed = True

    def cut_power(self, name):
        node = self.cluster.nodes[name]
        node.up = False
        for unit in node.units.values():
            if unit.state == "running":
                unit.state = "interrupted"
                unit.task.cancel()
        asyncio.get_running_loop().call_later(30, lambda: self.cluster.change(name, up=True).settle())

    async def run_unit(self, node, unit, args):
        async def durable():
            self.cluster.settle()
            self.on_point(f"action {unit.action} {node.name}")
            await asyncio.sleep(0.5)

        try:
            await durable()
            await getattr(Actions(self.cluster, node, unit, durable), unit.action.replace("-", "_"))(*args)
            await durable()
            unit.code = 0
        except ActionFailedError as error:
            unit.code, unit.output = 1, f"{unit.output}Failed: {error}\n"
        unit.state = "exited"


class Client:
    """One process: its ssh connections, its API client and its clock."""

    def __init__(self, site):
        self.site, self.killed = site, False

    def check(self):
        if self.killed:
            raise ClientKilled

    @asynccontextmanager
    async def call(self, point):
        self.check()
        yield
        self._done(f"{point.call} {point.path}")

    def _done(self, what):
        self.site.on_point(what)
        self.check()

    def monotonic(self):
        return asyncio.get_running_loop().time()

    def now(self):
        return START + timedelta(seconds=self.monotonic())

    async def sleep(self, seconds):
        await asyncio.sleep(seconds)
        self.check()

    async def get(self, *_, **__):
        raise ApiError("connection refused")

    list_mapped = get

    async def install(self, machine):
        await self._connect(machine)

    async def _connect(self, machine):
        await self.sleep(0.05)
        for node in self.site.cluster.nodes.values():
            if node.address == machine.address.replace(VIRTUAL_IP, "192.0.2.12") and node.up and node.ssh:
                return node
        raise NodeUnreachableError(f"ssh to {machine.address}: no route to host")

    async def probe(self, machine, facts):
        node, now = await self._connect(machine), int(self.now().timestamp())
        run = [f"fence {node.fence.run} {node.fence.epoch} {node.fence.owner}"] if node.fence else []
        run += [f"unit {name} {unit.state} {unit.code} 0 {unit.action}" for name, unit in node.units.items()]
        names = (fact.split()[0] for fact in facts)
        return {n: FactOutput(0, "\n".join(run) if n == "run" else self.site.cluster.fact(node, n, now)) for n in names}

    async def raise_fence(self, machine, fence):
        node = await self._connect(machine)
        if node.fence and not node.fence.run.endswith(REPAIR_RUN_SUFFIX):
            node.suspended = node.fence
        else:
            _require_replaceable(node, fence)
        node.fence = fence
        self._done(f"fence {node.name}")

    async def start(self, machine, fence, unit, action, args):
        node = await self._connect(machine)
        if node.fence != fence:
            raise LockedError(f"{node.name} has another fence")
        if unit not in node.units:
            _require_idle(node)
            node.units[unit] = started = Unit(action)
            started.task = asyncio.create_task(self.site.run_unit(node, started, args))
            self.site.started.append((action, node.name))

    async def wait(self, machine, unit, seconds, offset=0):
        found = (await self._connect(machine)).units[unit]
        await asyncio.wait([found.task], timeout=seconds)
        if found.task.done() and not found.task.cancelled():
            found.task.result()
        await self._connect(machine)
        return UnitStatus(found.state, found.code, found.output[offset:], len(found.output))

    async def ask(self, machine, _fence, message):
        for unit in (await self._connect(machine)).units.values():
            if unit.message and not unit.message.done():
                unit.message.set_result(message)
                await self._connect(machine)
                return unit.reply
        return None

    async def release(self, machine, fence):
        node = await self._connect(machine)
        _require_replaceable(node, fence)
        _require_idle(node)
        node.fence, node.suspended, node.units, node.keep = node.suspended, None, {}, {}
        self._done(f"release {node.name}")


def _require_replaceable(node, fence):
    if node.fence not in {None, fence} and (node.fence.run != fence.run or node.fence.epoch >= fence.epoch):
        raise LockedError(f"{node.name} has another fence")


def _require_idle(node):
    if any(unit.state == "running" for unit in node.units.values()):
        raise StepError(f"an action is running on {node.name}")
