"""The run answers for the nodes and pods that it has touched, and for nothing else."""

from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.events import StepBegins, StepEnds
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.names import RECORD_ANNOTATION
from kubectl_upgrade.planner.options import PoolOptions
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources.api_paths import RESOURCE_SLICES, RESOURCE_SLICES_BETA, not_served
from tests.support import harm
from tests.support.drains import notes, options, small, upgraded_workers
from tests.support.health_gate import crash, finish, place, pods_of, repair, stop
from tests.support.operator import leftovers, when_noted, when_stage_begins, when_step_ends
from tests.support.windows import EVENING, set_clock
from tests.support.workloads import add_job, ready

WORKERS = ("w1", "w2", "w3")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "name"),
    [
        (harm.taint, "node.kubernetes.io/disk-pressure"),
        (harm.pressure, "DiskPressure"),
        (harm.max_pods, "pods"),
        (harm.fewer_gpus, "example.org/gpu"),
        (harm.hugepages, "hugepages-2Mi"),
        (harm.label, "example.org/storage"),
        (harm.dra_driver, "gpu.example.org"),
        (harm.daemon_set, "monitoring/log-agent"),
    ],
)
async def test_a_fault_of_the_whole_pool_damages_only_its_first_worker(kind, name):
    operator = small()
    harm.after_new_kubelet(operator, kind(operator.model, WORKERS))
    plan = await operator.plan(options=options(max_unavailable="2"))
    assert f"--ignore-workload {name}" in (await stop(operator, plan)).fix
    assert upgraded_workers(operator) == {"w1"}


@pytest.mark.repeated
@pytest.mark.parametrize("served", [RESOURCE_SLICES_BETA[-1], None])
async def test_dra_drivers_are_found_in_a_beta_api_and_a_cluster_needs_none(served):
    operator = small()

    def hide_other_versions(_call, path):
        if path in {RESOURCE_SLICES, *RESOURCE_SLICES_BETA} - {served}:
            raise not_served(path)

    operator.model.interceptors.append(hide_other_versions)
    plan = await operator.plan(options=options())
    if served:
        harm.after_new_kubelet(operator, harm.dra_driver(operator.model, WORKERS, served))
        assert "gpu.example.org" in (await stop(operator, plan)).fix
    else:
        await finish(operator, plan)


async def test_a_node_that_fails_while_its_pods_start_elsewhere_is_not_finished():
    operator = small()
    harm.deploy(operator.model, "search", "w1")
    harm.start_slowly(operator.model, {"search": 120})
    when_noted(operator, "shop/search has", lambda: harm.taint(operator.model, ())("w1"))
    assert (await stop(operator, await operator.plan(options=options()))).message.startswith("cannot finish w1")


async def test_a_node_may_offer_less_if_its_pods_still_fit():
    operator = small()
    harm.after_new_kubelet(operator, lambda name: setattr(operator.model.nodes[name], "max_pods", 50))
    await finish(operator, await operator.plan(options=options()))


async def test_pressure_gets_the_time_that_the_kubelet_takes_to_clear_it():
    operator = small(workers=1)
    model = operator.model
    status = model.node_object(model.nodes["w1"]).setdefault("status", {})
    harm.after_new_kubelet(operator, lambda name: (harm.pressure(model, ())(name), model.later(400, status.clear)))
    await finish(operator, await operator.plan(options=options()))
    assert "DiskPressure" in notes(operator)


@pytest.mark.slow
async def test_late_damage_in_a_large_pool_does_not_wait_for_the_next_tenth():
    operator = small(workers=30)
    model = operator.model
    when_step_ends(operator, "w2", "unmark-node", lambda: harm.pressure(model, ())("w1"))
    harm.deploy(model, "search", "w2")  # so w2 takes as long as a real worker
    harm.start_slowly(model, {"search": 90})
    assert "DiskPressure" in (await stop(operator, await operator.plan(options=options(max_unavailable="1")))).fix
    assert upgraded_workers(operator) == {"w1", "w2"}


async def test_replicas_that_were_pending_before_are_not_owed():
    operator = small()
    model = operator.model
    queue = harm.deploy(model, "queue", "w1", "w2")
    owner = model.workloads.replica_set(queue)
    owner["spec"]["replicas"] = 3
    owner["spec"]["template"]["spec"]["nodeSelector"] = {"kubernetes.io/hostname": "none"}
    model.workloads.start(owner)
    del owner["spec"]["template"]["spec"]["nodeSelector"]
    await finish(operator, await operator.plan(options=options()))
    assert (len(pods_of(model, "queue")), ready(model, "queue")) == (3, 2)


@pytest.mark.slow
@pytest.mark.parametrize("max_failures", [0, 5])
async def test_unfinished_workers_keep_their_places_in_max_unavailable(max_failures):
    operator = small(workers=5)
    damage = harm.taint(operator.model, ())
    harm.after_new_kubelet(operator, lambda name: name == "w1" or damage(name))
    await stop(
        operator, await operator.plan(options=options(PoolOptions(max_failures=max_failures), max_unavailable="2"))
    )
    assert len(upgraded_workers(operator) - {"w1"}) == 2


@pytest.mark.slow
async def test_pending_replacements_are_not_excused_by_other_workers_in_progress():
    operator = small(workers=6)
    workloads = operator.model.workloads
    when_step_ends(operator, "w1", "unmark-node", lambda: setattr(workloads, "_place", lambda _: ""))
    for node in ("w2", "w3", "w4", "w5", "w6"):
        harm.deploy(operator.model, f"app-{node}", node)
    error = await stop(operator, await operator.plan(options=options(max_unavailable="2", drain_seconds=900)))
    assert "Unschedulable" in error.message
    assert upgraded_workers(operator) <= {"w1", "w2", "w3"}


@pytest.mark.slow
async def test_a_record_survives_a_killed_client_and_a_takeover_and_an_abort_removes_it():
    operator = small()
    harm.after_new_kubelet(operator, harm.taint(operator.model, WORKERS))
    plan = await operator.plan(options=options())
    await operator.plan_and_crash(Fault(kind="client-kill", node="w1", action="replace-kubelet"), plan)
    assert "disk-pressure" in (await stop(operator, plan)).message
    successor = operator.successor()
    assert "disk-pressure" in (await stop(successor, plan, await operator.run_id())).message
    assert upgraded_workers(operator) == {"w1"}
    await successor.abort()
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_a_damaged_record_is_skipped():
    operator = small()
    harm.after_new_kubelet(operator, harm.taint(operator.model, WORKERS))
    plan = await operator.plan(options=options())
    await stop(operator, plan)
    operator.on_event = None
    operator.model.node_object(operator.model.nodes["w1"])["metadata"]["annotations"][RECORD_ANNOTATION] = '{"run": 1}'
    await finish(operator, plan)


@pytest.mark.slow
@pytest.mark.parametrize("homes", [("w1",), WORKERS])
async def test_a_template_that_the_drain_rolls_out_is_not_somebody_elses_release(homes):
    operator = small()
    harm.pending_template(operator.model, homes)
    assert "shop/vault" in (await stop(operator, await operator.plan(options=options()))).fix
    assert ready(operator.model, "vault") == len(homes) - 1


@pytest.mark.repeated
@pytest.mark.parametrize("restart_policy", ["Never", "Always"])
async def test_a_pod_that_the_new_kubelet_rejects_stops_the_run(restart_policy):
    operator = small()
    harm.after_new_kubelet(operator, harm.virtual_machine(operator.model, WORKERS, restart_policy))
    error = await stop(operator, await operator.plan("v1.34.5", options()))
    assert "vm-w1: NodeAffinity" in error.message
    assert ready(operator.model, "vm-w2") == 1


@pytest.mark.slow
@pytest.mark.parametrize("status", [{}, {"reason": "Evicted", "message": "over its limit"}, {"reason": "OutOfcpu"}])
async def test_a_job_that_fails_by_itself_or_replaces_its_pod_does_not_stop_the_run(status):
    operator = small()
    job = add_job(operator.model, "report", "w1")

    def fail():
        pods_of(operator.model, "report")[0]["status"] = {"phase": "Failed", **status}
        if status.get("reason") == "OutOfcpu":
            operator.model.workloads.start(job)

    when_step_ends(operator, "w1", "replace-kubelet", fail)
    await finish(operator, await operator.plan("v1.34.5", options()))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("pool_options", "limits"),
    [
        (PoolOptions(canary=1, soak_seconds=600, pause=True), Limits()),
        (PoolOptions(canary=1), Limits(pause_after="canary")),
        (PoolOptions(), Limits(only=frozenset({"w1"}))),
        (PoolOptions(window=EVENING), Limits()),
    ],
)
async def test_damage_after_a_finished_worker_exits_5_instead_of_8(pool_options, limits):
    operator = small()
    model, operator.limits = operator.model, limits
    set_clock(model, "2026-01-01T22:00:00")
    patch = model.store.patch

    def break_when_finished(at, body):
        if at.name == "w1" and body["metadata"].get("annotations") == {RECORD_ANNOTATION: None}:
            model.later(300 if pool_options.soak_seconds else 0, lambda: crash(model, "log-agent", "w1"))
            set_clock(model, "2026-01-01T22:59:59")
        return patch(at, body)

    model.store.patch = break_when_finished
    error = await stop(operator, await operator.plan(options=options(pool_options)))
    assert (error.exit_code, upgraded_workers(operator)) == (5, {"w1"})
    assert "monitoring/log-agent" in error.fix


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seconds", "spec", "container", "ceiling", "finishes"),
    [
        (590, {}, {}, 1800, True),
        (900, {}, {}, 1800, False),
        (900, {"progressDeadlineSeconds": 1000}, {}, 1800, True),
        (900, {}, {"startupProbe": {"failureThreshold": 90}}, 1800, True),
        (900, {"minReadySeconds": 900}, {}, 1800, True),
        (900, {"progressDeadlineSeconds": 1000}, {}, 120, False),
    ],
)
async def test_a_workload_says_how_long_it_may_take_to_start(seconds, spec, container, ceiling, finishes):
    operator = small(workers=1)
    harm.deploy(operator.model, "search", "w1", **spec)
    harm.start_slowly(operator.model, {"search": seconds}, {"search": container})
    plan = replace(await operator.plan(options=options()), recovery_limit_seconds=ceiling)
    if finishes:
        await finish(operator, plan)
    else:
        assert "shop/search" in (await stop(operator, plan)).fix


async def test_a_crash_loop_does_not_get_the_time_of_a_slow_start():
    operator, began = small(workers=1), []
    harm.deploy(operator.model, "search", "w1", progressDeadlineSeconds=1500)
    plan = await operator.plan(options=options())
    operator.model.workloads.crashing["search"] = plan.cluster.to
    when_noted(operator, "shop/search has", lambda: began.append(operator.model.now))
    await stop(operator, plan)
    assert 300 < operator.model.now - began[0] < 600


@pytest.mark.slow
async def test_an_error_names_every_workload_and_a_namespace_can_be_ignored():
    operator, names = small(), [f"preview{number}" for number in range(18)]
    for name in names:
        harm.deploy(operator.model, name, "w3", space="previews")
    plan = await operator.plan(options=options())
    when_stage_begins(operator, "workers", lambda: [crash(operator.model, name) for name in names])
    error = await stop(operator, plan)
    assert all(f"previews/{name}" in error.message and f"previews/{name}" in error.fix for name in names)
    operator.ignored = frozenset({"previews"})
    await finish(operator, plan)


@pytest.mark.slow
@pytest.mark.parametrize(("count", "finishes"), [(1, True), (4, False)])
async def test_a_failure_on_an_untouched_worker_stops_the_run_only_if_it_is_widespread(count, finishes):
    operator, names = small(), [f"app{number}" for number in range(count)]
    for name in names:
        harm.deploy(operator.model, name, "w3", space=name)
    plan = await operator.plan(options=options())
    harm.deploy(operator.model, "search", "w1")  # so the control plane has settled when w1 is done
    harm.start_slowly(operator.model, {"search": 200})

    def crash_all():
        for name in names:
            crash(operator.model, name)

    when_step_ends(operator, "w1", "unmark-node", lambda: operator.model.later(150, crash_all))
    if finishes:
        await operator.plan_and_crash(Fault(kind="client-kill", node="w3", action="replace-kubelet"), plan)
        assert "app0/app0" in notes(operator)
        assert "app0/app0" in await finish(operator.successor(), plan, await operator.run_id())
    else:
        assert "app3/app3" in (await stop(operator, plan)).fix
        assert upgraded_workers(operator) == {"w1"}


@pytest.mark.slow
async def test_a_replacement_that_fails_on_an_untouched_worker_stops_the_run():
    operator = small()
    model = operator.model
    harm.deploy(model, "cart", "w1")
    place(model, pods_of(model, "cart")[0]["metadata"]["ownerReferences"][0]["name"], lambda: "w3")
    plan = await operator.plan(options=options())
    when_step_ends(operator, "w1", "uncordon-node", lambda: crash(model, "cart"))
    assert "shop/cart" in (await stop(operator, plan)).fix
    repair(model, "cart")
    await finish(operator, plan)


async def test_workers_overlap_only_after_the_first_one():
    operator = small()
    await finish(operator, await operator.plan(options=options(max_unavailable="2")))
    order = [(type(e), e.id.target, e.id.step) for e in operator.events if isinstance(e, StepBegins | StepEnds)]
    assert order.index((StepEnds, "w1", "unmark-node")) < order.index((StepBegins, "w2", "drain-node"))
    assert order.index((StepBegins, "w3", "drain-node")) < order.index((StepEnds, "w2", "unmark-node"))
