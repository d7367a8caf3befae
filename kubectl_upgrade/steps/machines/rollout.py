"""Waits for the rollouts of a MachineDeployment or a topology, and reports what delays them."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from kubectl_upgrade.facts.machines.objects import cluster_object, spec_version
from kubectl_upgrade.facts.machines.progress import Group, read_deployments, read_pools
from kubectl_upgrade.facts.machines.trouble import read_troubles, rollout_trouble
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.model.cluster.machines import image_field
from kubectl_upgrade.model.errors import NotFoundError, StepError
from kubectl_upgrade.model.plan.planned_machines import MachineDeployment
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.base import StepContext
from kubectl_upgrade.steps.machines import managed_object
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.text.redaction import redacted
from kubectl_upgrade.world import Json

_EVERY_SECONDS = 5.0
# each poll lists Nodes and Machines, so a large cluster is polled less often
_NODES_PER_SECOND = 100
_WARNINGS_EVERY_SECONDS = 14.0
_WARNINGS_AT_ONCE = 5
# seconds without progress before the status of the Machines is printed; a single Machine takes minutes
_EXPLAIN_SECONDS = 300
_FIND_OUT = (
    "find out what changed it (GitOps or another tool), then restore the version, or abort and create a new plan"
)


async def is_rolled_out(context: StepContext, version: Version) -> bool:
    """Whether the target and its Nodes have this version, and this run's label has been removed."""
    raw = await managed_object.read(context)
    if raw is None:
        context.notify("skipped: it no longer exists")
        return True
    if spec_version(managed_object.entry_of(context).api, raw) != version or managed_object.is_ours(
        raw, context.short_run_id
    ):
        return False
    return all(group.version == version and not group.remaining for group in await _groups(context, raw))


async def _groups(context: StepContext, raw: Json) -> list[Group]:
    """The target itself, or the members of its topology."""
    entry, cluster = managed_object.entry_of(context), context.cluster
    nodes = await read_nodes(cluster)
    if isinstance(entry, MachineDeployment):
        return await read_deployments(cluster, entry.api, [raw], nodes)
    members = []
    for planned in context.machine_deployments:
        if planned.topology and (planned.namespace, planned.owner) == (entry.namespace, f"Cluster/{entry.name}"):
            with suppress(NotFoundError):
                members.append(await cluster.get(managed_object.path(planned)))
    pools = await read_pools(cluster, cluster_object(entry.api, raw), nodes)
    return [*await read_deployments(cluster, entry.api, members, nodes), *pools]


@dataclass(slots=True)
class RolloutWait:
    """Waits for the target to roll out a version, with a total timeout and a timeout without progress."""

    context: StepContext
    version: Version
    limit_seconds: int
    stall_seconds: int
    began: float = 0.0
    moved: float = 0.0
    """the time of the last progress"""
    last: str = ""
    """the progress that was printed then"""
    explained: bool = False
    """the status of the Machines has been printed since then"""
    groups: Sequence[Group] = ()
    next_warnings: float = 0.0
    first_seen: dict[tuple[str, str], float] = field(default_factory=dict)
    """the subject and topic of each current problem → when it was first seen"""
    warned: set[tuple[str, str]] = field(default_factory=set)

    async def until_done(self) -> None:
        """Wait. Raises StepError on a timeout, and as soon as a new Machine runs the wrong kubelet."""
        self.began = self.moved = self.context.clock.monotonic()
        # the timeouts in _missing give a better message; this longer one only applies if the API is unavailable
        limit = self.limit_seconds + _EXPLAIN_SECONDS
        every = max(_EVERY_SECONDS, len(await read_nodes(self.context.cluster)) / _NODES_PER_SECOND)
        await self.context.until(f"the rollout of {self._name}", limit, self._missing, every_seconds=every)
        for group in self.groups:
            if group.on_delete and group.old_nodes:
                self.context.notify(
                    "the strategy is OnDelete, so delete the old Machines one at a time to replace them: kubectl -n "
                    f"{group.namespace} delete machines.{group.api.partition('/')[0]} NAME"
                )

    @property
    def _name(self) -> str:
        return managed_object.kind_and_name(managed_object.entry_of(self.context))

    async def _missing(self) -> str | None:
        """Poll once, and return what is left of the rollout, or None. Prints progress; raises StepError on timeout."""
        raw = await managed_object.read(self.context)
        if raw is None:
            return None
        self._require_unchanged(raw)
        self.groups = await _groups(self.context, raw)
        progress = [(group, text) for group in self.groups if (text := self._remaining(group))]
        if not progress:
            return None
        left = [group for group, _ in progress]
        summary = "; ".join(f"{group.name}: {text}" if len(self.groups) > 1 else text for group, text in progress)
        now = self.context.clock.monotonic()
        if summary != self.last:
            self.last, self.moved, self.explained = summary, now, False
            self.context.notify(summary)
        still = now - self.moved
        if still >= self.stall_seconds:
            raise await self._stalled(f"no progress for {self.stall_seconds} s", raw, left)
        if now - self.began >= self.limit_seconds:
            raise await self._stalled(f"the rollout has taken {self.limit_seconds} s", raw, left)
        if now >= self.next_warnings:
            await self._warn(left, now)
        if still >= _EXPLAIN_SECONDS and not self.explained:
            self.explained = True
            self.context.notify(f"no progress for {still:.0f} s:\n{await self._why(raw, left)}")
        return summary

    def _require_unchanged(self, raw: Json) -> None:
        version = spec_version(managed_object.entry_of(self.context).api, raw)
        if version != self.version:
            message = f"{self._name} was changed to {version or 'no version'} during its rollout to {self.version}"
            raise StepError(message, fix=_FIND_OUT)

    def _remaining(self, group: Group) -> str:
        """Describe what is left of this group's rollout; empty if it is done. StepError if it cannot finish."""
        if group.version != self.version:
            return f"waiting for its Cluster to set the version to {self.version}"
        if remaining := group.remaining:
            managed_object.refuse_paused(str(group), group.raw)
            _refuse_wrong_kubelets(group)
        return remaining

    async def _warn(self, left: Sequence[Group], now: float) -> None:
        """Print each problem once, as soon as it has lasted longer than is normal."""
        self.next_warnings = now + _WARNINGS_EVERY_SECONDS
        warnings = {}
        for group in left:
            if group.version == self.version:
                for trouble in await read_troubles(self.context.cluster, group):
                    if trouble.warn_after is not None:
                        warnings[trouble.subject, trouble.topic] = str(trouble), trouble.warn_after
        self.first_seen = {key: self.first_seen.get(key, now) for key in warnings}
        due = [key for key, (_, after) in warnings.items() if round(now - self.first_seen[key]) >= after]
        for key in [key for key in due if key not in self.warned][:_WARNINGS_AT_ONCE]:
            self.warned.add(key)
            self.context.notify(f"warning: {warnings[key][0]}")

    async def _why(self, raw: Json, left: Sequence[Group]) -> str:
        lines = [await rollout_trouble(self.context.cluster, group) for group in left if group.version == self.version]
        if len(lines) < len(left):
            lines.append(f"  {self._name}: {_topology_trouble(raw)}")
        return "\n".join(lines)

    async def _stalled(self, message: str, raw: Json, left: Sequence[Group]) -> StepError:
        command = managed_object.get_command(managed_object.entry_of(self.context))
        return StepError(
            f"{self._name}: {message}: {self.last}\n{await self._why(raw, left)}",
            fix=f"fix the problems listed above ({command}), then run apply again to keep waiting. The controllers "
            "continue the rollout in the meantime",
        )


def _topology_trouble(raw: Json) -> str:
    """Explain why a Cluster's controllers have not yet passed its version on."""
    messages = [
        f"{condition['type']} {condition['status']} ({condition.get('reason', '')}): "
        + " ".join(redacted(condition.get("message", "")).split())
        for condition in (raw.get("status") or {}).get("conditions") or ()
        if condition["type"] == "TopologyReconciled" and condition["status"] != "True"
    ]
    return "; ".join(messages) or "its controllers report no problem"


def _refuse_wrong_kubelets(group: Group) -> None:
    if wrong := group.wrong_nodes:
        resource = f"machinedeployments.{group.api.partition('/')[0]}"
        raise StepError(
            f"{group} specifies {group.version}, but its new Machines run another kubelet: "
            + some_of([f"{node.name} ({node.kubelet})" for node in wrong]),
            fix=f"pause the rollout before it replaces more Machines: `kubectl -n {group.namespace} patch {resource} "
            f"""{group.name} --type merge -p '{{"spec":{{"paused":true}}}}'`. Then choose a machine image with """
            f"kubelet {group.version} in {image_field(group.api)}, set paused to false, and run apply again",
        )
