"""The World of the simulated cluster, whose API never answers, and an operator who repairs it."""

import asyncio
from contextlib import asynccontextmanager
from datetime import timedelta

from kubectl_upgrade.engine.run_state.run import ApplyOptions, Limits, Stop
from kubectl_upgrade.model.errors import ApiError, NodeUnreachableError
from kubectl_upgrade.repair.diagnosis.diagnose import Choices, diagnose
from kubectl_upgrade.repair.discovery.find_nodes import Leads, discover
from kubectl_upgrade.repair.execution.apply import abort_repair, apply_repair
from kubectl_upgrade.repair.plans.plan import GONE, GoneWaiver
from kubectl_upgrade.repair.plans.plan_file import load_any, write_repair
from kubectl_upgrade.simulation.faults import ClientKilled
from kubectl_upgrade.simulation.state import Folder, MemoryState
from kubectl_upgrade.world import FactOutput, Machine, World
from tests.repair.actions import ActionFailedError, Actions
from tests.repair.facts import fact
from tests.repair.model import CA, START

# cp2 holds it
VIRTUAL_IP = "192.0.2.250"
WAIVERS = (GoneWaiver(check=GONE, reason="the machine has burnt out", until="2999-12-31"),)


class Site:
    def __init__(self, cluster):
        self.cluster = cluster
        self.folder = Folder(0)
        self.clients, self.events, self.started = [], [], []
        self.actions = {}
        """the last one on each node"""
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
        if unit := node.running_unit:
            unit.interrupt(by_reboot=True)
        asyncio.get_running_loop().call_later(30, lambda: self.cluster.change(name, up=True).settle())

    def fact(self, node, now, name, *arguments):
        return fact(self.cluster, node, now, name, *arguments)

    async def run_unit(self, node, unit):
        async def durable():
            self.cluster.settle()
            self.on_point(f"action {unit.action} {node.name}")
            await asyncio.sleep(0.5)

        self.actions[node.name] = actions = Actions(self.cluster, node, unit, durable)
        try:
            await durable()
            await getattr(actions, unit.action.replace("-", "_"))(*unit.args)
            await durable()
            unit.exit_code = 0
        except ActionFailedError as error:
            actions.log(f"Failed: {error}")
            unit.exit_code = 1
        finally:
            unit.ended.set()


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
        return {words[0]: FactOutput(0, self.site.fact(node, now, *words)) for words in map(str.split, facts)}

    async def raise_fence(self, machine, fence):
        (await self._connect(machine)).raise_fence(fence)
        self._done(f"fence {machine.name}")

    async def start(self, machine, fence, unit, action, args):
        node = await self._connect(machine)
        if started := node.start(fence, unit, action, args, self.now().timestamp()):
            started.task = asyncio.create_task(self.site.run_unit(node, started))
            self.site.started.append((action, node.name))

    async def wait(self, machine, unit, seconds, offset=0):
        node = await self._connect(machine)
        task = node.units[unit].task
        status = await node.wait(unit, seconds, offset)
        if task and task.done() and not task.cancelled():
            task.result()  # raises a bug in the simulated action
        await self._connect(machine)
        return status

    async def ask(self, machine, fence, message):
        (await self._connect(machine)).require_fence(fence)
        action = self.site.actions.get(machine.name)
        if not action or not action.message or action.message.done():
            return None
        action.message.set_result(message)
        await self._connect(machine)
        return action.reply

    async def release(self, machine, fence):
        node = await self._connect(machine)
        if node.release(fence):
            node.keep = {}
        self._done(f"release {node.name}")
