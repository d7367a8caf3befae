"""Records the certificates and the etcd version of a node before and after its changes, for the run's report.

A node that cannot be read does not stop the run. The report then says what is missing.
"""

from collections.abc import Sequence
from datetime import UTC, datetime

from kubectl_upgrade.engine.handlers.step_call import StepCall
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model import journal_event
from kubectl_upgrade.model.etcd import etcd_version
from kubectl_upgrade.model.inventory import ControlPlane
from kubectl_upgrade.model.text import visible
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.plan import Hop, Stage
from kubectl_upgrade.planfile.targets import StageTarget, targets_of
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.kubeadm import KubeadmUpgrade
from kubectl_upgrade.steps.renewal import Renewal
from kubectl_upgrade.steps.restart import OneRestart
from kubectl_upgrade.steps.targets import machine
from kubectl_upgrade.world import Machine, Nodes

# the steps that may replace a control plane's certificates or its etcd
INSPECTED_STEPS = OneRestart, KubeadmUpgrade


async def inspect_before(run: Run, hop: Hop, stage: Stage) -> None:
    """Inspect the control planes that the stage has yet to change, or that another client may have changed."""
    nodes = (target for target in targets_of(run.plan, hop, stage) if isinstance(target, ControlPlane))
    done = () if run.history.shared else run.history.targets_done
    left = [machine(node) for node in nodes if str(StageTarget(hop, stage, node)) not in done]
    await inspect(run.world.nodes, run.history, left)


async def inspect_after(call: StepCall[Step]) -> None:
    """Inspect a control plane in the last step of its stage, so that this prolongs no outage."""
    run, stage = call.run, call.stage_target.stage
    if isinstance(call.target, ControlPlane) and stage.steps_of(*INSPECTED_STEPS):
        for seen in await inspect(run.world.nodes, run.history, [machine(call.target)]):
            if seen.certificates and stage.steps_of(Renewal):
                expiry = datetime.fromtimestamp(min(seen.certificates.values()), UTC).date()
                run.note(f"{seen.subject}: its certificates are valid until {expiry}")


async def inspect(
    nodes: Nodes, history: History, machines: Sequence[Machine], *, is_repair: bool = False
) -> list[journal_event.NodeInspected]:
    """Record and return what the nodes have now. Only a repair renews a kubelet's certificate, and it keeps etcd."""
    hosts = await probe_hosts(nodes, machines, ["certificates"] if is_repair else ["certificates", "manifests"])
    events = []
    for name, host in hosts.items():
        if isinstance(host, Unknown) or isinstance(host.certificates, Unknown):
            continue
        certificates = [each for each in host.certificates.certificates if each.authority or is_repair]
        image = "" if isinstance(host.manifests, Unknown) else host.manifests.images.get("etcd", "")
        etcd = etcd_version(image.partition("@")[0].rpartition(":")[2])
        events.append(
            journal_event.NodeInspected(
                name,
                certificates={visible(each.name): each.ends for each in certificates},
                names=[visible(alternative) for each in certificates for alternative in each.names],
                etcd=etcd.bare if etcd else "",
            )
        )
        await history.record(events[-1])
    return events
