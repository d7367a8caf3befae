"""API objects by path. They are stored as etcd does, with uids, resource versions, preconditions and merge patches."""

import json
from collections.abc import Iterable, Iterator
from typing import Any, cast

import msgspec

from kubectl_upgrade.model.errors import ApiError, ConflictError, NotFoundError
from kubectl_upgrade.simulation import identity
from kubectl_upgrade.simulation.faults import UnplannedError
from kubectl_upgrade.simulation.resources.api_paths import LEASES, NAMESPACES, PODS, RESOURCES, Location
from kubectl_upgrade.simulation.resources.selectors import field_terms, has_field, label_tests
from kubectl_upgrade.world import Json

_PRECONDITIONS = ("uid", "resourceVersion")
_CREATED = "2026-01-01T00:00:00Z"


def json_round_trip(body: Json) -> Json:
    """A client's body after its way through JSON; ValueError or TypeError if it is not JSON."""
    return cast("Json", json.loads(json.dumps(body, allow_nan=False)))


def copy_json(value: Any) -> Any:
    """A deep copy of JSON data. json and copy.deepcopy are too slow for lists of 50,000 pods."""
    return msgspec.to_builtins(value)


class Store:
    """Objects by collection, namespace and name. It returns its own objects: copy them before a client gets them."""

    def __init__(self, seed: int) -> None:
        self._seed = seed
        self.revision = 1000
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
        selected = [
            obj
            for obj in self._candidates(at, terms)
            if all(test(obj["metadata"].get("labels", {})) for test in tests)
            and all(has_field(obj, field, value) == equal for field, value, equal in terms)
        ]
        return sorted(selected, key=_key)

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
        return json_round_trip(body)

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
        obj: Json = copy_json(self.get(at))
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
        _check_preconditions(at, obj, {"uid": uid, "resourceVersion": version or obj["metadata"]["resourceVersion"]})
        return obj

    def holds(self, collection: str, obj: Json) -> bool:
        """Whether this very object is still stored."""
        metadata = obj["metadata"]
        return self.find(collection, metadata["name"], metadata.get("namespace", "")) is obj

    def touch(self, obj: Json) -> None:
        """Give a changed object a new resourceVersion."""
        self.revision += 1
        obj["metadata"]["resourceVersion"] = str(self.revision)

    def bind(self, pod: Json, node: str) -> None:
        """Assign a pod to a node."""
        self._unindex(pod)
        pod["spec"]["nodeName"] = node
        self._index(pod)
        self.touch(pod)

    def _candidates(self, at: Location, terms: list[tuple[str, str, bool]]) -> Iterable[Json]:
        node = next((value for field, value, equal in terms if field == "spec.nodeName" and equal), "")
        name = next((value for field, value, equal in terms if field == "metadata.name" and equal), "")
        if name and (at.namespace or not RESOURCES[at.collection][1]):
            return filter(None, [self.find(at.collection, name, at.namespace)])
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


def _check_preconditions(at: Location, obj: Json, wanted: Json) -> None:
    """Raise ConflictError if `wanted` has another uid or resourceVersion than the object."""
    for field in _PRECONDITIONS:
        if field in wanted and wanted[field] != obj["metadata"][field]:
            raise ConflictError(
                f"Operation cannot be fulfilled on {at}: {field} is {obj['metadata'][field]}, not {wanted[field]}",
                status=409,
                reason="Conflict",
            )


def _change(at: Location, obj: Json, body: Json) -> Json:
    """Check a merge patch's preconditions, and return the changes in it."""
    metadata = {key: value for key, value in body.get("metadata", {}).items() if key not in _PRECONDITIONS}
    _check_preconditions(at, obj, body.get("metadata", {}))
    for field in ("name", "namespace"):
        if metadata.get(field, obj["metadata"].get(field)) != obj["metadata"].get(field):
            raise ApiError(f"{at}: {field} cannot be changed", status=422, reason="Invalid")
    change = json_round_trip({**body, "metadata": metadata})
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
