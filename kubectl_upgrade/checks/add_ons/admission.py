"""Checks of admission webhooks and policies."""

from collections.abc import Iterator, Sequence

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.model.cluster.apiserver import Admission, DryRun, Outcome
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.rules import rules_between
from kubectl_upgrade.text.formatting import some_of

_BLOCKING_OUTCOMES: tuple[Outcome, ...] = ("denied", "broken", "silent")


@Check(levels=(Level.BLOCKER, Level.WARN, Level.INFO), reads=("admission",), kubeadm_errors=("CreateJob",))
def webhooks(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """Admission control allows the requests that kubeadm and this tool make during an upgrade.

    If a webhook rejects the Job of kubeadm's health check, the upgrade fails with the preflight error CreateJob. If a
    webhook's service is down and its failurePolicy is Fail, it blocks updates of add-ons or Nodes while the control
    plane is partially upgraded
    (https://kubernetes.io/docs/concepts/cluster-administration/admission-webhooks-good-practices/). This check finds
    both problems with server-side dry runs.
    """
    admission = facts.admission
    if isinstance(admission, Unknown):
        yield Finding(
            Level.WARN, f"could not check whether admission webhooks allow kubeadm's requests: {admission.reason}"
        )
        return
    if admission.unlisted:
        yield Finding(
            Level.INFO, f"could not list all admission webhooks and policies: {some_of(admission.unlisted, 1)}"
        )
    for same in _grouped_by_result(admission):
        yield _finding(same, admission)


def _grouped_by_result(admission: Admission) -> list[list[DryRun]]:
    """Group the dry runs that had the same result because of the same webhook."""
    groups: dict[tuple[str, str], list[DryRun]] = {}
    for dry_run in admission.dry_runs:
        if dry_run.outcome != "passed":
            groups.setdefault((dry_run.outcome, dry_run.by), []).append(dry_run)
    return list(groups.values())


def _finding(same: Sequence[DryRun], admission: Admission) -> Finding:
    dry_run = same[0]
    acts = some_of([dry_run.act for dry_run in same], len(same))
    if dry_run.outcome in _BLOCKING_OUTCOMES:
        errors = sorted({dry_run.kubeadm_error for dry_run in same} - {""})
        consequence = f" (kubeadm would fail with {', '.join(errors)})" if errors else ""
        return Finding(Level.BLOCKER, f"{_refusal(dry_run)} to {acts}{consequence}: {dry_run.said}", fix=_fix(same))
    if dry_run.outcome == "untried":
        message = f"{dry_run.by} does not support dry runs, so it is unknown whether it allows the upgrade to {acts}"
        return Finding(
            Level.INFO, message, fix="if the webhook has no side effects, set its sideEffects to None or NoneOnDryRun"
        )
    if dry_run.outcome == "forbidden":
        among = some_of(admission.configurations, 4) or "webhooks"
        permissions = ", ".join(dict.fromkeys(dry_run.right for dry_run in same))
        message = (
            f"could not check whether admission control ({among}) allows kubeadm to {acts}: you lack the permission "
            f"to {permissions}"
        )
        return Finding(
            Level.INFO, message, fix="to run this check, plan as cluster-admin, which is the role that kubeadm uses"
        )
    message = f"a dry run to {acts} failed for an unknown reason: {dry_run.said}"
    return Finding(Level.WARN, message, fix="try the request manually: kubectl apply --dry-run=server")


def _refusal(dry_run: DryRun) -> str:
    if dry_run.outcome == "broken":
        return f"{dry_run.by} is required but unavailable, which blocks the request"
    if dry_run.outcome == "silent":
        return "the API server timed out on a dry run"
    return f"{dry_run.by} denies the request"


def _fix(same: Sequence[DryRun]) -> str:
    dry_run = same[0]
    if dry_run.by == "PodSecurity":
        return "label the namespace kube-system pod-security.kubernetes.io/enforce=privileged until the upgrade is done"
    if dry_run.outcome == "silent":
        return "find the admission webhook that the API server is waiting for, and fix its service"
    if dry_run.by.startswith("webhook"):
        namespaced = all(dry_run.namespaced for dry_run in same)
        exclude = "exclude kube-system in its namespaceSelector" if namespaced else "exclude this request in its rules"
        if dry_run.outcome == "broken":
            return f"fix its service, or {exclude}; failurePolicy Ignore would admit all requests unchecked meanwhile"
        return f"{exclude}, or correct its rules"
    if dry_run.by.startswith("quota"):
        return "raise the quota in kube-system until the upgrade is done: kubectl -n kube-system edit resourcequota"
    return "change the policy, or exclude kube-system from it"


@Check(levels=(Level.BLOCKER, Level.WARN), reads=("admission", "kubeadm_config"), only_upgrades=True, reconfigures=True)
def webhooks_at_start(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No admission webhook prevents a new API server from becoming ready.

    Before kube-apiserver 1.33 becomes ready, it creates the default ServiceCIDR and an IPAddress for each Service. A
    policy engine's webhook that matches all resources may look these new kinds up on a 1.32 API server, not find them,
    and reject the request (https://github.com/kubernetes/kubernetes/issues/137356). A dry run on the current API
    servers cannot test this, so the check reads the rules of the webhooks instead.
    """
    if isinstance(facts.admission, Unknown):
        return  # `webhooks` reports it
    first = [
        created
        for rules in rules_between(facts.kubeadm_config.kubernetes_version, context.target)
        for created in rules.created_first
    ]
    for webhook in facts.admission.required:
        decided = [created for created in first if webhook.decides(created.resource)]
        if decided:
            resources = " and ".join(created.resource.partition(".")[0] for created in decided)
            yield Finding(
                Level.WARN if webhook.conditional else Level.BLOCKER,
                f"{webhook.name} may reject {resources}, which a new API server must create before it becomes ready",
                fix="exclude them in its matchConditions, or waive this check if the webhook allows unknown "
                f"resources; {decided[0].source}",
            )
