"""Required admission webhooks that a drain or a reboot can take down."""

import json
import shlex
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import Enum, auto
from typing import NamedTuple

from kubectl_upgrade.model.cluster.network import NetworkDaemon
from kubectl_upgrade.model.cluster.nodes import MovingPod
from kubectl_upgrade.model.unknown import Maybe


class Need(Enum):
    """Requests without which a drained node does not return to service. The values are for messages."""

    NODES = "updates of Nodes"
    LEASES = "the Leases in kube-system"
    EVICTIONS = "the eviction of pods"
    OWN_CREATION = "the creation of its own pods"
    OWN_START = "the scheduling or start of its own pods"


@dataclass(frozen=True, slots=True, kw_only=True)
class ServedWebhook:
    """A webhook with `failurePolicy: Fail` that intercepts the requests of a `Need`, and its Service's pods."""

    name: str
    service: str
    """`namespace/name`"""
    pods: Maybe[tuple[MovingPod, ...]]
    """the Ready pods behind the Service"""
    places: frozenset[str] = frozenset()
    """schedulable nodes on which the pods may run: up to two for each pod"""
    tolerates_cordon: bool = False
    intercepts: Mapping[Need, bool]
    """the requests that the webhook intercepts: True if that is certain, and False if matchConditions, or labels that
    could not be read, may exclude them
    """

    def __str__(self) -> str:
        return f'webhook "{self.name}"'


class Route(Enum):
    """How an API server reaches the Service of a webhook."""

    CLUSTER_IP = auto()
    ENDPOINTS = auto()
    """with --enable-aggregator-routing"""
    EGRESS_SELECTOR = auto()
    """possibly through a proxy on another node, such as a Konnectivity agent"""


class BootNeed(NamedTuple):
    """A request that precedes the start of a node's network, and that a webhook intercepts."""

    daemon: NetworkDaemon
    request: str
    """for messages"""
    is_certain: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class BootWebhook:
    """A webhook with `failurePolicy: Fail` behind a Service, on which kube-proxy or the CNI plugin depends."""

    name: str
    configuration: str
    """as kubectl names it: `validatingwebhookconfiguration/policy`"""
    service: str
    needs: tuple[BootNeed, ...]
    routes: Mapping[str, Route]
    """by control plane node"""
    in_pod_network: bool | None
    """all its endpoints are pods without hostNetwork; None if they could not be read"""
    only_node: str
    """the node of its pods, if no other one can run them"""


def policy_patches(webhooks: Iterable[tuple[str, str]], policy: str) -> list[str]:
    """The commands that set the failurePolicy of these webhooks, each given by its configuration and its name.

    They work while a webhook is down, because none is called for these objects.
    """
    entries: dict[str, list[dict[str, str]]] = {}
    for configuration, name in webhooks:
        entries.setdefault(configuration, []).append({"name": name, "failurePolicy": policy})
    return [
        shlex.join(("kubectl", "patch", name, "-p", json.dumps({"webhooks": patches}, separators=(",", ":"))))
        for name, patches in entries.items()
    ]
