"""Checks for other upgrades that are in progress, and for leftovers of earlier runs.

A run's *fence* is its mark on a node, which makes the node reject the actions of every other run.
"""

from collections.abc import Collection, Iterator

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, answering_nodes
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.packages import Packages
from kubectl_upgrade.model.host.system import System
from kubectl_upgrade.model.names import (
    EMULATION_ANNOTATION,
    KUBEONE_LABELS,
    PREPARE_RUN_ID,
    RUN_LABEL,
)
from kubectl_upgrade.model.run.node_records import RunRecord
from kubectl_upgrade.older_formats.marks import ETCD_TAG_ANNOTATION
from kubectl_upgrade.package_families import DNF

_MARKED = "is marked as being upgraded by {owner} (label {label})"


@Check(
    levels=(Level.BLOCKER,),
    reads=("kubeadm_config", "nodes"),
    on_nodes=("run",),
    blocks_only_before_start=False,
    all_nodes=True,
    partly_mandatory=True,
)
def no_upgrade_in_process(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No other upgrade is in progress or was left unfinished.

    Two concurrent upgrades can stop two etcd members at the same time. A label on a Node may be left over from a failed
    upgrade, so you can waive that finding. The fence of another run cannot be waived, because a fenced node rejects the
    actions of every other run. An etcd tag or an emulated-version that a run has left in kubeadm-config cannot be
    waived either: it would apply to every later upgrade, and a plan would treat it as your own setting.
    """
    # A run that has fenced a node is unfinished. That is the only finding about it, whatever else it has changed.
    reported = {context.short_run_id, *(run for _, run in _fences(facts))}
    for node in facts.nodes:
        for label, owner in _foreign(node, reported):
            fix = (
                "wait for that upgrade to finish; if it is no longer running, run `kubectl label node "
                f"{node.name} {label}-` or plan with --force. Two upgrades at once can cost etcd its quorum"
            )
            yield Finding(Level.BLOCKER, _MARKED.format(owner=owner, label=label), node=node.name, fix=fix)
    yield from _fenced(facts, context.short_run_id)
    yield from _etcd_pinned(facts, reported)
    yield from _emulating(facts, reported)


def mark_of_others(node: NodeObject, short_run_id: str) -> str | None:
    """Describe the label that another run or tool has set on this Node for an upgrade; None if there is none."""
    for label, owner in _foreign(node, {short_run_id}):
        return _MARKED.format(owner=owner, label=label)
    return None


def _foreign(node: NodeObject, ignored_runs: Collection[str]) -> Iterator[tuple[str, str]]:
    """Labels of other upgrades, and who sets them."""
    for label in (RUN_LABEL, *KUBEONE_LABELS):
        value = node.labels.get(label)
        if value is not None and not (label == RUN_LABEL and value and value in ignored_runs):
            yield label, f"run {value} of upgrade-cp" if label == RUN_LABEL else "KubeOne"


def _fences(facts: Facts) -> Iterator[tuple[str, str]]:
    """Each fenced node, and the short ID of its run."""
    for name, host in facts.known_hosts.items():
        if isinstance(host.run, RunRecord) and host.run.run:
            yield name, host.run.run[:8]


def _fenced(facts: Facts, short_run_id: str) -> Iterator[Finding]:
    for name, other in _fences(facts):
        if other != short_run_id:
            message = f"is fenced by run {other} of upgrade-cp"
            fix = (
                "wait for that run to finish; if it has stopped, apply its plan again, or end it with "
                f"`kubectl upgrade-cp abort --run {other} PLAN`"
            )
            yield Finding(Level.BLOCKER, message, node=name, fix=fix, waivable=False)


def _remove_mark(revert: str, annotation: str) -> str:
    """The fix for a setting that a run has left in kubeadm-config, although it has no fence."""
    remove = f"kubectl -n kube-system annotate cm kubeadm-config {annotation}-"
    return f"if `kubectl upgrade-cp status` does not show that run, {revert}run `{remove}`"


def _etcd_pinned(facts: Facts, ignored_runs: Collection[str]) -> Iterator[Finding]:
    tag, pin = facts.kubeadm_config.etcd_image_tag, facts.kubeadm_config.etcd_pin
    if pin.short_run_id in {"", *ignored_runs}:
        return
    before = "remove the tag" if pin.before == "none" else f"set the tag back to {pin.before}"
    revert_tag = f"{before} (kubectl -n kube-system edit cm kubeadm-config), then " if tag == pin.set_to else ""
    yield Finding(
        Level.BLOCKER,
        f"etcd.local.imageTag in kubeadm-config is {tag}; run {pin.short_run_id} of upgrade-cp changed it from "
        f"{pin.before} to {pin.set_to} (annotation {ETCD_TAG_ANNOTATION})",
        fix=_remove_mark(revert_tag, ETCD_TAG_ANNOTATION),
        waivable=False,
    )


def _emulating(facts: Facts, ignored_runs: Collection[str]) -> Iterator[Finding]:
    emulation = facts.kubeadm_config.emulation
    if emulation.short_run_id in {"", *ignored_runs}:
        return
    revert = "remove emulated-version (kubectl -n kube-system edit cm kubeadm-config), then "
    yield Finding(
        Level.BLOCKER,
        f"run {emulation.short_run_id} of upgrade-cp has had the control planes emulate {emulation.line} since "
        f"{emulation.since} (annotation {EMULATION_ANNOTATION} on kubeadm-config)",
        fix=_remove_mark(revert, EMULATION_ANNOTATION),
        waivable=False,
    )


_FOLDER = "/var/lib/upgrade-cp"


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("nodes",),
    on_nodes=("host", "packages", "run", "system"),
    partly_mandatory=True,
)
def leftovers(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Earlier runs have left nothing behind on the nodes.

    An interrupted run leaves its directory on the node, including the list of package holds that it has not restored.
    If one of its actions is still running, the node rejects all other actions.
    """
    for node, host in answering_nodes(facts):
        if isinstance(host.run, RunRecord):  # else node-answers reports it
            # no-upgrade-in-process reports the run that holds the node's fence
            owners = {context.short_run_id, host.run.run[:8]} - {""}
            yield from _units(node.name, host.run, owners)
            yield from _directories(node.name, host, owners)


def _units(name: str, record: RunRecord, owners: set[str]) -> Iterator[Finding]:
    """Report actions that are still running, although their run is not one of the `owners`."""
    for unit in record.units:
        short_run_id = unit.unit.removeprefix("upgrade-cp-")[:8]
        if short_run_id == PREPARE_RUN_ID[:8] and unit.action[:1] == ("backup-etcd",):
            continue  # `backups save` can start at any time, and a run waits for it
        if unit.state == "running" and short_run_id not in owners:
            yield Finding(
                Level.BLOCKER,
                f"{unit.action[0] if unit.action else unit.unit} of run {short_run_id} is still running, although "
                "that run's fence is gone",
                name,
                f"wait for it to finish (`systemctl status {unit.unit}` on {name}), then plan again",
                waivable=False,
            )


def _directories(name: str, host: HostFacts, owners: set[str]) -> Iterator[Finding]:
    """Report the directories that runs other than the `owners` have left on the node."""
    if not isinstance(host.system, System):
        return
    by_dnf = isinstance(host.packages, Packages) and host.packages.family == DNF.name
    hold = "dnf versionlock add" if by_dnf else "apt-mark hold"
    for kept in host.system.kept:
        if kept.run[:8] in owners:
            continue
        directory = f"{_FOLDER}/keep-{kept.run}"
        if kept.holds:
            message = f"run {kept.run[:8]} was interrupted before it restored the package holds"
            fix = f"on {name}: `xargs {hold} <{directory}/holds`, then `rm -r {directory}`"
            yield Finding(Level.WARN, message, name, fix)
        else:
            yield Finding(
                Level.INFO, f"run {kept.run[:8]} left the directory {directory} behind", name, f"`rm -r {directory}`"
            )
