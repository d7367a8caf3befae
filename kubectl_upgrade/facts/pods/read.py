"""Reads pods: those that a drain has to move, with their PodDisruptionBudgets, and static pods of control planes,
which the API shows as mirror pods.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import lru_cache
from sys import intern

from kubectl_upgrade.facts.forbidden import unless_forbidden
from kubectl_upgrade.facts.pods.declared_times import probe_seconds
from kubectl_upgrade.facts.pods.local_volumes import local_volumes_of
from kubectl_upgrade.facts.pods.placement import claims_of, placement_of
from kubectl_upgrade.facts.raw_objects import annotations_of, condition_of, is_ready, labels_of
from kubectl_upgrade.facts.shapes import PodShape
from kubectl_upgrade.model.cluster.kubeadm_config import EMULATED_VERSION, emulated_line
from kubectl_upgrade.model.cluster.nodes import MovingPod, Pdb, TaggedImage
from kubectl_upgrade.model.facts import StaticPod
from kubectl_upgrade.model.names import TEST_POD_LABEL, TEST_POD_NAMESPACES
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import Version, image_version
from kubectl_upgrade.text.parse_errors import parse_failure
from kubectl_upgrade.text.redaction import redacted
from kubectl_upgrade.world import Cluster, Json

_PODS = "/api/v1/pods"
# finished pods, which `must_move` would ignore, are not even sent
UNFINISHED = "status.phase!=Succeeded,status.phase!=Failed"
_LABELS_KEPT = 10_000
MIRROR = "kubernetes.io/config.mirror"
# the annotations with which a pod asks the cluster autoscaler and Karpenter not to evict it
_DO_NOT_EVICT = {
    "cluster-autoscaler.kubernetes.io/safe-to-evict": "false",
    "karpenter.sh/do-not-disrupt": "true",
    "karpenter.sh/do-not-evict": "true",
}
_INDEX_FAILURES = "batch.kubernetes.io/job-index-failure-count"
# the API groups of Kubernetes' own workload controllers
_BUILT_IN = frozenset({"", "apps", "batch"})


async def read_moving_pods(
    cluster: Cluster, matchers: Mapping[str, Sequence[PdbMatcher]]
) -> Maybe[tuple[MovingPod, ...]]:
    """The pods to evict on all nodes. `matchers`: PodDisruptionBudgets by namespace. They are matched immediately, so
    that the labels need not be kept in memory.
    """

    # cached, because all pods of a workload have the same labels, and there may be many PDBs
    @lru_cache(_LABELS_KEPT)
    def budgets(namespace: str, labels: frozenset[tuple[str, str]]) -> tuple[str, ...]:
        return _names(matchers.get(namespace, ()), dict(labels))

    def keep(pod: Json) -> MovingPod | None:
        metadata = pod["metadata"]
        if not must_move(pod) or metadata.get("deletionTimestamp") or not pod["spec"].get("nodeName"):
            return None
        labels = frozenset((metadata.get("labels") or {}).items())
        return _moving_pod(pod, budgets(metadata["namespace"], labels))

    return await unless_forbidden(
        cluster.list_mapped(_PODS, keep, shape=PodShape, fields=UNFINISHED), "list pods in all namespaces"
    )


def moving_pod(pod: Json, matchers: Sequence[PdbMatcher]) -> MovingPod:
    """The pod's fields that matter for a drain."""
    return _moving_pod(pod, _names(matchers, labels_of(pod)))


def _names(matchers: Sequence[PdbMatcher], labels: Mapping[str, str]) -> tuple[str, ...]:
    return tuple(matcher.budget.name for matcher in matchers if matcher.selects(labels))


def _moving_pod(pod: Json, budgets: tuple[str, ...]) -> MovingPod:
    metadata, status, owner = pod["metadata"], pod.get("status", {}), controller(pod)
    labels, annotations = metadata.get("labels") or {}, metadata.get("annotations") or {}
    failures = annotations.get(_INDEX_FAILURES, "")
    kind, claims = intern(qualified_kind(owner)) if owner else "", claims_of(pod)
    do_not_evict = next((f"{k}={v}" for k, v in _DO_NOT_EVICT.items() if annotations.get(k) == v), "")
    local_volumes = local_volumes_of(pod, kind, asks_to_stay=bool(do_not_evict))
    keeps_data = claims or any(volume.host_path and volume.holds_state for volume in local_volumes)
    return MovingPod(
        namespace=intern(metadata["namespace"]),
        name=metadata["name"],
        node=intern(pod["spec"]["nodeName"]),
        managed=owner is not None,
        owner=intern(owner["name"]) if owner else "",
        kind=kind,
        revision=intern(labels.get("controller-revision-hash") or labels.get("pod-template-hash", "")),
        finishes=pod["spec"].get("restartPolicy", "Always") != "Always",
        index_failures=int(failures) if failures.isdecimal() else 0,
        do_not_evict=do_not_evict,
        grace_seconds=pod["spec"].get("terminationGracePeriodSeconds", 0),
        start_seconds=_expected_start_seconds(pod),
        local_volumes=local_volumes,
        images=tuple(_tagged_images(pod)) if keeps_data else (),
        pending=status.get("phase") == "Pending",
        ready=is_ready(pod),
        budgets=budgets,
        placement=placement_of(pod),
        claims=claims,
    )


def _tagged_images(pod: Json) -> Iterator[TaggedImage]:
    """Yield each container's image tag with the digest that it runs now.

    An image that was imported instead of pulled has no digest of a repository, so nothing can be compared.
    """
    statuses = pod.get("status", {}).get("containerStatuses") or ()
    digests = {status["name"]: status.get("imageID", "").partition("@")[2] for status in statuses}
    for container in pod["spec"].get("containers") or ():
        if (digest := digests.get(container["name"])) and "@" not in container["image"]:
            always_pulled = container.get("imagePullPolicy") == "Always"
            yield TaggedImage(intern(container["name"]), intern(container["image"]), intern(digest), always_pulled)


def _expected_start_seconds(pod: Json) -> int:
    """How long the pod took to become Ready, up to what its probes allow. All of that if it is not Ready yet."""
    allowed, status = probe_seconds(pod), pod.get("status", {})
    if not (allowed and is_ready(pod)):
        return allowed
    ready_at = condition_of(pod, "Ready").get("lastTransitionTime")
    if not (ready_at and status.get("startTime")):
        return allowed
    took = int((datetime.fromisoformat(ready_at) - datetime.fromisoformat(status["startTime"])).total_seconds())
    # A much later transition is a recovery, as after a reboot of the node, and no sign of a slow start.
    return min(took, allowed) if took <= 2 * allowed else 0


def qualified_kind(owner: Json) -> str:
    """The kind in an owner reference; for a custom resource, with its API group."""
    group = owner.get("apiVersion", "").rpartition("/")[0]
    return str(owner["kind"]) if group in _BUILT_IN else f"{owner['kind']}.{group}"


def must_move(pod: Json) -> bool:
    """Whether a drain has to move it. Mirror pods, pods of DaemonSets, finished pods and our test pods stay."""
    if MIRROR in annotations_of(pod) or is_test_pod(pod):
        return False
    owner = controller(pod)
    if owner is not None and owner["kind"] == "DaemonSet":
        return False
    return pod.get("status", {}).get("phase") not in {"Succeeded", "Failed"}


def is_test_pod(pod: Json) -> bool:
    """Whether take-pod-baseline or try-pod has created it."""
    return TEST_POD_LABEL in labels_of(pod) and pod["metadata"]["namespace"] in TEST_POD_NAMESPACES


def controller(pod: Json) -> Json | None:
    """The owner that manages the object. For a pod, it would start the pod again elsewhere."""
    owners: list[Json] = pod["metadata"].get("ownerReferences") or []
    return next((owner for owner in owners if owner.get("controller")), None)


type Selector = Callable[[Mapping[str, str]], bool]

_BUDGETS = "/apis/policy/v1/poddisruptionbudgets"


@dataclass(frozen=True, slots=True)
class PdbMatcher:
    """A PodDisruptionBudget, and a function that checks whether it selects a pod's labels."""

    budget: Pdb
    selects: Selector
    labels: str = ""
    """a label selector for a list that has at least its pods"""


async def read_pdbs(cluster: Cluster, namespace: str = "") -> Maybe[tuple[PdbMatcher, ...]]:
    """The PodDisruptionBudgets of one namespace, or of the whole cluster."""
    path = f"/apis/policy/v1/namespaces/{namespace}/poddisruptionbudgets" if namespace else _BUDGETS
    permission = f"list poddisruptionbudgets.policy in {namespace or 'all namespaces'}"
    return await unless_forbidden(cluster.list_mapped(path, pdb_matcher), permission)


def by_namespace(matchers: Maybe[Sequence[PdbMatcher]]) -> dict[str, list[PdbMatcher]]:
    """Group PodDisruptionBudgets by namespace. Empty if they could not be read."""
    if isinstance(matchers, Unknown):
        return {}
    grouped: dict[str, list[PdbMatcher]] = {}
    for matcher in matchers:
        grouped.setdefault(matcher.budget.namespace, []).append(matcher)
    return grouped


def pdb_matcher(raw: Json) -> PdbMatcher:
    """Parse a PodDisruptionBudget. One that cannot be parsed selects nothing, and has the reason in `trouble`."""
    metadata = raw["metadata"]
    namespace, name = metadata["namespace"], metadata["name"]
    try:
        chosen = raw["spec"].get("selector")
        return PdbMatcher(_budget(namespace, name, raw), selector(chosen), match_labels(chosen or {}))
    except (KeyError, TypeError, ValueError, AttributeError) as error:
        trouble = f"it cannot be read: {parse_failure(error)}"
        return PdbMatcher(Pdb(namespace=namespace, name=name, rule="", trouble=trouble), lambda _: False)


def match_labels(raw: Json) -> str:
    """The `matchLabels` of a LabelSelector, for a list request."""
    return ",".join(f"{key}={value}" for key, value in (raw.get("matchLabels") or {}).items())


def selector(raw: Json | None) -> Selector:
    """Turn a LabelSelector into a function that tests labels.

    In policy/v1 a missing selector selects nothing, and an empty one every pod of the namespace
    (https://kubernetes.io/docs/reference/kubernetes-api/policy-resources/pod-disruption-budget-v1/).
    """
    if raw is None:
        return lambda _: False
    equal: dict[str, str] = raw.get("matchLabels") or {}
    tests = [_test(expression) for expression in raw.get("matchExpressions") or []]
    return lambda labels: (
        all(labels.get(key) == value for key, value in equal.items()) and all(test(labels) for test in tests)
    )


def _test(expression: Json) -> Selector:
    key, values = expression["key"], frozenset(expression.get("values") or ())
    tests: dict[str, Selector] = {
        "In": lambda labels: labels.get(key) in values,
        "NotIn": lambda labels: labels.get(key) not in values,
        "Exists": lambda labels: key in labels,
        "DoesNotExist": lambda labels: key not in labels,
    }
    return tests[expression["operator"]]


def _budget(namespace: str, name: str, raw: Json) -> Pdb:
    spec, status, owner = raw["spec"], raw.get("status") or {}, controller(raw)
    return Pdb(
        namespace=namespace,
        name=name,
        owner=f"{owner['kind']} {owner['name']}" if owner else "",
        rule=next((f"{field}: {spec[field]}" for field in ("maxUnavailable", "minAvailable") if field in spec), ""),
        allowed=int(status.get("disruptionsAllowed", 0)),
        current=int(status.get("currentHealthy", 0)),
        desired=int(status.get("desiredHealthy", 0)),
        expected=int(status.get("expectedPods", 0)),
        trouble=_trouble(status),
        observed=int(status.get("observedGeneration", 0)) >= int(raw["metadata"].get("generation", 0)),
        unready_may_go=spec.get("unhealthyPodEvictionPolicy") == "AlwaysAllow",
    )


def _trouble(status: Json) -> str:
    """The error with which the disruption controller allows no evictions (disruption.go, failSafe); empty if there is
    none.
    """
    for condition in status.get("conditions") or []:
        if condition["type"] == "DisruptionAllowed" and condition.get("reason") == "SyncFailed":
            return f"SyncFailed: {redacted(condition.get('message', ''))}"
    return ""


_SYSTEM_PODS = "/api/v1/namespaces/kube-system/pods"
# kubeadm sets it on every static pod of the control plane (constants.ControlPlaneTier)
_TIER = "tier=control-plane"
# constants.KubeAPIServerAdvertiseAddressEndpointAnnotationKey
_ADVERTISED = "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint"


async def read_static_pods(cluster: Cluster, node: str = "") -> tuple[StaticPod, ...]:
    """The control plane's pods of one node, or of all."""
    raw = await cluster.list(_SYSTEM_PODS, labels=_TIER, fields=f"spec.nodeName={node}" if node else "")
    return tuple(static_pod(pod) for pod in raw)


async def read_apiserver_versions(cluster: Cluster) -> list[Version]:
    """The versions in the images of the API servers' mirror pods."""
    images = (pod.image for pod in await read_static_pods(cluster) if pod.component == "kube-apiserver")
    return [version for version in map(image_version, images) if version is not None]


async def read_advertised_endpoint(cluster: Cluster) -> str:
    """The host:port of an API server, from kubeadm's annotation; empty when no pod has it."""
    pods = await cluster.list(_SYSTEM_PODS, labels="component=kube-apiserver")
    endpoints = [annotations_of(pod).get(_ADVERTISED, "") for pod in pods]
    return next(filter(None, sorted(endpoints)), "")


def static_pod(raw: Json) -> StaticPod:
    """A static pod or its mirror; the image is the running container's, which lags behind the specification."""
    spec, status = raw["spec"], raw.get("status", {})
    component = labels_of(raw).get("component", "")
    wanted = _image_of(component, spec["containers"])
    runs = [c for c in status.get("containerStatuses") or [] if "running" in c.get("state", {})]
    running = _image_of(component, runs)
    words = [word for entry in spec["containers"] for key in ("command", "args") for word in entry.get(key) or ()]
    return StaticPod(
        component=component,
        node=spec.get("nodeName", ""),
        # a runtime that has lost the tag reports the image's digest
        image=wanted if running.startswith("sha256:") else running or wanted,
        ready=is_ready(raw),
        running=len(runs) == len(spec["containers"]),
        advertised=annotations_of(raw).get(_ADVERTISED, ""),
        emulated=_emulated_by(words),
        has_admission_configuration=any("--admission-control-config-file" in word for word in words),
    )


def _emulated_by(words: Sequence[str]) -> str:
    flag = f"--{EMULATED_VERSION}="
    return next((emulated_line(word.removeprefix(flag)) for word in words if word.startswith(flag)), "")


def _image_of(component: str, containers: Sequence[Json]) -> str:
    """The image of the container that is named like the component: a patch may add other containers."""
    return next((str(c["image"]) for c in containers if c["name"] == component), "")
