"""What the steps that replace static pods in one restart have in common."""

from __future__ import annotations

from dataclasses import dataclass

from kubectl_upgrade.steps.base import Step


@dataclass(frozen=True, slots=True, kw_only=True)
class OneRestart(Step):
    """A step that may restart the node's API server with node/lib/one-restart.sh."""

    hold_connections: bool = False
    """make clients wait while the only API server restarts; adds expiring firewall rules, and deletes the server's
    lease from etcd
    """

    @property
    def hold_arguments(self) -> tuple[str, ...]:
        """The last arguments of the step's action."""
        return ("hold-connections",) if self.hold_connections else ()
