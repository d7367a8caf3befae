"""Finds the forecast's outages that never end, because the workload serves a webhook that must admit the uncordon.

The check drained-webhooks finds those that taints, node labels and volumes cause. Only the scheduler knows about the
others, such as a lack of capacity.
"""

from dataclasses import replace

from kubectl_upgrade.facts.admission.dry_runs import read_required_webhooks
from kubectl_upgrade.facts.admission.webhook_servers import WebhookReader, read_served_webhooks
from kubectl_upgrade.forecast.result import Effect, Forecast
from kubectl_upgrade.model.cluster.webhooks import Need
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.world import Cluster

# What the run cannot do without, if a webhook that is down intercepts it. The creation of the webhook's own pods is
# not listed, because that problem does not depend on the scheduler.
_FATAL = (Need.NODES, Need.LEASES, Need.EVICTIONS, Need.OWN_START)


async def with_webhook_deadlocks(forecast: Forecast, cluster: Cluster) -> Forecast:
    """Add a deadlock to each workload that is down until an uncordon, and that alone serves such a webhook."""
    down = {str(workload): workload for workload in forecast.having("down")}
    if not down:
        return forecast
    deadlocked = {}
    for webhook in await read_served_webhooks(WebhookReader(cluster), await read_required_webhooks(cluster)):
        if isinstance(webhook.pods, Unknown) or not any(map(webhook.intercepts.get, _FATAL)):
            continue
        first, *others = {pod.workload for pod in webhook.pods}
        if not others and (workload := down.get(first)):
            effects = forecast.workloads[workload]
            deadlocked[workload] = dict(effects) | {
                Effect("deadlock", effect.node, reason=effect.reason, webhook=webhook.name): pods
                for effect, pods in effects.items()
                if effect.kind == "down" and effect.until == effect.node
            }
    return replace(forecast, workloads={**forecast.workloads, **deadlocked})
