"""Finds the pods that serve required webhooks, and which of the requests around a drain those webhooks intercept."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from kubectl_upgrade.decisions.pod_destinations import Destinations
from kubectl_upgrade.facts.admission import webhook_rules as rules
from kubectl_upgrade.facts.admission.webhook_rules import Request, Webhook
from kubectl_upgrade.facts.forbidden import if_there, unless_forbidden
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.facts.pods.placement import read_volumes
from kubectl_upgrade.facts.pods.read import UNFINISHED, moving_pod, must_move, selector
from kubectl_upgrade.facts.raw_objects import labels_of
from kubectl_upgrade.facts.shapes import PodShape
from kubectl_upgrade.model.cluster.nodes import MovingPod, NodeObject
from kubectl_upgrade.model.cluster.placement import CORDON_TAINT
from kubectl_upgrade.model.cluster.webhooks import Need, ServedWebhook
from kubectl_upgrade.model.cluster.workloads import STATEFUL_SET
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.world import Cluster, Json

# the API server sets it on every namespace
_NAME_LABEL = "kubernetes.io/metadata.name"
# a drain waits until the kubelet has reported the end of an evicted pod
_TO_EVICT = (rules.EVICTION, rules.POD_STATUS)


async def read_served_webhooks(reader: WebhookReader, webhooks: Iterable[Webhook]) -> tuple[ServedWebhook, ...]:
    """Return the webhooks that drains depend on, and that are served only by pods which drains evict."""
    served = [await reader.served(webhook) for webhook in webhooks if webhook.service and webhook.concerns_drains]
    return tuple(filter(None, served))


class Servers(NamedTuple):
    """The Ready endpoints of a Service."""

    pods: Sequence[Json] = ()
    has_others: bool = False
    """an endpoint is not a pod; the pods are not read then"""


@dataclass(slots=True)
class WebhookReader:
    """Reads what serves webhooks. It caches each object, because the webhooks of a policy engine share a Service."""

    cluster: Cluster
    _servers: dict[str, Maybe[Servers]] = field(default_factory=dict)
    _namespaces: dict[str, Maybe[Json] | None] = field(default_factory=dict)
    _nodes: Maybe[Sequence[NodeObject]] | None = None

    async def served(self, webhook: Webhook) -> ServedWebhook | None:
        """Describe the webhook's pods and what it intercepts. None if no drain can take it down, or depends on it."""
        servers = await self.servers(webhook)
        if isinstance(servers, Unknown):
            return ServedWebhook(name=webhook.name, service=webhook.service, pods=servers, intercepts={})
        pods = servers.pods
        if not pods or not all(map(must_move, pods)):
            return None
        nodes = await self.nodes()
        if isinstance(nodes, Unknown):
            return ServedWebhook(name=webhook.name, service=webhook.service, pods=nodes, intercepts={})
        names = {pod["spec"]["nodeName"] for pod in pods}
        intercepts = await self._intercepts(webhook, pods, [node for node in nodes if node.name in names])
        if not intercepts:
            return None
        moving = tuple(moving_pod(pod, ()) for pod in pods)
        return ServedWebhook(
            name=webhook.name,
            service=webhook.service,
            pods=moving,
            places=await self.places_for(moving, nodes),
            tolerates_cordon=any(pod.placement.tolerates(CORDON_TAINT) for pod in moving),
            intercepts=intercepts,
        )

    async def nodes(self) -> Maybe[Sequence[NodeObject]]:
        if self._nodes is None:
            self._nodes = await unless_forbidden(read_nodes(self.cluster), "list nodes")
        return self._nodes

    async def places_for(self, pods: Sequence[MovingPod], nodes: Sequence[NodeObject]) -> frozenset[str]:
        """Nodes on which a replacement of one of these pods may run: up to two for each pod."""
        volumes = await read_volumes(self.cluster) if any(pod.claims for pod in pods) else {}
        return frozenset[str]().union(*map(Destinations(nodes, volumes).of, pods))

    async def servers(self, webhook: Webhook) -> Maybe[Servers]:
        if webhook.service not in self._servers:
            self._servers[webhook.service] = await self._read_servers(*webhook.service.split("/"))
        return self._servers[webhook.service]

    async def _read_servers(self, namespace: str, service: str) -> Maybe[Servers]:
        path = f"/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices"
        listed = self.cluster.list(path, labels=f"kubernetes.io/service-name={service}")
        slices = await unless_forbidden(listed, "list endpointslices.discovery.k8s.io")
        if isinstance(slices, Unknown):
            return slices
        names = set(_ready_targets(slices))
        if not names or "" in names:
            return Servers(has_others=bool(names))
        path = f"/api/v1/namespaces/{namespace}/pods"
        kept = self.cluster.list_mapped(
            path, lambda pod: pod if pod["metadata"]["name"] in names else None, fields=UNFINISHED
        )
        pods = await unless_forbidden(kept, f"list pods in {namespace}")
        return pods if isinstance(pods, Unknown) else Servers(pods)

    async def _intercepts(
        self, webhook: Webhook, pods: Sequence[Json], nodes: Sequence[NodeObject]
    ) -> dict[Need, bool]:
        """Map each need of a drain that the webhook intercepts to True, or to False if it only may intercept it."""
        own, labels = pods[0]["metadata"]["namespace"], labels_of(pods[0])
        evicted = await self._other_namespaces(webhook, pods)
        # Evictions and Bindings have no labels, and neither have the Leases of this tool and of leader elections
        requests: list[tuple[Need, Request, str, Mapping[str, str]]] = [
            *((Need.NODES, request, "", node.labels) for request in rules.NODE_UPDATES for node in nodes),
            (Need.LEASES, rules.LEASE_UPDATE, "kube-system", {}),
            *((Need.EVICTIONS, request, space, {}) for request in _TO_EVICT for space in evicted),
            (Need.OWN_CREATION, rules.POD_CREATION, own, labels),
            (Need.OWN_START, rules.BINDING, own, {}),
            (Need.OWN_START, rules.POD_STATUS, own, labels),
        ]
        if moving_pod(pods[0], ()).kind == STATEFUL_SET:  # its replacement has the same name
            requests.append((Need.OWN_CREATION, rules.POD_DELETION, own, labels))
        intercepted: dict[Need, bool] = {}
        for need, request, namespace, of_object in requests:
            if intercepted.get(need) or not (webhook.has_rule_for(request) and webhook.selects(of_object)):
                continue
            selected = await self.selects_namespace(webhook, namespace)
            if selected is not False:
                intercepted[need] = selected is True and not webhook.is_conditional
        return intercepted

    async def _other_namespaces(self, webhook: Webhook, pods: Sequence[Json]) -> Sequence[str]:
        """The namespaces of the pods that a drain evicts together with the webhook's last one."""
        if not any(map(webhook.has_rule_for, _TO_EVICT)):
            return ()
        own = {pod["metadata"]["uid"] for pod in pods}

        def namespace(pod: Json) -> str | None:
            return pod["metadata"]["namespace"] if must_move(pod) and pod["metadata"]["uid"] not in own else None

        on_node = f"spec.nodeName={pods[0]['spec']['nodeName']},{UNFINISHED}"
        listed = self.cluster.list_mapped("/api/v1/pods", namespace, shape=PodShape, fields=on_node)
        namespaces = await unless_forbidden(listed, "list pods in all namespaces")
        return () if isinstance(namespaces, Unknown) else sorted(set(namespaces))

    async def selects_namespace(self, webhook: Webhook, name: str) -> bool | None:
        """Whether the webhook's namespaceSelector matches; None if that depends on labels that cannot be read.

        An empty `name` stands for a cluster-scoped object, which no namespaceSelector excludes.
        """
        if not name:
            return True
        raw = webhook.raw.get("namespaceSelector") or {}
        keys = {
            *(raw.get("matchLabels") or ()),
            *(expression["key"] for expression in raw.get("matchExpressions") or ()),
        }
        labels = {_NAME_LABEL: name}
        if keys - labels.keys():
            if name not in self._namespaces:
                path = f"/api/v1/namespaces/{name}"
                self._namespaces[name] = await if_there(self.cluster.get(path), "get namespaces")
            namespace = self._namespaces[name]
            if namespace is None or isinstance(namespace, Unknown):
                return None
            labels |= labels_of(namespace)
        return selector(raw)(labels)


def _ready_targets(slices: Iterable[Json]) -> Iterator[str]:
    """The name of each Ready endpoint's pod; empty for one that is no pod."""
    for endpoint in (endpoint for endpoint_slice in slices for endpoint in endpoint_slice.get("endpoints") or ()):
        if (endpoint.get("conditions") or {}).get("ready") is not False:
            target = endpoint.get("targetRef") or {}
            yield target["name"] if target.get("kind") == "Pod" else ""
