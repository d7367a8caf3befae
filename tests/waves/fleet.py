"""Simulated clusters in this process, for real processes of the plugin (program.py) to work on."""

import asyncio
import json
import os
import selectors
import signal
import socket
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from multiprocessing.connection import Connection
from pathlib import Path
from tempfile import TemporaryDirectory

from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.model.names import LOCK_NAME
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade, plan_upgrade
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Maintenance, Options, PoolOptions
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.faults import ClientKilled
from kubectl_upgrade.simulation.loop import VirtualLoop
from kubectl_upgrade.simulation.resources.api_paths import BUDGETS, LEASES, Location
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.state import Folder, MemoryJournal
from kubectl_upgrade.simulation.world import simulated_world
from tests.support.apps import App, break_by_release

ROOT = Path(__file__).parents[2]
TO = "v1.35.4"
# kind of plan → number of workers, target version and options; every cluster has one control plane
KINDS = {
    "no-steps": (0, "v1.34.4", {}),
    "single": (0, TO, {}),
    "upgrade": (1, TO, {}),
    "canary": (2, TO, {"pool_options": PoolOptions(canary=1, pause=True)}),
    "reboot": (1, "", {"maintenance": Maintenance(reboot="always"), "same_version": True}),
}


@dataclass
class Site:
    """One cluster with its own virtual time."""

    kind: str
    model: ModelCluster
    loop: VirtualLoop

    @property
    def cordoned(self) -> list[str]:
        return [
            name for name, node in self.model.nodes.items() if self.model.node_object(node)["spec"].get("unschedulable")
        ]

    @property
    def upgraded(self) -> list[str]:
        return [name for name, node in self.model.nodes.items() if str(node.kubelet.version) == TO]

    @property
    def in_progress(self) -> bool:
        """Does a run hold the lock without having recorded a stop? Its client may be dead."""
        return self.state == "running"

    @property
    def state(self) -> str:
        """The state of the campaign's run according to the lock; empty if there is none."""
        lock = self.model.store.find(LEASES, LOCK_NAME, "kube-system")
        campaign = lock and lock["metadata"]["annotations"].get("upgrade-cp/campaign")
        return json.loads(campaign)["state"] if campaign else ""


@dataclass
class _Session:
    context: str
    parts: dict
    client: object
    tasks: dict = field(default_factory=dict)
    working: bool = False
    """it has opened the state directory, which only `apply` does"""


class Fleet:
    """The clusters, a directory with their plans, and a kubeconfig with a context for each."""

    def __init__(self, home: Path) -> None:
        self.home, self.plans = home, home / "plans"
        self.plans.mkdir()
        self.sites: dict[str, Site] = {}
        self.started: list[str] = []
        """contexts, in the order in which processes began to apply their plans"""
        self.most_at_work = 0
        self.exchanges = 0
        self.reads_of_all_journals = 0
        self.on_call: Callable[[int, str, str], None] = lambda *_: None
        """gets the process id, the context and the name of each call"""
        self._sessions: dict[Connection, dict[int, _Session]] = {}
        self._pids: dict[Connection, int] = {}
        self._programs: list[subprocess.Popen] = []
        self._sockets = TemporaryDirectory()  # pytest's paths can be too long for a socket
        self._listener = socket.create_server(f"{self._sockets.name}/fleet", family=socket.AF_UNIX)
        self._selector = selectors.DefaultSelector()
        self._selector.register(self._listener, selectors.EVENT_READ)

    def add(self, context: str, kind: str = "single", **options) -> Site:
        """Create a cluster and write its plan."""
        workers, to, defaults = KINDS[kind]
        seed = len(self.sites)
        model = sample(1, workers, seed=seed, pods_per_worker=1)
        for budget in list(model.store.within(BUDGETS, "payments")):
            model.store.delete(Location(BUDGETS, "payments", budget["metadata"]["name"]), budget["metadata"]["uid"])
        site = self.add_cluster(context, model, kind)
        wanted = RequestedVersion.parse(to) if to else RequestedVersion()
        chosen = Options(availability_probe=False, **defaults | options)
        checked = site.loop.run_until_complete(check_upgrade(simulated_world(model), wanted, chosen))
        self.plan_of(context).write_text(write(plan_upgrade(checked)))
        return site

    def add_cluster(self, context: str, model: ModelCluster, kind: str = "") -> Site:
        """Add a cluster without a plan."""
        self.sites[context] = Site(kind, model, VirtualLoop(seed=len(self.sites)))
        return self.sites[context]

    def break_during_run(self, site: Site, name: str) -> None:
        """Add an application, whose owners release a broken version once the worker is upgraded."""
        app = App(site.model, name, "w1", space="shop")

        def release(*_):
            if "w1" in site.upgraded and app.ready and not app.is_rolling_out:
                break_by_release(app)

        self.on_call = release

    @property
    def connected(self) -> bool:
        """Is any client connected?"""
        return bool(self._sessions)

    def plan_of(self, context: str) -> Path:
        return self.plans / f"{context}.upgrade.yaml"

    def start(self, *words, stdin=subprocess.DEVNULL, module="tests.waves.program") -> subprocess.Popen:
        """Start the plugin. It makes progress only during `serve` and `finish`."""
        kubeconfig = {
            "clusters": [{"name": name, "cluster": {"server": f"https://{name}.invalid"}} for name in self.sites],
            "contexts": [{"name": name, "context": {"cluster": name}} for name in self.sites],
        }
        (self.home / "kubeconfig").write_text(json.dumps(kubeconfig))
        environment = {name: value for name, value in os.environ.items() if not name.startswith("UPGRADE_CP_")} | {
            "FLEET": self._listener.getsockname(),
            "KUBECONFIG": str(self.home / "kubeconfig"),
            "XDG_CONFIG_HOME": str(self.home / "config"),
            "XDG_STATE_HOME": str(self.home / "state"),
            "TMPDIR": self._sockets.name,
        }
        name = self.home / f"output-{len(self._programs)}"
        with name.with_suffix(".out").open("w") as stdout, name.with_suffix(".err").open("w") as stderr:
            argv = [sys.executable, "-m", module, *map(str, words)]
            program = subprocess.Popen(argv, stdin=stdin, stdout=stdout, stderr=stderr, env=environment, cwd=ROOT)
        self._programs.append(program)
        return program

    def serve(self, program: subprocess.Popen, until: Callable[[], object] = lambda: False) -> bool:
        """Answer calls until the condition holds (True) or the program has exited (False)."""
        while not until():
            if not self._serve_once() and program.poll() is not None:
                return False
        return True

    def finish(self, program: subprocess.Popen) -> subprocess.CompletedProcess:
        """Answer calls until the program and all other clients have exited."""
        self.serve(program)
        while self._sessions:
            self._serve_once()
        name = self.home / f"output-{self._programs.index(program)}"
        stdout, stderr = (name.with_suffix(suffix).read_text() for suffix in (".out", ".err"))
        return subprocess.CompletedProcess(program.args, program.wait(), stdout, stderr)

    def wait_for_output(self, program: subprocess.Popen, text: str) -> None:
        """Wait until the program has printed this to stderr. No call is answered meanwhile."""
        file = self.home / f"output-{self._programs.index(program)}.err"
        for _ in range(2400):
            if text in file.read_text():
                return
            with suppress(subprocess.TimeoutExpired):
                program.wait(0.05)
        raise AssertionError(f"{text!r} is not in: {file.read_text()}")

    def run(self, *words, **options) -> subprocess.CompletedProcess:
        return self.finish(self.start(*words, **options))

    def kill_machine(self, program: subprocess.Popen) -> None:
        """Kill the program and its connected children at once, and lose the state directory, as with a pod."""
        program.kill()
        for pid in self._pids.values():
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        for site in self.sites.values():
            site.model.folder = Folder(site.model.seed, f"pod-{len(self._programs)}")

    def close(self) -> None:
        for program in self._programs:
            program.kill()
            program.wait()
        for channel in list(self._sessions):
            self._disconnect(channel)
        for site in self.sites.values():
            while tasks := asyncio.all_tasks(site.loop):
                for task in tasks:
                    task.cancel()
                site.loop.run_until_complete(asyncio.gather(*tasks, return_exceptions=True))
            site.loop.close()
        self._selector.close()
        self._listener.close()
        self._sockets.cleanup()

    def _serve_once(self) -> bool:
        ready = self._selector.select(0.05)
        for key, _ in ready:
            if key.fileobj is self._listener:
                channel = Connection(self._listener.accept()[0].detach())
                self._sessions[channel] = {}
                self._selector.register(channel, selectors.EVENT_READ)
                continue
            try:
                self._answer(key.fileobj)
            except EOFError, ConnectionError:
                self._disconnect(key.fileobj)
        return bool(ready)

    def _disconnect(self, channel: Connection) -> None:
        for session in self._sessions.pop(channel).values():
            session.client.killed = True  # Client.kill needs a running loop
            for task in session.tasks.values():
                task.cancel()
        self._pids.pop(channel, None)
        self._selector.unregister(channel)
        channel.close()

    def _answer(self, channel: Connection) -> None:
        if channel not in self._pids:
            self._pids[channel] = channel.recv()
            return
        number, context, calls, cancelled = channel.recv()
        site, sessions = self.sites[context], self._sessions[channel]
        if number not in sessions:
            world = simulated_world(site.model)
            parts = {name: getattr(world, name) for name in ("nodes", "cluster", "clock", "state", "hooks")}
            sessions[number] = _Session(context, parts, site.model.clients[-1])
        session = sessions[number]
        for call, part, method, args, kwargs in calls:
            self.on_call(self._pids[channel], context, f"{part}.{method}")
            self.reads_of_all_journals += method == "unfinished" and not any(args)
            if part == "state" and method != "unfinished" and not session.working:
                self._begins_work(session)
            session.tasks[call] = site.loop.create_task(_call(session, part, method, args, kwargs))
        for call in cancelled:
            if call in session.tasks:
                session.tasks.pop(call).cancel()
        if session.tasks:
            site.loop.run_until_complete(asyncio.wait(session.tasks.values(), return_when=asyncio.FIRST_COMPLETED))
        done = [call for call, task in session.tasks.items() if task.done()]
        self.exchanges += 1
        channel.send((site.model.epoch, site.loop.time(), [(call, *session.tasks.pop(call).result()) for call in done]))

    def _begins_work(self, session: _Session) -> None:
        """A cluster is at work while a process applies its plan, and also while a killed run holds its lock."""
        session.working = True
        self.started.append(session.context)
        alive = [one.context for sessions in self._sessions.values() for one in sessions.values() if one.working]
        left = {context for context in set(self.started) if self.sites[context].in_progress}
        self.most_at_work = max(self.most_at_work, len(alive) + len(left - set(alive)))


async def _call(session, part, method, args, kwargs):
    """The error and the value of a call."""
    try:
        value = await getattr(session.parts[part], method)(*args, **kwargs)
    except UpgradeError as error:
        return error, None
    except ClientKilled:
        return None, None
    if not isinstance(value, MemoryJournal):
        return None, value
    name = f"journal-{len(session.parts)}"
    session.parts[name] = value
    return None, {"part": name, **{key: getattr(value, key) for key in ("run", "nonce", "digest", "damaged")}}
