"""API objects by path. They are stored as etcd does, with uids, resource versions, preconditions and merge patches."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, cast

import msgspec

from kubectl_upgrade.model.errors import ApiError, ConflictError, NotFoundError
from kubectl_upgrade.simulation import identity
from kubectl_upgrade.simulation.faults import UnplannedError
from kubectl_upgrade.simulation.selectors import field_terms, has_field, label_tests
from kubectl_upgrade.world import Json

# the API paths that are simulated
NODES = "/api/v1/nodes"
NAMESPACES = "/api/v1/namespaces"
PODS = "/api/v1/pods"
CONFIG_MAPS = "/api/v1/configmaps"
DAEMON_SETS = "/apis/apps/v1/daemonsets"
DEPLOYMENTS = "/apis/apps/v1/deployments"
REPLICA_SETS = "/apis/apps/v1/replicasets"
STATEFUL_SETS = "/apis/apps/v1/statefulsets"
API_SERVICES = "/apis/apiregistration.k8s.io/v1/apiservices"
CSI_NODES = "/apis/storage.k8s.io/v1/csinodes"
RESOURCE_SLICES = "/apis/resource.k8s.io/v1/resourceslices"
RESOURCE_SLICES_BETA = [f"/apis/resource.k8s.io/{version}/resourceslices" for version in ("v1beta2", "v1beta1")]
# an example of a custom resource that owns pods
POD_SETS = "/apis/core.strimzi.io/v1beta2/strimzipodsets"
RUNNERS = "/apis/actions.github.com/v1alpha1/ephemeralrunners"
BUDGETS = "/apis/policy/v1/poddisruptionbudgets"
AUTOSCALERS = "/apis/autoscaling/v2/horizontalpodautoscalers"
CLAIMS = "/api/v1/persistentvolumeclaims"
JOBS = "/apis/batch/v1/jobs"
MUTATING_WEBHOOKS = "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations"
VALIDATING_WEBHOOKS = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
POLICY_BINDINGS = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings"
MUTATING_BINDINGS = "/apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicybindings"
MUTATING_BINDINGS_BETA = "/apis/admissionregistration.k8s.io/v1beta1/mutatingadmissionpolicybindings"
QUOTAS = "/api/v1/resourcequotas"
LEASES = "/apis/coordination.k8s.io/v1/leases"
SIGNING_REQUESTS = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
ENDPOINT_SLICES = "/apis/discovery.k8s.io/v1/endpointslices"
EVENTS = "/api/v1/events"
# the APIs that have MachineDeployments
MACHINE_APIS = ("cluster.k8s.io/v1alpha1", "cluster.x-k8s.io/v1beta1", "cluster.x-k8s.io/v1beta2")
MACHINE_KINDS = {
    "machinedeployments": "MachineDeployment",
    "machinesets": "MachineSet",
    "machines": "Machine",
    "machinepools": "MachinePool",
    "clusters": "Cluster",
}
# an example of what the controlPlaneRef of a Cluster names
CONTROL_PLANE_API = "controlplane.cluster.x-k8s.io/v1beta2"
CONTROL_PLANES = f"/apis/{CONTROL_PLANE_API}/externalcontrolplanes"

# collection over all namespaces → (kind, namespaced)
RESOURCES = {
    NODES: ("Node", False),
    NAMESPACES: ("Namespace", False),
    PODS: ("Pod", True),
    CONFIG_MAPS: ("ConfigMap", True),
    DAEMON_SETS: ("DaemonSet", True),
    DEPLOYMENTS: ("Deployment", True),
    REPLICA_SETS: ("ReplicaSet", True),
    STATEFUL_SETS: ("StatefulSet", True),
    API_SERVICES: ("APIService", False),
    CSI_NODES: ("CSINode", False),
    **dict.fromkeys((RESOURCE_SLICES, *RESOURCE_SLICES_BETA), ("ResourceSlice", False)),
    POD_SETS: ("StrimziPodSet", True),
    RUNNERS: ("EphemeralRunner", True),
    BUDGETS: ("PodDisruptionBudget", True),
    LEASES: ("Lease", True),
    SIGNING_REQUESTS: ("CertificateSigningRequest", False),
    AUTOSCALERS: ("HorizontalPodAutoscaler", True),
    CLAIMS: ("PersistentVolumeClaim", True),
    JOBS: ("Job", True),
    MUTATING_WEBHOOKS: ("MutatingWebhookConfiguration", False),
    VALIDATING_WEBHOOKS: ("ValidatingWebhookConfiguration", False),
    POLICY_BINDINGS: ("ValidatingAdmissionPolicyBinding", False),
    MUTATING_BINDINGS: ("MutatingAdmissionPolicyBinding", False),
    MUTATING_BINDINGS_BETA: ("MutatingAdmissionPolicyBinding", False),
    QUOTAS: ("ResourceQuota", True),
    ENDPOINT_SLICES: ("EndpointSlice", True),
    EVENTS: ("Event", True),
    CONTROL_PLANES: ("ExternalControlPlane", True),
    **{f"/apis/{api}/{resource}": (kind, True) for api in MACHINE_APIS for resource, kind in MACHINE_KINDS.items()},
}
_SUBRESOURCES = {(PODS, "eviction")}


@dataclass(frozen=True, slots=True)
class Location:
    """What a path names: a collection, an object, or a subresource of an object."""

    collection: str
    """a key of RESOURCES"""
    namespace: str = ""
    name: str = ""
    subresource: str = ""

    @property
    def kind(self) -> str:
        return RESOURCES[self.collection][0]

    @property
    def api_version(self) -> str:
        words = self.collection.split("/")
        return words[2] if words[1] == "api" else f"{words[2]}/{words[3]}"

    def __str__(self) -> str:
        """The object's name in errors of the API server: `leases.coordination.k8s.io "upgrade-cp"`."""
        resource = self.collection.rpartition("/")[2]
        group = self.api_version.rpartition("/")[0]
        return f'{resource}{group and "." + group} "{self.name}"'


@lru_cache(maxsize=1024)
def locate(path: str) -> Location:
    """Parse `/api/v1/nodes/cp1`, `/apis/apps/v1/namespaces/kube-system/daemonsets`, …; UnplannedError for others."""
    words = path.removeprefix("/").split("/")
    head = 2 if words[0] == "api" else 3
    group, rest = "/" + "/".join(words[:head]), words[head:]
    namespace = ""
    if len(rest) > 2 and rest[0] == "namespaces":  # noqa: PLR2004 - namespaces/NS/RESOURCE
        namespace, rest = rest[1], rest[2:]
    collection, name, subresource = [*rest, "", "", ""][:3]
    found = Location(f"{group}/{collection}", namespace, name, subresource)
    if found.collection not in RESOURCES or len(rest) > 3 or (bool(rest) and "" in rest):  # noqa: PLR2004 - as above
        raise UnplannedError(f"no such path is modelled: {path}")
    if subresource and (found.collection, subresource) not in _SUBRESOURCES:
        raise UnplannedError(f"no such subresource is modelled: {path}")
    namespaced = RESOURCES[found.collection][1]
    if bool(namespace) > namespaced or (name and bool(namespace) != namespaced):
        raise UnplannedError(f"{found.kind} is {'' if namespaced else 'not '}in a namespace: {path}")
    return found


def discovery(path: str) -> Json:
    """The answer to `/apis/GROUP/VERSION`."""
    resources = [
        {"name": collection.rpartition("/")[2], "kind": kind, "namespaced": namespaced, "verbs": ["get", "list"]}
        for collection, (kind, namespaced) in RESOURCES.items()
        if collection.startswith(f"{path}/")
    ]
    if not resources:
        raise not_served(path)
    return {"kind": "APIResourceList", "groupVersion": path.removeprefix("/apis/"), "resources": resources}


def not_served(path: str) -> NotFoundError:
    """The error for a path of an API that is not enabled."""
    return NotFoundError(f"{path}: the server could not find the requested resource", status=404, reason="NotFound")


_PRECONDITIONS = ("uid", "resourceVersion")
_CREATED = "2026-01-01T00:00:00Z"


def received(body: Json) -> Json:
    """A client's body after its way through JSON; ValueError or TypeError if it is not JSON."""
    return cast("Json", json.loads(json.dumps(body, allow_nan=False)))


def copied(value: Any) -> Any:
    """A deep copy of JSON data. json and copy.deepcopy are too slow for lists of 50,000 pods."""
    return msgspec.to_builtins(value)


class Store:
    """Objects by collection, namespace and name. It returns its own objects: copy them before a client gets them."""

    def __init__(self, seed: int) -> None:
        self._seed = seed
        self._revision = 1000
        self._created = 0
        self._objects: dict[str, dict[str, dict[str, Json]]] = {collection: {} for collection in RESOURCES}
        # an index, because a drain lists the pods of each node: 5,000 nodes would take 250 million comparisons
        self._pods_on: dict[str, dict[tuple[str, str], Json]] = {}

    def get(self, at: Location) -> Json:
        try:
            return self._objects[at.collection][at.namespace][at.name]
        except KeyError:
            raise NotFoundError(f"{at} not found", status=404, reason="NotFound") from None

    def find(self, collection: str, name: str, namespace: str = "") -> Json | None:
        return self._objects[collection].get(namespace, {}).get(name)

    def within(self, collection: str, namespace: str = "") -> Iterator[Json]:
        """The objects of a namespace, or of all namespaces."""
        spaces = self._objects[collection]
        chosen = [spaces.get(namespace, {})] if namespace else list(spaces.values())
        for space in chosen:
            yield from space.values()

    def pods_on(self, node: str) -> list[Json]:
        return list(self._pods_on.get(node, {}).values())

    def select(self, at: Location, labels: str, fields: str) -> list[Json]:
        """The objects that match the selectors, in the order of etcd's keys."""
        terms = field_terms(fields, at.kind)
        tests = label_tests(labels)
        found = [
            obj
            for obj in self._candidates(at, terms)
            if all(has_field(obj, field, value) == equal for field, value, equal in terms)
            and all(test(obj["metadata"].get("labels", {})) for test in tests)
        ]
        return sorted(found, key=_key)

    def create(self, at: Location, body: Json) -> Json:
        """Add an object to a collection, as a POST does; ConflictError when its name is taken."""
        return self.add(at.collection, self.dry_run_create(at, body))

    def dry_run_create(self, at: Location, body: Json) -> Json:
        """Return what `create` would add."""
        metadata = body.get("metadata", {})
        if "name" not in metadata:
            raise UnplannedError(f"an object without a name was created in {at.collection}")
        where = Location(at.collection, at.namespace, metadata["name"])
        stated = (body.get("apiVersion"), body.get("kind"), metadata.get("namespace", at.namespace))
        if stated != (where.api_version, where.kind, at.namespace):
            raise ApiError(f"{where}: the body is of {stated}", status=400, reason="BadRequest")
        if at.namespace and self.find(NAMESPACES, at.namespace) is None:
            missing = Location(NAMESPACES, "", at.namespace)
            raise NotFoundError(f"{missing} not found", status=404, reason="NotFound")
        if self.find(at.collection, where.name, at.namespace) is not None:
            raise ConflictError(f"{where} already exists", status=409, reason="AlreadyExists")
        return received(body)

    def add(self, collection: str, obj: Json) -> Json:
        """Add an object, and set its uid, resourceVersion and creationTimestamp if they are missing."""
        metadata = obj["metadata"]
        name, namespace = metadata["name"], metadata.get("namespace", "")
        if RESOURCES[collection][1] and not namespace:
            raise UnplannedError(f"{collection}: {name} is in no namespace")
        self._created += 1
        metadata.setdefault("uid", identity.uid(self._seed, collection, namespace, name, self._created))
        metadata.setdefault("creationTimestamp", _CREATED)
        self.touch(obj)
        self._objects[collection].setdefault(namespace, {})[name] = obj
        if collection == PODS:
            self._index(obj)
        return obj

    def patch(self, at: Location, body: Json) -> Json:
        """Apply a JSON merge patch (RFC 7386). uid and resourceVersion are preconditions; a status is ignored."""
        obj = self.get(at)
        change = _change(at, obj, body)
        before = json.dumps(obj, sort_keys=True)
        _merge(obj, change)
        if json.dumps(obj, sort_keys=True) != before:
            if "spec" in change and "generation" in obj["metadata"]:
                obj["metadata"]["generation"] += 1
            self.touch(obj)
        return obj

    def dry_run_patch(self, at: Location, body: Json) -> Json:
        """Return the object as `patch` would change it."""
        obj: Json = copied(self.get(at))
        _merge(obj, _change(at, obj, body))
        return obj

    def delete(self, at: Location, uid: str) -> Json:
        """Remove the object with this uid; ConflictError when another object has the name."""
        obj = self.own(at, uid)
        del self._objects[at.collection][at.namespace][at.name]
        if at.collection == PODS:
            self._unindex(obj)
        return obj

    def collect_leases(self) -> None:
        """Delete Leases whose owning Lease is gone, as the garbage collector does."""
        leases = {lease["metadata"]["uid"]: lease["metadata"] for lease in self.within(LEASES)}
        for uid, metadata in leases.items():
            if any(owner["uid"] not in leases for owner in metadata.get("ownerReferences", [])):
                self.delete(Location(LEASES, metadata["namespace"], metadata["name"]), uid)

    def own(self, at: Location, uid: str, version: str = "") -> Json:
        """The object with this uid, and this resourceVersion if given; ConflictError when it has another."""
        obj = self.get(at)
        wanted = {"uid": uid, "resourceVersion": version or obj["metadata"]["resourceVersion"]}
        for field, value in wanted.items():
            if obj["metadata"][field] != value:
                raise ConflictError(
                    f"Operation cannot be fulfilled on {at}: {field} is {obj['metadata'][field]}, not {value}",
                    status=409,
                    reason="Conflict",
                )
        return obj

    def holds(self, collection: str, obj: Json) -> bool:
        """Whether this very object is still stored."""
        metadata = obj["metadata"]
        return self.find(collection, metadata["name"], metadata.get("namespace", "")) is obj

    def touch(self, obj: Json) -> None:
        """Give a changed object a new resourceVersion."""
        self._revision += 1
        obj["metadata"]["resourceVersion"] = str(self._revision)

    def bind(self, pod: Json, node: str) -> None:
        """Assign a pod to a node."""
        self._unindex(pod)
        pod["spec"]["nodeName"] = node
        self._index(pod)
        self.touch(pod)

    @property
    def revision(self) -> int:
        return self._revision

    def _candidates(self, at: Location, terms: list[tuple[str, str, bool]]) -> Iterable[Json]:
        node = next((value for field, value, equal in terms if field == "spec.nodeName" and equal), "")
        name = next((value for field, value, equal in terms if field == "metadata.name" and equal), "")
        if name and not RESOURCES[at.collection][1]:
            return filter(None, [self.find(at.collection, name)])
        if at.collection == PODS and node:
            pods = self.pods_on(node)
            return [pod for pod in pods if at.namespace in {"", pod["metadata"]["namespace"]}]
        return self.within(at.collection, at.namespace)

    def _index(self, pod: Json) -> None:
        node = pod["spec"].get("nodeName")
        if node:
            self._pods_on.setdefault(node, {})[_key(pod)] = pod

    def _unindex(self, pod: Json) -> None:
        self._pods_on.get(pod["spec"].get("nodeName", ""), {}).pop(_key(pod), None)


def _key(obj: Json) -> tuple[str, str]:
    return obj["metadata"].get("namespace", ""), obj["metadata"]["name"]


def _change(at: Location, obj: Json, body: Json) -> Json:
    """Check a merge patch's preconditions, and return the changes in it."""
    metadata = {key: value for key, value in body.get("metadata", {}).items() if key not in _PRECONDITIONS}
    for field in _PRECONDITIONS:
        wanted = body.get("metadata", {}).get(field, obj["metadata"][field])
        if wanted != obj["metadata"][field]:
            raise ConflictError(
                f"Operation cannot be fulfilled on {at}: {field} is {obj['metadata'][field]}, not {wanted}",
                status=409,
                reason="Conflict",
            )
    for field in ("name", "namespace"):
        if metadata.get(field, obj["metadata"].get(field)) != obj["metadata"].get(field):
            raise ApiError(f"{at}: {field} cannot be changed", status=422, reason="Invalid")
    change = received({**body, "metadata": metadata})
    change.pop("status", None)
    return change


def _merge(target: Json, change: Json) -> None:
    for key, value in change.items():
        if value is None:
            target.pop(key, None)
        elif isinstance(value, dict):
            inner: Any = target.get(key)
            merged = inner if isinstance(inner, dict) else {}
            _merge(merged, value)
            # removing a key from a map that does not exist must not create the map
            if merged or not value or inner is merged:
                target[key] = merged
        else:
            target[key] = value
