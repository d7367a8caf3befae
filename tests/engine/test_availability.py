"""Apply measures how available the API was, and removes the Lease that it wrote to."""

import asyncio
import json
from datetime import timedelta

import pytest

from kubectl_upgrade.engine.result.availability import Probe
from kubectl_upgrade.engine.run_state.events import ApiAsked, Note
from kubectl_upgrade.engine.run_state.history import History, JournalState
from kubectl_upgrade.engine.run_state.measurements import Measurements
from kubectl_upgrade.engine.run_state.retry import until
from kubectl_upgrade.model.errors import ApiError, ConnectTimeoutError, NotFoundError, RenewalError, StepError
from kubectl_upgrade.model.names import LOCK_COLLECTION, PROBE_NAME, PROBE_PATH
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.journal_entry import Entry
from kubectl_upgrade.planfile.plan import Availability
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.report.availability import availability_lines, availability_of
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden
from tests.support.operator import Operator, assert_upgraded, leftovers, when_stage_begins

MEASURED = Options()
METADATA = {"name": PROBE_NAME, "namespace": "kube-system"}
LEASE = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": METADATA, "spec": {}}


async def _apply(operator: Operator, measured: Options = MEASURED) -> History:
    history = await operator.apply(await operator.plan(options=measured))
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)
    return history


@pytest.mark.slow
async def test_three_control_planes_have_no_outage(operator: Operator) -> None:
    history = await _apply(operator)
    found = availability_of(history)
    for seen in found.values():
        assert seen.requests > 300
        assert (seen.failed, seen.twice) == (0, False)
        assert 1 <= seen.gap < 2
    assert len(list(availability_lines(history))) == len(found)
    assert history.availability.unmeasured == []
    recorded = [entry for entry in _entries(operator) if entry["event"] == "availability"]
    assert len(recorded) <= history.total_seconds / 30 + 1


def _entries(operator):
    (runs,) = operator.model.folder.runs.values()
    return [json.loads(entry) for entry in runs[-1].entries]


def _missing(history):
    return {period.reason: period.seconds for period in history.availability.unmeasured}


@pytest.mark.slow
@pytest.mark.parametrize(("one_restart", "least", "most"), [(True, 5, 30), (False, 50, 250)])
async def test_the_outage_of_a_single_control_plane_is_counted(least: int, most: int, *, one_restart: bool) -> None:
    operator = Operator(sample(1, 1))
    operator.model.nodes["cp1"].has_firewall = False
    history = await _apply(operator, Options(one_restart=one_restart))
    found = availability_of(history)
    for seen in found.values():
        assert least < seen.failed < most
        assert seen.twice
        assert least < seen.gap < most
    lines = list(availability_lines(history))
    assert lines[0].startswith("API reads ")
    assert f"failed {found['reads'].failed}, longest gap" in lines[0]
    assert lines[-1].startswith("Some requests failed twice in a row")


@pytest.mark.slow
async def test_only_a_plan_with_a_probe_measures_availability(operator: Operator) -> None:
    plan = await operator.plan()
    assert plan.availability is None
    plan, history = await operator.plan(options=MEASURED), await operator.apply(plan)
    assert plan.availability == Availability(write="lease/upgrade-cp-probe", every_seconds=1)
    assert "\navailability: {write: lease/upgrade-cp-probe, everySeconds: 1}\n" in write(plan)
    assert load_checked(write(plan).encode(), "p.yaml") == plan
    assert availability_of(history) == {}
    golden.check(list(availability_lines(history)), "not measured")


@pytest.mark.slow
async def test_figures_of_several_applies_are_added_up(operator: Operator) -> None:
    operator.model.faults.add(Fault(kind="action-fails", node="cp2", action="kubeadm-node"))
    plan = await operator.plan(options=MEASURED)
    with pytest.raises(StepError):
        await operator.apply(plan)
    await asyncio.sleep(600)
    history = await operator.apply(plan)
    assert await leftovers(operator.model) == []
    assert _missing(history)["between applies"] == pytest.approx(600, abs=20)
    first, second = history.availability.totals
    writes = availability_of(history)["writes"]
    assert writes.requests == first.writes["requests"] + second.writes["requests"]
    assert min(first.writes["requests"], second.writes["requests"]) > 50
    # the apply that failed has no summary line
    (line,) = [
        e.line for e in operator.events if isinstance(e, Note) and e.line.startswith("API requests during this apply: ")
    ]
    assert f"0 of {first.writes['requests']} writes failed, at most 1." in line


@pytest.mark.slow
async def test_a_killed_clients_lease_is_used_again_and_removed(operator: Operator) -> None:
    operator.model.faults.add(Fault(kind="client-kill", node="cp2", action="kubeadm-node", phase="etcd"))
    plan = await operator.plan(options=MEASURED)
    with pytest.raises(ClientKilled):
        await operator.apply(plan)
    api = simulated_world(operator.model).cluster
    before = await api.get(PROBE_PATH)
    assert "renewTime" in before["spec"]
    history = await operator.apply(plan)
    assert len(history.availability.totals) == 2
    with pytest.raises(NotFoundError):
        await api.get(PROBE_PATH)


@pytest.mark.slow
@pytest.mark.parametrize("holds", [True, False])
async def test_the_figures_of_a_restart_survive_a_killed_client(holds):
    operator = Operator(sample(1, 1))
    operator.model.nodes["cp1"].has_firewall = holds
    operator.model.faults.add(Fault(kind="client-kill", node="w1", action="replace-kubelet"))
    plan = await operator.plan(options=MEASURED)
    with pytest.raises(ClientKilled):
        await operator.apply(plan)
    await asyncio.sleep(600)
    history = await operator.apply(plan)
    writes = availability_of(history)["writes"]
    assert writes.gap > 5
    assert writes.delayed if holds else writes.failed
    assert sum(outage.failed for outage in history.availability.outages if outage.kind == "writes") == writes.failed
    assert _missing(history) == {"client interrupted": pytest.approx(620, abs=20)}
    golden.check_lines("\n".join(availability_lines(history)), "not measured")


@pytest.mark.slow
async def test_the_share_of_another_client_is_not_measured(operator):
    operator.model.faults.add(Fault(kind="client-kill", node="w1", action="replace-kubelet"))
    plan = await operator.plan(options=MEASURED)
    await asyncio.sleep(3600)
    clock = operator.world().clock
    began = clock.monotonic()
    with pytest.raises(ClientKilled):
        await operator.apply(plan)
    share = clock.monotonic() - began
    history = await Operator(operator.model, Folder(3, "heir")).apply(plan, take_over=await operator.run_id())
    assert _missing(history) == {"another client": pytest.approx(share, abs=20)}


async def test_a_suspended_client_has_not_measured(operator):
    clock = simulated_world(operator.model).clock

    class Laptop:
        """Its lid is closed for an hour, which the monotonic clock does not count."""

        monotonic, sleep = clock.monotonic, clock.sleep
        began = clock.monotonic()

        def now(self):
            return clock.now() + timedelta(hours=clock.monotonic() > self.began + 1.5)

    probe = Probe(Scripted(None, None, None, None), Laptop(), 1)
    await probe.run("uid")
    assert [period["seconds"] for period in probe.figures("lease").suspended] == [3600]


@pytest.mark.slow
async def test_abort_removes_the_lease(operator: Operator) -> None:
    operator.model.faults.add(Fault(kind="action-fails", node="cp1", action="kubeadm-apply"))
    with pytest.raises(StepError):
        await operator.apply(await operator.plan(options=MEASURED))
    assert PROBE_NAME in await leftovers(operator.model)
    await operator.abort()
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_an_existing_lease_is_used(operator: Operator) -> None:
    await simulated_world(operator.model).cluster.create(LOCK_COLLECTION, LEASE)
    assert availability_of(await _apply(operator))["writes"].failed == 0


@pytest.mark.slow
async def test_a_deleted_lease_is_not_created_again(operator: Operator) -> None:
    when_stage_begins(operator, "other-control-planes", lambda: operator.model.spawn(_delete_lease(operator)))
    history = await _apply(operator)
    requests = availability_of(history)["writes"].requests
    assert requests < 300
    assert _missing(history) == {"probe not running": pytest.approx(history.total_seconds - requests, abs=10)}


async def _delete_lease(operator: Operator) -> None:
    api = simulated_world(operator.model).cluster
    await api.delete(PROBE_PATH, uid=(await api.get(PROBE_PATH))["metadata"]["uid"])


@pytest.mark.slow
async def test_apply_goes_on_without_measuring_when_the_lease_cannot_be_created(operator: Operator) -> None:
    """The first create takes the lock, the second makes the probe's Lease. Apply tries again after ten seconds."""
    refused = Fault(kind="api-unreachable", call="cluster.create", path=LOCK_COLLECTION, nth=2, times=20)
    operator.model.faults.add(refused)
    history = await _apply(operator)
    assert availability_of(history) == {}
    notes = [event.line for event in operator.events if isinstance(event, Note)]
    assert any(note.startswith("availability is not measured: ") for note in notes)


@pytest.mark.slow
async def test_single_failures_are_not_two_in_a_row(operator: Operator) -> None:
    for nth in (10, 20, 40):
        operator.model.faults.add(Fault(kind="api-unreachable", call="cluster.patch", path=PROBE_PATH, nth=nth))
    found = availability_of(await _apply(operator))
    assert (found["writes"].failed, found["writes"].twice, found["reads"].failed) == (3, False, 0)
    assert 2 <= found["writes"].gap < 3


def test_availability_figures_add_up() -> None:
    part = {"requests": 10, "failed": 1, "gap": 2.5, "twice": False, "outages": []}
    worse = {"requests": 5, "failed": 3, "gap": 9.0, "twice": True, "outages": []}
    past = JournalState()
    for hour, reads in enumerate((part, worse, part)):
        at = f"2026-01-01T0{hour}:00:00Z"
        past.take(Entry(at, journal_event.Availability("x", since=at, until=at, reads=reads, writes=part)))
    found = availability_of(past)
    assert (found["reads"].requests, found["reads"].failed, found["reads"].gap, found["reads"].twice) == (
        25,
        5,
        9,
        True,
    )
    assert found["writes"].twice is False


class Scripted:
    """A cluster whose reads raise these errors, or succeed for None. Then the Lease is gone, which ends the probe."""

    def __init__(self, *errors):
        self.errors = iter(errors)

    async def get(self, _):
        if error := next(self.errors, NotFoundError("gone", status=404)):
            raise error

    async def patch(self, *_):
        raise NotFoundError("gone", status=404)


HELD, LATE = ConnectTimeoutError("no connection", timed_out=True), ApiError("no response", timed_out=True)


@pytest.mark.parametrize(
    ("errors", "failed"),
    [((HELD, LATE), 0), ((LATE,), 1), ((HELD, ApiError("refused")), 1), ((HELD, None, LATE), 1)],
    ids=["connected late", "never held", "refused after the hold", "the next request"],
)
async def test_only_a_held_request_may_exceed_the_timeout(operator, errors, failed):
    probe = Probe(Scripted(*errors, None), simulated_world(operator.model).clock, 1)
    await probe.run("uid")
    assert probe.reads.failed == failed


NO_LOGIN = RenewalError("the issuer is down", "use a certificate")


async def test_a_failed_login_is_no_outage_but_a_period_without_figures(operator):
    clock, events = simulated_world(operator.model).clock, []
    probe = Probe(Scripted(None, *[NO_LOGIN] * 200, None, None), clock, 1, events.append)
    await probe.run("uid")
    assert (probe.reads.requests, probe.reads.failed, probe.reads.outages) == (3, 0, [])
    assert probe.reads.gap < 2
    assert all(event.answered for event in events if isinstance(event, ApiAsked))
    golden.check([event for event in events if isinstance(event, Note)], NO_LOGIN.message, NO_LOGIN.fix)
    measurements = Measurements()
    measurements.take(probe.figures("lease"), clock.now())
    assert [(period.reason, round(period.seconds)) for period in measurements.unmeasured] == [("login failed", 200)]


async def test_a_wait_that_times_out_without_a_login_gives_the_advice_for_that(operator):
    with pytest.raises(StepError) as caught:
        await until(simulated_world(operator.model).clock, "w1", 5, lambda: Scripted(NO_LOGIN).get(PROBE_PATH))
    assert caught.value.fix == NO_LOGIN.fix
