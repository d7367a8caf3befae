"""Creates a test pod through the API, waits for kube-scheduler to place it, and deletes it."""

import re
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from http import HTTPStatus

from kubectl_upgrade.engine.run_state.retry import retry_api, unanswered, until
from kubectl_upgrade.engine.try_pod.manifest import NAME_PREFIX, pod_name
from kubectl_upgrade.facts.pods.read import UNFINISHED, is_test_pod, must_move
from kubectl_upgrade.model.errors import ApiError, ConflictError, NotFoundError, StepError
from kubectl_upgrade.model.names import TEST_POD_LABEL, TEST_POD_NAMESPACE, TEST_POD_NAMESPACES
from kubectl_upgrade.text.redaction import redacted
from kubectl_upgrade.text.units import amount
from kubectl_upgrade.world import Clock, Cluster, Json

# for the test pod, and two more for pods that are being scheduled
_FREE_SLOTS = 3
_POLL_SECONDS = 0.5
# a pod that fits is scheduled within a second, unless the scheduler's queue is long
BASELINE_SCHEDULING_SECONDS = 20


class NoPodError(Exception):
    """The test cannot run, for a reason that says nothing about the node's health."""


class NodeFullError(NoPodError):
    """The node has no free slots for pods."""


class UnschedulableError(Exception):
    """kube-scheduler has not placed the pod. The text is its message."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PodScheduling:
    """The API requests for the test pod of one node."""

    cluster: Cluster
    clock: Clock
    short_run_id: str
    node: str
    progress: Callable[[str], None]
    pulls_for: str = ""
    """if the pod tests an image pull, the node that this test is about; otherwise empty"""

    async def choose_namespace(self) -> str:
        """The namespace for test pods if an administrator has created it, otherwise kube-system."""
        try:
            await retry_api(self.clock, lambda: self.cluster.get(f"/api/v1/namespaces/{TEST_POD_NAMESPACE}"))
        except ApiError as error:
            if unanswered(error):
                raise
            return "kube-system"
        return TEST_POD_NAMESPACE

    async def read_node(self) -> Json:
        return await retry_api(self.clock, lambda: self.cluster.get(f"/api/v1/nodes/{self.node}"))

    async def create(self, manifest: Json) -> Json:
        """Create the pod, unless it could displace another one. Raises NoPodError."""
        admitted = await self._unless_refused(partial(self._create, self.cluster.dry_run_create, manifest))
        _require_no_resource_requests(admitted)
        await self._require_free_slots(admitted)
        return await self._unless_refused(partial(self._create, self.cluster.create, manifest))

    async def schedule(self, manifest: Json, limit_seconds: int) -> str:
        """Create the pod, and return its UID once it is bound to the node. Raises NoPodError or UnschedulableError."""
        namespace, created = manifest["metadata"]["namespace"], await self.create(manifest)
        last_message = ""

        async def why_not_bound() -> str | None:
            nonlocal last_message
            try:
                pod = await self.cluster.get(self._path(namespace))
            except NotFoundError:
                raise NoPodError("the pod was deleted before it was scheduled") from None
            if pod["spec"].get("nodeName"):
                return None
            message = scheduler_message(pod) or "it has not tried to schedule the pod yet"
            if message != last_message:
                last_message = message
                self.progress(f"waiting for kube-scheduler: {message}")
            return message

        try:
            await until(
                self.clock, "kube-scheduler", limit_seconds, why_not_bound, every_seconds=_POLL_SECONDS, conclusive=True
            )
        except StepError as error:
            await self._require_free_slots(created)  # a node that is not cordoned may have filled up
            raise UnschedulableError(last_message or error.message) from error
        return str(created["metadata"]["uid"])

    async def read_pod(self, namespace: str) -> Json:
        return await retry_api(self.clock, lambda: self.cluster.get(self._path(namespace)))

    async def kubelet_rejection(self, namespace: str) -> str:
        """Why the kubelet has rejected or evicted the pod; empty if it has not."""
        with suppress(ApiError):
            status = (await self.cluster.get(self._path(namespace))).get("status", {})
            if status.get("phase") == "Failed":
                return f"{status.get('reason', 'Failed')}: {redacted(status.get('message', ''))}"
        return ""

    async def delete(self, namespace: str) -> None:
        """Delete the pod if it exists. If the API refuses that, `delete_test_pods` reports it later."""
        with suppress(ApiError):
            await retry_api(self.clock, partial(self._delete, namespace))

    async def _delete(self, namespace: str) -> None:
        with suppress(NotFoundError):
            pod = await self.cluster.get(self._path(namespace))
            await self.cluster.delete(self._path(namespace), uid=pod["metadata"]["uid"])

    async def _create(self, post: Callable[[str, Json], Awaitable[Json]], manifest: Json) -> Json:
        """Send the pod with `post`.

        A pod that an interrupted attempt has left is replaced, because it proves nothing.
        """
        namespace = manifest["metadata"]["namespace"]
        try:
            return await post(_pods_in(namespace), manifest)
        except ConflictError:
            await self._delete(namespace)
            return await post(_pods_in(namespace), manifest)

    async def _require_free_slots(self, admitted: Json) -> None:
        """Raise NoPodError if the test pod would compete with other pods for the node's last slots.

        `preemptionPolicy: Never` would need a PriorityClass. A node that allows no pods at all, or that is full after
        its drain, is left to the scheduler to report.
        """
        allocatable = (await self.read_node()).get("status", {}).get("allocatable", {}).get("pods", "0")
        # the API server writes 1000 as 1k
        slots = int(allocatable.replace("k", "000").replace("M", "000000"))
        on_node = f"spec.nodeName={self.node},{UNFINISHED}"
        all_pods = await self._unless_refused(lambda: self.cluster.list("/api/v1/pods", fields=on_node))
        pods = [pod for pod in all_pods if not is_test_pod(pod)]
        competes = any(must_move(pod) or _priority(pod) < _priority(admitted) for pod in pods)
        nearly_full = slots > 0 and slots - len(pods) < _FREE_SLOTS
        if competes and nearly_full:
            raise NodeFullError("the node is at or near its maximum number of pods")

    async def _unless_refused[T](self, request: Callable[[], Awaitable[T]]) -> T:
        """Raise NoPodError if RBAC or admission refuses the request.

        An unreachable webhook counts as a refusal and is not retried, because its pod may be waiting for this node.
        """

        async def send() -> T:
            try:
                return await request()
            except ApiError as error:
                if error.starting or (unanswered(error) and "failed calling webhook" not in error.message):
                    raise
                raise NoPodError(self._refusal(error)) from error

        return await retry_api(self.clock, send)

    def _refusal(self, error: ApiError) -> str:
        """Describe why the API server has refused the pod.

        The text omits the pod's name, so it is reported only once.
        """
        if error.status == HTTPStatus.FORBIDDEN and (denied := re.search(r"cannot (\w+) resource", error.message)):
            return f"you lack the permission to {denied[1]} pods. Apply the roles from kubectl upgrade-cp rbac"
        message = error.message.replace(pod_name(self.short_run_id, self.node, self.pulls_for), NAME_PREFIX)
        return f"the API server refuses the pod: {message}"

    def _path(self, namespace: str) -> str:
        return f"{_pods_in(namespace)}/{pod_name(self.short_run_id, self.node, self.pulls_for)}"


async def delete_test_pods(cluster: Cluster, clock: Clock, notify: Callable[[str], None], of_run: str = "") -> None:
    """Delete the test pods that killed clients have left behind: those with this short run ID, or else all."""
    selector = f"{TEST_POD_LABEL}={of_run}" if of_run else TEST_POD_LABEL
    for namespace in TEST_POD_NAMESPACES:
        try:
            pods = await retry_api(clock, partial(cluster.list, _pods_in(namespace), labels=selector))
        except ApiError:
            continue  # nobody creates a test pod without the permission to list pods
        for metadata in (pod["metadata"] for pod in pods):
            path = f"{_pods_in(namespace)}/{metadata['name']}"
            try:
                await retry_api(clock, partial(cluster.delete, path, uid=metadata["uid"]))
            except NotFoundError, ConflictError:
                continue
            except ApiError as error:
                notify(f"the test pod {namespace}/{metadata['name']} could not be deleted: {error.message}")


def _pods_in(namespace: str) -> str:
    return f"/api/v1/namespaces/{namespace}/pods"


def _priority(pod: Json) -> int:
    return int(pod["spec"].get("priority") or 0)


def _require_no_resource_requests(admitted: Json) -> None:
    """Raise NoPodError if mutating admission has added resource requests, for example with a sidecar."""
    spec = admitted["spec"]
    parts = (spec, *spec["containers"], *(spec.get("initContainers") or ()))
    requests = [(part.get("resources") or {}).get("requests") or {} for part in parts]
    requests.append(spec.get("overhead") or {})
    quantities = (quantity for request in requests for quantity in request.values())
    if any(map(amount, quantities)):
        raise NoPodError("admission adds resource requests to the pod, so it could preempt other pods")


def scheduler_message(pod: Json) -> str:
    """Why the pod is not scheduled; empty if the scheduler has not said so."""
    for condition in pod.get("status", {}).get("conditions") or ():
        if condition["type"] == "PodScheduled" and condition.get("message"):
            return " ".join(redacted(condition["message"]).split())
    return ""
