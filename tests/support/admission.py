"""Simulates admission webhooks that refuse changes, or that are unavailable while their pods are."""

from dataclasses import dataclass
from typing import Literal

from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.resources.api_paths import (
    ACCESS_REVIEWS,
    ENDPOINT_SLICES,
    PODS,
    VALIDATING_WEBHOOKS,
    locate,
)
from kubectl_upgrade.simulation.resources.objects import is_ready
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


def register_webhook(model: ModelCluster, webhook: Webhook) -> None:
    """Add a webhook, and the object that configures it. Webhooks are called in the order in which they were added."""

    def intercept(call: str, path: str) -> None:
        if call in {"create", "patch", "rehearse"} and path != ACCESS_REVIEWS:
            _review(model, webhook, path, dry_run=call == "rehearse")
        elif call == "list" and webhook.service and locate(path).collection == ENDPOINT_SLICES:
            _update_endpoints(model, webhook.service)

    model.interceptors.append(intercept)
    model.store.add(
        VALIDATING_WEBHOOKS,
        {
            "apiVersion": "admissionregistration.k8s.io/v1",
            "kind": "ValidatingWebhookConfiguration",
            "metadata": {"name": webhook.name},
            "webhooks": [{"name": webhook.name, "failurePolicy": "Fail", **_registration(webhook)}],
        },
    )


def _review(model: ModelCluster, webhook: Webhook, path: str, *, dry_run: bool) -> None:
    """Call the webhook. ApiError, as the API server words it, when it refuses the change."""
    at = locate(path)
    kind = "Eviction" if at.subresource == "eviction" else at.kind
    if kind not in webhook.kinds or at.namespace in webhook.spares:
        return
    if webhook.does == "deny":
        text = f'admission webhook "{webhook.name}" denied the request: {webhook.text}'
        raise ApiError(text, status=403, reason="Forbidden")
    if webhook.does == "fail" and _fails(model, webhook):
        text = f'failed calling webhook "{webhook.name}": failed to call webhook: {webhook.text}'
        raise ApiError(f"Internal error occurred: {text}", status=500, reason="InternalError")
    if webhook.does == "refuse-dry-runs" and dry_run:
        text = f'admission webhook "{webhook.name}" does not support dry run'
        raise ApiError(text, status=400, reason="BadRequest")


def _fails(model: ModelCluster, webhook: Webhook) -> bool:
    """Whether it cannot be called, and its failurePolicy does not allow for that."""
    if webhook.service and any(endpoint["conditions"]["ready"] for endpoint in _endpoints(model, webhook.service)):
        return False
    configuration = model.store.find(VALIDATING_WEBHOOKS, webhook.name)
    return configuration is not None and configuration["webhooks"][0]["failurePolicy"] == "Fail"


def _update_endpoints(model: ModelCluster, service: str) -> None:
    """Do what the EndpointSlice controller does for a webhook's Service."""
    namespace, name = service.split("/")
    metadata = {"name": name, "namespace": namespace, "labels": {"kubernetes.io/service-name": name}}
    endpoint_slice = model.store.find(ENDPOINT_SLICES, name, namespace)
    endpoint_slice = endpoint_slice or model.store.add(ENDPOINT_SLICES, {"metadata": metadata})
    endpoint_slice["endpoints"] = _endpoints(model, service)


def _endpoints(model: ModelCluster, service: str) -> list[Json]:
    namespace, name = service.split("/")
    return [
        {
            "conditions": {"ready": is_ready(pod)},
            "targetRef": {"kind": "Pod", "namespace": namespace, "name": pod["metadata"]["name"]},
        }
        for pod in model.store.within(PODS, namespace)
        if pod["metadata"]["labels"].get("k8s-app") == name
    ]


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
