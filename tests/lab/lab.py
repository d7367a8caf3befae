"""A real kubeadm cluster on this machine, for tests and for the command line."""

import fcntl
import json
import os
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path

from tests.lab import (
    authority,
    cluster,
    disk,
    hardened,
    hardening,
    host,
    host_packages,
    keys,
    leftovers,
    logs,
    machine,
    memory,
    network,
    node_files,
    readiness,
    registry,
    second,
    services,
    slow_disk,
    snapshots,
    virtual_machine,
)
from tests.lab.api import Api
from tests.lab.cache import Cache
from tests.lab.errors import LabError
from tests.lab.hold import hold, refuse_if_held
from tests.lab.host import Done
from tests.lab.layouts import LAYOUTS
from tests.lab.layouts.base import Layout
from tests.lab.packages import FAMILIES, published
from tests.lab.parts import Parts, everything
from tests.lab.place import Place
from tests.lab.probe import EVERY, Probe
from tests.lab.spec import Node, Spec
from tests.lab.ssh import Ssh
from tests.lab.timings import Timings
from tests.lab.until import until
from tests.lab.versions import Version

READY_LIMIT = 180
NODES = "/api/v1/nodes"
SYSTEM_PODS = "/api/v1/namespaces/kube-system/pods"
LASTING_PODS = "/api/v1/pods?fieldSelector=spec.restartPolicy%3DAlways"


class Lab:
    """One cluster. Commands that change it lock the lab, so only one runs at a time."""

    def __init__(self, spec: Spec, place: Place | None = None) -> None:
        self.spec = spec
        self.place = place or Place.default()
        self.place.cache.mkdir(parents=True, exist_ok=True)
        self.timings = Timings(self.place.timings)
        self.cache = Cache(self.place.cache.resolve(), self.timings)
        self.ssh = Ssh(self.place)

    @classmethod
    def current(cls, place: Place | None = None) -> Lab:
        """The running lab."""
        where = place or Place.default()
        if not where.spec.is_file():
            raise LabError("no lab is up; start one with: python -m tests.lab up")
        return cls(Spec.from_json(where.spec.read_text()), where)

    @property
    def nodes(self) -> tuple[Node, ...]:
        return self.spec.nodes

    @property
    def kubeconfig(self) -> Path:
        """The administrator's kubeconfig."""
        return self.place.kubeconfig

    @property
    def ssh_config(self) -> Path:
        """The configuration with which `ssh -F` reaches each node by name, as the user `ops`, who may use sudo."""
        return self.place.ssh_config

    @property
    def api(self) -> Api:
        """A client for the cluster's API."""
        return Api(self.kubeconfig)

    def hold(self, who: str) -> AbstractContextManager[None]:
        """Prevent other users' commands from changing the lab within this context."""
        return hold(self.place.hold, who, os.environ)

    def build(self) -> None:
        """Build everything that the spec needs, and keep it in the cache."""
        with self._alone():
            host_packages.install()
            self.cache.sweep()
            self._parts()

    def up(self) -> None:
        """Remove the leftovers of an earlier lab, then create the cluster."""
        with self._alone(), self.timings.part("up"):
            host_packages.install()
            leftovers.clear(self.place)
            self.cache.sweep()
            parts = self._parts()
            with self.timings.part("disk, keys, network, services"):
                self._lay_out()
                self.place.kubectl.symlink_to(parts.releases[self.spec.version].kubernetes / "kubectl")
                self.place.rootfs.symlink_to(parts.rootfs)
            with self.timings.part("publish images and packages"):
                for version in self.spec.versions:
                    self._offer(version, parts)
                for image in parts.add_ons:
                    registry.push(image)
            layout = LAYOUTS[self.spec.layout](self.place, self.spec, self.cache, parts.releases[self.spec.version])
            with self.timings.part("boot"):
                self._each(lambda node: self._first_boot(node, parts, layout))
            if self.spec.layout == "bare":
                return
            cluster.make(layout, self.timings)
            layout.install_pod_network()
            self.wait_ready()
            with self.timings.part(f"finish the layout {self.spec.layout}"):
                layout.finish()
            if self.spec.hardened:
                hardening.finish(self.place, self.spec, self.api)
            until("the pods of CoreDNS", self._limit, lambda: readiness.dns_pods(self.api.get(SYSTEM_PODS)), every=1)
            self.wait_settled()

    def down(self, *, all_of_it: bool = False) -> None:
        """Remove the cluster, and with `all_of_it` the cache too."""
        if all_of_it:
            second.refuse_if_in_use(self.place)
        with self._alone(), self.timings.part("down"):
            leftovers.clear(self.place)
        if all_of_it:
            leftovers.clear_all(self.place)

    def run(self, node: str, script: str, *, user: str = "root", limit: float = 120, check: bool = True) -> Done:
        """Run a bash script on a node."""
        return self.ssh.run(node, script, user=user, limit=limit, check=check)

    def publish(self, version: Version) -> None:
        """Make another version available to the nodes, as packages and images."""
        with self._alone():
            parts = everything(self.cache, (version,), self.spec)
            with self.timings.part(f"publish {version}"):
                self._offer(version, parts)

    def snapshot(self, name: str, extra: Sequence[Path] = ()) -> None:
        """Save the disks of all nodes, and the directories `extra`, under a name. The nodes are rebooted."""
        with self._alone(), self.timings.part(f"snapshot {name}"):
            self._power_off()
            own_disks = [self.place.slow_disks] if self.spec.with_own_disk else []
            snapshots.save(self.place, name, [*extra, *own_disks])
            self._power_on()

    def restore(self, name: str) -> None:
        """Restore a snapshot and boot the nodes."""
        with self._alone(), self.timings.part(f"restore {name}"):
            snapshots.check(self.place, name)
            self._power_off()
            snapshots.bring_back(self.place, name)
            self._power_on()

    def stop(self, node: str) -> None:
        """Cut a node's power."""
        refuse_if_held(self.place.hold, os.environ)
        machine.stop(self.place, self.spec.node(node))

    def start(self, node: str) -> None:
        """Boot a node after its power was cut."""
        machine.start(self.place, self.spec, self.spec.node(node))
        machine.wait_ssh(self.spec.node(node))

    def resize_memory(self, mib: int) -> None:
        """Change the memory of the running small nodes. Their kubelets restart, as they read the capacity only once."""
        if not self.spec.memory_mib or mib <= 0:
            raise LabError("only a cluster that was created with --memory-mib can be resized, and to a positive size")
        with self._alone():
            for node in self.spec.small_nodes:
                memory.limit(node, mib)
                self.run(node, "systemctl try-restart kubelet")
            self.spec = replace(self.spec, memory_mib=mib)
            self.place.spec.write_text(self.spec.to_json())

    def wait_ready(self) -> None:
        """Wait until every node is Ready and has reported since its last boot, and every API server is ready."""
        limit = self._limit
        with self.timings.part("all nodes Ready"):
            until("every node Ready", limit, self._missing)
        with self.timings.part("all API servers ready"):
            for node in self.spec.control_plane_nodes:
                until(
                    f"API server on {node.name}", limit, partial(self._unready, Api(self.kubeconfig, host=node.address))
                )

    def wait_settled(self) -> None:
        """Wait until every pod in kube-system, or of a layout with add-ons, is Ready. Nodes are Ready sooner."""
        pods = LASTING_PODS if self.spec.has_own_cni else SYSTEM_PODS
        with self.timings.part("all system pods Ready"):
            until("every system pod Ready", self._limit, lambda: readiness.pods(self.api.get(pods)), every=1)

    def probe(self, every: float = EVERY) -> Probe:
        """Measure the API's availability within this context, with a read and a write at intervals of `every` seconds.
        Each uses a new connection, which is expensive for API servers.
        """
        return Probe(self.kubeconfig, every)

    def logs(self, target: Path) -> None:
        """Collect files that explain a failure."""
        logs.collect(self.place, self.spec, target)

    def status(self) -> dict[str, object]:
        """The running cluster, and what it lacks."""
        return {
            "spec": json.loads(self.spec.to_json()),
            "missing": self._missing(),
            "snapshots": snapshots.names(self.place),
            "packages": published(self.place),
        }

    def leftovers(self) -> dict[str, list[str]]:
        """All resources of the lab that exist on this machine."""
        return leftovers.listed(self.place)

    @property
    def _limit(self) -> float:
        return virtual_machine.LIMIT if self.spec.has_virtual_machines else READY_LIMIT

    def _missing(self) -> str:
        boot_ids = {node.name: machine.boot_id(self.place, node) for node in self.nodes}
        return readiness.nodes(self.api.get(NODES), boot_ids)

    @staticmethod
    def _unready(server: Api) -> str:
        return readiness.api_server(server.ask("GET", "/readyz"))

    def _parts(self) -> Parts:
        parts = everything(self.cache, self.spec.versions, self.spec)
        if self.spec.has_virtual_machines:
            virtual_machine.rootfs(self.cache, parts.rootfs)
        return parts

    def _lay_out(self) -> None:
        host.allow_many_watchers()
        for folder in (self.place.lab, self.place.run, self.place.registry):
            folder.mkdir(exist_ok=True)
        self.place.spec.write_text(self.spec.to_json())
        keys.make(self.place)
        keys.write_ssh_files(self.place, self.spec)
        authority.make(self.place)
        for node in self.spec.memory_limits:
            memory.serve_meminfo(self.place, self.cache, node)
        disk.make(self.place)
        for node in self.spec.with_own_disk:
            slow_disk.create(self.place, node, self.spec.disk_gib)
        self._attach_own_disks()
        network.make_bridge(ipv6=self.spec.ipv6 or self.spec.dual_stack)
        services.start_all(self.place, self.spec)

    def _attach_own_disks(self) -> None:
        for node in self.spec.with_own_disk:
            slow_disk.attach(self.place, self.cache, node, self.spec.disk_mib_per_second)

    def _offer(self, version: Version, parts: Parts) -> None:
        for image in parts.images[version]:
            registry.push(image)
            if self.spec.hardened:
                registry.push(hardened.own(image))
        FAMILIES[self.spec.packages].publish(self.place, version, parts.packages[version])

    def _first_boot(self, node: Node, parts: Parts, layout: Layout) -> None:
        machine.make_folders(self.place, node)
        if node.virtual:
            root = virtual_machine.rootfs(self.cache, parts.rootfs)
            virtual_machine.make_disk(machine.folder(self.place, node), root)
        machine.mount(self.place, node)
        pause = next(image for image in parts.releases[self.spec.version].images if "/pause:" in image)
        node_files.write(layout, node, machine.root(self.place, node), pause)
        if node.virtual:
            virtual_machine.install(machine.root(self.place, node), layout.install_script(node))
        machine.start(self.place, self.spec, node)
        machine.wait_ssh(node)

    def _power_off(self) -> None:
        with self.timings.part("power off"):
            self._each(lambda node: machine.stop(self.place, node))
            self._each(lambda node: machine.unmount(self.place, node))
            slow_disk.detach_all(self.place)

    def _power_on(self) -> None:
        with self.timings.part("power on"):
            self._attach_own_disks()
            self._each(lambda node: machine.mount(self.place, node))
            self._each(lambda node: machine.start(self.place, self.spec, node))
        self.wait_ready()

    def _each[T](self, do: Callable[[Node], T]) -> list[T]:
        with ThreadPoolExecutor(max_workers=len(self.nodes)) as pool:
            return list(pool.map(do, self.nodes))

    @contextmanager
    def _alone(self) -> Iterator[None]:
        refuse_if_held(self.place.hold, os.environ)
        with self.place.lock.open("w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError as busy:
                raise LabError(f"another command is changing the lab (it holds {self.place.lock})") from busy
            yield
