"""Finds the required webhooks that must admit what kube-proxy or the CNI plugin needs after a boot."""

from collections.abc import Iterable, Sequence

from kubectl_upgrade.facts.admission import webhook_rules as rules
from kubectl_upgrade.facts.admission.webhook_rules import Webhook
from kubectl_upgrade.facts.admission.webhook_servers import WebhookReader
from kubectl_upgrade.facts.pods.read import moving_pod
from kubectl_upgrade.model.cluster.network import NetworkDaemon
from kubectl_upgrade.model.cluster.webhooks import BootNeed, BootWebhook, Route
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.world import Cluster, Json


async def read_boot_webhooks(
    reader: WebhookReader, webhooks: Iterable[Webhook], daemons: Sequence[NetworkDaemon]
) -> tuple[BootWebhook, ...]:
    """Return the webhooks that intercept a request which one of the `daemons` needs after a boot.

    Only those behind a Service with endpoints count: a URL or an ExternalName is called over the node's own network.
    """
    boot_webhooks = []
    routes: dict[str, Route] = {}
    for webhook in (candidate for candidate in webhooks if candidate.service):
        needs = [need for daemon in daemons if (need := await _need(reader, webhook, daemon))]
        if not needs:
            continue
        servers = await reader.servers(webhook)
        in_pod_network, only_node = None, ""
        if not isinstance(servers, Unknown):
            if not (servers.pods or servers.has_others):
                continue
            in_pod_network = not (servers.has_others or any(pod["spec"].get("hostNetwork") for pod in servers.pods))
            only_node = await _only_node(reader, servers.pods)
        routes = routes or await _read_routes(reader.cluster)
        boot_webhooks.append(
            BootWebhook(
                name=webhook.name,
                configuration=webhook.configuration,
                service=webhook.service,
                needs=tuple(needs),
                routes=routes,
                in_pod_network=in_pod_network,
                only_node=only_node,
            )
        )
    return tuple(boot_webhooks)


async def _need(reader: WebhookReader, webhook: Webhook, daemon: NetworkDaemon) -> BootNeed | None:
    """The request of this DaemonSet that the webhook may intercept after a boot; None if there is none."""
    # a TokenRequest has no labels
    if webhook.has_rule_for(rules.TOKEN) and webhook.selects({}):
        selected = await reader.selects_namespace(webhook, daemon.namespace)
        if selected is not False:
            request = f"a serviceaccounts/token request for {daemon}"
            return BootNeed(daemon, request, is_certain=selected is True and not webhook.is_conditional)
    # Plugins write their addresses to the Node, but not all of them do so at every start.
    if not daemon.is_proxy and webhook.has_rule_for(rules.NODE_STATUS) and webhook.selects({}):
        return BootNeed(daemon, f"any nodes/status request that {daemon} sends at its start", is_certain=False)
    return None


async def _only_node(reader: WebhookReader, pods: Sequence[Json]) -> str:
    """The name of the only node on which these pods run or could run; empty if there are several, or it is unknown."""
    nodes = await reader.nodes()
    if isinstance(nodes, Unknown):
        return ""
    moving = [moving_pod(pod, ()) for pod in pods]
    names = [*(await reader.places_for(moving, nodes)).union(pod.node for pod in moving)]
    return names[0] if len(names) == 1 else ""


async def _read_routes(cluster: Cluster) -> dict[str, Route]:
    pods = await cluster.list("/api/v1/namespaces/kube-system/pods", labels="component=kube-apiserver")
    return {pod["spec"].get("nodeName", ""): _route(pod) for pod in pods}


def _route(api_server: Json) -> Route:
    """How this API server connects to the Service of a webhook, according to its flags."""
    containers = api_server["spec"]["containers"]
    words = (word for container in containers for key in ("command", "args") for word in container.get(key) or ())
    flags = {name: value.lower() for name, _, value in (word.partition("=") for word in words)}
    if "--egress-selector-config-file" in flags:
        return Route.EGRESS_SELECTOR
    # a boolean flag without a value is true
    return Route.ENDPOINTS if flags.get("--enable-aggregator-routing") in {"", "1", "t", "true"} else Route.CLUSTER_IP
