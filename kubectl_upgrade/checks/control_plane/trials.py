"""Predicts whether the trial and the drain forecast can run."""

from collections.abc import Iterator

from kubectl_upgrade.checks.access.prerequisites import FOR_TRIAL, install_hint
from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, merge_nodes, systems
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.versions import Version

# as in node/lib/trial/trial-stages.sh
_OLDEST_TARGET = Version.parse("v1.32.0")


@Check(levels=(Level.WARN,), reads=("nodes",), on_nodes=("host", "system"))
@merge_nodes
def trial_possible(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The cluster meets the requirements of the trial and of the drain forecast.

    They need a target of v1.32 or later, containerd or CRI-O with the storage driver overlay, and a few binaries on the
    control plane nodes. Without them an upgrade continues untested, and a rollback needs `--no-trial`. Whether a node
    has enough memory and disk space is only known when `prepare` or `apply` runs them.
    """
    if context.same_version and not context.reconfigures:
        return
    too_old = [str(to) for to in context.versions if to.minors_above(_OLDEST_TARGET) < 0]
    if too_old and not context.rollback:
        message = f"the trial and the drain forecast are skipped for {', '.join(too_old)}: they need v1.32 or later"
        yield Finding(Level.WARN, message, fix="test this version on a staging cluster first")
    effect = "the rollback needs --no-trial" if context.rollback else "the trial and the drain forecast are skipped"
    for node, _, system in systems(facts):
        if not node.control_plane:
            continue
        runtime = node.runtime.partition(":")[0]
        missing = FOR_TRIAL.intersection(system.missing_binaries) - (set() if runtime == "containerd" else {"ctr"})
        if runtime not in {"", "containerd", "cri-o"}:
            message, fix = f"images cannot be mounted with {runtime}, so {effect}", "use containerd or CRI-O"
        elif missing - {"gzip"}:
            message, fix = f"not installed: {', '.join(sorted(missing))}, so {effect}", install_hint(missing)
        elif system.unmountable:
            message = f"images cannot be mounted, so {effect}: {system.unmountable}"
            fix = "test this version on a staging cluster first"
        elif missing and not context.rollback:
            message, fix = "not installed: gzip, so the drain forecast is skipped", install_hint(missing)
        else:
            continue
        yield Finding(Level.WARN, message, node.name, fix)
