"""Tests the changes that kubeadm and this tool will make with dry runs, if admission control might reject them."""

import asyncio
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import product

from kubectl_upgrade.facts.admission.boot_webhooks import read_boot_webhooks
from kubectl_upgrade.facts.admission.webhook_rules import REGISTERED, WEBHOOK_KINDS, Webhook, required_webhooks
from kubectl_upgrade.facts.admission.webhook_servers import WebhookReader, read_served_webhooks
from kubectl_upgrade.facts.forbidden import FORBIDDEN, unless_forbidden
from kubectl_upgrade.facts.kubeadm import cluster_configuration, kubelet_config
from kubectl_upgrade.model.cluster.apiserver import Admission, DryRun, Outcome, RequiredWebhook
from kubectl_upgrade.model.cluster.network import NetworkDaemon
from kubectl_upgrade.model.errors import ApiError, NotFoundError
from kubectl_upgrade.model.facts import StaticPod
from kubectl_upgrade.model.names import CORDON_ANNOTATION, RUN_LABEL
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.world import Cluster, Json

_NAMESPACE = "kube-system"
_CORE, _APPS, _BATCH = (f"/{group}/namespaces/{_NAMESPACE}" for group in ("api/v1", "apis/apps/v1", "apis/batch/v1"))
# kinds of objects that may refuse a change, and the API that lists them
_SETTINGS = (
    *((kind, REGISTERED) for kind in WEBHOOK_KINDS),
    # since 1.30
    ("ValidatingAdmissionPolicyBinding", REGISTERED),
    # since 1.36, and before that where the beta is turned on
    ("MutatingAdmissionPolicyBinding", REGISTERED),
    ("MutatingAdmissionPolicyBinding", f"{REGISTERED}beta1"),
    ("ResourceQuota", _CORE),
)
# like kubeadm's health check (phases/upgrade/health.go), but with a name that shows that it is only a test
_HEALTH_CHECK = "upgrade-health-check-rehearsal"
_ENFORCED = "pod-security.kubernetes.io/enforce"
# HTTP statuses; 0 means that no response arrived
_NO_ANSWER = frozenset({0, 504})

_FAILED_CALL = re.compile(r'failed calling (?P<by>webhook "(?P<name>[^"]+)")')
# the API server's errors: apiserver/pkg/admission/plugin/webhook/errors, .../policy/validating, .../authorization/rbac
_REFUSALS: tuple[tuple[Outcome, re.Pattern[str]], ...] = (
    ("untried", re.compile(r'admission (?P<by>webhook "[^"]+") does not support dry run')),
    ("broken", _FAILED_CALL),
    ("denied", re.compile(r'admission (?P<by>webhook "[^"]+") denied the request')),
    ("denied", re.compile(r"(?P<by>ValidatingAdmissionPolicy '[^']+' with binding '[^']+') denied request")),
    # apiserver/pkg/admission/plugin/policy/generic, of a policy that mutates and cannot
    ("denied", re.compile(r"(?P<by>policy '[^']+' with binding '[^']+') denied request")),
    ("denied", re.compile(r"violates (?P<by>PodSecurity) ")),
    # apiserver/pkg/admission/plugin/resourcequota/controller.go
    ("denied", re.compile(r"(?:exceeded|failed) (?P<by>quota: [^,: ]+)")),
    ("forbidden", re.compile(r"(?P<by>)cannot \w+ resource ")),
)


@dataclass(frozen=True, slots=True)
class _Request:
    """A change to try: a patch of an object, or a new object in a collection."""

    shown: DryRun
    path: str
    body: Json
    create: bool = False


async def read_admission(
    cluster: Cluster, level: str, repository: str, node: str, daemons: Sequence[NetworkDaemon] = ()
) -> Admission:
    """Send seven concurrent dry runs, which store nothing, if the cluster has webhooks, policies, quotas or Pod
    Security levels that might reject the changes.

    `level`: from `pod_security_level`; `repository`: the registry of the cluster's images; `node`: a control plane.
    """
    listings = await asyncio.gather(*(_configurations(cluster, kind, place) for kind, place in _SETTINGS))
    # one policy may be served as two versions
    listed = dict(entry for entries in listings if not isinstance(entries, Unknown) for entry in entries)
    names = tuple(listed)
    unlisted = tuple(names.reason for names in listings if isinstance(names, Unknown))
    if not names and level == "privileged" and not unlisted:
        return Admission()
    dry_runs = await asyncio.gather(*(_dry_run(cluster, act) for act in _requests(repository, node)))
    webhooks = [webhook for webhooks in listed.values() for webhook in webhooks]
    reader = WebhookReader(cluster)
    return Admission(
        dry_runs=tuple(filter(None, dry_runs)),
        configurations=names,
        unlisted=unlisted,
        required=tuple(_required(webhooks)),
        served=await read_served_webhooks(reader, webhooks),
        at_boot=await read_boot_webhooks(reader, webhooks, daemons),
    )


def pod_security_level(kube_system: Json, static_pods: Iterable[StaticPod]) -> str:
    """The Pod Security level that is enforced in kube-system, or `unknown`.

    The namespace's label decides. Without one, an API server's AdmissionConfiguration may set a default.
    """
    default = "unknown" if any(pod.has_admission_configuration for pod in static_pods) else "privileged"
    return str((kube_system["metadata"].get("labels") or {}).get(_ENFORCED, default))


async def read_required_webhooks(cluster: Cluster) -> tuple[Webhook, ...]:
    """The webhooks with `failurePolicy: Fail`, as far as they may be listed."""
    listings = await asyncio.gather(*(_configurations(cluster, kind, REGISTERED) for kind in WEBHOOK_KINDS))
    listed = (entry for entries in listings if not isinstance(entries, Unknown) for entry in entries)
    return tuple(webhook for _, webhooks in listed for webhook in webhooks)


def failed_webhook(message: str) -> str:
    """The name of the webhook that could not be called, according to this error of the API server; else empty."""
    match = _FAILED_CALL.search(message)
    return match["name"] if match else ""


async def _configurations(
    cluster: Cluster, kind: str, place: str
) -> Maybe[tuple[tuple[str, tuple[Webhook, ...]], ...]]:
    """The name of each such object, and the webhooks in it that are required."""
    resource = f"{kind.lower()}s"
    try:
        return await unless_forbidden(
            cluster.list_mapped(
                f"{place}/{resource}",
                lambda raw: (f"{kind} {raw['metadata']['name']}", tuple(required_webhooks(kind, raw))),
            ),
            f"list {resource} in {place}",
        )
    except NotFoundError:
        return ()


def _required(webhooks: Iterable[Webhook]) -> Iterator[RequiredWebhook]:
    """The webhooks that must allow new cluster-scoped objects, following
    apiserver/pkg/admission/plugin/webhook/predicates. A namespaceSelector never excludes a cluster-scoped object, and
    an objectSelector only excludes one whose labels it does not match.
    """
    for webhook in webhooks:
        resources = tuple(dict.fromkeys(_created(webhook.raw)))
        if webhook.selects({}) and resources:
            yield RequiredWebhook(
                name=f'webhook "{webhook.name}"', resources=resources, conditional=webhook.is_conditional
            )


def _created(webhook: Json) -> Iterator[str]:
    """Cluster-scoped resources whose creation its rules name."""
    for rule in webhook.get("rules") or ():
        if rule.get("scope") == "Namespaced" or not {"*", "CREATE"} & set(rule.get("operations") or ()):
            continue
        for name, group in product(rule.get("resources") or (), rule.get("apiGroups") or ()):
            resource, _, subresource = name.partition("/")
            if subresource in {"", "*"}:
                yield f"{resource}.{group}"


async def _dry_run(cluster: Cluster, act: _Request) -> DryRun | None:
    """The result of the dry run; None when the object does not exist."""
    send = cluster.dry_run_create if act.create else cluster.dry_run_patch
    try:
        try:
            await send(act.path, act.body)
        except ApiError as error:
            if error.status:
                raise
            # a lost connection proves nothing, and a dry run can be repeated
            await send(act.path, act.body)
    except ApiError as error:
        # an unresponsive webhook makes the request time out; after a lost connection, all facts are read again
        if error.starting or not (error.status or error.timed_out):
            raise
        outcome, by = outcome_of(error)
        if outcome == "unclear" and isinstance(error, NotFoundError):
            return None
        return replace(act.shown, outcome=outcome, by=by, said=error.message)
    return act.shown


def outcome_of(error: ApiError) -> tuple[Outcome, str]:
    """What a refused dry run means, and who decided it."""
    for outcome, words in _REFUSALS:
        match = words.search(error.message)
        if match is not None:
            return outcome, match["by"]
    if error.status in _NO_ANSWER:
        return "silent", ""
    # not an error of RBAC, so a built-in admission plugin refused it, such as a quota
    return ("denied", "the API server") if error.status == FORBIDDEN else ("unclear", "")


def _requests(repository: str, node: str) -> tuple[_Request, ...]:
    """The changes by kubeadm's preflight, to its ConfigMaps and add-ons, and this tool's change of a Node."""
    mark: Json = {"metadata": {"annotations": {RUN_LABEL: "rehearsal"}}}
    template: Json = {"spec": {"template": mark}}
    spec = _health_check(repository)
    requests = [
        _create("Job", "jobs.batch", f"{_BATCH}/jobs", {"backoffLimit": 0, "template": {"spec": spec}}),
        _create("Pod", "pods", f"{_CORE}/pods", spec),
        _patch("Deployment", "coredns", "deployments.apps", f"{_APPS}/deployments/coredns", template),
        _patch("DaemonSet", "kube-proxy", "daemonsets.apps", f"{_APPS}/daemonsets/kube-proxy", template),
        _patch("ConfigMap", "kubeadm-config", "configmaps", cluster_configuration.PATH, mark),
        _patch("ConfigMap", "kubelet-config", "configmaps", kubelet_config.PATH, mark),
    ]
    if node:
        requests.append(_node(node))
    return tuple(requests)


def _node(name: str) -> _Request:
    """A request that labels and cordons a Node, as this tool does; kubeadm only annotates it."""
    metadata = {"labels": {RUN_LABEL: "rehearsal"}, "annotations": {CORDON_ANNOTATION: "rehearsal"}}
    return _Request(
        DryRun(act=f"label, annotate and cordon Node {name}", right="patch nodes", namespaced=False),
        f"/api/v1/nodes/{name}",
        {"metadata": metadata, "spec": {"unschedulable": True}},
    )


def _health_check(repository: str) -> Json:
    """The pod of kubeadm's health check. kubeadm may use another tag of pause, but admission looks at the registry."""
    return {
        "restartPolicy": "Never",
        "securityContext": {"runAsUser": 999, "runAsGroup": 999, "runAsNonRoot": True},
        "tolerations": [{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}],
        "containers": [{"name": "upgrade-health-check", "image": f"{repository}/pause:3.10.1", "args": ["-v"]}],
    }


def _create(kind: str, resource: str, path: str, spec: Mapping[str, object]) -> _Request:
    shown = DryRun(act=f"create a {kind} in {_NAMESPACE}", right=f"create {resource}", kubeadm_error="CreateJob")
    metadata: Json = {"name": _HEALTH_CHECK, "namespace": _NAMESPACE}
    if kind == "Pod":  # a policy may exempt it by what the Job controller adds
        job = {"apiVersion": "batch/v1", "kind": "Job", "name": _HEALTH_CHECK, "uid": "rehearsal", "controller": True}
        labels = {"job-name": job["name"], "controller-uid": job["uid"]}
        labels |= {f"batch.kubernetes.io/{key}": value for key, value in labels.items()}
        metadata |= {"labels": labels, "ownerReferences": [job]}
    body = {"apiVersion": "v1" if kind == "Pod" else "batch/v1", "kind": kind, "metadata": metadata, "spec": spec}
    return _Request(shown, path, body, create=True)


def _patch(kind: str, name: str, resource: str, path: str, body: Json) -> _Request:
    return _Request(DryRun(act=f"change {kind} {_NAMESPACE}/{name}", right=f"patch {resource}"), path, body)
