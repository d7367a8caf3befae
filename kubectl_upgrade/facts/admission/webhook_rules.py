"""Reads webhook configurations, and matches requests like apiserver/pkg/admission/plugin/webhook/predicates."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from kubectl_upgrade.facts.pods.read import selector
from kubectl_upgrade.world import Json

REGISTERED = "/apis/admissionregistration.k8s.io/v1"
WEBHOOK_KINDS = ("MutatingWebhookConfiguration", "ValidatingWebhookConfiguration")


class Request(NamedTuple):
    """A kind of request. All of these resources have a single API version."""

    operation: str
    resource: str
    subresource: str = ""
    group: str = ""
    scope: str = "Namespaced"


# kubelets report their new version through the status
NODE_STATUS = Request("UPDATE", "nodes", "status", scope="Cluster")
NODE_UPDATES = (Request("UPDATE", "nodes", scope="Cluster"), NODE_STATUS)
# a kubelet keeps the tokens of its pods in memory
TOKEN = Request("CREATE", "serviceaccounts", "token")
LEASE_UPDATE = Request("UPDATE", "leases", group="coordination.k8s.io")
EVICTION = Request("CREATE", "pods", "eviction")
POD_DELETION = Request("DELETE", "pods")
POD_CREATION = Request("CREATE", "pods")
BINDING = Request("CREATE", "pods", "binding")
POD_STATUS = Request("UPDATE", "pods", "status")
_NEEDED = (*NODE_UPDATES, LEASE_UPDATE, EVICTION, POD_DELETION, POD_CREATION, BINDING, POD_STATUS)


@dataclass(frozen=True, slots=True)
class Webhook:
    """One webhook with `failurePolicy: Fail`."""

    configuration: str
    """as kubectl names it: `validatingwebhookconfiguration/policy`"""
    raw: Json

    @property
    def name(self) -> str:
        return str(self.raw["name"])

    @property
    def service(self) -> str:
        """`namespace/name`; empty if it has a URL."""
        service = (self.raw.get("clientConfig") or {}).get("service")
        return f"{service['namespace']}/{service['name']}" if service else ""

    @property
    def is_conditional(self) -> bool:
        """It has matchConditions. Only the API server can evaluate them, and it does not report the result."""
        return bool(self.raw.get("matchConditions"))

    @property
    def concerns_drains(self) -> bool:
        """Whether its rules name a request that a drain or an uncordon depends on."""
        return any(map(self.has_rule_for, _NEEDED))

    def has_rule_for(self, request: Request) -> bool:
        return any(_matches(rule, request) for rule in self.raw.get("rules") or ())

    def selects(self, labels: Mapping[str, str]) -> bool:
        """Whether its objectSelector matches an object with these labels."""
        return selector(self.raw.get("objectSelector") or {})(labels)


def required_webhooks(kind: str, configuration: Json) -> Iterator[Webhook]:
    """The webhooks of this configuration without which the API server refuses a request."""
    for raw in configuration.get("webhooks") or ():
        if raw.get("failurePolicy") != "Ignore":
            yield Webhook(f"{kind.lower()}/{configuration['metadata']['name']}", raw)


def _matches(rule: Json, request: Request) -> bool:
    resources = (name.partition("/") for name in rule.get("resources") or ())
    return (
        not {"*", request.operation}.isdisjoint(rule.get("operations") or ())
        and not {"*", request.group}.isdisjoint(rule.get("apiGroups") or ())
        and rule.get("scope", "*") in {"*", request.scope}
        and any(name in {"*", request.resource} and sub in {"*", request.subresource} for name, _, sub in resources)
    )
