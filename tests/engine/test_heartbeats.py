"""A run ends only with proof that the kubelets still report, however late the node controller notices silent ones."""

from datetime import timedelta

import pytest

from kubectl_upgrade.simulation.resources.api_paths import LEASES
from tests.support.drains import notes, options, small
from tests.support.health_gate import finish, stop
from tests.support.operator import when_step_ends
from tests.support.output import lines_with

pytestmark = pytest.mark.slow


def start_heartbeats(model, name, *, duration=40, clock_ahead=0):
    """Renew the Node's Lease as its kubelet does. Returns a function that stops that."""
    spec = {"holderIdentity": name, "leaseDurationSeconds": duration}
    lease = model.store.add(LEASES, {"metadata": {"name": name, "namespace": "kube-node-lease"}, "spec": spec})
    stopped = []

    def renew():
        if not stopped:
            now = model.epoch + timedelta(seconds=model.now + clock_ahead)
            lease["spec"]["renewTime"] = f"{now:%Y-%m-%dT%H:%M:%S.%fZ}"
            model.later(duration / 4, renew)

    renew()
    return lambda: stopped.append(True)


async def test_a_silent_kubelet_stops_the_run_although_its_node_stays_ready_for_more_than_a_minute():
    operator = small(workers=1)
    model, plan = operator.model, await operator.plan(options=options())
    stop_heartbeats = start_heartbeats(model, "w1")

    def mark_not_ready():
        model.nodes["w1"].kubelet.active = False
        model.settle(model.nodes["w1"])

    def cut_off():
        stop_heartbeats()
        model.later(60, mark_not_ready)

    when_step_ends(operator, "w1", "replace-kubelet", cut_off)
    assert "w1" in (await stop(operator, plan)).message


async def test_health_is_not_claimed_if_a_node_stays_ready_without_heartbeats():
    operator = small(workers=1)
    plan = await operator.plan(options=options())
    when_step_ends(operator, "w1", "replace-kubelet", start_heartbeats(operator.model, "w1"))
    summary = await finish(operator, plan)
    assert lines_with(summary, "Node w1", "Lease")
    assert "healthy" not in summary.splitlines()[-1]


@pytest.mark.parametrize(
    ("how", "waits"), [({}, False), ({"duration": 600}, False), ({"clock_ahead": -900}, True)], ids=str
)
async def test_a_kubelet_that_reports_costs_no_time_unless_its_clock_is_wrong(how, waits):
    operator = small(workers=1)
    start_heartbeats(operator.model, "w1", **how)
    assert "All workloads" in await finish(operator, await operator.plan(options=options()))
    assert bool(lines_with(notes(operator), "waiting for a heartbeat")) == waits


async def test_a_role_that_may_not_list_leases_gets_a_warning():
    operator = small(workers=1)
    operator.model.denied.add("list leases")
    history = await operator.apply(await operator.plan(options=options()))
    assert not history.health.comparison["unread"]
    assert lines_with(notes(operator), "kube-node-lease", "upgrade-cp rbac")
