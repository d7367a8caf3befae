"""When a control plane counts as up, by what its kubelet, its components and the API report."""

from dataclasses import replace

import pytest

from kubectl_upgrade.model.cluster.apiserver import Apiserver
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.facts import Components, HostFacts, StaticPod
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.waits import WaitControlPlane, WaitEtcd
from tests.support import golden
from tests.support.operator import Operator
from tests.support.step_context import step_context

NEW = Version.parse("v1.35.4")
NAMES = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
PODS = tuple(StaticPod(component=name, node="cp1", image=f"registry:5000/{name}:v1.35.4", ready=True) for name in NAMES)
# a kubelet reports pods like this for 10 to 20 s after its restart
UNPROBED = tuple(replace(pod, ready=False) for pod in PODS)
READY = Apiserver(ready=True, version=NEW, said="")
WELL = {"kube-controller-manager": "ok", "kube-scheduler": "ok"}
SICK = {**WELL, "kube-scheduler": "[-]leaderElection failed"}
STEP = WaitControlPlane(version=NEW)


def host(pods: tuple[StaticPod, ...] | Unknown = UNPROBED, health: dict[str, str] = WELL) -> HostFacts:
    return HostFacts(apiserver=READY, components=Components(health=health, pods=pods))


def old(pods: tuple[StaticPod, ...], component: str) -> tuple[StaticPod, ...]:
    image = f"registry:5000/{component}:v1.34.4"
    return tuple(replace(pod, image=image) if pod.component == component else pod for pod in pods)


@pytest.mark.parametrize("mirrors", [PODS, UNPROBED])
def test_healthy_components_count_before_the_kubelet_has_probed_them(mirrors: tuple[StaticPod, ...]) -> None:
    assert STEP.missing(host(), mirrors) is None


def test_pods_that_the_kubelet_calls_ready_need_no_health_check() -> None:
    assert STEP.missing(host(PODS, SICK), PODS) is None


@pytest.mark.parametrize("component", NAMES)
def test_a_pod_that_its_kubelet_does_not_run_is_missing(component: str) -> None:
    """A kubelet of another minor restarts all static pods, while the API still shows their earlier state."""
    pods = tuple(replace(pod, running=pod.component != component) for pod in UNPROBED)
    golden.check(STEP.missing(host(pods), PODS), component)


@pytest.mark.parametrize("silent", [Unknown("HTTP 403"), None])
def test_mirror_pods_have_to_be_ready_when_the_kubelet_does_not_answer(silent: Unknown | None) -> None:
    found = host(silent) if silent else HostFacts(apiserver=READY, components=Unknown("no curl"))
    assert STEP.missing(found, PODS) == (silent.reason if silent else "no curl")
    assert STEP.missing(found, PODS, patient=False) is None
    golden.check(STEP.missing(found, UNPROBED, patient=False))
    assert STEP.missing(found, PODS[1:], patient=False) is None
    golden.check(STEP.missing(found, PODS[:3], patient=False), "kube-scheduler")


@pytest.mark.parametrize(
    ("found", "mirrors", "message"),
    [
        (HostFacts(apiserver=Unknown("no ssh")), PODS, "answer"),
        (replace(host(), apiserver=Unknown("no curl")), PODS, "curl"),
        (
            replace(host(), apiserver=replace(READY, ready=False, said="[-]etcd failed")),
            PODS,
            "v1.35.4",
        ),
        (
            replace(host(), apiserver=replace(READY, version=Version.parse("v1.34.4"))),
            PODS,
            "v1.34.4",
        ),
        (host(health=SICK), PODS, "kube-scheduler"),
        (host(UNPROBED[:3]), PODS, "kube-scheduler"),
        (
            host(old(UNPROBED, "kube-apiserver")),
            PODS,
            "kube-apiserver",
        ),
        (host(), PODS[:3], "kube-scheduler"),
        (
            host(),
            old(PODS, "kube-scheduler"),
            "registry:5000/kube-scheduler:v1.34.4",
        ),
    ],
)
def test_a_component_that_is_not_up_is_named(
    found: HostFacts | Unknown, mirrors: tuple[StaticPod, ...], message: str
) -> None:
    golden.check(STEP.missing(found, mirrors), message)


async def _seconds(operator: Operator, plan: Plan, step: Step, messages: list[str]) -> float:
    """How long the step waits on the first control plane."""
    world = simulated_world(operator.model)
    began = world.clock.monotonic()
    await step.run(step_context(plan, plan.control_planes[0], world, messages.append))
    return world.clock.monotonic() - began


async def test_a_silent_kubelet_is_waited_for_and_reported_once(operator: Operator) -> None:
    messages: list[str] = []
    plan = await operator.plan()
    operator.model.nodes["cp1"].kubelet.active = False
    assert 60 <= await _seconds(operator, plan, WaitControlPlane(version=plan.cluster.from_), messages) < 70
    assert len(messages) == 1
    golden.check(messages[0], "cp1")


async def test_etcd_is_ready_only_when_every_api_server_is(operator: Operator) -> None:
    plan = await operator.plan()
    operator.model.nodes["cp3"].static_pods["kube-apiserver"].running = False
    with golden.raises(StepError, "cp3"):
        await _seconds(operator, plan, WaitEtcd(members=3, timeout_seconds=30), [])
