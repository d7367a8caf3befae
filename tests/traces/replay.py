"""Replays a recorded action on a simulated node that starts with the same facts."""

from collections import Counter
from dataclasses import dataclass, replace

from kubectl_upgrade.facts.hosts import RECORDED
from kubectl_upgrade.model.cluster.endpoint import EndpointSeen
from kubectl_upgrade.model.facts import HostFacts, Kubeadm, Kubelet, ManifestFiles
from kubectl_upgrade.model.host.packages import Packages
from kubectl_upgrade.model.host.system import Host
from kubectl_upgrade.model.run.node_records import RunRecord
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.helper import Unit
from kubectl_upgrade.simulation.node import Node, Unfinished
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import PODS
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.scripts.rollback import current_state
from kubectl_upgrade.simulation.scripts.running_action import Action
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import Fence, Machine
from tests.traces.trace import Trace, facts

FENCE = Fence("0123456789abcdef" * 2, 1, "0" * 16)
UNIT = "upgrade-cp-01234567-0123456789ab-1"
# left out of the comparison: hashes, ids, package revisions and unit records, which differ between machines
KUBERNETES = ("kubeadm", "kubelet", "kubectl")


@dataclass(frozen=True, slots=True)
class Replayed:
    """The result of the same action in the simulation."""

    exit_code: int | None
    seconds: float
    cluster_after: str
    after: HostFacts


async def replay(trace: Trace) -> Replayed:
    """Run the action in simulated time, with the same failure: a reboot in the middle, an error, or no API server."""
    model = _cluster_like(trace, trace.cluster_before or "v1.34.4")
    node = model.nodes[trace.node]
    _prepare_node(model, node, facts(trace.before))
    _restore_hidden_state(node, trace)
    _add_test_pod(model, trace)
    if trace.cluster_before:
        _add_fault(model, trace)
    else:  # the missing API server is the failure
        for other in model.control_planes:
            other.static_pods["kube-apiserver"].running = False

    world = simulated_world(model)
    machine = Machine(node.name, node.address)
    await world.nodes.install(machine)
    await world.nodes.raise_fence(machine, FENCE)
    await world.nodes.start(machine, FENCE, UNIT, trace.action, trace.args)
    began = world.clock.monotonic()
    while node.units[UNIT].state == "running":
        await world.clock.sleep(0.5)
    seconds = world.clock.monotonic() - began
    status = node.units[UNIT]
    await world.clock.sleep(120)
    found = await world.nodes.probe(machine, RECORDED)
    after = facts({name: output.text for name, output in found.items() if output.exit_code == 0})
    return Replayed(status.exit_code, seconds, str(model.configuration.version), after)


def _cluster_like(trace: Trace, version: str) -> ModelCluster:
    """A cluster at this version, with the lab's cgroup v1 and the recorded topology of etcd."""
    model = sample(3, 3, version)
    model.configuration.fail_cgroup_v1 = False
    manifests = facts(trace.before).manifests
    if isinstance(manifests, ManifestFiles) and manifests.images and "etcd" not in manifests.images:
        model.configuration.etcd = "external"
        for node in model.control_planes:
            del node.static_pods["etcd"]
            node.etcd_member = ""
    model.publish_configuration()
    return model


def _prepare_node(model: ModelCluster, node: Node, before: HostFacts) -> None:
    """Give the simulated node the state of the real one."""
    if isinstance(before.packages, Packages):
        node.family, node.repository = before.packages.family, before.packages.repository
        node.held = list(before.packages.held)
        for name in KUBERNETES:
            if name in before.packages.installed:
                node.packages[name] = _bare(before.packages.installed[name])
    if isinstance(before.host, Host):
        node.cgroup = before.host.cgroup
        node.kubelet.fail_cgroup_v1 = False
    if isinstance(before.kubeadm, Kubeadm):
        node.admin_conf = before.kubeadm.admin_conf
        node.patches = before.kubeadm.patches
        _set_kubelet(node, before.kubeadm.kubelet or node.packages["kubelet"])
    if isinstance(before.endpoint, EndpointSeen):
        via = before.endpoint.kubelet == before.endpoint.endpoint
        node.kubelet.conf_via_endpoint = node.kubelet.via_endpoint = node.kept_server = via
    if isinstance(before.run, RunRecord):
        _apply_record(node, before.run)
    if isinstance(before.manifests, ManifestFiles):
        for component, image in before.manifests.images.items():
            static = node.static_pods[component]
            static.image = static.manifest_image = image
            model.show_static_pod(node, component)


def _set_kubelet(node: Node, binary: Version) -> None:
    """One restart replaces the binary before its package."""
    if binary != node.packages["kubelet"]:
        node.kubelet_package, node.packages["kubelet"] = node.packages["kubelet"], binary
    node.kubelet.version = node.kubelet.reported = binary


def _apply_record(node: Node, record: RunRecord) -> None:
    """Set what earlier actions of the run have left on the node and no fact shows."""
    done = [unit.action for unit in record.units if (unit.state, unit.exit_code) == ("exited", 0)]
    names = Counter(action[0] for action in done)
    node.fetched |= {Version.parse(f"v{action[1]}") for action in done if action[0].endswith("-fetch-packages")}
    node.images |= {Version.parse(action[1]) for action in done if action[0] == "pull-images"}
    node.pod_baseline = {} if names["take-pod-baseline"] else None
    # each hop goes to the endpoint once and back once
    node.kept_server = node.kept_server or names["kubelet-via-endpoint"] > names["kubelet-via-own-apiserver"]
    # After the boot, reboot-node is started a second time to report on it.
    if any(unit.action[0] == "reboot-node" and unit.state == "interrupted" for unit in record.units):
        node.boot_before, node.kernel_before = "an earlier boot", node.kernel
    if names["kubeadm-apply"] or names["kubeadm-node"]:
        node.kubelet.kubeadm_flags.clear()


def _add_test_pod(model: ModelCluster, trace: Trace) -> None:
    """The client creates the test pod before the action starts, and passes its UID."""
    if trace.action in {"take-pod-baseline", "try-pod"} and "pod" in trace.args[:2]:
        pod = objects.pod("upgrade-cp-try-pod", "kube-system", "pause", labels={}, node=trace.node)
        pod["metadata"]["uid"] = trace.args[trace.args.index("pod") + 1]
        model.store.add(PODS, pod)


def _restore_hidden_state(node: Node, trace: Trace) -> None:
    """Set what only the action's arguments and outcome show: a backup, saved files, or fetched updates."""
    if trace.action.startswith("restore-"):
        # restore-objects runs first, so afterwards kubeadm-config has the backup's version
        earlier = _cluster_like(trace, trace.cluster_after)
        node.saved_states[trace.args[0]] = current_state(
            Action(earlier, earlier.nodes[node.name], Unit(name=UNIT, action="backup-etcd", args=(), started=0))
        )
    if trace.action == "end-replacement":
        # kubeadm-config still has the version of the saved files, and a revert means that a component is down
        earlier = _cluster_like(trace, trace.cluster_before)
        node.unfinished = replace(Unfinished.of(earlier.nodes[node.name]), started=True)
        node.static_pods["kube-scheduler"].running = trace.args != ("revert",)
    if trace.action == "install-updates":
        node.fetched_updates = node.updates
    if trace.action == "install-containerd":
        node.fetched_containerd = trace.args[0]


def _bare(version: str) -> Version:
    return Version.parse(f"v{version.partition('-')[0]}")


def _add_fault(model: ModelCluster, trace: Trace) -> None:
    family = model.nodes[trace.node].family
    middle = {f"{family}-install-{name}": "install" for name in ("kubeadm", "kubelet")}
    middle |= dict.fromkeys(("restart-kubelet", "kubelet-via-endpoint", "kubelet-via-own-apiserver"), "restart")
    middle |= {"backup-etcd": "snapshot"}
    phase = middle.get(trace.action, "kube-apiserver" if trace.control_plane else "kubelet-config")
    if trace.exit_code is None:
        model.faults.add(Fault(kind="node-reboot", node=trace.node, action=trace.action, phase=phase))
    elif trace.exit_code:
        model.faults.add(
            Fault(kind="action-fails", node=trace.node, action=trace.action, phase=phase, exit_code=trace.exit_code)
        )


def differences(trace: Trace, replayed: Replayed) -> list[str]:
    """What differs from the real node."""
    found = [] if replayed.exit_code == trace.exit_code else [f"exit {replayed.exit_code}, not {trace.exit_code}"]
    if trace.exit_code != 0:
        return found  # no claim is made about the result of a failed action
    real, ours = facts(trace.after), replayed.after
    if trace.cluster_after and replayed.cluster_after != trace.cluster_after:
        found.append(f"the cluster is at {replayed.cluster_after}, not {trace.cluster_after}")
    # reboot-node ends while the node is still booting, so its kubelet may or may not be running yet
    names = ("packages", "kubeadm", "manifests", *(() if trace.action == "reboot-node" else ("kubelet",)))
    pairs = {name: (_comparable(real, name), _comparable(ours, name)) for name in names}
    return found + [f"{name}: {our}, not {was}" for name, (was, our) in pairs.items() if was != our]


def _comparable(host: HostFacts, name: str) -> object:
    """The fact without values that differ between machines."""
    fact = getattr(host, name)
    match fact:
        case Packages():
            installed = {k: str(_bare(v)) for k, v in fact.installed.items() if k in KUBERNETES}
            return fact.family, fact.repository, sorted(fact.held), installed
        case ManifestFiles():
            return dict(sorted(fact.images.items()))
        case Kubeadm():
            return replace(fact, instance_config=False)  # no recording tells that
        case Kubelet():
            return fact.active, fact.healthy
        case Unknown():
            return "unknown"
        case _:
            return fact
