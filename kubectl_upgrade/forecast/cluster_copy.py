"""The API of the cluster's copy. node/lib/trial/trial-relay.sh relays the requests, and lists those that it allows."""

import json
import re
import zlib
from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import NamedTuple

from kubectl_upgrade.text.parse_errors import parse_failure
from kubectl_upgrade.world import Clock, Json

type Relay = Callable[[bytes], Awaitable[bytes | None]]
"""Sends a message to the action on the node and returns its reply; None if the action is not listening."""

# A message has at most this many writes. A list of pods counts as 10, because its response is large.
_WRITES_PER_MESSAGE, _LIST_WEIGHT = 200, 10
_LONGEST_REPLY = 128 * 2**20  # bytes after decompression
# A decompressed reply has the body of each response, followed by a line such as `HTTP 201`.
_STATUS_LINE = re.compile(rb"\nHTTP ([0-9]{3})\n")
_SCHEDULER_NAME = re.compile(rb'"schedulerName":"([^"]+)"', re.IGNORECASE)
_UNSCHEDULABLE = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}


class CopyError(Exception):
    """The forecast cannot continue. The message says why."""


class TimeLimitError(CopyError):
    """The forecast's time limit has passed."""


class Request(NamedTuple):
    """A request to the copy's API server. A PATCH is a JSON merge patch."""

    method: str
    path: str
    body: Json | None = None

    def line(self) -> str:
        """The request as the node reads it."""
        body = "" if self.body is None else f" {json.dumps(self.body, separators=(',', ':'))}"
        return f"{self.method} {self.path}{body}\n"


class Response(NamedTuple):
    """A response whose body is decoded only if it is needed."""

    status: int
    body: bytes

    @property
    def ok(self) -> bool:
        return HTTPStatus.OK <= self.status < HTTPStatus.MULTIPLE_CHOICES

    @property
    def error(self) -> str:
        """The API server's message."""
        try:
            return str(json.loads(self.body)["message"])
        except ValueError, KeyError, TypeError:
            return f"HTTP {self.status}" if self.status else "no response"

    def json(self) -> Json:
        """The decoded body. CopyError if the request failed."""
        if not self.ok:
            raise CopyError(f"a request to the copy's API server failed: {self.error}")
        try:
            decoded: Json = json.loads(self.body)
        except ValueError as error:
            raise CopyError(f"a response of the copy's API server was cut off: {parse_failure(error)}") from error
        return decoded


@dataclass(slots=True)
class ClusterCopy:
    """Requests to a copy that runs etcd, kube-apiserver and kube-scheduler, but no controllers and no kubelets."""

    relay: Relay
    clock: Clock
    deadline: float
    """by the monotonic clock; later requests raise TimeLimitError"""
    cordoned: dict[str, list[Json] | None] = field(default_factory=dict)
    """nodes that the forecast has cordoned, with the taints that they had before"""

    async def send(self, requests: Sequence[Request]) -> list[Response]:
        """Send requests in order, and return their responses."""
        responses: list[Response] = []
        for message in _messages(requests):
            if self.clock.monotonic() > self.deadline:
                raise TimeLimitError
            reply = await self.relay("".join(request.line() for request in message).encode())
            parts = _STATUS_LINE.split(_decompressed(reply))
            if len(parts) != 2 * len(message) + 1:
                raise CopyError(f"the node did not relay the requests: {parts[-1][:200].decode(errors='replace')}")
            responses += map(Response, map(int, parts[1::2]), parts[0::2], strict=False)
        return responses

    async def change(self, requests: Sequence[Request]) -> None:
        """Send patches and deletions. An object that is gone is no error."""
        for response in await self.send(requests):
            if not response.ok and response.status != HTTPStatus.NOT_FOUND:
                raise CopyError(f"the copy's API server rejected a change: {response.error}")

    async def pods_on(self, nodes: Sequence[str]) -> list[list[Json]]:
        """The pods of each node."""
        requests = [Request("GET", f"/api/v1/pods?fieldSelector=spec.nodeName%3D{node}") for node in nodes]
        return [response.json()["items"] for response in await self.send(requests)]

    async def cordon(self, nodes: Sequence[str]) -> None:
        """Cordon nodes, and taint them as the node lifecycle controller would. Skip those that are cordoned or gone."""
        patches = []
        responses = await self.send([Request("GET", f"/api/v1/nodes/{node}") for node in nodes])
        for node, response in zip(nodes, responses, strict=True):
            if response.status == HTTPStatus.NOT_FOUND or (spec := response.json()["spec"]).get("unschedulable"):
                continue
            self.cordoned[node] = spec.get("taints")
            taints = [taint for taint in spec.get("taints") or () if taint["key"] != _UNSCHEDULABLE["key"]]
            patches.append(_node_patch(node, {"unschedulable": True, "taints": [*taints, _UNSCHEDULABLE]}))
        await self.change(patches)

    async def uncordon(self, nodes: Sequence[str]) -> None:
        """Undo `cordon`."""
        ours = [node for node in nodes if node in self.cordoned]
        await self.change([_node_patch(n, {"unschedulable": None, "taints": self.cordoned.pop(n)}) for n in ours])


async def begin(relay: Relay) -> frozenset[str] | None:
    """Claim the copy, and return the names of its scheduler's profiles. None if the copy is not ready yet.

    A copy that an earlier client has changed is not handed out again: the node replaces it.
    """
    reply = await relay(b"BEGIN\n")
    if not reply:
        return None
    return frozenset(name.decode(errors="replace") for name in _SCHEDULER_NAME.findall(reply))


async def end(relay: Relay, *, passed: bool) -> None:
    """Have the node delete the copy. Unless `passed`, the action fails, so that the next `apply` repeats the step."""
    await relay(b"PASS\n" if passed else b"FAIL\n")


def deletion(pod: Json) -> list[Request]:
    """The requests that remove a pod at once, as its kubelet and controllers would in the end."""
    metadata = pod["metadata"]
    path = f"/api/v1/namespaces/{metadata['namespace']}/pods/{metadata['name']}"
    finalizers = [Request("PATCH", path, {"metadata": {"finalizers": None}})] if metadata.get("finalizers") else []
    return [*finalizers, Request("DELETE", f"{path}?gracePeriodSeconds=0")]


def _node_patch(node: str, spec: Json) -> Request:
    return Request("PATCH", f"/api/v1/nodes/{node}", {"spec": spec})


def _messages(requests: Sequence[Request]) -> Iterator[list[Request]]:
    """Split the requests into batches that are each small enough for one message."""
    message: list[Request] = []
    weight = 0
    for request in requests:
        message.append(request)
        weight += _LIST_WEIGHT if request.path.startswith("/api/v1/pods") else 1
        if weight >= _WRITES_PER_MESSAGE:
            yield message
            message, weight = [], 0
    if message:
        yield message


def _decompressed(reply: bytes | None) -> bytes:
    if not reply:
        raise CopyError("the copy on the node has stopped")
    try:
        return zlib.decompressobj(wbits=zlib.MAX_WBITS | 16).decompress(reply, _LONGEST_REPLY)
    except zlib.error as error:
        raise CopyError(f"the node's reply cannot be decompressed: {error}") from error
