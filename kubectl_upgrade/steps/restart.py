"""The base class of the steps that replace static pods in one restart."""

from dataclasses import dataclass, fields

from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.steps.base import Action, Step
from kubectl_upgrade.steps.targets import NodeTarget

# `abort` runs these after an interrupted replacement. Their limits exceed the waits for the components to become ready.
KEEP_REPLACEMENT = Action("end-replacement", ("keep",), 3600)
REVERT_REPLACEMENT = Action(KEEP_REPLACEMENT.name, ("revert",), 3600)


@dataclass(frozen=True, slots=True, kw_only=True)
class OneRestart(Step):
    """A step that may restart the node's API server with node/lib/restart/one-restart.sh."""

    hold_connections: bool = False
    """make clients wait while the only API server restarts; adds expiring firewall rules, and deletes the server's
    lease from etcd
    """

    @property
    def hold_arguments(self) -> tuple[str, ...]:
        """The last arguments of the step's action."""
        return ("hold-connections",) if self.hold_connections else ()


def manifest_arguments(target: NodeTarget) -> tuple[str, ...]:
    """The new manifests of this node, as arguments of actions: `kube-apiserver=sha256:…`."""
    new = target.new_manifests if isinstance(target, ControlPlane) else None
    if new is None:
        return ()
    checksums = {field.name.replace("_", "-"): getattr(new, field.name) for field in fields(new)}
    return tuple(f"{component}={wanted}" for component, wanted in checksums.items() if wanted)
