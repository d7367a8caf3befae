"""Moves etcd members below the next minor's minimum to a newer patch before the upgrade: by replace-etcd, or, in plans
of earlier releases, by kubeadm with a temporary image tag.
"""

import re
from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.events import Event, StageBegins, StepEnds
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.facts.hosts.manifests import manifests
from kubectl_upgrade.facts.kubeadm_config import PATH
from kubectl_upgrade.facts.kubeadm_config_edits import with_etcd_tag
from kubectl_upgrade.model.errors import PlanError, PreflightError, StepError, StoppedError
from kubectl_upgrade.model.names import ETCD_TAG_ANNOTATION, LOCK_PATH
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
from kubectl_upgrade.steps.control_plane import ReplaceEtcd
from kubectl_upgrade.steps.etcd import PullEtcd
from kubectl_upgrade.steps.released import MoveEtcd, PinEtcd
from kubectl_upgrade.world import Json
from tests.support import golden
from tests.support.etcd_stages import with_move_etcd
from tests.support.operator import Operator, assert_upgraded, when_stage_begins

TO = "v1.34.4"
STAGES = ("pin-etcd", "etcd-members", "unpin-etcd", "first-control-plane")
# the action that moves a member in each of the two ways
ONE_RESTART, BY_KUBEADM = "replace-etcd", "move-etcd"
EITHER_WAY = pytest.mark.parametrize("way", [ONE_RESTART, BY_KUBEADM])
# the last stage of the move
MOVED = {ONE_RESTART: "etcd-members", BY_KUBEADM: "unpin-etcd"}


def _model(control_planes: int = 3) -> ModelCluster:
    """A cluster with the etcd that kubeadm 1.33 installs."""
    return sample(control_planes, 1, "v1.33.4", pods_per_worker=1)


async def _planned(operator: Operator, way: str = ONE_RESTART) -> Plan:
    """Write the plan and read it again, as happens between `plan` and `apply`."""
    options = Options(availability_probe=False, one_restart=way == ONE_RESTART)
    plan = await operator.plan(TO, options)
    return load_checked(write(plan if way == ONE_RESTART else with_move_etcd(plan)).encode(), "p.yaml")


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
async def test_every_member_moves_before_kubeadm_of_the_next_minor_comes() -> None:
    model = _model()
    operator = Operator(model)
    seen: dict[str, tuple[list[str], str]] = {}

    def note(event: Event) -> None:
        if isinstance(event, StageBegins):
            seen[event.stage] = (_etcd(model), model.configuration.etcd_tag)

    operator.on_event = note
    plan = await _planned(operator, BY_KUBEADM)
    before = (await _config_map(model))["data"]["ClusterConfiguration"]
    await operator.apply(plan)
    after = (await _config_map(model))["data"]["ClusterConfiguration"]
    assert after == before.replace("v1.33.4", TO)
    assert await _pin(model) == ("none", "")
    old, moved = ["3.5.24-0"] * 3, ["3.5.32-0"] * 3
    assert [seen[stage] for stage in STAGES] == [
        (old, "none"),
        (old, "3.5.32-0"),
        (moved, "3.5.32-0"),
        (moved, "none"),
    ]
    assert _etcd(model) == ["3.6.5-0"] * 3
    assert model.stopped_together == []
    assert _nodes_with(model, "move-etcd") == ["cp1", "cp2", "cp3"]
    # each member is waited for before the next one moves
    waited = [str(e.id) for e in operator.events if isinstance(e, StepEnds) and "/etcd-members/" in str(e.id)]
    moving = ("mark-node", "kubelet-via-endpoint", "move-etcd", "kubelet-via-own-apiserver")
    order = (*moving, "wait-control-plane", "wait-etcd", "unmark-node")
    assert waited == [f"{TO}/etcd-members/{node}/{step}" for node in ("cp1", "cp2", "cp3") for step in order]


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
    assert not {"pin-etcd", "unpin-etcd"} & set(seen)
    assert seen["etcd-members"] == ["3.5.24-0"] * 3
    assert seen["first-control-plane"] == ["3.5.32-0"] * 3
    assert _etcd(model) == ["3.6.5-0"] * 3
    assert model.stopped_together == []
    assert _nodes_with(model, ONE_RESTART) == ["cp1", "cp2", "cp3"]
    # each member is waited for before the next one is replaced
    waited = [str(e.id) for e in operator.events if isinstance(e, StepEnds) and "/etcd-members/" in str(e.id)]
    order = ("mark-node", "replace-etcd", "wait-control-plane", "wait-etcd", "unmark-node")
    assert waited == [f"{TO}/etcd-members/{node}/{step}" for node in ("cp1", "cp2", "cp3") for step in order]


@pytest.mark.slow
@EITHER_WAY
async def test_a_single_control_plane_moves_too(way: str) -> None:
    model = _model(1)
    operator = Operator(model)
    await operator.apply(await _planned(operator, way))
    assert _nodes_with(model, way) == ["cp1"]
    assert _etcd(model) == ["3.6.5-0"]


async def test_an_image_that_one_node_cannot_pull_is_not_chosen() -> None:
    model = _model()
    operator = Operator(model)
    model.nodes["cp2"].lacks.add("3.5.32-0")
    second_best = await operator.plan(TO)
    model.nodes["cp3"].lacks.add("3.5.26-0")
    none = await operator.plan(TO)
    moves = [
        step
        for stage in second_best.hops[0].stages
        for step in stage.steps_of(PullEtcd, PinEtcd, MoveEtcd, ReplaceEtcd)
    ]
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
    assert _nodes_with(model, ONE_RESTART) == ["cp1", "cp2", "cp3"]
    assert _etcd(model) == ["3.5.32-0"] * 3
    assert model.nodes["cp2"].static_pods["kube-apiserver"].by_hand == by_hand


EDITS = [
    (r"    - \{do: wait-etcd.*\n", "", "replace-etcd is not followed by wait-etcd"),
    (r"    - \{do: mark-node\}\n", "", "replace-etcd runs on a node that is not marked"),
    ("    steps:", "    parallel: true\n    steps:", "running replace-etcd in parallel"),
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
@EITHER_WAY
async def test_a_registry_that_does_not_answer_stops_the_run_before_any_change(way: str) -> None:
    model = _model()
    operator = Operator(model)
    plan = await _planned(operator, way)
    when_stage_begins(operator, "prepare-etcd", lambda: setattr(model, "registry_up", False))
    with pytest.raises(StepError, match="connection refused"):
        await operator.apply(plan)
    assert await _pin(model) == ("none", "")
    assert _etcd(model) == ["3.5.24-0"] * 3
    model.registry_up = True
    await operator.apply(plan)
    assert _etcd(model) == ["3.6.5-0"] * 3


def _moments() -> list[tuple[str, str]]:
    """The way, and a step in it."""
    replaces = ("cp1/mark-node", "cp1/replace-etcd", "cp1/wait-control-plane", "cp1/wait-etcd", "cp3/replace-etcd")
    moves = ("cp1/mark-node", "cp1/move-etcd", "cp1/kubelet-via-own-apiserver", "cp1/wait-etcd", "cp3/move-etcd")
    return [
        *((ONE_RESTART, f"etcd-members/{step}") for step in replaces),
        (BY_KUBEADM, "pin-etcd/cluster/pin-etcd"),
        *((BY_KUBEADM, f"etcd-members/{step}") for step in moves),
        (BY_KUBEADM, "unpin-etcd/cluster/unpin-etcd"),
    ]


@pytest.mark.slow
@pytest.mark.parametrize("state", [pytest.param("kept", marks=pytest.mark.slow), "elsewhere"])
@pytest.mark.parametrize("event", [pytest.param("step-begins", marks=pytest.mark.slow), "step-done"])
@pytest.mark.parametrize(("way", "moment"), _moments())
async def test_a_client_killed_at_any_of_these_steps_can_go_on(way: str, moment: str, event: str, state: str) -> None:
    model = _model()
    folder = Folder(0)
    operator = Operator(model, folder)
    at = f"{event} {TO}/{moment}"
    model.faults.add(Fault(kind="client-kill", call="journal.append", path=at))

    plan = await _planned(operator, way)
    with pytest.raises(ClientKilled):
        await operator.apply(plan)
    await _go_on(operator, plan, state, MOVED[way])
    assert await _pin(model) == ("none", "")
    assert _etcd(model) == ["3.5.32-0"] * 3
    assert _nodes_with(model, way) == ["cp1", "cp2", "cp3"]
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
    model.faults.add(Fault(kind="node-reboot", node="cp2", action=ONE_RESTART, phase="restart"))
    with pytest.raises(StoppedError):
        await operator.apply(await _planned(operator))
    cut_off, again = (record for record in model.trace if (record.node, record.action) == ("cp2", ONE_RESTART))
    assert (cut_off.exit_code, again.exit_code) == (None, 0)
    assert manifests(again.before["manifests"]).images["etcd"].endswith(":3.5.24-0")
    assert _etcd(model) == ["3.5.32-0"] * 3
    assert model.nodes["cp2"].unfinished is None


@pytest.mark.slow
@EITHER_WAY
async def test_a_run_goes_on_without_its_journal_after_the_members_have_moved(way: str) -> None:
    model = _model()
    operator = Operator(model, Folder(0), limits=Limits(pause_after=MOVED[way]))
    plan = await _planned(operator, way)
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    run = next(node.fence.run for node in model.control_planes if node.fence)
    await Operator(model, Folder(1)).apply(plan, take_over=run)
    assert await _pin(model) == ("none", "")
    assert _etcd(model) == ["3.6.5-0"] * 3
    assert _nodes_with(model, way) == ["cp1", "cp2", "cp3"]
    assert all((node.fence, node.units) == (None, {}) for node in model.nodes.values())


@pytest.mark.slow
@pytest.mark.parametrize("stage", ["pin-etcd", "etcd-members"])
async def test_an_abort_restores_the_tag_and_leaves_members_as_they_are(stage: str) -> None:
    model = _model()
    operator = Operator(model)
    plan = await _planned(operator, BY_KUBEADM)
    text = (await _config_map(model))["data"]["ClusterConfiguration"]
    operator.limits = Limits(pause_after=stage)
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    tag, written = await _pin(model)
    assert (tag, written.partition(" ")[2]) == ("3.5.32-0", "3.5.32-0 none")
    printed = await operator.abort()
    assert (await _config_map(model))["data"]["ClusterConfiguration"] == text
    assert await _pin(model) == ("none", "")
    assert _etcd(model) == ["3.5.24-0" if stage == "pin-etcd" else "3.5.32-0"] * 3
    golden.check(printed, "etcd.local.imageTag")


@pytest.mark.slow
@EITHER_WAY
async def test_a_new_plan_after_an_abort_has_nothing_left_to_move(way: str) -> None:
    model = _model()
    operator = Operator(model)
    operator.limits = Limits(pause_after="etcd-members")
    with pytest.raises(StoppedError):
        await operator.apply(await _planned(operator, way))
    await operator.abort()
    again = await _planned(operator, way)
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
@pytest.mark.parametrize(
    ("way", "pause"),
    [
        *((ONE_RESTART, stage) for stage in ("backup", "etcd-members")),
        *((BY_KUBEADM, stage) for stage in ("backup", "pin-etcd", "etcd-members", "unpin-etcd")),
    ],
)
async def test_a_tag_changed_by_somebody_else_is_drift(way: str, pause: str) -> None:
    model = _model()
    operator = Operator(model)
    plan = await _planned(operator, way)
    operator.limits = Limits(pause_after=pause)
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    await _set_tag(model, "3.5.31-0")
    with pytest.raises(PlanError, match=r"clusterConfiguration\.etcdImageTag: was \S+, is 3\.5\.31-0"):
        await operator.apply(plan)


@pytest.mark.slow
async def test_restoring_the_tag_before_all_members_have_moved_is_drift() -> None:
    """With the old tag kubeadm would back up etcd and leave its version as it is, again and again."""
    model = _model()
    operator = Operator(model)
    plan = await _planned(operator, BY_KUBEADM)
    operator.limits = Limits(pause_after="pin-etcd")
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    await _set_tag(model, "none")
    with golden.raises(PlanError, "clusterConfiguration.etcdImageTag", "3.5.32-0"):
        await operator.apply(plan)
    await _set_tag(model, "3.5.32-0")
    operator.limits = Limits(pause_after="etcd-members")
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    assert _etcd(model) == ["3.5.32-0"] * 3


async def test_a_tag_that_somebody_has_restored_is_accepted() -> None:
    """The error message suggests this edit. Afterwards only our annotation is left to remove."""
    model = _model()
    operator = Operator(model, limits=Limits(pause_after="unpin-etcd"))
    plan = await _planned(operator, BY_KUBEADM)
    _edit_once(operator, "unpin-etcd", "none")
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    assert await _pin(model) == ("none", "")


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


async def test_an_annotation_that_appears_during_the_run_is_named() -> None:
    model = _model()
    operator = Operator(model)

    def annotate() -> None:
        found = model.store.find("/api/v1/configmaps", "kubeadm-config", "kube-system")
        assert found is not None
        found["metadata"].setdefault("annotations", {})[ETCD_TAG_ANNOTATION] = "0123abcd 3.5.32-0 none"
        model.store.touch(found)

    plan = await _planned(operator, BY_KUBEADM)
    when_stage_begins(operator, "pin-etcd", annotate)
    with golden.raises(StepError, "0123") as error:
        await operator.apply(plan)
    assert f"`kubectl -n kube-system annotate cm kubeadm-config {ETCD_TAG_ANNOTATION}-`" in error.value.fix


async def _annotate(model: ModelCluster, written: str | None) -> None:
    change: Json = {"metadata": {"annotations": {ETCD_TAG_ANNOTATION: written}}}
    await simulated_world(model).cluster.patch(PATH, change)


async def test_an_abort_leaves_a_tag_of_unknown_origin_and_says_so() -> None:
    model = _model()
    operator = Operator(model, limits=Limits(pause_after="pin-etcd"))
    with pytest.raises(StoppedError):
        await operator.apply(await _planned(operator, BY_KUBEADM))
    await _annotate(model, None)
    printed = await operator.abort()
    assert await _pin(model) == ("3.5.32-0", "")
    golden.check(printed, "etcd.local.imageTag", "3.5.32-0")


async def test_an_abort_goes_by_the_tag_and_not_by_the_plan() -> None:
    """The lock is gone, so nothing says which plan the run was started with."""
    model = _model()
    operator = Operator(model, Folder(0), limits=Limits(pause_after="pin-etcd"))
    plan = await _planned(operator, BY_KUBEADM)
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    run = next(node.fence.run for node in model.control_planes if node.fence)
    api = simulated_world(model).cluster
    await api.delete(LOCK_PATH, uid=(await api.get(LOCK_PATH))["metadata"]["uid"])
    (hop,) = plan.hops
    bare = tuple(stage for stage in hop.stages if "etcd" not in stage.stage)
    other = replace(plan, hops=(replace(hop, stages=bare),))
    await Operator(model, Folder(1)).abort(run=run, plan=other)
    assert await _pin(model) == ("none", "")


async def test_an_abort_leaves_a_tag_that_somebody_has_changed() -> None:
    model = _model()
    operator = Operator(model)
    operator.limits = Limits(pause_after="pin-etcd")
    with pytest.raises(StoppedError):
        await operator.apply(await _planned(operator, BY_KUBEADM))
    await _set_tag(model, "3.5.31-0")
    printed = await operator.abort()
    assert await _pin(model) == ("3.5.31-0", "")
    golden.check(printed, "3.5.31-0")


@pytest.mark.parametrize(
    ("stage", "wrong", "message"),
    [
        ("pin-etcd", "3.5.31-0", "etcd.local.imageTag"),
        ("unpin-etcd", "3.5.31-0", "etcd.local.imageTag"),
    ],
)
async def test_a_tag_that_changes_during_the_run_stops_it(stage: str, wrong: str, message: str) -> None:
    model = _model()
    operator = Operator(model)
    plan = await _planned(operator, BY_KUBEADM)
    _edit_once(operator, stage, wrong)
    with golden.raises(StepError, message):
        await operator.apply(plan)


def _edit_once(operator: Operator, stage: str, tag: str) -> None:
    """Change the tag in the ConfigMap when the stage begins."""
    model = operator.model

    def edit() -> None:
        found = model.store.find("/api/v1/configmaps", "kubeadm-config", "kube-system")
        assert found is not None
        found["data"]["ClusterConfiguration"] = with_etcd_tag(found["data"]["ClusterConfiguration"], tag)
        model.store.touch(found)

    when_stage_begins(operator, stage, edit)


@pytest.mark.slow
@EITHER_WAY
async def test_the_users_own_tag_is_restored(way: str) -> None:
    """It names the next etcd version already, so members follow it."""
    model = _model()
    operator = Operator(model)
    await _set_tag(model, "3.6.5-0")
    plan = await _planned(operator, way)
    assert plan.cluster_configuration.etcd_image_tag == "3.6.5-0"
    operator.limits = Limits(pause_after=MOVED[way])
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    assert await _pin(model) == ("3.6.5-0", "")
    assert _etcd(model) == ["3.5.32-0"] * 3
    operator.limits = Limits()
    await operator.apply(plan)
    assert _etcd(model) == ["3.6.5-0"] * 3


@pytest.mark.slow
@EITHER_WAY
async def test_a_member_that_fails_to_move_is_tried_again_before_another_is_touched(way: str) -> None:
    model = _model()
    operator = Operator(model)
    model.faults.add(Fault(kind="action-fails", node="cp2", action=way))

    plan = await _planned(operator, way)
    with pytest.raises(StepError):
        await operator.apply(plan)
    assert _nodes_with(model, way) == ["cp1"]
    assert _etcd(model) == ["3.5.32-0", "3.5.24-0", "3.5.24-0"]
    assert (await _pin(model))[0] == ("3.5.32-0" if way == BY_KUBEADM else "none")
    await operator.apply(plan)
    assert _nodes_with(model, way) == ["cp1", "cp2", "cp3"]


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
