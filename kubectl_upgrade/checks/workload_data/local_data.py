"""Checks which data the drains and rollouts would take from workloads."""

from collections.abc import Collection, Iterator

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.workloads.evictions.data_advice import advice_for, grouped, problem_of
from kubectl_upgrade.workloads.evictions.local_data import LocalData, names_of

_GRANT = "grant what `kubectl upgrade-cp rbac` prints, then plan again"


def local_data_of(facts: Facts, deleted: Collection[str]) -> LocalData:
    """What the facts show. Pods and volumes that could not be listed are missing."""
    pods = () if isinstance(facts.pods, Unknown) else facts.pods
    volumes = {} if isinstance(facts.volumes, Unknown) or isinstance(facts.pods, Unknown) else facts.volumes
    return LocalData(pods, facts.nodes, volumes, deleted)


@Check(levels=(Level.BLOCKER, Level.WARN), reads=("nodes", "pods", "volumes"), all_nodes=True, partly_mandatory=True)
def local_data(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No drain or rollout takes state from a workload, unless `--may-lose` names that workload.

    An emptyDir is deleted with its pod. A hostPath stays on its node, so a replacement on another node starts empty,
    becomes Ready, and writes a second set of data (https://kubernetes.io/docs/concepts/storage/volumes/#hostpath). A
    rollout deletes a Machine with its hostPaths and local PersistentVolumes. No waiver accepts such a loss; it only
    accepts that pods or volumes could not be listed before a rollout.
    """
    drained = {node.name for node in context.drained(facts.nodes)}
    if not drained:
        return
    data = local_data_of(facts, context.replaced)
    state = [loss for loss in data.losses(drained) if loss.is_state]
    blocking = (loss for loss in state if loss.blocks(context.consent))
    for problem, fix in advice_for(blocking, data, in_run=bool(context.short_run_id)):
        yield Finding(Level.BLOCKER, problem, fix=fix, waivable=False)
    for group in grouped(loss for loss in state if loss.is_accepted(context.consent)):
        yield Finding(Level.WARN, f"{problem_of(group)}; --may-lose accepts that")
    yield from _unread(facts, context, data, drained)


def _unread(facts: Facts, context: CheckContext, data: LocalData, drained: Collection[str]) -> Iterator[Finding]:
    """Report pods and volumes that could not be listed.

    That only warns before a drain, which leaves the data on its node. It blocks a rollout, which deletes the data.
    """
    if context.replaced:
        for unread in (facts.pods, facts.volumes):
            if isinstance(unread, Unknown):
                message = f"could not judge the claims and volumes on the Machines to be deleted: {unread.reason}"
                yield Finding(Level.BLOCKER, message, fix=_GRANT)
                break
        return
    claims = sorted({claim for pod in data.pods if pod.node in drained for claim in pod.claims})
    if claims and isinstance(facts.volumes, Unknown):
        message = f"could not judge the claims {some_of(claims)}, which may be hostPaths: {facts.volumes.reason}"
        yield Finding(Level.WARN, message, fix=_GRANT)


@Check(levels=(Level.INFO,), reads=("nodes", "pods", "volumes"), all_nodes=True)
def empty_dir(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No pod on a drained node has scratch space in an emptyDir volume, which the drain would delete.

    A cache in an emptyDir volume is lost with its pod (https://kubernetes.io/docs/concepts/storage/volumes/#emptydir).
    This check names the workloads whose volumes do not look like state, and applying the plan accepts that loss. The
    check local-data reports the others.
    """
    drained = {node.name for node in context.drained(facts.nodes)}
    losses = local_data_of(facts, context.replaced).losses(drained) if drained else ()
    if names := names_of(loss for loss in losses if not loss.is_state):
        fix = "if one of them keeps state there, move that to a PersistentVolumeClaim first"
        yield Finding(Level.INFO, f"drains delete the scratch space of {some_of(names, 10)}", fix=fix)
