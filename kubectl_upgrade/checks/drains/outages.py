"""Predicts which workloads the drains take down, and which ones restart with their only replica."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, finding_on
from kubectl_upgrade.decisions.pod_destinations import Destinations
from kubectl_upgrade.model.cluster.nodes import MovingPod, Pdb
from kubectl_upgrade.model.cluster.placement import CORDON_TAINT
from kubectl_upgrade.model.cluster.workloads import may_serve_without_restarts
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.formatting import natural_sort_key, some_of

_CONTROL_PLANE_TAINT = "node-role.kubernetes.io/control-plane"


@dataclass(slots=True)
class Outages:
    """Workloads by `namespace/name`."""

    down: dict[str, str] = field(default_factory=dict)
    """→ the node whose drain leaves it without a Ready pod, until that node is uncordoned"""
    restarting: set[str] = field(default_factory=set)
    """their only replica is evicted, and starts on another node"""


def expected_outages(facts: Facts, pods: Sequence[MovingPod], drained: set[str], surge: Collection[str]) -> Outages:
    """Predict the outages that the drains of the `drained` nodes cause. `surge` has the Deployments of --surge.

    This only considers where pods may run. Whether another node has capacity is left to the drain forecast.
    """
    destinations, replaced_first = Destinations(facts.nodes, facts.volumes), _replaced_first(facts)
    replicas = defaultdict[str, list[MovingPod]](list)
    for pod in pods:
        if pod.managed and pod.ready and _serves(pod):
            replicas[pod.workload].append(pod)

    outages = Outages()
    for first, *others in replicas.values():
        if any(pod.node not in drained for pod in (first, *others)):
            continue
        homes = {node for pod in (first, *others) for node in destinations.of(pod) or {pod.node}}
        waits = len(homes) == 1 and homes <= drained and not first.placement.tolerates(CORDON_TAINT)
        if waits and homes.isdisjoint(replaced_first):
            outages.down[first.workload_name] = homes.pop()
        # a virtual machine has a PodDisruptionBudget if it is migrated instead of shut down
        elif not others and first.workload_name not in surge and not (first.finishes and first.budgets):
            outages.restarting.add(first.workload_name)
    return outages


def _serves(pod: MovingPod) -> bool:
    """Whether the pod counts as a replica that serves, unlike one that runs to completion or that a drain waits for."""
    return not pod.finishes or (may_serve_without_restarts(pod.kind) and not pod.do_not_evict)


def _replaced_first(facts: Facts) -> set[str]:
    """The nodes of rollouts that drain a Machine only when its replacement is Ready."""
    return {
        node
        for deployment in facts.machines.deployments
        if deployment.max_surge not in {"0", "0%"} and deployment.max_unavailable in {"0", "0%"}
        for node in deployment.kubelets
    }


@Check(levels=(Level.WARN,), reads=("nodes", "pods", "volumes", "budgets", "machines"), all_nodes=True)
def only_worker(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No workload depends on a single node that the plan drains.

    A pod cannot move if no other node matches its node selector, its node affinity, its pod affinity, its
    tolerations and the topology of its volumes. The drain evicts it last, and it is down until its node is uncordoned.
    A PodDisruptionBudget that allows one eviction then allows no second one, because the first pod's replacement cannot
    be scheduled, and the drain times out (https://github.com/kubernetes/kubernetes/issues/83307).
    """
    if context.short_run_id or isinstance(facts.pods, Unknown) or isinstance(facts.budgets, Unknown):
        return  # a resumed run has changed nodes itself; unmanaged-pods and disruption-budgets report the others
    drained = {node.name for node in context.drained(facts.nodes)}
    down = expected_outages(facts, facts.pods, drained, context.surge).down
    if not down:
        return
    nodes = sorted(set(down.values()), key=natural_sort_key)
    pods = [pod for pod in facts.pods if pod.workload_name in down]
    message = f"no other node can run these workloads, so they are down during the drain: {some_of(sorted(down))}"
    if stuck := _exhausted_budgets(pods, facts.budgets):
        message += f"; PDB {some_of(stuck)} allows only some of these evictions, so the drain will time out"
    yield finding_on(nodes, Level.WARN, message, _way_out(facts, pods))


def _exhausted_budgets(pods: Sequence[MovingPod], budgets: Sequence[Pdb]) -> list[str]:
    """The PodDisruptionBudgets that allow the eviction of some of these pods, but not of all."""
    guarded = Counter((pod.namespace, name) for pod in pods for name in pod.budgets)
    return [str(budget) for budget in budgets if guarded[budget.namespace, budget.name] > budget.allowed > 0]


def _way_out(facts: Facts, pods: Sequence[MovingPod]) -> str:
    """Suggest another node only if one of the pods could run there, and has no data to leave behind."""
    volumes = {} if isinstance(facts.volumes, Unknown) else facts.volumes
    local_claims = {claim for claim, volume in volumes.items() if volume.affinity or volume.host_path}
    unbound = [pod for pod in pods if local_claims.isdisjoint(pod.claims) and not pod.has_host_path_state]
    unbound = [pod for pod in unbound if not pod.placement.pod_affinity]
    for node in facts.control_planes:
        is_only_taint = [taint.key for taint in node.taints] == [_CONTROL_PLANE_TAINT]
        elsewhere = (pod for pod in unbound if pod.node != node.name)
        if is_only_taint and any(pod.placement.selects(node.name, node.labels) for pod in elsewhere):
            command = f"kubectl taint nodes {node.name} {_CONTROL_PLANE_TAINT}:NoSchedule-"
            return f"add a node until the upgrade is over, or let a control plane take pods: {command}"
    if any(not pod.placement.selectors for pod in unbound):
        return "plan for the downtime, or add a node until the upgrade is over"
    return "plan for the downtime, or add a replica that can run on another node"
