"""Upgrades in two steps: new programs first behave like the old minor, until a second apply makes them final."""

from dataclasses import replace

import pytest

from kubectl_upgrade.cli.commands.status import lines
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.facts.gather import gather
from kubectl_upgrade.facts.kubeadm.cluster_configuration import PATH, kubeadm_config
from kubectl_upgrade.facts.kubeadm.kubeadm_config_edits import with_emulation, without_emulation
from kubectl_upgrade.model.errors import PreflightError, StepError, StoppedError, UsageError
from kubectl_upgrade.model.names import EMULATION_ANNOTATION
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.operations.plan import plan_rollback
from kubectl_upgrade.operations.status import status_of
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.planner.order.hops import require_two_steps
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.simulation.world import simulated_world
from tests.resilience.world import state_of
from tests.support import golden
from tests.support.operator import Operator, leftovers, when_stage_begins

FROM, TO = "v1.36.3", "v1.37.3"
PLAIN = Options(availability_probe=False)
TWO_STEPS = replace(PLAIN, two_step=True)
BY_KUBEADM = replace(TWO_STEPS, one_restart=False)
EITHER_WAY = pytest.mark.parametrize("options", [TWO_STEPS, BY_KUBEADM], ids=["one restart", "kubeadm"])


async def planned(operator, to=TO, options=TWO_STEPS):
    return load_checked(write(await operator.plan(to, options)).encode(), "p.yaml")


async def paused(control_planes=3, workers=1, options=TWO_STEPS):
    """An operator whose run has paused after the first step, and the plan."""
    operator = Operator(sample(control_planes, workers, version=FROM), Folder(0))
    plan = await planned(operator, options=options)
    with pytest.raises(StoppedError, match=f"control planes run {TO} and behave as v1.36"):
        await operator.apply(plan)
    return operator, plan


async def configured(model):
    return kubeadm_config(await simulated_world(model).cluster.get(PATH))


async def set_configuration(model, change):
    cluster = simulated_world(model).cluster
    text = (await cluster.get(PATH))["data"]["ClusterConfiguration"]
    await cluster.patch(PATH, {"data": {"ClusterConfiguration": change(text)}})


def as_which(model):
    """The version that each API server runs, and the one that it emulates."""
    pods = [node.static_pods["kube-apiserver"] for node in model.control_planes]
    return {(pod.image.rpartition(":")[2], pod.emulated) for pod in pods}


def kubelets(model):
    return {str(node.kubelet.version) for node in model.nodes.values()}


def done(model, action):
    """The nodes on which the action was completed, in that order."""
    return [record.node for record in model.trace if record.action == action and record.exit_code == 0]


async def proxy(model):
    path = "/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy"
    found = await simulated_world(model).cluster.get(path)
    return found["spec"]["template"]["spec"]["containers"][0]["image"].rpartition(":")[2]


@pytest.mark.slow
@EITHER_WAY
@pytest.mark.parametrize("control_planes", [1, 3])
async def test_the_first_step_upgrades_programs_and_the_second_their_behaviour(control_planes, options):
    operator, plan = await paused(control_planes, options=options)
    model = operator.model
    assert as_which(model) == {(TO, "v1.36")}
    assert (kubelets(model), await proxy(model)) == ({FROM}, FROM)
    await operator.apply(plan)
    assert as_which(model) == {(TO, "")}
    assert (kubelets(model), await proxy(model)) == ({TO}, TO)
    one_step = Operator(sample(control_planes, 1, version=FROM))
    await one_step.apply(await planned(one_step, options=PLAIN))
    assert await state_of(model) == await state_of(one_step.model)


@pytest.mark.slow
@EITHER_WAY
async def test_no_kubelet_is_newer_than_the_version_that_its_api_servers_emulate(options):
    """In one restart each, control planes become final one by one: their kubelets use no API server but their own."""
    model = sample(3, 1, version=FROM)
    operator = Operator(model)
    seen = []

    def look(_):
        emulating = [node for node in model.control_planes if node.static_pods["kube-apiserver"].emulated]
        only_own = options is TWO_STEPS and not any(node.kubelet.via_endpoint for node in model.control_planes)
        workers = [node for node in model.nodes.values() if not node.control_plane]
        bound = [*emulating, *workers] if only_own else model.nodes.values()
        seen.append(not emulating or {str(node.kubelet.version) for node in bound} == {FROM})

    operator.on_event = look
    plan = await planned(operator, options=options)
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    await operator.apply(plan)
    assert all(seen)
    assert len(seen) > 50


async def test_status_shows_when_the_first_step_started_and_when_it_expires():
    operator, plan = await paused()
    status = await status_of(simulated_world(operator.model, operator.folder))
    found = status.first_step
    assert (found.runs, found.behaves_as) == (TO, "v1.36")
    assert found.since.startswith("2026-01-01T00:")
    assert found.until == found.since.replace("-01T", "-08T")
    (line,) = (line for line in lines(status) if line.startswith("step "))
    golden.check(line, found.since, found.until)
    await operator.apply(plan)
    assert (await status_of(simulated_world(operator.model))).first_step is None


REPLACED = [
    "emulate-version/cluster/emulate-version",
    "first-control-plane/cp1/kubeadm-preflight",
    "first-control-plane/cp1/replace-static-pods",
    "first-control-plane/cp1/kubeadm-apply",
    "other-control-planes/cp3/unmark-node",
    "end-emulation/cluster/end-emulation",
    "final-control-planes/cp1/drain-node",
    "final-control-planes/cp1/replace-control-plane",
    "final-control-planes/cp2/wait-node",
    "final-control-planes/cp3/wait-etcd",
    "upgrade-add-ons/cp1/upgrade-add-ons",
]
REWRITTEN = [
    "first-control-plane/cp1/kubeadm-apply",
    "final-control-planes/cp1/rewrite-manifests",
    "final-control-planes/cp3/wait-etcd",
]
MOMENTS = [*((TWO_STEPS, moment) for moment in REPLACED), *((BY_KUBEADM, moment) for moment in REWRITTEN)]


@pytest.mark.slow
@pytest.mark.parametrize("state", [pytest.param("kept", marks=pytest.mark.slow), "elsewhere"])
@pytest.mark.parametrize("event", [pytest.param("step-begins", marks=pytest.mark.slow), "step-done"])
@pytest.mark.parametrize(
    ("options", "moment"),
    [pytest.param(*case, marks=pytest.mark.slow if i % 4 else ()) for i, case in enumerate(MOMENTS)],
)
async def test_a_client_killed_at_any_of_these_steps_can_go_on(options, moment, event, state):
    model = sample(3, 1, version=FROM, pods_per_worker=1)
    operator = Operator(model, Folder(0))
    plan = await planned(operator, options=options)
    model.faults.add(Fault(kind="client-kill", call="journal.append", path=f"{event} {TO}/{moment}"))
    for _ in range(2):
        with pytest.raises((ClientKilled, StoppedError)) as ended:
            await operator.apply(plan)
        if ended.type is ClientKilled:
            break
    run = next(node.fence.run for node in model.control_planes if node.fence)
    kept = state == "kept"
    other = operator if kept else Operator(model, Folder(1))
    take_over = "" if kept else run
    while as_which(model) != {(TO, "")} or kubelets(model) != {TO}:
        try:
            await other.apply(plan, take_over=take_over)
        except StoppedError:
            take_over = ""
    assert (await configured(model)).emulated == {}
    assert model.stopped_together == []
    # each step replaces each control plane once
    once = ["cp1", "cp2", "cp3"]
    assert done(model, "replace-control-plane") == (once * 2 if options is TWO_STEPS else [])
    assert done(model, "rewrite-manifests") == ([] if options is TWO_STEPS else once)


@pytest.mark.slow
@pytest.mark.parametrize("step", ["first", "second"])
async def test_a_node_that_reboots_while_it_is_replaced_starts_what_it_ran_before_and_is_replaced_again(step):
    reboot = Fault(kind="node-reboot", node="cp2", action="replace-control-plane", phase="restart")
    operator = Operator(sample(3, 1, version=FROM, pods_per_worker=1), Folder(0))
    model = operator.model
    model.traces_facts = True
    plan = await planned(operator)
    if step == "first":
        model.faults.add(reboot)
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    before = len(model.trace) if step == "second" else 0
    if step == "second":
        model.faults.add(reboot)
    await operator.apply(plan)
    tries = [r for r in model.trace[before:] if (r.node, r.action) == ("cp2", "replace-control-plane")]
    assert [record.exit_code for record in tries[:2]] == [None, 0]
    assert tries[1].before["manifests"].text == tries[0].before["manifests"].text
    assert tries[1].before["packages"].text == tries[0].before["packages"].text
    assert (as_which(model), kubelets(model)) == ({(TO, "")}, {TO})
    assert await leftovers(model) == []


@pytest.mark.slow
@EITHER_WAY
async def test_after_an_abort_a_new_plan_makes_the_upgrade_final(options):
    operator, _ = await paused(options=options)
    model = operator.model
    printed = await operator.abort()
    found = await configured(model)
    assert (found.emulated, found.emulation.short_run_id) == ({}, "")
    assert as_which(model) == {(TO, "v1.36")}
    golden.check_lines(printed, "v1.36", "emulating")
    status = await status_of(simulated_world(model))
    assert any("emulate v1.36" in line and f"plan --to {TO}" in line for line in lines(status))
    with golden.raises(UsageError):
        await planned(operator)
    plan = await planned(operator, options=replace(options, two_step=False))
    found = {entry.check for entry in plan.preflight}
    assert "manifests-as-rendered" not in found, "the temporary argument is no difference"
    await operator.apply(plan)
    assert as_which(model) == {(TO, "")}
    assert (kubelets(model), await proxy(model)) == ({TO}, TO)


@pytest.mark.slow
@EITHER_WAY
async def test_the_first_step_can_be_rolled_back(options):
    operator = Operator(sample(3, 1, version=FROM), Folder(0))
    before = await state_of(operator.model)
    with pytest.raises(StoppedError):
        await operator.apply(await planned(operator, options=options))
    await operator.abort()
    back = replace(options, two_step=False)
    rollback = await plan_rollback(simulated_world(operator.model, operator.folder), back)
    await operator.apply(load_checked(write(rollback.plan).encode(), "rollback.yaml"))
    assert await state_of(operator.model) == before
    assert as_which(operator.model) == {(FROM, "")}


@pytest.mark.slow
async def test_the_users_own_arguments_stay():
    model = sample(3, 1, version=FROM)
    own = {"kube-apiserver": {"audit-log-path": "/var/log/audit"}}
    model.configuration.extra_args.update(own)
    model.publish_configuration()
    operator = Operator(model)
    plan = await planned(operator)
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    assert model.configuration.extra_args["kube-apiserver"] == {
        **own["kube-apiserver"],
        "emulated-version": "kube=1.36",
    }
    await operator.apply(plan)
    assert model.configuration.extra_args == own


@pytest.mark.slow
async def test_no_control_plane_starts_without_the_argument():
    """Somebody removes the argument during the first step."""
    operator = Operator(sample(3, 1, version=FROM))
    plan = await planned(operator)
    when_stage_begins(
        operator,
        "other-control-planes",
        lambda: operator.model.configuration.extra_args.pop("kube-scheduler"),
    )
    with golden.raises(StepError):
        await operator.apply(plan)
    assert {node.static_pods["kube-apiserver"].emulated for node in operator.model.control_planes} == {"v1.36", ""}


@pytest.mark.slow
async def test_another_emulated_version_stops_the_second_step():
    operator, plan = await paused()
    await set_configuration(operator.model, lambda text: with_emulation(without_emulation(text, "v1.36"), "v1.35"))
    with golden.raises(StepError, "emulated-version", "v1.35"):
        await operator.apply(plan)
    await set_configuration(operator.model, lambda text: without_emulation(text, "v1.35"))
    await operator.apply(plan)
    assert as_which(operator.model) == {(TO, "")}


async def test_another_run_is_blocked_by_an_emulated_version():
    model = sample(3, 1, version=FROM)
    await set_configuration(model, lambda text: with_emulation(text, "v1.36"))
    note = {"metadata": {"annotations": {EMULATION_ANNOTATION: "0123abcd v1.36 2026-01-01T00:00:00+00:00"}}}
    await simulated_world(model).cluster.patch(PATH, note)
    plan = await Operator(model).plan(TO, PLAIN)
    entry = next(entry for entry in plan.preflight if entry.check == "no-upgrade-in-process")
    golden.check(entry.message, "0123abcd", "v1.36", "2026")
    with pytest.raises(PreflightError, match="run 0123abcd"):
        await Operator(model).apply(plan)


async def test_a_permanently_emulated_version_blocks_newer_kubelets():
    model = sample(3, 1, version=FROM)
    await set_configuration(model, lambda text: with_emulation(text, "v1.36"))
    plan = await Operator(model).plan(TO, PLAIN)
    entry = next(entry for entry in plan.preflight if entry.check == "version-skew")
    assert entry.result == "blocker"
    golden.check(entry.message, TO, "kubeadm-config")
    with golden.raises(UsageError, "apiServer.extraArgs", "emulated-version"):
        await Operator(model).plan(TO, TWO_STEPS)


async def test_a_patch_upgrade_has_only_one_step():
    with golden.raises(UsageError, "v1.36.3", "v1.36.8"):
        await Operator(sample(1, 1, version=FROM)).plan("v1.36.8", TWO_STEPS)


async def test_versions_that_cannot_emulate_another_minor_are_refused():
    facts = await gather(simulated_world(sample(1, 1, version=FROM)))
    start, way = Version.parse("v1.30.4"), (Version.parse("v1.31.4"),)
    with golden.raises(UsageError, "v1.31.4", "v1.30", "v1.32"):
        require_two_steps(facts, start, way)


async def test_an_upgrade_started_in_one_step_cannot_change_to_two():
    operator = Operator(sample(3, 1, version=FROM), limits=Limits(pause_after="first-control-plane"))
    with pytest.raises(StoppedError):
        await operator.apply(await planned(operator, options=PLAIN))
    await operator.abort()
    with golden.raises(UsageError, TO, "cp1"):
        await operator.plan(TO, TWO_STEPS)


@pytest.mark.slow
async def test_each_hop_has_two_steps():
    operator = Operator(sample(1, 1, version="v1.35.4"))
    plan = await planned(operator)
    emulated = [hop.emulated_after(stage) for hop in plan.hops for stage in hop.stages if stage.after]
    assert emulated == ["v1.35", "v1.36"]
    for _ in emulated:
        with golden.raises(StoppedError):
            await operator.apply(plan)
    await operator.apply(plan)
    assert (as_which(operator.model), kubelets(operator.model)) == ({(TO, "")}, {TO})
