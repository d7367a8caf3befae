"""Moves etcd members below the next minor's minimum to a newer patch before the upgrade."""

import re
from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.events import Event, StageBegins, StepEnds
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.facts.hosts.manifests import manifests
from kubectl_upgrade.facts.kubeadm.cluster_configuration import PATH
from kubectl_upgrade.facts.kubeadm.kubeadm_config_edits import with_etcd_tag
from kubectl_upgrade.model.errors import PlanError, PreflightError, StepError, StoppedError
from kubectl_upgrade.older_formats.marks import ETCD_TAG_ANNOTATION
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.default_plan import default_plan
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.components.control_plane import ReplaceEtcd
from kubectl_upgrade.steps.components.etcd import PullEtcd
from kubectl_upgrade.world import Json
from tests.support import golden
from tests.support.operator import Operator, assert_upgraded, when_stage_begins

TO = "v1.34.4"
ACTION, STAGE = "replace-etcd", "etcd-members"
MOMENTS = ("cp1/mark-node", "cp1/replace-etcd", "cp1/wait-control-plane", "cp1/wait-etcd", "cp3/replace-etcd")


def _model(control_planes: int = 3) -> ModelCluster:
    """A cluster with the etcd that kubeadm 1.33 installs."""
    return sample(control_planes, 1, "v1.33.4", pods_per_worker=1)


async def _planned(operator: Operator) -> Plan:
    """Write the plan and read it again, as happens between `plan` and `apply`."""
    plan = await operator.plan(TO, Options(availability_probe=False))
    return load_checked(write(plan).encode(), "p.yaml")


async def _config_map(model: ModelCluster) -> Json:
    return await simulated_world(model).cluster.get(PATH)


async def _pin(model: ModelCluster) -> tuple[str, str]:
    """The etcd image tag in kubeadm-config, and our annotation about it."""
    found = await _config_map(model)
    model.read_configuration()
    return model.configuration.etcd_tag, found["metadata"].get("annotations", {}).get(ETCD_TAG_ANNOTATION, "")


def _etcd(model: ModelCluster) -> list[str]:
    return [node.static_pods["etcd"].image.rpartition(":")[2] for node in model.control_planes]


def _nodes_with(model: ModelCluster, action: str) -> list[str]:
    return [record.node for record in model.trace if record.action == action and record.exit_code == 0]


@pytest.mark.slow
async def test_every_member_is_replaced_before_the_next_minor_comes() -> None:
    model = _model()
    operator = Operator(model)
    seen: dict[str, list[str]] = {}
    tags: set[str] = set()

    def note(event: Event) -> None:
        tags.add(model.configuration.etcd_tag)
        if isinstance(event, StageBegins):
            seen[event.stage] = _etcd(model)

    operator.on_event = note
    await operator.apply(await _planned(operator))
    assert tags == {"none"}, "kubeadm's configuration stays as it is"
    assert seen["etcd-members"] == ["3.5.24-0"] * 3
    assert seen["first-control-plane"] == ["3.5.32-0"] * 3
    assert _etcd(model) == ["3.6.5-0"] * 3
    assert model.stopped_together == []
    assert _nodes_with(model, ACTION) == ["cp1", "cp2", "cp3"]
    # each member is waited for before the next one is replaced
    waited = [str(e.id) for e in operator.events if isinstance(e, StepEnds) and "/etcd-members/" in str(e.id)]
    order = ("mark-node", "replace-etcd", "wait-control-plane", "wait-etcd", "unmark-node")
    assert waited == [f"{TO}/etcd-members/{node}/{step}" for node in ("cp1", "cp2", "cp3") for step in order]


@pytest.mark.slow
async def test_a_single_control_plane_moves_too() -> None:
    model = _model(1)
    operator = Operator(model)
    await operator.apply(await _planned(operator))
    assert _nodes_with(model, ACTION) == ["cp1"]
    assert _etcd(model) == ["3.6.5-0"]


async def test_an_image_that_one_node_cannot_pull_is_not_chosen() -> None:
    model = _model()
    operator = Operator(model)
    model.nodes["cp2"].lacks.add("3.5.32-0")
    second_best = await operator.plan(TO)
    model.nodes["cp3"].lacks.add("3.5.26-0")
    none = await operator.plan(TO)
    moves = [step for stage in second_best.hops[0].stages for step in stage.steps_of(PullEtcd, ReplaceEtcd)]
    assert {step.tag for step in moves} == {"3.5.26-0"}
    assert not [stage for stage in none.hops[0].stages if "etcd" in stage.stage]
    blocker = next(entry for entry in none.preflight if entry.check == "etcd-minimum")
    assert blocker.result == "blocker"
    golden.check(blocker.fix, "cp2", "etcd:3.5.32-0", "cp3", "etcd:3.5.26-0", "https://registry.k8s.io")


@pytest.mark.slow
@pytest.mark.parametrize("one_restart", [True, False])
async def test_a_member_is_replaced_beside_a_manifest_that_was_changed_by_hand(*, one_restart: bool) -> None:
    model = _model()
    by_hand = ["--audit-log-path=/var/log/audit"]
    model.nodes["cp2"].static_pods["kube-apiserver"].by_hand = by_hand
    operator = Operator(model, limits=Limits(pause_after="etcd-members"))
    with pytest.raises(StoppedError):
        await operator.apply(await operator.plan(TO, Options(availability_probe=False, one_restart=one_restart)))
    assert _nodes_with(model, ACTION) == ["cp1", "cp2", "cp3"]
    assert _etcd(model) == ["3.5.32-0"] * 3
    assert model.nodes["cp2"].static_pods["kube-apiserver"].by_hand == by_hand


EDITS = [
    (r"    - \{do: wait-etcd.*\n", "", "replace-etcd is not followed by wait-etcd"),
    (r"    - \{do: mark-node\}\n", "", "replace-etcd runs on a node that is not marked"),
    ("    steps:", "    workersInParallel: true\n    steps:", "running replace-etcd in parallel"),
]


@pytest.mark.parametrize(("old", "new", "message"), EDITS)
async def test_replacing_a_member_needs_the_usual_precautions(old: str, new: str, message: str) -> None:
    text = write(await _planned(Operator(_model())))
    at = text.index("  - stage: etcd-members")
    edited, edits = re.subn(old, new, text[at:], count=1)
    assert edits
    with pytest.raises(PlanError, match=message):
        load_checked((text[:at] + edited).encode(), "p.yaml")


async def test_a_plan_without_these_steps_is_blocked() -> None:
    operator = Operator(_model())
    plan = await _planned(operator)
    (hop,) = plan.hops
    bare = tuple(stage for stage in hop.stages if "etcd" not in stage.stage)
    with golden.raises(PreflightError, "3.5.24", "replace-etcd"):
        await operator.apply(replace(plan, hops=(replace(hop, stages=bare),)))


@pytest.mark.slow
async def test_a_registry_that_does_not_answer_stops_the_run_before_any_change() -> None:
    model = _model()
    operator = Operator(model)
    plan = await _planned(operator)
    when_stage_begins(operator, "prepare-etcd", lambda: setattr(model, "registry_up", False))
    with pytest.raises(StepError, match="connection refused"):
        await operator.apply(plan)
    assert await _pin(model) == ("none", "")
    assert _etcd(model) == ["3.5.24-0"] * 3
    model.registry_up = True
    await operator.apply(plan)
    assert _etcd(model) == ["3.6.5-0"] * 3


@pytest.mark.slow
@pytest.mark.parametrize("state", [pytest.param("kept", marks=pytest.mark.slow), "elsewhere"])
@pytest.mark.parametrize("event", [pytest.param("step-begins", marks=pytest.mark.slow), "step-done"])
@pytest.mark.parametrize("moment", MOMENTS)
async def test_a_client_killed_at_any_of_these_steps_can_go_on(moment: str, event: str, state: str) -> None:
    model = _model()
    folder = Folder(0)
    operator = Operator(model, folder)
    at = f"{event} {TO}/{STAGE}/{moment}"
    model.faults.add(Fault(kind="client-kill", call="journal.append", path=at))

    plan = await _planned(operator)
    with pytest.raises(ClientKilled):
        await operator.apply(plan)
    await _go_on(operator, plan, state, STAGE)
    assert await _pin(model) == ("none", "")
    assert _etcd(model) == ["3.5.32-0"] * 3
    assert _nodes_with(model, ACTION) == ["cp1", "cp2", "cp3"]
    assert model.stopped_together == []
    assert not any(node.kept_server or node.kubelet.via_endpoint for node in model.control_planes)


async def _go_on(operator: Operator, plan: Plan, state: str, last: str) -> None:
    """Go on with the journal or from another machine, until the upgrade's own steps begin."""
    run = next(node.fence.run for node in operator.model.control_planes if node.fence)
    kept = state == "kept"
    other = Operator(operator.model, operator.folder if kept else Folder(1), limits=Limits(pause_after=last))
    with pytest.raises(StoppedError):
        await other.apply(plan, take_over="" if kept else run)


async def test_a_node_that_reboots_while_its_member_is_replaced_first_starts_the_former_one() -> None:
    model = _model()
    model.traces_facts = True
    operator = Operator(model, limits=Limits(pause_after="etcd-members"))
    model.faults.add(Fault(kind="node-reboot", node="cp2", action=ACTION, phase="restart"))
    with pytest.raises(StoppedError):
        await operator.apply(await _planned(operator))
    cut_off, again = (record for record in model.trace if (record.node, record.action) == ("cp2", ACTION))
    assert (cut_off.exit_code, again.exit_code) == (None, 0)
    assert manifests(again.before["manifests"]).images["etcd"].endswith(":3.5.24-0")
    assert _etcd(model) == ["3.5.32-0"] * 3
    assert model.nodes["cp2"].unfinished is None


@pytest.mark.slow
async def test_a_run_goes_on_without_its_journal_after_the_members_have_moved() -> None:
    model = _model()
    operator = Operator(model, Folder(0), limits=Limits(pause_after=STAGE))
    plan = await _planned(operator)
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    run = next(node.fence.run for node in model.control_planes if node.fence)
    await Operator(model, Folder(1)).apply(plan, take_over=run)
    assert await _pin(model) == ("none", "")
    assert _etcd(model) == ["3.6.5-0"] * 3
    assert _nodes_with(model, ACTION) == ["cp1", "cp2", "cp3"]
    assert all((node.fence, node.units) == (None, {}) for node in model.nodes.values())


@pytest.mark.slow
async def test_a_new_plan_after_an_abort_has_nothing_left_to_move() -> None:
    model = _model()
    operator = Operator(model)
    operator.limits = Limits(pause_after="etcd-members")
    with pytest.raises(StoppedError):
        await operator.apply(await _planned(operator))
    await operator.abort()
    again = await _planned(operator)
    assert not [stage for stage in again.hops[0].stages if stage.stage == "etcd-members"]
    found = {entry.check for entry in again.preflight}
    assert "manifests-as-rendered" not in found, "a newer etcd is no difference"
    operator.limits = Limits()
    await operator.apply(again)
    assert _etcd(model) == ["3.6.5-0"] * 3


async def _set_tag(model: ModelCluster, tag: str) -> None:
    text = (await _config_map(model))["data"]["ClusterConfiguration"]
    change = {"data": {"ClusterConfiguration": with_etcd_tag(text, tag)}}
    await simulated_world(model).cluster.patch(PATH, change)


@pytest.mark.slow
@pytest.mark.parametrize("pause", ["backup", STAGE])
async def test_a_tag_changed_by_somebody_else_is_drift(pause: str) -> None:
    model = _model()
    operator = Operator(model)
    plan = await _planned(operator)
    operator.limits = Limits(pause_after=pause)
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    await _set_tag(model, "3.5.31-0")
    with pytest.raises(PlanError, match=r"clusterConfiguration\.etcdImageTag: was \S+, is 3\.5\.31-0"):
        await operator.apply(plan)


async def test_a_tag_left_by_another_run_stops_every_new_one() -> None:
    """Otherwise the tag would pass for the user's own and keep etcd at 3.5 in every later upgrade."""
    model = _model()
    operator = Operator(model)
    await _set_tag(model, "3.5.32-0")
    await _annotate(model, "0123abcd 3.5.32-0 none")
    plan = await _planned(operator)
    entry = next(entry for entry in plan.preflight if entry.check == "no-upgrade-in-process")
    golden.check(entry.message, "0123abcd", "etcd.local.imageTag", "kubeadm-config")
    assert "abort" not in entry.fix
    golden.check(entry.fix, "-n", "kube-system", "kubeadm-config")
    with golden.raises(PreflightError, "0123abcd"):
        await operator.apply(plan)


async def test_a_leftover_annotation_without_its_tag_blocks() -> None:
    model = _model()
    operator = Operator(model)
    await _annotate(model, "0123abcd 3.5.32-0 none")
    entry = next(e for e in (await _planned(operator)).preflight if e.check == "no-upgrade-in-process")
    assert entry.result == "blocker"
    golden.check(entry.fix, ETCD_TAG_ANNOTATION, "-n", "kube-system")


async def _annotate(model: ModelCluster, written: str | None) -> None:
    change: Json = {"metadata": {"annotations": {ETCD_TAG_ANNOTATION: written}}}
    await simulated_world(model).cluster.patch(PATH, change)


@pytest.mark.slow
async def test_the_users_own_tag_is_restored() -> None:
    """It names the next etcd version already, so members follow it."""
    model = _model()
    operator = Operator(model)
    await _set_tag(model, "3.6.5-0")
    plan = await _planned(operator)
    assert plan.cluster_configuration.etcd_image_tag == "3.6.5-0"
    operator.limits = Limits(pause_after=STAGE)
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    assert await _pin(model) == ("3.6.5-0", "")
    assert _etcd(model) == ["3.5.32-0"] * 3
    operator.limits = Limits()
    await operator.apply(plan)
    assert _etcd(model) == ["3.6.5-0"] * 3


@pytest.mark.slow
async def test_a_member_that_fails_to_move_is_tried_again_before_another_is_touched() -> None:
    model = _model()
    operator = Operator(model)
    model.faults.add(Fault(kind="action-fails", node="cp2", action=ACTION))

    plan = await _planned(operator)
    with pytest.raises(StepError):
        await operator.apply(plan)
    assert _nodes_with(model, ACTION) == ["cp1"]
    assert _etcd(model) == ["3.5.32-0", "3.5.24-0", "3.5.24-0"]
    await operator.apply(plan)
    assert _nodes_with(model, ACTION) == ["cp1", "cp2", "cp3"]


@pytest.mark.slow
async def test_each_patch_is_installed_at_the_hop_that_needs_it() -> None:
    operator = Operator(_model())
    plan = load_checked(write(await operator.plan("v1.37.3")).encode(), "p.yaml")
    assert [[step.tag for step in hop.steps_of(ReplaceEtcd)] for hop in plan.hops] == [
        ["3.5.32-0"],
        [],
        [],
        ["3.6.11-0"],
    ]
    assert default_plan(plan).plan.hops == plan.hops
    before_hops = []

    def record(event: Event) -> None:
        if isinstance(event, StageBegins) and event.stage == "first-control-plane":
            before_hops.append(set(_etcd(operator.model)))

    operator.on_event = record
    await operator.apply(plan)
    assert before_hops == [{"3.5.32-0"}, {"3.6.5-0"}, {"3.6.6-0"}, {"3.6.11-0"}]
    assert_upgraded(operator.model, "v1.37.3")


@pytest.mark.parametrize(("planned", "edited"), [("3.6.11-0", "3.5.32-0"), ("3.5.32-0", "3.6.11-0")])
async def test_the_patch_of_another_hop_is_refused(planned: str, edited: str) -> None:
    text = write(await Operator(_model(1)).plan("v1.37.3"))
    with pytest.raises(PlanError, match="etcd on cp1"):
        load_checked(text.replace(planned, edited).encode(), "p.yaml")
