"""Steps for node maintenance: operating system updates and reboots."""

from dataclasses import dataclass
from datetime import datetime
from typing import Literal

from kubectl_upgrade.decisions.clocks import TOKEN_SECONDS, ClockOffset, agreed_offset, skew
from kubectl_upgrade.decisions.wait_limit import RECOVERY_CAP_SECONDS, WaitLimit
from kubectl_upgrade.facts.nodes import node_object
from kubectl_upgrade.facts.probe_hosts import probe_host, probe_hosts
from kubectl_upgrade.facts.raw_objects import is_ready, namespaced_name
from kubectl_upgrade.model.cluster.apiserver import Apiserver
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.host.containerd import containerd_version
from kubectl_upgrade.model.host.system import Boot, Reboot
from kubectl_upgrade.model.plan.inventory import ClusterConfiguration, ControlPlane
from kubectl_upgrade.model.plan.types import ContainerdVersion, Seconds
from kubectl_upgrade.model.run.tagged_lines import Tag, lines_with_tag
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.steps.api_objects import read_node
from kubectl_upgrade.steps.base import Action, Step, StepContext, step
from kubectl_upgrade.steps.effects import Effects, Site, command, other, packages
from kubectl_upgrade.steps.effects.images import SANDBOX_IMAGE
from kubectl_upgrade.steps.effects.restart import before_stop
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.steps.targets import NodeTarget, machine
from kubectl_upgrade.steps.try_pod import TEST_POD
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.world import Json

Take = Literal["security", "all"]


@dataclass(frozen=True, slots=True, kw_only=True)
class UpdateStep(Step):
    """A step that downloads or installs updates of the operating system."""

    take: Take
    """`security` updates, or `all`"""
    except_containerd: bool = False
    """leave containerd out, because install-containerd changes it"""


@step(
    "download OS updates",
    work="prepare",
    seconds=30,
    requires=None,
    undo="the downloads are deleted when the run ends",
    non_disruptive=True,
)
class FetchUpdates(UpdateStep):
    """Download the updates that the node's package sources offer, and record their versions. Held packages are not
    updated. The step fails if an update would remove a package, change a Kubernetes package, or move the container
    runtime to another minor version.
    """

    def effects(self, site: Site) -> Effects:
        return packages.download_updates(site.packages)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, _arguments(self), 1800)

    async def run(self, context: StepContext) -> None:
        for line in lines_with_tag((await context.act()).splitlines(), Tag.UPDATE, Tag.HELD):
            context.record(line)


@step(
    "install OS updates",
    work="rest",
    seconds=60,
    restarts={"services"},
    software="other",
    requires=None,
    changes=(),
    undo="not possible: package repositories do not keep previous versions",
)
class InstallUpdates(UpdateStep):
    """Install exactly the packages that fetch-updates downloaded, without using the network. Services restart,
    including the container runtime, so the node must be drained first.
    """

    def effects(self, site: Site) -> Effects:
        return packages.install_updates(site.packages)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, _arguments(self), 3600)


def _arguments(updates: UpdateStep) -> tuple[str, ...]:
    return (updates.take, "except-containerd") if updates.except_containerd else (updates.take,)


@step(
    "reboot",
    work="rest",
    seconds=60,
    restarts={"machine"},
    software="other",
    requires=None,
    changes=(),
    undo="not possible",
)
class RebootNode(RebootStep):
    """Reboot the node if `when` requires it. First wait up to two minutes for its volumes to be detached, so that they
    can be attached to the nodes that now run its pods.
    """

    def effects(self, site: Site) -> Effects:
        if site.is_control_plane:
            yield from before_stop(site.configuration)
        else:
            yield from SANDBOX_IMAGE
        yield command("systemctl reboot", "if needed" if self.when == "needed" else "")
        yield TEST_POD
        yield other("pulls the pause image for a test pod, before the drain and after the reboot")


@step(
    "wait for the node and its DaemonSets to recover",
    work="waits",
    seconds=(20, 10),
    requires=None,
    reads=("boot", "apiserver", "reboot"),
)
class WaitMachine(Step):
    """Wait until the Node has become Ready after its last boot, its clock is correct, and its kubelet has reported the
    status of its pods. On a control plane, also wait for the node's API server to be ready. The health gate then waits
    for the DaemonSet pods, static pods, CSI drivers and devices that the node had before the run. If the node could
    pull an image before its drain, a test pod has to pull it again. The step warns if the node still needs a reboot.
    """

    timeout_seconds: Seconds = 300
    max_timeout_seconds: Seconds = RECOVERY_CAP_SECONDS
    """extend the wait for the node's pods up to this total, as long as their probes allow"""
    containerd: ContainerdVersion | None = None
    """the version that the Node must report, if its container runtime is containerd"""

    @property
    def cap_seconds(self) -> int:
        return max(self.timeout_seconds, self.max_timeout_seconds)

    def limit(self) -> WaitLimit:
        """The limit for a wait that starts now."""
        return WaitLimit(self.timeout_seconds, self.cap_seconds)

    async def run(self, context: StepContext) -> None:
        name = context.node.name

        async def missing() -> str | None:
            host = await probe_host(context.nodes, machine(context.node), "boot", "apiserver")
            boot, apiserver = host.boot, host.apiserver
            if isinstance(boot, Unknown):
                return boot.reason
            node = node_object(await read_node(context))
            if outdated := self._outdated(node, boot):
                return outdated
            if isinstance(context.node, ControlPlane) and not (isinstance(apiserver, Apiserver) and apiserver.ready):
                return "its API server is not ready"
            wrong = await _wrong_clock(context)
            if wrong:
                return wrong
            pods = await context.cluster.list("/api/v1/pods", fields=f"spec.nodeName={name}")
            stale = [namespaced_name(pod) for pod in pods if _is_from_previous_boot(pod, boot.since)]
            return f"the kubelet has not reported the status of {some_of(stale)} since the boot" if stale else None

        await context.until(f"{name} to recover", self.timeout_seconds, missing)
        await self._report_reboot(context)

    def _outdated(self, node: NodeObject, boot: Boot) -> str | None:
        if node.boot_id != boot.id or not node.ready:
            return "the Node has not become Ready since its last boot"
        if self.containerd and containerd_version(node.runtime) not in {None, self.containerd}:
            return f"the Node reports {node.runtime} instead of containerd {self.containerd}"
        return None

    async def _report_reboot(self, context: StepContext) -> None:
        reboot = (await probe_host(context.nodes, machine(context.node), "reboot")).reboot
        if not isinstance(reboot, Reboot):
            return
        for reason in reboot.reasons:
            context.record(Tag.NEEDS_REBOOT.line(reason))
            context.notify(f"still needs a reboot: {reason}")


async def _wrong_clock(context: StepContext) -> str | None:
    """Report if the node's clock differs from that of most control planes. After a boot it may be wrong until a time
    server responds, and API servers reject tokens during that time.
    """
    name, machines = context.node.name, dict.fromkeys(map(machine, (context.node, *context.control_planes)))
    hosts = await probe_hosts(context.nodes, list(machines), ("boot",), context.clock)
    clocks = {
        node: ClockOffset(host.boot.clock - host.asked[1], host.boot.clock - host.asked[0])
        for node, host in hosts.items()
        if isinstance(host, HostFacts) and isinstance(host.boot, Boot) and not isinstance(host.asked, Unknown)
    }
    own, others = clocks.pop(name, None), list(clocks.values())
    seconds = abs(skew(own, agreed_offset(others))) if own and others else 0
    return f"its clock is off by {seconds:.0f} s" if seconds >= TOKEN_SECONDS else None


def _is_from_previous_boot(pod: Json, booted: float) -> bool:
    """Whether the pod's Ready status dates from before the boot, because the kubelet has not reported it again yet."""
    containers = pod.get("status", {}).get("containerStatuses") or []
    starts = (container.get("state", {}).get("running", {}).get("startedAt") for container in containers)
    old = any(datetime.fromisoformat(started).timestamp() < booted for started in starts if started)
    return old and is_ready(pod) and not pod["metadata"].get("deletionTimestamp")
