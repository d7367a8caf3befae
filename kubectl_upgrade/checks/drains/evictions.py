"""Checks what evictions cost workloads that no PodDisruptionBudget protects: work, a majority, or a template."""

from collections import Counter
from collections.abc import Iterable, Iterator

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.model.cluster.nodes import MovingPod
from kubectl_upgrade.model.cluster.workloads import JOB, RUNNER, STATEFUL_SET
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.formatting import several, some_of
from kubectl_upgrade.workloads.evictions import holds

_READS = ("nodes", "pods", "controllers")


@Check(levels=(Level.WARN, Level.INFO), reads=_READS)
def unfinished_work(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Drains do not evict pods whose work cannot be repeated.

    An evicted pod counts as a failure of its Job
    (https://kubernetes.io/docs/concepts/workloads/controllers/job/#pod-backoff-failure-policy), and nothing repeats a
    pod without a controller, such as a CI job's. A drain therefore waits for such pods, and for pods with the
    do-not-evict annotation of the cluster autoscaler or Karpenter if they can finish. This check names the ones that
    run now, including GitHub runners that have a job. It also names other operators' run-to-completion pods, which
    are evicted because nothing says whether they will ever finish.
    """
    held: dict[tuple[holds.Hold, bool], dict[str, None]] = {}
    repeated: dict[str, None] = {}
    of_operators: set[str] = set()
    for pod in _evicted(facts, context):
        if hold := holds.unfinished_work(pod, facts.controllers):
            held.setdefault((hold, pod.node in context.replaced), {})[pod.workload] = None
        elif pod.kind == JOB:
            repeated[pod.workload_name] = None
        elif pod.finishes and "." in pod.kind and pod.kind != RUNNER and not pod.budgets:
            of_operators.add(pod.workload)
    for (hold, replaced), workloads in held.items():
        yield _of_hold(hold, some_of(sorted(workloads)), context, replaced=replaced)
    if of_operators:
        yield Finding(
            Level.WARN,
            f"drains evict run-to-completion pods that their operator may not restart: {some_of(sorted(of_operators))}",
            fix="to make a drain wait for one, annotate it with cluster-autoscaler.kubernetes.io/safe-to-evict=false",
        )
    if repeated:
        message = f"drains interrupt {several(len(repeated), 'Job')} with retries left: {some_of(sorted(repeated))}"
        yield Finding(Level.INFO, message, fix="their pods start again on another node")


def _of_hold(hold: holds.Hold, names: str, context: CheckContext, *, replaced: bool) -> Finding:
    if replaced:
        message = f"the rollout of its Machine does not wait for a pod although {hold.reason}: {names}"
        return Finding(Level.WARN, message, fix="let them finish first, or protect them with a PodDisruptionBudget")
    if not (hold.waits and context.waits_for_work):
        fix = hold.fix or "let them finish first, or make a new plan, whose drains wait for them"
        return Finding(Level.WARN, f"drains do not wait for a pod although {hold.reason}: {names}", fix=fix)
    fix = (
        "if one runs longer than --drain-timeout, its node is left for the next apply"
        if hold.firm
        else "such a pod is evicted after --drain-timeout"
    )
    fix += "; `apply --ignore-workload NAMESPACE/NAME` evicts it at once"
    return Finding(Level.WARN, f"a drain waits for a pod if {hold.reason}: {names}", fix=fix)


@Check(levels=(Level.WARN,), reads=("nodes", "pods"))
def wait_limits(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The plan waits as long as evicted pods may take to terminate and to start.

    A pod may use its whole grace period
    (https://kubernetes.io/docs/concepts/workloads/pods/pod-lifecycle/#pod-termination), as GitLab's runner does while
    its jobs finish. If the plan's limit is shorter, a healthy run stops. Probes often allow far more time than a pod
    needs, so they count only if the pod's start did take longer than the limit, or if it is not Ready yet.
    """
    pods = [pod for pod in _evicted(facts, context) if pod.node not in context.replaced]
    caps = {pod.node: context.longer_drain_caps.get(pod.node, context.drain_cap_seconds) for pod in pods}
    # a PodDisruptionBudget makes the drain wait for the start of another replica
    in_drains = [(pod, max(pod.grace_seconds, pod.start_seconds if pod.budgets else 0)) for pod in pods]
    for cap in sorted(set(caps.values())):
        if slow := _longer_than(cap, ((pod, seconds) for pod, seconds in in_drains if caps[pod.node] == cap)):
            message = f"drains time out after {cap} s, but grace periods or probes allow more: {slow}"
            yield Finding(Level.WARN, message, fix="if they need that time, plan with a longer --drain-timeout")
    if slow := _longer_than(context.recovery_cap_seconds, ((pod, pod.start_seconds) for pod in pods)):
        message = f"the health gate times out after {context.recovery_cap_seconds} s, but probes allow more: {slow}"
        yield Finding(Level.WARN, message, fix="if they need that time, set a longer recoveryLimitSeconds in the plan")


def _longer_than(limit: int, declared: Iterable[tuple[MovingPod, int]]) -> str:
    slow = sorted({f"{pod.workload} ({seconds} s)" for pod, seconds in declared if seconds > limit})
    return some_of(slow) if slow else ""


@Check(levels=(Level.WARN,), reads=_READS, all_nodes=True)
def stateful_set_majority(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """A StatefulSet without a PodDisruptionBudget keeps a majority of its replicas Ready.

    Databases and message brokers lose quorum if a drain evicts several members together
    (https://github.com/rabbitmq/cluster-operator/issues/18). A drain evicts only as many as a majority allows. That is
    not possible if too few members are Ready, or if they cannot run on another node.
    """
    if isinstance(facts.pods, Unknown) or isinstance(facts.controllers.stateful_sets, Unknown):
        return  # unmanaged-pods and outdated-pods report it
    ready = Counter(pod.workload_name for pod in facts.pods if pod.kind == STATEFUL_SET and pod.ready)
    members = (pod for pod in _evicted(facts, context) if pod.ready and holds.may_need_majority(pod))
    # StatefulSet → the drained node with most of its Ready pods, and their number
    fullest: dict[str, tuple[str, int]] = {}
    for (name, node), count in Counter((pod.workload_name, pod.node) for pod in members).most_common():
        fullest.setdefault(name, (node, count))
    for name, (node, count) in sorted(fullest.items()):
        stateful_set = facts.controllers.stateful_sets.get(name)
        if stateful_set is None or not ready[name] - count < holds.majority(stateful_set.replicas) <= ready[name]:
            continue
        if ready[name] == holds.majority(stateful_set.replicas):
            message = f"has only {ready[name]} of {stateful_set.replicas} replicas Ready, so a drain takes its majority"
            yield Finding(Level.WARN, f"StatefulSet {name} {message}", fix="repair its other replicas first")
            continue
        protected = context.keeps_majority and node not in context.replaced
        outcome = "if they cannot run on another node" if protected else "when they are evicted together"
        message = f"has {count} of {stateful_set.replicas} replicas on {node}, and loses its majority {outcome}"
        fix = "spread its pods over more nodes; `prepare` forecasts whether the scheduler can move them"
        yield Finding(Level.WARN, f"StatefulSet {name} {message}", fix=fix)


@Check(levels=(Level.WARN, Level.INFO), reads=_READS)
def outdated_pods(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No drain rolls out a StatefulSet's pending template.

    With the update strategy OnDelete, or after a rolling update has stalled, pods keep running an older template
    (https://kubernetes.io/docs/concepts/workloads/controllers/statefulset/#update-strategies). An evicted pod is
    recreated from the current one, which may never have run.
    """
    stateful_sets = facts.controllers.stateful_sets
    if isinstance(stateful_sets, Unknown):
        yield Finding(Level.INFO, f"StatefulSets were not checked: {stateful_sets.reason}")
        return
    outdated = Counter(
        pod.workload_name
        for pod in _evicted(facts, context)
        if pod.kind == STATEFUL_SET
        and (stateful_set := stateful_sets.get(pod.workload_name))
        and holds.is_outdated(pod, stateful_set)
    )
    for name, count in sorted(outdated.items()):
        yield Finding(
            Level.WARN,
            f"StatefulSet {name} has {several(count, 'pod')} of an older template, so drains roll out the current one",
            fix="roll it out or revert it before the upgrade",
        )


def _evicted(facts: Facts, context: CheckContext) -> list[MovingPod]:
    """The pods on the nodes that the plan drains. unmanaged-pods reports it if they could not be read."""
    drained = {node.name for node in context.drained(facts.nodes)}
    return [] if isinstance(facts.pods, Unknown) else [pod for pod in facts.pods if pod.node in drained]
