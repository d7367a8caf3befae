"""Drift during a run: none while nobody interferes, and every changed value is named."""

import asyncio
import dataclasses
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any

import pytest

from kubectl_upgrade.engine.preflight.examine import examine
from kubectl_upgrade.engine.resume.evidence import Traces
from kubectl_upgrade.engine.resume.recorded_progress import awaiting_turn, finished_targets, steps_by_units
from kubectl_upgrade.engine.run_state.events import Event, StepBegins, StepEnds
from kubectl_upgrade.engine.run_state.lock import holder
from kubectl_upgrade.facts.gather import gather
from kubectl_upgrade.model.errors import AccessError, PlanError, StepError
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.plan.inventory import ClusterConfiguration, ComponentVersions, ControlPlane, Manifests
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.drift.detect import drift_of
from kubectl_upgrade.planfile.drift.expected import Progress
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.simulation.controllers.rollouts import roll_out_daemon_set
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import following
from tests.support.operator import Operator

SHAPES = {"3 + 1": (3, 1, "v1.35.4"), "1 + 1": (1, 1, "v1.35.4"), "a patch": (3, 1, "v1.34.9")}


def _progress_by_nodes(plan: Plan, facts: Facts, run: str) -> Progress:
    """What is known of the run when every journal is lost."""
    marked = {node.name for node in facts.nodes if run[:8] in node.labels.values()}
    worked = {name for name, host in facts.hosts.items() if isinstance(host, HostFacts) and _units(host)}
    return Progress(
        short_run_id=run[:8],
        changed=frozenset(marked | worked),
        steps_done=frozenset(steps_by_units(plan, run, facts.hosts)),
        targets_done=frozenset(finished_targets(plan, run, facts)),
        awaiting_turn=awaiting_turn(Traces(plan, run).add(facts.nodes, facts.hosts)),
    )


def _units(host: HostFacts) -> bool:
    return not isinstance(host.run, Unknown) and bool(host.run.units)


@pytest.mark.slow
@pytest.mark.parametrize("shape", SHAPES)
async def test_an_undisturbed_run_never_drifts(shape: str) -> None:
    control_planes, workers, to = SHAPES[shape]
    operator = Operator(sample(control_planes, workers))
    looks: list[str] = []

    async def look(plan: Plan, at: str) -> None:
        world = simulated_world(operator.model)
        held = await holder(world.cluster)
        if held is None:
            return
        facts = await gather(world)
        drifts = drift_of(plan, facts, _progress_by_nodes(plan, facts, held.run))
        # a node that does not answer for a moment is unknown, which is no drift
        looks.append(at)
        assert drifts.refused == (), at

    plan = await operator.plan(to)

    def on_event(event: Event) -> None:
        if isinstance(event, StepBegins | StepEnds):
            operator.model.spawn(_ignoring_errors(look(plan, str(event))))

    operator.on_event = on_event
    await operator.apply(plan)
    assert len(looks) > 20


async def _ignoring_errors(look: Any) -> None:
    """Ignore errors: the API of a single control plane is away for a while."""
    with suppress(AccessError):
        await look


@dataclass(frozen=True)
class Change:
    """A change that somebody makes to cp2 or to the cluster."""

    field: str
    """as the drift report names it"""
    do: Callable[[Operator], None]


def _node(operator: Operator) -> Any:
    return operator.model.nodes["cp2"]


def _image(component: str, tag: str) -> Callable[[Operator], None]:
    def change(operator: Operator) -> None:
        static = _node(operator).static_pods[component]
        static.image = f"{static.image.rpartition(':')[0]}:{tag}"
        operator.model.show_static_pod(_node(operator), component)

    return change


def _hash(component: str) -> Callable[[Operator], None]:
    return lambda operator: setattr(_node(operator).static_pods[component], "manifest_hash", f"sha256:{'e' * 64}")


def _set(name: str, value: object) -> Callable[[Operator], None]:
    return lambda operator: setattr(_node(operator), name, value)


def _kubelet(operator: Operator) -> None:
    _node(operator).kubelet.reported = Version.parse("v1.33.1")


def _configuration(name: str, value: object) -> Callable[[Operator], None]:
    def change(operator: Operator) -> None:
        setattr(operator.model.configuration, name, value)
        operator.model.publish_configuration()

    return change


def _patches(operator: Operator) -> None:
    _node(operator).patches = "standard"


def _kube_proxy(operator: Operator) -> None:
    roll_out_daemon_set(operator.model, "kube-proxy", "registry.k8s.io/kube-proxy:v1.33.1")


CHANGES = {
    "versions.kube_proxy": Change("controlPlanes.versions.kubeProxy", _kube_proxy),
    "repository": Change("controlPlanes[cp2].repository", _set("repository", "v1.33")),
    "held": Change("controlPlanes[cp2].held", _set("held", ["kubeadm"])),
    "host_key": Change("controlPlanes[cp2].hostKey", _set("host_key", "SHA256:" + "A" * 43)),
    "etcd_member": Change("controlPlanes[cp2].etcdMember", _set("etcd_member", "abc123")),
    "patches": Change("controlPlanes[cp2].patches", _patches),
    "versions.kubelet": Change("controlPlanes[cp2].versions.kubelet", _kubelet),
    "versions.apiserver": Change("controlPlanes[cp2].versions.apiserver", _image("kube-apiserver", "v1.33.1")),
    "versions.controller_manager": Change(
        "controlPlanes[cp2].versions.controllerManager", _image("kube-controller-manager", "v1.33.1")
    ),
    "versions.scheduler": Change("controlPlanes[cp2].versions.scheduler", _image("kube-scheduler", "v1.33.1")),
    "versions.etcd": Change("controlPlanes[cp2].versions.etcd", _image("etcd", "3.5.1-0")),
    "manifests.etcd": Change("controlPlanes[cp2].manifests.etcd", _hash("etcd")),
    "manifests.kube_apiserver": Change("controlPlanes[cp2].manifests.kubeApiserver", _hash("kube-apiserver")),
    "manifests.kube_controller_manager": Change(
        "controlPlanes[cp2].manifests.kubeControllerManager", _hash("kube-controller-manager")
    ),
    "manifests.kube_scheduler": Change("controlPlanes[cp2].manifests.kubeScheduler", _hash("kube-scheduler")),
    "manifests.patches": Change("controlPlanes[cp2].manifests.patches", _patches),
    "cluster.from": Change("cluster.from", _configuration("version", Version.parse("v1.33.1"))),
    "control_plane_endpoint": Change("clusterConfiguration.controlPlaneEndpoint", _configuration("endpoint", "x:1")),
    "image_repository": Change("clusterConfiguration.imageRepository", _configuration("repository", "other.io")),
    "etcd_image_tag": Change("clusterConfiguration.etcdImageTag", _configuration("etcd_tag", "3.6.9-0")),
    "etcd_image_repository": Change(
        "clusterConfiguration.etcdImageRepository", _configuration("etcd_repository", "other.io")
    ),
    "dns_image_repository": Change(
        "clusterConfiguration.dnsImageRepository", _configuration("dns_repository", "other.io/dns")
    ),
    "dns_image_tag": Change("clusterConfiguration.dnsImageTag", _configuration("dns_tag", "v1.12.1")),
    "dns_disabled": Change("clusterConfiguration.dnsDisabled", _configuration("dns_disabled", value=True)),
    "proxy_disabled": Change("clusterConfiguration.proxyDisabled", _configuration("proxy_disabled", value=True)),
}
# changing these takes more than a new value; other tests do it. Gates look at kubelets that do not run yet
ELSEWHERE = {
    "name", "uid", "address", "cordoned", "ready", "packages", "versions", "manifests", "etcd", "backup",
    "versions.kubelet_on_disk", "new_manifests", "storage_settings",
    "etcd_build",  # only `download` reads it; the manifest's hash covers a change
}  # fmt: skip
# the plan cannot know which version of etcd kubeadm installs; the manifest's hash stands for it
UNKNOWN_AFTER = {"versions.etcd"}


def test_every_compared_value_is_in_the_table() -> None:
    names = {field.name for kind in (ControlPlane, ClusterConfiguration) for field in dataclasses.fields(kind)}
    names |= {f"versions.{field.name}" for field in dataclasses.fields(ComponentVersions)}
    names |= {f"manifests.{field.name}" for field in dataclasses.fields(Manifests)}
    assert names - CHANGES.keys() - ELSEWHERE == set()


# when the client is killed: before cp2's turn, or when cp2 is upgraded
MOMENTS = {
    "before its turn": Fault(kind="client-kill", node="cp1", action="kubeadm-apply", phase="etcd", moment=""),
    "after it": Fault(kind="client-kill", node="cp3", action="replace-control-plane", phase="write"),
}


@pytest.mark.slow
@pytest.mark.parametrize("moment", ["before its turn", pytest.param("after it", marks=pytest.mark.slow)])
@pytest.mark.parametrize("pin", CHANGES)
async def test_a_changed_value_is_named(pin: str, moment: str) -> None:
    if pin in UNKNOWN_AFTER and moment == "after it":
        return
    operator = Operator(sample(3, 1))
    change = CHANGES[pin]

    plan = await operator.plan()
    operator.model.faults.add(MOMENTS[moment])
    with pytest.raises(ClientKilled):
        await operator.apply(plan)
    await asyncio.sleep(300)
    change.do(operator)
    with pytest.raises(PlanError) as refused:
        await operator.apply(plan)
    lines = [line.strip() for line in refused.value.message.splitlines()[1:]]
    assert any(line.startswith(f"{change.field}: was ") for line in lines), lines
    if pin == "cluster.from":
        following.skip_last_message()  # no plan fits a kubeadm-config that is two minors behind a control plane


@pytest.mark.slow
async def test_a_value_may_be_old_or_new_while_its_node_is_upgraded(operator: Operator) -> None:
    """cp2 is being upgraded: its API server may have either version, and its packages may be unheld. cp3 is not."""
    plan = await operator.plan()
    operator.model.faults.add(Fault(kind="action-fails", node="cp2", action="apt-install-kubeadm", phase="install"))
    with pytest.raises(StepError):
        await operator.apply(plan)
    held, operator.model.nodes["cp2"].held = operator.model.nodes["cp2"].held, []
    found = await holder(simulated_world(operator.model).cluster)
    assert found is not None
    await examine(simulated_world(operator.model), plan, run=found.run)
    operator.model.nodes["cp2"].held = held
    operator.model.nodes["cp3"].held = []
    with pytest.raises(PlanError, match=r"controlPlanes\[cp3\].held"):
        await examine(simulated_world(operator.model), plan, run=found.run)


async def test_another_clusters_plan_is_refused(operator: Operator) -> None:
    plan = await operator.plan()
    other = replace(plan, cluster=replace(plan.cluster, ca_hash=f"sha256:{'0' * 64}"))
    with pytest.raises(PlanError, match=r"cluster.caHash: was sha256:0000"):
        await operator.apply(other)


def _reported(operator: Operator) -> None:
    _node(operator).kubelet.reported = Version.parse("v1.34.4")


PUT_BACK: dict[str, Callable[[Operator], None]] = {
    "repository": _set("repository", "v1.34"),
    "versions.apiserver": _image("kube-apiserver", "v1.34.4"),
    "versions.kubelet": _reported,
    "versions.kube_proxy": _kube_proxy,
}


@pytest.mark.slow
@pytest.mark.parametrize("pin", PUT_BACK)
async def test_undoing_a_finished_step_is_drift(pin: str) -> None:
    """The plan's old value is right before the step and drift after it."""
    operator = Operator(sample(3, 1))
    plan = await operator.plan()
    operator.model.faults.add(Fault(kind="client-kill", node="w1", action="apt-install-kubeadm", moment=""))
    with pytest.raises(ClientKilled):
        await operator.apply(plan)
    await asyncio.sleep(300)
    PUT_BACK[pin](operator)
    with pytest.raises(PlanError) as refused:
        await operator.apply(plan)
    assert CHANGES[pin].field in refused.value.message
