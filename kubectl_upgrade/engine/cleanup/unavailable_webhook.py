"""Says how to get past a required admission webhook that is down. Only the user may weaken a webhook."""

from __future__ import annotations

import json
import shlex
from collections.abc import Sequence

from kubectl_upgrade.facts.admission import failed_webhook, read_required_webhooks
from kubectl_upgrade.facts.webhook_rules import Webhook
from kubectl_upgrade.model.errors import AccessError, ApiError, StepError, UpgradeError
from kubectl_upgrade.world import Cluster


async def add_way_out(cluster: Cluster, error: UpgradeError, command: str) -> None:
    """Extend the error's advice if a webhook could not be called. `command`: `apply` or `abort`."""
    name = failed_webhook(error.message)
    if not name or not isinstance(error, ApiError | StepError):
        return
    try:
        required = await read_required_webhooks(cluster)
    except AccessError:
        required = ()
    services = {one.service for one in required if one.name == name} - {""}
    # the others of its Service would refuse the next request
    down = [one for one in required if one.name == name or (one.service in services and one.concerns_drains)]
    advice = (
        f'the required webhook "{name}" is unavailable. Repair its server, then run {command} again. If its pods need '
        "a cordoned node, or the webhook itself, to start (it may refuse `kubectl uncordon`, too), "
    )
    if down:
        advice += (
            f"let the API server skip it:\n{_patches(down, 'Ignore')}\n"
            f"Then run {command} again. When the webhook's pods are Ready, restore it:\n{_patches(down, 'Fail')}\n"
            "If an operator or a GitOps controller manages the webhook, make the change there."
        )
    else:
        advice += f"set its failurePolicy to Ignore until {command} has finished"
    error.fix = advice if isinstance(error, ApiError) or not error.fix else f"{error.fix}. Note that {advice}"


def _patches(webhooks: Sequence[Webhook], policy: str) -> str:
    """A strategic merge patch for each configuration. No webhook is called for these objects."""
    entries: dict[str, list[dict[str, str]]] = {}
    for one in webhooks:
        entries.setdefault(one.configuration, []).append({"name": one.name, "failurePolicy": policy})
    return "\n".join(
        "  " + shlex.join(("kubectl", "patch", name, "-p", json.dumps({"webhooks": found}, separators=(",", ":"))))
        for name, found in entries.items()
    )
