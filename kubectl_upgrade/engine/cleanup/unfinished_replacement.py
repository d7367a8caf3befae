"""Keeps or reverts the components of a node whose replacement was interrupted, before an abort releases that node."""

from contextlib import suppress

from kubectl_upgrade.engine.cleanup.undo import undo_runner
from kubectl_upgrade.engine.remote.fences import fence_node, run_record
from kubectl_upgrade.engine.run_state.retry import until
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.nodes import read_node
from kubectl_upgrade.facts.probe_hosts import probe_host
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.facts import Kubeadm, ManifestFiles
from kubectl_upgrade.model.run.node_records import RunRecord
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.steps.restart import KEEP_REPLACEMENT, REVERT_REPLACEMENT
from kubectl_upgrade.steps.targets import NodeTarget, machine

# a kubelet reports its status every 10 s
_REPORT_SECONDS = 60
_FACTS = ("run", "manifests", "kubeadm")


async def end_replacement(run: Run, target: NodeTarget) -> None:
    """Keep the node's components if they become ready. Otherwise announce a restart with their previous files, and
    wait for it. StepError if they do not become ready either.
    """
    host = await probe_host(run.world.nodes, machine(target), *_FACTS)
    await fence_node(run, target)
    run.note(f"{target.name}: the replacement of its components was interrupted; waiting for them to become ready")
    try:
        await undo_runner(run, target, host, "keep-replacement")(KEEP_REPLACEMENT)
    except StepError as error:
        record = await run_record(run, target)
        if not (isinstance(record, RunRecord) and record.unfinished_replacement):
            raise
        reasons = (Tag.FAILED.text(line.strip()) for line in error.message.splitlines())
        run.note(f"{target.name}: {next(filter(None, reasons), error.message)}")
        components = sorted(host.manifests.images) if isinstance(host.manifests, ManifestFiles) else []
        run.note(f"{target.name}: restarting {', '.join(['the kubelet', *components])} with the previous files")
        await undo_runner(run, target, host, "revert-replacement")(REVERT_REPLACEMENT)
        run.note(f"{target.name}: its components are ready again")
    else:
        run.note(f"{target.name}: its components are ready, so nothing is restarted")
    await _await_kubelet_version(run, target)


async def _await_kubelet_version(run: Run, target: NodeTarget) -> None:
    """Wait until the Node shows the kubelet that runs now, because the abort's report takes the version from there."""
    binaries = (await probe_host(run.world.nodes, machine(target), *_FACTS)).kubeadm
    if not isinstance(binaries, Kubeadm):
        return

    async def is_reported() -> str | None:
        node = await run.api(lambda: read_node(run.world.cluster, target.name))
        return None if node is None or node.kubelet == binaries.kubelet else f"its Node shows {node.kubelet}"

    with suppress(StepError):  # the report names a kubelet that differs from the installed one
        await until(run.world.clock, f"the kubelet of {target.name}", _REPORT_SECONDS, is_reported, conclusive=True)
