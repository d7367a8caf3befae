"""Upgrades over two minors: undisturbed, stopped, aborted and planned again."""

from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.events import Event, Note, StageBegins
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import PlanError, PreflightError, StepError, StoppedError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.report.times import times_of
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import from_plan, sample
from kubectl_upgrade.steps.components.kubelet import CleanKubeletFlags
from tests.support import golden
from tests.support.operator import Operator, at_first, changed_nodes, when_stage_begins
from tests.support.stages import stage_named, with_edited_stage

TO, VIA = "v1.36.3", Version.parse("v1.35.4")
VIA_1_35 = Options(availability_probe=False, via=(VIA,))
PLAIN = Options(availability_probe=False)
FLAG = "--pod-infra-container-image=registry.k8s.io/pause"


def _small() -> ModelCluster:
    return sample(3, 2, pods_per_worker=1)


async def _planned(operator: Operator, *, one_restart: bool = True) -> Plan:
    """Write the plan and read it again, as happens between `plan` and `apply`."""
    options = replace(VIA_1_35, one_restart=one_restart)
    return load_checked(write(await operator.plan(TO, options)).encode(), "p.yaml")


def _kubelets(model: ModelCluster) -> dict[str, str]:
    return {node.name: str(node.kubelet.version) for node in model.nodes.values()}


def _stop_at(operator: Operator, hop: str, stage: str) -> None:
    """Stop the run when this stage of this hop begins."""

    def begins(event: Event) -> bool:
        return isinstance(event, StageBegins) and (event.hop, event.stage) == (hop, stage)

    at_first(operator, begins, lambda: operator.stop.ask("asked"))


def _all_at(model: ModelCluster, version: str = TO) -> None:
    assert set(_kubelets(model).values()) == {version}
    for node in model.nodes.values():
        assert node.kubelet.active
        assert {str(package) for package in node.packages.values()} == {version}
        assert {pod.image.rpartition(":")[2] for name, pod in node.static_pods.items() if name != "etcd"} <= {version}
        assert (node.fence, node.units, node.bundle) == (None, {}, False)


def _actions(model: ModelCluster, node: str) -> list[str]:
    return [" ".join((record.action, *record.args)) for record in model.trace if record.node == node]


@pytest.mark.slow
async def test_control_planes_stop_and_workers_do_not() -> None:
    model = _small()
    operator = Operator(model)
    plan = await _planned(operator)
    assert model.nodes["w1"].kubelet.kubeadm_flags == [FLAG]
    history = await operator.apply(plan)
    _all_at(model)
    assert sorted(model.nodes["cp1"].backups) == [f"{history.journal.run[:8]}-{v}" for v in ("v1.35.4", TO)]
    assert times_of(history)["cp1"].kubeadm > times_of(history)["w1"].kubeadm > 0
    assert all(node.kubelet.kubeadm_flags == [] for node in model.nodes.values())
    assert [
        action
        for action in _actions(model, "w1")
        if "kube" in action and not action.startswith(("apt-fetch", "try", "take-pod"))
    ] == [
        "apt-install-kubeadm 1.36.3 v1.36",
        "clean-kubelet-flags pod-infra-container-image",
        "prepare-kubelet v1.36.3 none apt none",
        "replace-kubelet v1.36.3",
        "apt-install-kubelet 1.36.3",
    ]
    assert [action for action in _actions(model, "cp2") if action.startswith(("restart", "replace"))] == [
        "replace-control-plane v1.35.4 none apt",
        "replace-control-plane v1.36.3 none apt",
    ]
    assert model.stopped_together == []


@pytest.mark.slow
async def test_a_worker_that_cannot_be_prepared_stops_the_run_before_the_next_hop() -> None:
    """Between two hops the cluster is consistent and may stay there until the flag is removed."""
    model = _small()
    operator = Operator(model)

    def add_flag() -> None:
        model.nodes["w1"].kubelet.extra_flags = [FLAG]

    plan = await _planned(operator)
    when_stage_begins(operator, "prepare", add_flag)
    with pytest.raises(StepError, match="unknown flag"):
        await operator.apply(plan)
    assert changed_nodes(model) == {"cp1", "cp2", "cp3"}
    assert _kubelets(model) == {f"cp{n}": "v1.35.4" for n in (1, 2, 3)} | dict.fromkeys(("w1", "w2"), "v1.34.4")
    model.nodes["w1"].kubelet.extra_flags = []
    await operator.apply(plan)
    _all_at(model)


@pytest.mark.slow
async def test_a_worker_that_skips_a_hop_needs_its_kubelet_flags_cleaned() -> None:
    """Validation refuses a plan without the step. The node would refuse it too."""
    model = _small()
    operator = Operator(model)
    plan = await _planned(operator)
    last = plan.hops[1]
    workers = stage_named(last, "workers")
    steps = tuple(one for one in workers.steps if not isinstance(one.step, CleanKubeletFlags))
    edited = replace(plan, hops=(plan.hops[0], with_edited_stage(last, "workers", steps=steps)))
    with pytest.raises(PlanError, match="clean-kubelet-flags"):
        load_checked(write(edited).encode(), "p.yaml")
    with pytest.raises(StepError, match="unknown flag: --pod-infra-container-image"):
        await operator.apply(edited)
    assert _kubelets(model)["w1"] == "v1.34.4"


@pytest.mark.slow
async def test_pauses_after_a_stage_that_both_hops_have() -> None:
    operator = Operator(_small())
    plan = await _planned(operator)
    paused_after = []
    for stage in ("add-ons", "add-ons", f"{TO}/prepare", "add-ons", "add-ons"):
        operator.limits = Limits(pause_after=stage)
        with pytest.raises(StoppedError) as stopped:
            await operator.apply(plan)
        paused_after.append(stopped.value.message.split()[2].rstrip(","))
    assert paused_after == [
        "v1.35.4/add-ons",
        "v1.35.4/add-ons",
        f"{TO}/prepare",
        f"{TO}/add-ons",
        f"{TO}/add-ons",
    ]


@pytest.mark.slow
async def test_a_run_stopped_between_hops_goes_on() -> None:
    model = _small()
    operator = Operator(model)
    plan = await _planned(operator)
    _stop_at(operator, TO, "backup")
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    assert _kubelets(model)["cp1"] == "v1.35.4"
    operator.folder = None
    before = len(model.trace)
    await operator.apply(plan)
    assert not [record for record in model.trace[before:] if {"v1.35.4", "1.35.4"} & {*record.args[:1]}]
    _all_at(model)


@pytest.mark.slow
async def test_every_blocker_stops_the_run_between_hops() -> None:
    """Between hops nothing is half-done, so every blocker stops the run. Within a hop it is only reported."""
    model = _small()
    operator = Operator(model)
    alarms = model.nodes["cp3"].etcd_alarms

    plan = await _planned(operator)
    operator.limits = Limits(pause_after="v1.35.4/add-ons")
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    operator.limits = Limits()
    alarms.append("NOSPACE")
    with golden.raises(PreflightError, "etcd-healthy"):
        await operator.apply(plan)
    assert all(record.action != "apt-fetch-packages" or "1.36.3" not in record.args for record in model.trace)
    alarms.clear()
    await operator.apply(plan)
    _all_at(model)


@pytest.mark.slow
async def test_no_blocker_stops_a_run_that_only_has_to_clean_up() -> None:
    model = _small()
    operator = Operator(model)

    def die(event: Event) -> None:
        if isinstance(event, Note) and event.line.startswith("all steps are done"):
            raise KeyboardInterrupt

    plan = await _planned(operator)
    operator.on_event = die
    with pytest.raises(KeyboardInterrupt):
        await operator.apply(plan)
    operator.on_event = None
    model.nodes["cp3"].etcd_alarms.append("NOSPACE")
    await operator.apply(plan)
    assert all(node.fence is None for node in model.nodes.values())


@pytest.mark.slow
async def test_chosen_workers_are_upgraded_before_the_others() -> None:
    """`--only` leaves the last hop's other workers for later. Hops in which no worker moves are completed."""
    model = _small()
    operator = Operator(model, limits=Limits(only=frozenset({"w2"})))
    plan = await _planned(operator)
    with golden.raises(StoppedError, "w1"):
        await operator.apply(plan)
    assert _kubelets(model) == dict.fromkeys(("cp1", "cp2", "cp3", "w2"), TO) | {"w1": "v1.34.4"}
    operator.limits = Limits()
    await operator.apply(plan)
    _all_at(model)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("hop", "stage", "hops"),
    [
        ("v1.35.4", "other-control-planes", ["v1.35.4", TO]),
        ("v1.35.4", "add-ons", [TO]),
        ("v1.35.4", "control-plane-kubelets", [TO]),
        (TO, "prepare", [TO]),
        (TO, "other-control-planes", [TO]),
        (TO, "add-ons", [TO]),
        (TO, "control-plane-kubelets", [TO]),
        (TO, "workers", [TO]),
    ],
)
async def test_an_aborted_run_is_planned_again(hop: str, stage: str, hops: list[str]) -> None:
    """The plan reads from the cluster which hops are left. Nobody has to name the releases again."""
    model = _small()
    operator = Operator(model)
    plan = await _planned(operator, one_restart=stage != "control-plane-kubelets")
    _stop_at(operator, hop, stage)
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    await operator.abort()
    assert all(node.fence is None for node in model.nodes.values())
    with pytest.raises(PlanError, match="stale"):
        await operator.apply(plan)
    again = await operator.plan(TO, PLAIN)
    assert [str(left.to) for left in again.hops] == hops
    await operator.apply(load_checked(write(again).encode(), "again.yaml"))
    _all_at(model)
    assert all(node.kubelet.kubeadm_flags == [] for node in model.nodes.values())


@pytest.mark.slow
async def test_workers_with_too_old_kubelets_stop_in_between() -> None:
    model = _small()
    old = Version.parse("v1.32.9")
    node = model.nodes["w2"]
    node.kubelet.version = node.kubelet.reported = old
    node.packages = dict.fromkeys(node.packages, old)
    node.repository = old.line
    operator = Operator(model)
    await operator.apply(await _planned(operator))
    _all_at(model)
    assert [action for action in _actions(model, "w2") if action.startswith("replace")] == [
        "replace-kubelet v1.35.4",
        "replace-kubelet v1.36.3",
    ]


@pytest.mark.slow
@pytest.mark.parametrize(("one_restart", "action"), [(True, "replace-control-plane"), (False, "restart-kubelet")])
async def test_a_kubelet_rollback_in_the_last_hop_does_not_reopen_the_earlier_one(
    action: str, *, one_restart: bool
) -> None:
    """The kept package is the earlier hop's. While the API is away the earlier hop's steps stay done."""
    model = _small()
    operator = Operator(model)
    model.faults.add(Fault(kind="action-fails", node="cp2", action=action, phase="restart", nth=2))

    plan = await _planned(operator, one_restart=one_restart)
    with pytest.raises(StepError):
        await operator.apply(plan)
    await operator.apply(plan)
    _all_at(model)


@pytest.mark.slow
async def test_a_plan_for_the_remaining_workers_can_be_simulated() -> None:
    """With every control plane at the target, the plan's `from` is the oldest kubelet."""
    model = _small()
    operator = Operator(model, limits=Limits(pause_after=f"{TO}/add-ons"))
    plan = await _planned(operator)
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    await operator.abort()
    left = await operator.plan(TO, PLAIN)
    assert (str(left.cluster.from_), str(left.cluster.to)) == ("v1.34.4", TO)
    assert str(from_plan(left).configuration.version) == TO


async def test_a_kubelet_that_would_become_too_old_stops_the_run_before_the_hop() -> None:
    """Kubeadm's own policy (phases/upgrade/policy.go) refuses it too, but only after packages were changed."""
    model = _small()
    operator = Operator(model)
    plan = await _planned(operator)
    old = Version.parse("v1.32.9")
    model.nodes["w2"].kubelet.version = model.nodes["w2"].kubelet.reported = old
    model.nodes["w2"].packages["kubelet"] = old
    for message in (
        r"cannot start the upgrade to v1.36.3, .* minor versions behind: w2 \(v1.32.9\)",
        "w2: kubelet v1.32.9 is 4 minor versions behind",
    ):
        with pytest.raises(PreflightError, match=message):
            await operator.apply(plan)
        assert _kubelets(model)["cp1"] == "v1.35.4"
        assert not any("1.36.3" in action for name in model.nodes for action in _actions(model, name))
    operator.model.nodes["w2"].kubelet.version = model.nodes["w2"].kubelet.reported = Version.parse("v1.33.1")
    await operator.apply(plan)
    assert _kubelets(model)["cp1"] == TO


@pytest.mark.slow
async def test_a_worker_that_joins_late_does_not_reopen_a_finished_hop() -> None:
    """The second hop's steps are not repeated in the third hop, whatever kubelets have joined by then."""
    model = sample(3, 2, "v1.33.4", pods_per_worker=1)
    operator = Operator(model, limits=Limits(pause_after=f"{TO}/add-ons"))
    via = Options(availability_probe=False, via=(Version.parse("v1.34.4"), VIA))

    plan = load_checked(write(await operator.plan(TO, via)).encode(), "p.yaml")
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    old = Version.parse("v1.31.9")
    model.nodes["w2"].kubelet.version = model.nodes["w2"].kubelet.reported = old
    model.nodes["w2"].packages["kubelet"] = old
    operator.limits = Limits()
    await operator.apply(plan)
    assert _kubelets(model) == dict.fromkeys(("cp1", "cp2", "cp3", "w1"), TO) | {"w2": "v1.31.9"}
