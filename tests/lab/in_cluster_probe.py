"""Measures the API as pods see it: from a worker, through the Service `kubernetes`, with a ServiceAccount's token.

Requests start at a fixed rate, each on a new connection, so that one that waits does not hide the others.
The worker must not reboot meanwhile, because that replaces its network namespace.
"""

import json
import math
import os
import threading
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field
from http import HTTPStatus
from itertools import cycle
from pathlib import Path
from queue import SimpleQueue
from tempfile import TemporaryDirectory
from typing import Self

import yaml

from tests.lab import network
from tests.lab.api import MERGE, Api
from tests.lab.errors import LabError
from tests.lab.lab import Lab
from tests.lab.probe import Request, report
from tests.lab.spec import host_and_port
from tests.lab.until import until

NAME = "in-cluster-probe"
GROUP = "lab.example"
CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
CUSTOM_RESOURCES = f"/apis/{GROUP}/v1/namespaces/default/probes"
ACCOUNTS = "/api/v1/namespaces/default/serviceaccounts"
RBAC = "/apis/rbac.authorization.k8s.io/v1/namespaces/default"
KINDS = {
    "configmap-write": ("PATCH", CONFIG_MAPS),
    "configmap-read": ("GET", CONFIG_MAPS),
    "custom-resource-write": ("PATCH", CUSTOM_RESOURCES),
    "custom-resource-read": ("GET", CUSTOM_RESOURCES),
}
# client-go's timeout for connecting, and its limit for retries
TIMEOUT, MAX_RETRIES = 30, 10
# a kernel repeats a SYN after one second
DELAYED_FROM = 1.0
SETUP_LIMIT = 120
REASONS = {ConnectionRefusedError: "refused", ConnectionResetError: "reset", TimeoutError: "timeout"}


@dataclass(frozen=True)
class Availability:
    """What a client experienced. Durations are in seconds."""

    requests: int
    failures: list[str]
    """the time of day at which each failed request started, and its reason"""
    reasons: dict[str, int]
    """the number of failures by reason: refused, reset, timeout, a status code or the name of an error"""
    delayed: int
    """requests that succeeded after a second or more"""
    retried: int
    """requests that were sent again because of a Retry-After header"""
    slowest: float
    longest_gap: float
    """the longest time between two successes"""

    @classmethod
    def of(cls, requests: Sequence[Request]) -> Self:
        """Summarize requests that have Unix times, and failures of the form `reason: details`."""
        ordered = sorted(requests)
        failed = [request for request in ordered if request.failure]
        return cls(
            requests=len(ordered),
            failures=[f"{_time_of_day(one.at)} after {one.took:.1f} s: {one.failure}" for one in failed],
            reasons=dict(Counter(request.failure.partition(":")[0] for request in failed)),
            delayed=sum(request.took >= DELAYED_FROM and not request.failure for request in ordered),
            retried=sum(request.retries > 0 for request in ordered),
            slowest=round(max((request.took for request in ordered), default=0.0), 3),
            longest_gap=report("", ordered).longest_gap,
        )

    def __str__(self) -> str:
        return (
            f"{len(self.failures)} of {self.requests} requests failed {self.reasons}, {self.delayed} delayed, "
            f"{self.retried} retried; slowest {self.slowest:.1f} s, longest gap {self.longest_gap:.1f} s"
        )


class ObjectPool:
    """Lends each request in flight its own object. Concurrent writes to one would conflict, and delay each other."""

    def __init__(self, names: Sequence[str]) -> None:
        self._free: SimpleQueue[str] = SimpleQueue()
        for name in names:
            self._free.put(name)

    @contextmanager
    def borrow(self) -> Iterator[str]:
        """The object that has been free for the longest time. If all are in use, this waits for one."""
        name = self._free.get()
        try:
            yield name
        finally:
            self._free.put(name)


def object_names(worker: str, every: float) -> list[str]:
    """Enough objects for one kind of request, even if all requests time out."""
    in_flight = math.ceil(TIMEOUT / (every * len(KINDS))) + 1
    return [f"{NAME}-{worker}-{number}" for number in range(in_flight)]


@dataclass
class InClusterProbe:
    """The requests that have ended. They are complete after the context."""

    kubeconfig: Path
    """the server's address and the token, for other clients on the same worker; it exists within the context"""
    requests: dict[str, list[Request]] = field(default_factory=lambda: {kind: [] for kind in KINDS})

    def availability(self, part: str = "") -> Availability:
        """Summarize all requests, or the kinds whose name contains `part`, such as `write` or `custom-resource`."""
        return Availability.of([one for kind, sent in self.requests.items() if part in kind for one in tuple(sent)])


@contextmanager
def probing_in_cluster(
    lab: Lab, worker: str = "w1", every: float = 0.25, *, timeout: float = TIMEOUT, direct: str = ""
) -> Iterator[InClusterProbe]:
    """Start a request every `every` seconds within this context. The four kinds of request take turns.

    With `direct`, requests go to that host and port, as those of a kubelet do, instead of to the Service.
    """
    address = lab.api.get("/api/v1/namespaces/default/services/kubernetes")["spec"]["clusterIP"]
    server = direct or host_and_port(address, 443)
    names = object_names(f"{worker}-{direct.encode().hex()}" if direct else worker, every)
    with (
        TemporaryDirectory() as directory,
        nullcontext() if direct else _rejecting_untranslated(lab, worker, address),
        ThreadPoolExecutor(1, initializer=_enter_network, initargs=(worker,)) as on_worker,
    ):
        probe, ended = InClusterProbe(Path(directory, "kubeconfig")), threading.Event()
        until("the probe's objects", SETUP_LIMIT, lambda: _create_objects(lab.api, names))
        probe.kubeconfig.write_text(_kubeconfig(lab, server))
        api = Api(probe.kubeconfig, timeout)
        until(
            f"the API at {server} from {worker}",
            SETUP_LIMIT,
            lambda: "".join(on_worker.map(lambda kind: _send(api, names[0], kind).failure, KINDS)),
        )
        sending = on_worker.submit(_send_until, ended, api, probe, names, every)
        try:
            yield probe
        finally:
            ended.set()
            sending.result()


def _send(api: Api, name: str, kind: str) -> Request:
    """Send one request. Like client-go, repeat it after a 429 or 5xx response that has a Retry-After header."""
    method, collection = KINDS[kind]
    at, began, retries = time.time(), time.monotonic(), 0  # noqa: TID251 - to compare with the logs of nodes
    body = json.dumps({"data": {"at": str(at)}}).encode() if method == "PATCH" else None
    try:
        while True:
            code, headers, answer = api.exchange(method, f"{collection}/{name}", body, {"Content-Type": MERGE})
            pause = headers.get("Retry-After", "")
            temporary = code == HTTPStatus.TOO_MANY_REQUESTS or code >= HTTPStatus.INTERNAL_SERVER_ERROR
            if not (temporary and pause.isdigit() and retries < MAX_RETRIES):
                break
            retries += 1
            time.sleep(int(pause))  # noqa: TID251 - the server asked for this pause
        failure = "" if code == HTTPStatus.OK else f"{code}: {kind}: {answer.decode(errors='replace'):.250}"
    except (OSError, LabError) as error:
        cause = error.__cause__ or error
        reason = next((word for known, word in REASONS.items() if isinstance(cause, known)), type(cause).__name__)
        failure = f"{reason}: {kind}: {cause}"
    return Request(at, time.monotonic() - began, failure, retries)


def _send_until(ended: threading.Event, api: Api, probe: InClusterProbe, names: Sequence[str], every: float) -> None:
    objects = {kind: ObjectPool(names) for kind in KINDS}

    def record(kind: str) -> None:
        with objects[kind].borrow() as name:
            probe.requests[kind].append(_send(api, name, kind))

    turns, started = cycle(KINDS), []
    with ThreadPoolExecutor(round(4 * TIMEOUT / every)) as pool:
        while not ended.wait(every):
            started.append(pool.submit(record, next(turns)))
    for request in started:
        request.result()


def _enter_network(node: str) -> None:
    """Move this thread, and those that it starts, into a node's network namespace."""
    with (network.NAMESPACES / network.namespace(node)).open() as namespace:
        os.setns(namespace)


@contextmanager
def _rejecting_untranslated(lab: Lab, node: str, address: str) -> Iterator[None]:
    """Keep packets that kube-proxy has not translated from leaving the node by its default route."""
    rule = f"OUTPUT -d {address} -j REJECT"
    iptables = "ip6tables" if lab.spec.ipv6 else "iptables"
    lab.run(node, f"{iptables} -w -I {rule}")
    try:
        yield
    finally:
        lab.run(node, f"{iptables} -w -D {rule}", check=False)


def _create_objects(api: Api, names: Sequence[str]) -> str:
    """Create those that do not exist. Returns the first error: a new custom resource is not served at once."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    objects: dict[str, dict[str, object]] = {
        "/apis/apiextensions.k8s.io/v1/customresourcedefinitions": {
            "metadata": {"name": f"probes.{GROUP}"},
            "spec": {
                "group": GROUP,
                "scope": "Namespaced",
                "names": {"plural": "probes", "kind": "Probe"},
                "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
            },
        },
        ACCOUNTS: {},
        f"{RBAC}/roles": {
            "rules": [{"apiGroups": ["", GROUP], "resources": ["configmaps", "probes"], "verbs": ["get", "patch"]}]
        },
        f"{RBAC}/rolebindings": {
            "roleRef": {"kind": "Role", "name": NAME},
            "subjects": [{"kind": "ServiceAccount", "name": NAME, "namespace": "default"}],
        },
        CONFIG_MAPS: {},
        CUSTOM_RESOURCES: {"apiVersion": f"{GROUP}/v1", "kind": "Probe"},
    }
    for path, fields in objects.items():
        for name in names if path in (CONFIG_MAPS, CUSTOM_RESOURCES) else (NAME,):
            code, answer = api.ask("POST", path, {"metadata": {"name": name}, **fields})
            if code not in (HTTPStatus.CREATED, HTTPStatus.CONFLICT):
                return f"{path}: {code}: {answer}"
    return ""


def _kubeconfig(lab: Lab, server: str) -> str:
    code, answer = lab.api.ask("POST", f"{ACCOUNTS}/{NAME}/token", {"spec": {"expirationSeconds": 24 * 3600}})
    if code != HTTPStatus.CREATED:
        raise LabError(f"the probe's token: {code}: {answer}")
    config = yaml.safe_load(lab.kubeconfig.read_text())
    config["clusters"][0]["cluster"]["server"] = f"https://{server}"
    config["users"][0]["user"] = {"token": answer["status"]["token"]}
    return yaml.safe_dump(config)


def _time_of_day(at: float) -> str:
    return f"{time.strftime('%H:%M:%S', time.gmtime(at))}.{int(at % 1 * 10)}"
