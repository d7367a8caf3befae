"""Checks what can block a drain: pods without a controller, and PodDisruptionBudgets."""

from collections import Counter
from collections.abc import Iterator, Sequence

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.model.cluster.nodes import MovingPod, Pdb
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.formatting import some_of


@Check(levels=(Level.WARN,), reads=("nodes", "pods"))
def cluster_autoscaler(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No cluster autoscaler deletes drained workers, or adds old ones, during the upgrade.

    A drained worker looks unneeded. If the run stops there, the cluster autoscaler deletes the machine after ten
    minutes (--scale-down-unneeded-time,
    https://github.com/kubernetes/autoscaler/blob/master/cluster-autoscaler/FAQ.md). Workers that it adds meanwhile come
    with the old version.
    """
    drains = any(not node.control_plane for node in context.drained(facts.nodes))
    if not drains or isinstance(facts.pods, Unknown):
        return  # unmanaged-pods reports pods that could not be read
    # a pod of a Deployment has two more parts in its name
    autoscalers = {
        (pod.namespace, pod.name.rsplit("-", 2)[0]) for pod in facts.pods if "cluster-autoscaler" in pod.name
    }
    for namespace, name in sorted(autoscalers):
        yield Finding(
            Level.WARN,
            f"{namespace}/{name} may delete a worker that stays drained, and add workers of the old version",
            fix=f"pause it until the upgrade is over: kubectl -n {namespace} scale deployment {name} --replicas=0",
        )


@Check(levels=(Level.BLOCKER, Level.WARN), reads=("nodes", "pods", "budgets"))
def disruption_budgets(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """PodDisruptionBudgets allow the evictions of this upgrade's drains.

    A PDB that never allows an eviction, or two PDBs for one pod, block a drain until it times out, when half of
    the cluster is upgraded (https://github.com/kubernetes-sigs/kubespray/issues/8093,
    https://github.com/kubernetes/kops/issues/10400). The Eviction API's rules:
    https://kubernetes.io/docs/tasks/run-application/configure-pdb/ and pkg/registry/core/pod/storage/eviction.go.

    A PodDisruptionBudget that a controller owns is that controller's signal. A database operator protects its primary
    in this way, and switches over when the node is cordoned, so this only warns unless there is a single instance.
    A PDB over the pods of a custom resource is such a signal even without an owner: Longhorn deletes the PDB of an
    instance manager when its volumes have left the cordoned node.
    """
    order = {node.name: place for place, node in enumerate(context.drained(facts.nodes))}
    if not order:
        return
    if isinstance(facts.budgets, Unknown):
        message = f"could not check whether PodDisruptionBudgets allow the drains: {facts.budgets.reason}"
        yield Finding(Level.WARN, message, fix="grant what `kubectl upgrade-cp rbac` prints, then plan again")
        return
    if isinstance(facts.pods, Unknown):
        return  # unmanaged-pods reports it
    guarded = [pod for pod in facts.pods if pod.budgets and not pod.pending and pod.node in order]
    guarded = [pod for pod in guarded if pod.deployment not in context.surge or pod.node in context.replaced]
    guarded.sort(key=lambda pod: (order[pod.node], pod.namespace, pod.name))
    budgets = {(budget.namespace, budget.name): budget for budget in facts.budgets}
    yield from _guarded_twice(guarded, budgets)
    for budget in facts.budgets:
        if budget.rule == "" and budget.trouble:
            yield Finding(Level.WARN, f"PDB {budget}: {budget.trouble}", fix=_describe_hint(budget))
    replicas = Counter((pod.namespace, pod.owner) for pod in facts.pods)
    yield from _held(guarded, budgets, replicas, context)


def _guarded_twice(guarded: Sequence[MovingPod], budgets: dict[tuple[str, str], Pdb]) -> Iterator[Finding]:
    """Report the pods that several PodDisruptionBudgets select."""
    pods: dict[tuple[str, tuple[str, ...]], list[MovingPod]] = {}
    for pod in guarded:
        if len(pod.budgets) > 1:
            pods.setdefault((pod.namespace, pod.budgets), []).append(pod)
    for (namespace, names), both in pods.items():
        message = (
            f"PDBs {' and '.join(names)} in {namespace} select the same pods, which the Eviction API never evicts: "
            + _stopped(both)
        )
        managed = [budgets[namespace, name] for name in names if budgets[namespace, name].owner]
        fix = "make sure that only one PDB selects each pod"
        fix += "".join(f"; {budget.name} can only be changed through {budget.owner}" for budget in managed)
        yield Finding(Level.BLOCKER, message, fix=fix)


def _held(
    guarded: Sequence[MovingPod],
    budgets: dict[tuple[str, str], Pdb],
    replicas: Counter[tuple[str, str]],
    context: CheckContext,
) -> Iterator[Finding]:
    """Report the PodDisruptionBudgets that currently refuse the eviction of one of the `guarded` pods.

    `replicas` counts the pods by namespace and owner.
    """
    held: dict[tuple[str, str], list[MovingPod]] = {}
    for pod in guarded:
        key = pod.namespace, pod.budgets[0]
        if len(pod.budgets) == 1 and budgets[key].holds(pod):
            held.setdefault(key, []).append(pod)
    signals: dict[str, list[MovingPod]] = {}
    for key, pods in held.items():
        budget = budgets[key]
        if budget.owner and budget.needs_all and not budget.trouble:
            yield _managed(budget, pods, alone=budget.expected <= 1 and replicas[key[0], pods[0].owner] == 1)
        elif not budget.trouble and budget.never and all(budget.over(pod).owner for pod in pods):
            signals.setdefault(pods[0].kind, []).extend(pods)
        else:
            yield _finding(budget, pods, can_surge=pods[0].node not in context.replaced)
    # one finding for each operator, which may have a PDB for each node
    for kind, pods in signals.items():
        yield Finding(
            Level.WARN,
            f"PodDisruptionBudgets allow no eviction of the pods of {kind} until its operator reacts to the cordon: "
            + _stopped(pods),
            fix="check that the operator is running; if you have created such a PDB yourself, let it allow an eviction",
        )


def _managed(budget: Pdb, pods: Sequence[MovingPod], *, alone: bool) -> Finding:
    """The finding for a PDB with which an operator holds a pod until it has moved that pod's role to another one."""
    message = f"PodDisruptionBudget {budget} ({budget.rule}) is managed by {budget.owner}"
    if alone:
        return Finding(
            Level.BLOCKER,
            f"{message}, which has no other pod to take over: {_stopped(pods)}",
            fix=f"add an instance to {budget.owner}, or turn off its PodDisruptionBudget there",
        )
    return Finding(
        Level.WARN,
        f"{message} and allows no eviction until its operator reacts to the cordon: {_stopped(pods)}",
        fix=f"check that the operator of {budget.owner} is running, and that it switches over when a node is cordoned",
    )


def _finding(budget: Pdb, pods: Sequence[MovingPod], *, can_surge: bool) -> Finding:
    """The finding for any other PDB that allows no eviction now."""
    where = _stopped(pods)
    if budget.trouble:
        return Finding(
            Level.BLOCKER, f"PDB {budget} allows no eviction, {budget.lack}: {where}", fix=_describe_hint(budget)
        )
    if budget.never:
        fix = (
            f"let it allow one eviction until the upgrade is done: kubectl -n {budget.namespace} edit pdb {budget.name}"
        )
        if budget.rule.startswith("minAvailable") and not budget.rule.endswith("%"):
            fix += ", or add a replica"
            if budget.expected == 1 and can_surge:
                fix += "; for a Deployment, `plan --surge` starts one during the drain"
        return Finding(Level.BLOCKER, f"PDB {budget} ({budget.rule}) never allows an eviction: {where}", fix=fix)
    message = f"PDB {budget} ({budget.rule}) allows no eviction now, {budget.lack}: {where}"
    return Finding(Level.WARN, message, fix=f"see why: kubectl -n {budget.namespace} get pods")


def _stopped(pods: Sequence[MovingPod]) -> str:
    """Say which drains wait for which pods. The nodes are named in the order of `pods`."""
    return f"the drain of {_nodes_of(pods)} waits for {some_of([str(pod) for pod in pods])}"


def _describe_hint(budget: Pdb) -> str:
    return f"find and fix the cause: kubectl -n {budget.namespace} describe pdb {budget.name}"


@Check(levels=(Level.BLOCKER, Level.WARN), reads=("nodes", "pods"))
def unmanaged_pods(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Every pod on a node that will be drained has a controller that recreates it.

    Nothing recreates a pod without a controller after its node is drained. So a drain stops there, as `kubectl
    drain` does without --force (https://kubernetes.io/docs/reference/kubectl/generated/kubectl_drain/), with the
    control plane upgraded and the workers not. A pod that runs to completion does not count: the drain waits for it.
    A waiver covers only the pods that the plan lists with it.
    """
    order = {node.name: place for place, node in enumerate(context.drained(facts.nodes))}
    if not order:
        return
    if isinstance(facts.pods, Unknown):
        message = f"could not list the pods that the drains will evict: {facts.pods.reason}"
        yield Finding(Level.WARN, message, fix="grant what `kubectl upgrade-cp rbac` prints, then plan again")
        return
    alone = [pod for pod in facts.pods if not pod.managed and pod.node in order]
    # nothing waits for a pod on a Machine, but a rollout is not held up for one that ends by itself either
    alone = [pod for pod in alone if not (pod.finishes and (context.waits_for_work or pod.node in context.replaced))]
    alone.sort(key=lambda pod: (order[pod.node], pod.namespace, pod.name))
    deletes_all = context.drains and not context.keeps_unmanaged
    accepted = [pod for pod in alone if deletes_all or context.consent.covers(str(pod))]
    if accepted:
        yield Finding(Level.WARN, f"{_not_recreated(accepted)}, and the plan deletes them on {_nodes_of(accepted)}")
    refused = [pod for pod in alone if not (deletes_all or context.consent.covers(str(pod)))]
    on_machines = [pod for pod in refused if pod.node in context.replaced]
    in_place = [pod for pod in refused if pod.node not in context.replaced]
    for pods, effect in (
        (on_machines, "a rollout deletes such pods with their Machines"),
        (in_place, f"the drain of {_nodes_of(in_place)} stops there"),
    ):
        if pods:
            fix = "move them or give them a controller. To accept their loss, waive this check; "
            fix += f"`--may-lose {pods[0].namespace}` also covers the pods that appear in that namespace later"
            yield Finding(Level.BLOCKER, f"{_not_recreated(pods)}: {effect}", fix=fix, losses=tuple(map(str, pods)))


def _not_recreated(pods: Sequence[MovingPod]) -> str:
    return f"no controller would recreate {some_of([str(pod) for pod in pods])}"


def _nodes_of(pods: Sequence[MovingPod]) -> str:
    return some_of(list(dict.fromkeys(pod.node for pod in pods)))
