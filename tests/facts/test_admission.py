"""Dry runs against admission: when they are made, which requests they send, and what the answers mean."""

from collections.abc import Callable
from typing import Any, cast

import pytest

from kubectl_upgrade.facts.admission.dry_runs import outcome_of, read_admission
from kubectl_upgrade.model.cluster.apiserver import Admission
from kubectl_upgrade.model.errors import ApiError, ConflictError, NotFoundError
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.resources.api_paths import (
    MUTATING_BINDINGS,
    MUTATING_BINDINGS_BETA,
    QUOTAS,
    VALIDATING_WEBHOOKS,
)
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import Cluster, Json
from tests.support import golden
from tests.support.admission import Webhook, register_webhook
from tests.support.gather import KUBE_SYSTEM, FakeCluster, FakeNodes, lab, look

EVERYTHING = frozenset({"Job", "Pod", "Deployment", "DaemonSet", "ConfigMap", "Node"})


async def admission_of(model: ModelCluster) -> Admission:
    return await read_admission(simulated_world(model).cluster, "privileged", "registry.k8s.io", "cp1")


def everything(model: ModelCluster) -> str:
    """Everything that the simulated API stores."""
    return str(model.store.__dict__)


async def test_without_webhooks_there_is_no_dry_run() -> None:
    model = sample()
    model.faults.crossed = []
    assert await admission_of(model) == Admission()
    assert {point.call for point in model.faults.crossed} == {"cluster.list"}


@pytest.mark.parametrize(
    ("collection", "kind"),
    [
        (QUOTAS, "ResourceQuota"),
        (MUTATING_BINDINGS, "MutatingAdmissionPolicyBinding"),
        (MUTATING_BINDINGS_BETA, "MutatingAdmissionPolicyBinding"),
    ],
)
async def test_quotas_and_mutating_policies_need_dry_runs_too(collection: str, kind: str) -> None:
    model = sample()
    namespaced = {"namespace": "kube-system"} if collection == QUOTAS else {}
    model.store.add(collection, {"kind": kind, "metadata": {"name": "few", **namespaced}})
    admission = await admission_of(model)
    assert admission.configurations == (f"{kind} few",)
    assert len(admission.dry_runs) == 7


async def test_dry_runs_cover_every_request_and_store_nothing() -> None:
    model = sample()
    register_webhook(model, Webhook(name="mesh", kinds=frozenset()))
    before = everything(model)
    admission = await admission_of(model)
    assert admission.configurations == ("ValidatingWebhookConfiguration mesh",)
    assert {dry_run.outcome for dry_run in admission.dry_runs} == {"passed"}
    golden.check([dry_run.act for dry_run in admission.dry_runs], "cp1", "kube-system", "kube-system/coredns")
    assert everything(model) == before
    assert model.landed == []


@pytest.mark.parametrize(
    ("answer", "outcome"), [("deny", "denied"), ("fail", "broken"), ("refuse-dry-runs", "untried")]
)
async def test_a_webhook_that_refuses_is_named(answer: Any, outcome: str) -> None:
    model = sample()
    register_webhook(model, Webhook(name="policy.example.org", kinds=EVERYTHING - {"Node"}, does=answer))
    found = {dry_run.act: dry_run for dry_run in (await admission_of(model)).dry_runs}
    assert found.pop("label, annotate and cordon Node cp1").outcome == "passed"
    assert {(one.outcome, one.by) for one in found.values()} == {(outcome, 'webhook "policy.example.org"')}


async def test_a_webhook_that_ignores_kube_system_refuses_nothing() -> None:
    model = sample()
    register_webhook(model, Webhook(name="policy", kinds=EVERYTHING - {"Node"}, spares=frozenset({"kube-system"})))
    assert {dry_run.outcome for dry_run in (await admission_of(model)).dry_runs} == {"passed"}


class WithPodPolicy:
    """An API server with only built-in admission, which rejects each pod that `allows` does not."""

    def __init__(self, cluster, allows):
        self.cluster, self.allows = cluster, allows

    def __getattr__(self, name):
        return getattr(self.cluster, name)

    async def dry_run_create(self, _, body):
        if body["kind"] == "Pod" and not self.allows(body["metadata"]):
            raise ApiError('pods "x" is forbidden: no', status=403)
        return body

    async def dry_run_patch(self, _, body):
        return body


@pytest.mark.parametrize(
    ("level", "flags", "tried"),
    [
        ("restricted", [], True),
        ("baseline", [], True),
        ("privileged", [], False),
        ("", [], False),
        ("", ["--admission-control-config-file=/etc/kubernetes/admission.yaml"], True),
        ("privileged", ["--admission-control-config-file=/etc/kubernetes/admission.yaml"], False),
    ],
)
def test_pod_security_by_label_or_by_default_needs_dry_runs(level, flags, tried):
    class WithFlags(FakeCluster):
        async def list(self, path, **selectors):
            listed = await super().list(path, **selectors)
            for container in (container for raw in listed for container in raw["spec"].get("containers", ())):
                container["command"] = ["kube-apiserver", *flags]
            return listed

    labels = {"pod-security.kubernetes.io/enforce": level} if level else {}
    cluster = WithFlags(lab(), objects={KUBE_SYSTEM: {"metadata": {"uid": "6f1c", "labels": labels}}})
    admission = look(WithPodPolicy(cluster, lambda _: False), FakeNodes()).admission
    assert [dry_run.right for dry_run in admission.dry_runs if dry_run.outcome == "denied"] == ["create pods"] * tried


@pytest.mark.parametrize(
    ("allows", "outcomes"),
    [
        (lambda pod: pod.get("labels", {}).get("job-name", "").startswith("upgrade-health-check"), {"passed"}),
        (lambda pod: "batch.kubernetes.io/job-name" in pod.get("labels", {}), {"passed"}),
        (lambda pod: any(owner["kind"] == "Job" for owner in pod.get("ownerReferences", ())), {"passed"}),
        (lambda pod: "team" in pod.get("labels", {}), {"passed", "denied"}),
    ],
    ids=["job-name", "prefixed-job-name", "owner", "another-label"],
)
async def test_a_policy_sees_the_pod_as_the_job_controller_creates_it(allows, outcomes):
    cluster = WithPodPolicy(simulated_world(sample()).cluster, allows)
    admission = await read_admission(cluster, "restricted", "registry.k8s.io", "cp1")
    assert {dry_run.outcome for dry_run in admission.dry_runs} == outcomes


async def test_missing_add_ons_need_no_dry_run() -> None:
    model = sample()
    register_webhook(model, Webhook(name="mesh", kinds=frozenset()))
    proxy = model.store.find("/apis/apps/v1/daemonsets", "kube-proxy", "kube-system")
    assert proxy is not None
    del model.store._objects["/apis/apps/v1/daemonsets"]["kube-system"]["kube-proxy"]  # noqa: SLF001
    acts = [dry_run.act for dry_run in (await admission_of(model)).dry_runs]
    assert len(acts) == 6
    assert not any("kube-proxy" in act for act in acts)


class RefusingApi:
    """An API server that refuses every dry run with the same answer."""

    def __init__(self, listing: ApiError | None, answer: ApiError) -> None:
        self.listing, self.answer = listing, answer

    async def list_mapped(self, path: str, keep: Callable[[Json], str], **_: str) -> tuple[str, ...]:
        if self.listing is not None:
            raise self.listing
        return (keep({"metadata": {"name": "mesh"}}),) if path == VALIDATING_WEBHOOKS else ()

    async def dry_run_create(self, *_: object) -> Json:
        raise self.answer

    dry_run_patch = dry_run_create


async def refused(listing: ApiError | None, answer: ApiError) -> Admission:
    cluster = cast("Cluster", RefusingApi(listing, answer))
    return await read_admission(cluster, "privileged", "registry.k8s.io", "cp1")


FORBIDDEN = ApiError('jobs.batch is forbidden: User "u" cannot create resource "jobs" in API group "batch"', status=403)


async def test_dry_runs_are_made_when_webhooks_cannot_be_listed() -> None:
    hidden = await refused(ApiError("cannot list resource", status=403), FORBIDDEN)
    assert hidden.configurations == ()
    assert {dry_run.outcome for dry_run in hidden.dry_runs} == {"forbidden"}
    assert len(hidden.dry_runs) == 7


async def test_a_starting_api_server_gives_no_result() -> None:
    starting = ApiError("cannot create resource", status=403, starting=True)
    with pytest.raises(ApiError):
        await refused(None, starting)
    with pytest.raises(ApiError):
        await refused(starting, FORBIDDEN)


async def test_only_an_api_server_that_keeps_the_connection_waits_for_a_webhook() -> None:
    waiting = await refused(None, ApiError("no answer from https://x within 30 s", timed_out=True))
    assert {dry_run.outcome for dry_run in waiting.dry_runs} == {"silent"}
    with pytest.raises(ApiError):
        await refused(None, ApiError("no answer from https://x: it closed the connection too early"))


async def test_an_api_server_without_admission_policies_is_no_error() -> None:
    assert await refused(NotFoundError("no such resource", status=404), FORBIDDEN) == Admission()


@pytest.mark.parametrize(
    ("error", "outcome", "by"),
    [
        (
            ApiError('POST /x: 403 Forbidden: admission webhook "a.b" denied the request: no', status=403),
            "denied",
            "a.b",
        ),
        (NotFoundError('admission webhook "a.b" denied the request: no', status=404), "denied", "a.b"),
        (ConflictError('admission webhook "a.b" denied the request: no', status=409), "denied", "a.b"),
        (
            ApiError(
                'Internal error occurred: failed calling webhook "a.b": failed to call webhook: Post "https://x": '
                "context deadline exceeded",
                status=500,
            ),
            "broken",
            "a.b",
        ),
        (ApiError('admission webhook "a.b" does not support dry run', status=400), "untried", "a.b"),
        (
            ApiError('pods "x" is forbidden: exceeded quota: few, requested: pods=1, used: pods=9', status=403),
            "denied",
            "quota: few",
        ),
        (ApiError("policy 'p' with binding 'b' denied request: no such key", status=422), "denied", "policy 'p'"),
        (
            ApiError(
                "deployments.apps \"coredns\" is forbidden: ValidatingAdmissionPolicy 'p' with binding 'b' denied "
                "request: failed expression: false",
                status=422,
            ),
            "denied",
            "ValidatingAdmissionPolicy 'p' with binding 'b'",
        ),
        (
            ApiError('pods "x" is forbidden: violates PodSecurity "restricted:latest": a', status=403),
            "denied",
            "PodSec",
        ),
        (ApiError('pods "x" is forbidden: no', status=403), "denied", "the API server"),
        (FORBIDDEN, "forbidden", ""),
        (ApiError("no answer from https://x: timed out"), "silent", ""),
        (ApiError("Timeout: request did not complete", status=504), "silent", ""),
        (ApiError("422 Invalid: spec", status=422), "unclear", ""),
    ],
)
def test_a_refusal_is_attributed_to_a_webhook_policy_or_missing_right(error: ApiError, outcome: str, by: str) -> None:
    found = outcome_of(error)
    assert found[0] == outcome
    assert by in found[1]
    assert bool(by) == bool(found[1])


ALL = {"operations": ["*"], "apiGroups": ["*"], "apiVersions": ["*"], "resources": ["*/*"]}


@pytest.mark.parametrize(
    ("webhook", "resources"),
    [
        ({"rules": [ALL]}, ("*.*",)),
        (
            {"rules": [{**ALL, "operations": ["CREATE", "UPDATE"], "resources": ["servicecidrs", "pods/exec"]}]},
            ("servicecidrs.*",),
        ),
        ({"rules": [{**ALL, "operations": ["UPDATE"]}]}, None),
        ({"rules": [{**ALL, "scope": "Namespaced"}]}, None),
        ({"rules": [ALL], "failurePolicy": "Ignore"}, None),
        ({"rules": [ALL], "objectSelector": {"matchLabels": {"checked": "yes"}}}, None),
        (
            {"rules": [ALL], "objectSelector": {"matchExpressions": [{"key": "spared", "operator": "DoesNotExist"}]}},
            ("*.*",),
        ),
    ],
)
async def test_webhooks_that_decide_on_new_cluster_scoped_objects(
    webhook: Json, resources: tuple[str, ...] | None
) -> None:
    model = sample()
    configuration = {"metadata": {"name": "policy"}, "webhooks": [{"name": "policy.example.org", **webhook}]}
    model.store.add(VALIDATING_WEBHOOKS, configuration)
    found = {one.name: one.resources for one in (await admission_of(model)).required}
    assert found == ({'webhook "policy.example.org"': resources} if resources else {})
