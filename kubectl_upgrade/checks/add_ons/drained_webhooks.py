"""Checks that no drain takes down an admission webhook that the end of that drain depends on."""

from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.model.cluster.nodes import MovingPod
from kubectl_upgrade.model.cluster.webhooks import Need, ServedWebhook
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.formatting import some_of

# what the run itself waits for while a webhook restarts
_DELAYING = (Need.NODES, Need.LEASES, Need.EVICTIONS)


class _Outage(NamedTuple):
    """How the drains leave a webhook without a Ready pod."""

    cause: str
    remedy: str
    fatal: Collection[Need]
    """the outage never ends if the webhook intercepts one of these"""


@Check(levels=(Level.BLOCKER, Level.WARN, Level.INFO), reads=("nodes", "admission"), all_nodes=True)
def drained_webhooks(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No drain takes down a required admission webhook that has to admit its own recovery.

    While a webhook with failurePolicy Fail has no Ready pod, the API server refuses every request that it intercepts.
    If its pods can only run on the drained node and it intercepts Nodes, that node cannot be uncordoned
    (https://github.com/kyverno/kyverno/issues/2796). If it intercepts its own pods, its only one cannot be replaced
    (https://kubernetes.io/docs/concepts/cluster-administration/admission-webhooks-good-practices/). A webhook that
    restarts on another node only delays the run. So that no upgrade is blocked on a guess, a webhook whose
    matchConditions may exclude these requests gets a warning.
    """
    order = [node.name for node in context.drained(facts.nodes)]
    if not order or isinstance(facts.admission, Unknown):
        return  # `webhooks` reports it
    by_service: dict[str, list[ServedWebhook]] = {}
    for webhook in facts.admission.served:
        by_service.setdefault(webhook.service, []).append(webhook)
    for webhooks in by_service.values():
        pods = webhooks[0].pods
        if isinstance(pods, Unknown):
            yield Finding(Level.INFO, f"could not check whether a drain takes down {_names(webhooks)}: {pods.reason}")
        elif outage := _outage(webhooks[0], pods, order, context):
            yield from _findings(webhooks, outage)


def _outage(
    webhook: ServedWebhook, pods: Sequence[MovingPod], order: Sequence[str], context: CheckContext
) -> _Outage | None:
    """How the drains would leave the webhook without a Ready pod; None if one always remains.

    `order` has the names of the drained nodes, in the order of their drains.
    """
    nodes = {pod.node for pod in pods}
    if not nodes <= set(order):
        return None
    workloads = some_of(sorted({pod.workload for pod in pods}))
    last = next(name for name in reversed(order) if name in nodes | webhook.places)
    if not any(pod.managed for pod in pods):
        return _Outage(f"no controller recreates {workloads} after its drain", "run it as a Deployment", tuple(Need))
    # Such a drain keeps a Ready replica until the replacement of another one has at least been created.
    has_spare = len(nodes) > 1 or len({pod.workload for pod in pods}) < len(pods)
    # a rollout of Machines adds nodes
    if webhook.places <= {last} and last not in context.replaced and not webhook.tolerates_cordon:
        cause = f"the drain of {last} evicts {workloads}, which no other node can run"
        fatal = [need for need in Need if not (has_spare and need is Need.OWN_CREATION)]
        return _Outage(cause, "run a replica on a second node", fatal)
    if has_spare or all(pod.deployment in context.surge and pod.node not in context.replaced for pod in pods):
        return None
    cause = f"the drain of {pods[0].node} evicts the only pod of {workloads}"
    return _Outage(cause, "add a replica", (Need.OWN_CREATION, Need.OWN_START))


def _findings(webhooks: Sequence[ServedWebhook], outage: _Outage) -> Iterator[Finding]:
    """Yield at most one finding for the webhooks of one Service: the worst consequence of their outage."""
    fix = f"{outage.remedy}, exclude these requests from the webhook, or set its failurePolicy to Ignore meanwhile"
    if intercepting := _intercepted(webhooks, outage.fatal, certainly=True):
        yield Finding(Level.BLOCKER, f"{outage.cause}. It serves {intercepting}, so the drain would deadlock", fix=fix)
    elif intercepting := _intercepted(webhooks, outage.fatal, certainly=False):
        message = (
            f"{outage.cause}. It serves {intercepting}, so the drain will deadlock unless matchConditions or a "
            "namespaceSelector exclude these requests"
        )
        yield Finding(Level.WARN, message, fix=f"if they do not: {fix}")
    elif intercepting := _intercepted(webhooks, _DELAYING, certainly=True):
        message = f"{outage.cause}. It serves {intercepting}, so the run will wait until it has restarted"
        yield Finding(Level.WARN, message, fix=f"to avoid that, {outage.remedy}")


def _intercepted(webhooks: Sequence[ServedWebhook], needs: Collection[Need], *, certainly: bool) -> str:
    """Name the webhooks that intercept some of these requests, and the requests. Empty if there are none."""
    pairs = [(webhook, need) for need in needs for webhook in webhooks if webhook.intercepts.get(need) is certainly]
    requests = ", ".join(dict.fromkeys(need.value for _, need in pairs))
    return f"the required {_names([webhook for webhook, _ in pairs])} (for {requests})" if pairs else ""


def _names(webhooks: Sequence[ServedWebhook]) -> str:
    return some_of(list(dict.fromkeys(map(str, webhooks))))
