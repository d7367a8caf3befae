"""Requests that admission refuses in a dry run are reported with the webhook's name and a fix."""

from dataclasses import replace
from typing import Any

import pytest

from kubectl_upgrade.checks.base import Finding, Level
from kubectl_upgrade.model.cluster.apiserver import Admission, DryRun, RequiredWebhook
from kubectl_upgrade.model.unknown import Unknown
from tests.support import golden
from tests.support.checks import findings_of, results_of
from tests.support.sample_facts import sample_facts

JOB = DryRun(act="create a Job in kube-system", right="create jobs.batch", kubeadm_error="CreateJob")
POD = DryRun(act="create a Pod in kube-system", right="create pods", kubeadm_error="CreateJob")
PROXY = DryRun(act="change DaemonSet kube-system/kube-proxy", right="patch daemonsets.apps")
NODE = DryRun(act="label, annotate and cordon Node cp1", right="patch nodes", namespaced=False)
POLICY = 'webhook "policy.example.org"'


def refusals(*dry_runs: DryRun, **fields: Any) -> list[DryRun]:
    return [replace(dry_run, **fields) for dry_run in dry_runs]


def found(*dry_runs: DryRun, configurations: tuple[str, ...] = ()) -> list[Finding]:
    admission = Admission(dry_runs=dry_runs, configurations=configurations)
    facts = replace(sample_facts(), admission=admission)
    return findings_of(facts, "webhooks")


def test_accepted_requests_have_no_finding() -> None:
    assert found(JOB, POD, PROXY, NODE, configurations=("MutatingWebhookConfiguration mesh",)) == []


def test_a_webhook_is_reported_once_with_everything_it_refuses() -> None:
    refused = refusals(JOB, POD, outcome="denied", by=POLICY, said="needs an owner")
    (finding,) = found(*refused, PROXY, NODE)
    assert finding.level is Level.BLOCKER
    assert finding.waivable
    golden.check(finding.message, POLICY, "kube-system", "CreateJob")
    golden.check(finding.fix, "kube-system", "namespaceSelector")


def test_requests_outside_kubeadms_preflight_name_no_preflight_error() -> None:
    (finding,) = found(*refusals(PROXY, outcome="denied", by=POLICY))
    assert "CreateJob" not in finding.message


def test_a_namespace_selector_is_not_suggested_for_nodes() -> None:
    (finding,) = found(*refusals(PROXY, NODE, outcome="broken", by=POLICY, said="connection refused"))
    assert finding.level is Level.BLOCKER
    golden.check(finding.message)
    golden.check(finding.fix, "failurePolicy")


@pytest.mark.parametrize(
    ("by", "outcome", "fix"),
    [
        ("PodSecurity", "denied", "pod-security.kubernetes.io/enforce=privileged"),
        ("ValidatingAdmissionPolicy 'p' with binding 'b'", "denied", "change the policy"),
        ("", "silent", "waiting"),
    ],
)
def test_other_refusals_block_too(by: str, outcome: str, fix: str) -> None:
    (finding,) = found(*refusals(POD, outcome=outcome, by=by, said="what came back"))
    assert finding.level is Level.BLOCKER
    golden.check(finding.fix, fix)
    assert "what came back" in finding.message


def test_webhooks_that_no_dry_run_reaches_are_mentioned() -> None:
    (finding,) = found(*refusals(JOB, NODE, outcome="untried", by=POLICY))
    assert finding.level is Level.INFO
    golden.check(finding.message, POLICY)


def test_a_missing_right_is_named() -> None:
    lacking = refusals(JOB, POD, PROXY, outcome="forbidden", said="cannot create resource")
    (finding,) = found(*lacking, NODE, configurations=("MutatingWebhookConfiguration mesh",))
    assert finding.level is Level.INFO
    assert "(MutatingWebhookConfiguration mesh)" in finding.message
    golden.check(finding.message, "jobs.batch", "daemonsets.apps")


def test_an_unclear_answer_warns() -> None:
    (finding,) = found(*refusals(JOB, outcome="unclear", said="422 Invalid"))
    assert finding.level is Level.WARN
    assert "422 Invalid" in finding.message


def test_unknown_admission_is_reported() -> None:
    facts = replace(sample_facts(), admission=Unknown("not asked"))
    (finding,) = findings_of(facts, "webhooks")
    assert finding.level is Level.WARN


EVERYTHING = RequiredWebhook(name=POLICY, resources=("*.*",))


@pytest.mark.parametrize(
    ("webhook", "version", "target", "level"),
    [
        (EVERYTHING, "v1.32.13", "v1.33.13", "blocker"),
        (EVERYTHING, "v1.31.14", "v1.34.9", "blocker"),
        (replace(EVERYTHING, resources=("*.networking.k8s.io",)), "v1.32.13", "v1.33.13", "blocker"),
        (replace(EVERYTHING, conditional=True), "v1.32.13", "v1.33.13", "warn"),
        (replace(EVERYTHING, resources=("ingresses.networking.k8s.io", "pods.")), "v1.32.13", "v1.33.13", ""),
        (EVERYTHING, "v1.32.9", "v1.32.13", ""),
        (EVERYTHING, "v1.33.9", "v1.34.9", ""),
    ],
)
def test_a_webhook_that_may_refuse_what_a_new_api_server_creates_first(
    webhook: RequiredWebhook, version: str, target: str, level: str
) -> None:
    facts = replace(sample_facts(version=version), admission=Admission(required=(webhook,)))
    found = results_of(facts, "webhooks-at-start", target)
    assert [line.partition(" which")[0] for line in found] == (
        [f"{level} {POLICY} may reject servicecidrs and ipaddresses,"] if level else []
    )
