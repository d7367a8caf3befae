"""Simulates admission webhooks that refuse changes, or that are unavailable while their pods are."""

from dataclasses import dataclass
from typing import Literal

from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.simulation.resources.api_paths import ENDPOINT_SLICES, PODS, VALIDATING_WEBHOOKS, Location
from kubectl_upgrade.simulation.resources.objects import is_ready
from kubectl_upgrade.simulation.resources.store import Store
from kubectl_upgrade.world import Json

_RESOURCES = {"Eviction": "pods/eviction"}


@dataclass(frozen=True, slots=True, kw_only=True)
class Webhook:
    """A webhook for all changes of these kinds, and its answer."""

    name: str
    kinds: frozenset[str]
    does: Literal["deny", "fail", "refuse-dry-runs"] = "deny"
    text: str = "not allowed here"
    spares: frozenset[str] = frozenset()
    """namespaces that its namespaceSelector excludes"""
    service: str = ""
    """`namespace/name`; its pods have the name as their label `k8s-app`. With `fail`, the webhook then only fails while
    none of them is Ready
    """


class Admission:
    """All webhooks of a cluster, called in the order in which they were added."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._webhooks: list[Webhook] = []

    def add(self, webhook: Webhook) -> None:
        """Add a webhook, and the object that configures it."""
        self._webhooks.append(webhook)
        self._store.add(
            VALIDATING_WEBHOOKS,
            {
                "apiVersion": "admissionregistration.k8s.io/v1",
                "kind": "ValidatingWebhookConfiguration",
                "metadata": {"name": webhook.name},
                "webhooks": [{"name": webhook.name, "failurePolicy": "Fail", **_registration(webhook)}],
            },
        )

    def update_endpoints(self) -> None:
        """Do what the EndpointSlice controller does for the Services of webhooks."""
        for service in filter(None, (webhook.service for webhook in self._webhooks)):
            namespace, name = service.split("/")
            metadata = {"name": name, "namespace": namespace, "labels": {"kubernetes.io/service-name": name}}
            endpoint_slice = self._store.find(ENDPOINT_SLICES, name, namespace)
            endpoint_slice = endpoint_slice or self._store.add(ENDPOINT_SLICES, {"metadata": metadata})
            endpoint_slice["endpoints"] = self._endpoints(service)

    def _endpoints(self, service: str) -> list[Json]:
        namespace, name = service.split("/")
        return [
            {
                "conditions": {"ready": is_ready(pod) and "deletionTimestamp" not in pod["metadata"]},
                "targetRef": {"kind": "Pod", "namespace": namespace, "name": pod["metadata"]["name"]},
            }
            for pod in self._store.within(PODS, namespace)
            if pod["metadata"]["labels"].get("k8s-app") == name
        ]

    def _fails(self, webhook: Webhook) -> bool:
        """Whether it cannot be called, and its failurePolicy does not allow for that."""
        if webhook.service and any(endpoint["conditions"]["ready"] for endpoint in self._endpoints(webhook.service)):
            return False
        configuration = self._store.find(VALIDATING_WEBHOOKS, webhook.name)
        return configuration is not None and configuration["webhooks"][0]["failurePolicy"] == "Fail"

    def review(self, at: Location, *, dry_run: bool) -> None:
        """Call the webhooks. ApiError, as the API server words it, when one of them refuses the change."""
        kind = "Eviction" if at.subresource == "eviction" else at.kind
        for webhook in self._webhooks:
            if kind not in webhook.kinds or at.namespace in webhook.spares:
                continue
            if webhook.does == "deny":
                text = f'admission webhook "{webhook.name}" denied the request: {webhook.text}'
                raise ApiError(text, status=403, reason="Forbidden")
            if webhook.does == "fail" and self._fails(webhook):
                text = f'failed calling webhook "{webhook.name}": failed to call webhook: {webhook.text}'
                raise ApiError(f"Internal error occurred: {text}", status=500, reason="InternalError")
            if webhook.does == "refuse-dry-runs" and dry_run:
                text = f'admission webhook "{webhook.name}" does not support dry run'
                raise ApiError(text, status=400, reason="BadRequest")


def _registration(webhook: Webhook) -> Json:
    """The fields by which a client can tell what a webhook with a Service depends on."""
    if not webhook.service:
        return {}
    namespace, name = webhook.service.split("/")
    resources = [_RESOURCES.get(kind, f"{kind.lower()}s") for kind in sorted(webhook.kinds)]
    spared = {"key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": sorted(webhook.spares)}
    return {
        "clientConfig": {"service": {"namespace": namespace, "name": name}},
        "rules": [
            {"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["CREATE", "UPDATE"], "resources": resources}
        ],
        "namespaceSelector": {"matchExpressions": [spared]} if webhook.spares else {},
    }
