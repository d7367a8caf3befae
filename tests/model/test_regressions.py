"""Which states of pods, as the API shows them, count as a regression."""

import zlib
from base64 import b64encode
from collections import defaultdict
from datetime import UTC, datetime

import pytest

from kubectl_upgrade.engine.baseline.baseline_store import decode_baseline, encode_baseline
from kubectl_upgrade.facts.shapes import ReplicaShape
from kubectl_upgrade.workloads.excuses.scope import Scope
from kubectl_upgrade.workloads.health import ENDPOINT, Baseline, BaselineEntry, Health, Owner, Replica, Workload
from kubectl_upgrade.workloads.regressions.compare import regressions
from kubectl_upgrade.workloads.replicas import replica
from kubectl_upgrade.world.api.list_page import reduce_to_shape

NOW = 1_800_000_000
DB = Workload("StatefulSet", "shop/db")
AGENT = Workload("DaemonSet", "shop/agent")
BETWEEN = Scope(between_nodes=True)
UNSCHEDULABLE = {"conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]}


def pod(name, node="w1", *, owner=DB, ready=True, status=None, **metadata):
    reference = {"apiVersion": "apps/v1", "kind": owner.kind, "name": owner.name[5:], "controller": True}
    return {
        "metadata": {"namespace": "shop", "name": name, "uid": name, "ownerReferences": [reference], **metadata},
        "spec": {"nodeName": node},
        "status": {"conditions": [{"type": "Ready", "status": str(ready)}], **(status or {})},
    }


def health(*pods, others=(), **more):
    found = defaultdict(list)
    nodes = [Replica(Workload("Node", name), name, ready=True) for name in ("w1", "w2")]
    for one in filter(None, [*nodes, *others, *(replica(reduce_to_shape(one, ReplicaShape), NOW) for one in pods)]):
        found[one.workload].append(one)
    return Health(instances=dict(found), **more)


def lost(before, after, scope=None):
    return [str(one) for one in regressions(Baseline.of(before, NOW), after, scope or Scope())]


def restarting(*, ran, running_for):
    """The status of a container that has crashed five times, and runs at the moment."""

    def ago(seconds):
        return datetime.fromtimestamp(NOW - seconds, UTC).isoformat()

    last = {"terminated": {"startedAt": ago(running_for + 40 + ran), "finishedAt": ago(running_for + 40)}}
    state = {"running": {"startedAt": ago(running_for)}}
    return {"containerStatuses": [{"restartCount": 5, "state": state, "lastState": last}]}


@pytest.mark.parametrize(
    ("owner", "labels", "expected"),
    [
        (("ReplicaSet", "shop/web-5d4f"), {"pod-template-hash": "5d4f"}, "Deployment shop/web"),
        (("ReplicaSet", "shop/web-5d4f"), {"rollouts-pod-template-hash": "5d4f"}, "Deployment shop/web"),
        (("ReplicaSet", "shop/web-5d4f"), {}, "ReplicaSet shop/web-5d4f"),
        (("Cluster", "shop/db"), {}, "Cluster shop/db"),
    ],
)
def test_a_pod_belongs_to_the_workload_that_people_know(owner, labels, expected):
    assert str(replica(pod("a", owner=Workload(*owner), labels=labels)).workload) == expected


def test_another_projects_stateful_set_is_not_looked_up_among_the_built_in_ones():
    other = pod("db-0")
    other["metadata"]["ownerReferences"][0]["apiVersion"] = "apps.kruise.io/v1beta1"
    assert replica(reduce_to_shape(other, ReplicaShape)).workload.kind == "StatefulSet.apps.kruise.io"


def test_pods_that_are_meant_to_finish_are_no_workload():
    job = pod("job")
    job["spec"]["restartPolicy"] = "OnFailure"
    assert replica(reduce_to_shape(job, ReplicaShape)) is None
    assert replica(pod("upgrade-cp-try-pod", labels={"app.kubernetes.io/managed-by": "upgrade-cp"})) is None


def test_a_pod_that_was_ready_only_between_two_crashes_is_not_in_the_baseline():
    broken = health(pod("db-0", ready=False))
    assert lost(health(pod("db-0", status=restarting(ran=120, running_for=100))), broken) == []
    assert lost(health(pod("db-0", status=restarting(ran=120, running_for=3600))), broken) != []


@pytest.mark.parametrize(("created", "guarded"), [(NOW - 60, 1), (NOW + 60, 0)])
def test_a_crash_looping_workload_is_guarded_if_its_pod_recovers_but_not_if_it_is_only_replaced(created, guarded):
    baseline = Baseline.of(health(pod("db-0", status=restarting(ran=120, running_for=100))), NOW)
    later = health(pod("db-0", creationTimestamp=datetime.fromtimestamp(created, UTC).isoformat()))
    assert decode_baseline(encode_baseline(baseline)).with_improvements(later).entries[DB].replicas == guarded


def test_a_crash_loop_is_a_regression_also_while_its_container_runs():
    before = health(pod("db-0"))
    assert lost(before, health(pod("db-0", status=restarting(ran=20, running_for=15)))) == [
        "StatefulSet shop/db has 0 of 1 replicas Ready: db-0 on w1: a container keeps restarting"
    ]
    assert lost(before, health(pod("db-0", status=restarting(ran=20, running_for=50)))) == []


def test_a_rollout_that_was_failing_before_excuses_no_further_pod():
    old, new = ({"labels": {"controller-revision-hash": revision}} for revision in ("old", "new"))
    before = health(pod("db-0", **old), pod("db-1", ready=False, **new))
    after = health(pod("db-0", ready=False, **new), pod("db-1", ready=False, **new))
    assert [one.is_ours for one in regressions(Baseline.of(before, NOW), after, Scope())] == [True]


@pytest.mark.parametrize("surged", [False, True])
def test_a_rollout_that_the_run_has_started_itself_is_no_excuse(surged):
    owner = Workload("ReplicaSet", "shop/web-old"), Workload("ReplicaSet", "shop/web-new")
    before = health(pod("a", owner=owner[0], labels={"pod-template-hash": "old"}))
    after = health(pod("b", owner=owner[1], ready=False, labels={"pod-template-hash": "new"}))
    scope = Scope(surged={"shop/web"} if surged else ())
    assert [one.is_ours for one in regressions(Baseline.of(before, NOW), after, scope)] == [surged]


def test_an_unrelated_failure_that_has_ended_excuses_no_other_pod():
    entry = BaselineEntry(replicas=2, unrelated=1, unrelated_pods=frozenset({"db-0"}))
    for broken, ours in (("db-0", False), ("db-1", True)):
        after = health(*(pod(name, ready=name != broken) for name in ("db-0", "db-1")))
        assert [one.is_ours for one in regressions(Baseline(entries={DB: entry}), after, Scope())] == [ours]


@pytest.mark.parametrize(("seconds_ago", "ours"), [(2000, False), (950, True), (500, False)])
def test_a_failure_just_after_the_control_plane_counts_however_late_it_is_seen(seconds_ago, ours):
    baseline = Baseline(entries={DB: BaselineEntry(replicas=1)}, taken_at=NOW - 1500, settled_at=NOW - 900)
    since = datetime.fromtimestamp(NOW - seconds_ago, UTC).isoformat()
    after = health(
        pod("db-0", status={"conditions": [{"type": "Ready", "status": "False", "lastTransitionTime": since}]})
    )
    assert [one.is_ours for one in regressions(baseline, after, Scope(touched=(), baseline=baseline, now=NOW))] == [
        ours
    ]


@pytest.mark.parametrize(("before", "ours"), [(1, False), (2, True)])
def test_a_workload_that_failed_elsewhere_may_be_scaled_up_onto_a_changed_node(before, ours):
    baseline = Baseline(entries={DB: BaselineEntry(replicas=before)}, taken_at=NOW - 1500)
    since = datetime.fromtimestamp(NOW - 100, UTC).isoformat()
    status = {"conditions": [{"type": "Ready", "status": "False", "lastTransitionTime": since}]}
    after = health(pod("db-0", "w2", status=status), pod("db-1", status=status))
    assert [one.is_ours for one in regressions(baseline, after, Scope(touched={"w1"}, baseline=baseline))] == [ours]


def test_a_crash_loop_dates_from_its_first_crash():
    """Five runs of 20 s, and the back-offs between them, preceded the last crash."""
    status = restarting(ran=20, running_for=15)
    renewed = {
        "type": "Ready",
        "status": "True",
        "lastTransitionTime": datetime.fromtimestamp(NOW - 15, UTC).isoformat(),
    }
    (one,) = health(pod("db-0", status={**status, "conditions": [renewed]})).live(DB)
    assert NOW - one.failed_at == 55 + 5 * 20 + (10 + 20 + 40 + 80)


def test_a_workload_that_is_being_moved_is_compared_when_its_node_is_finished():
    before = health(pod("db-0"), pod("db-1"), pod("db-2", "w2"))
    after = health(pod("db-0", "", status=UNSCHEDULABLE), pod("db-2", "w2"), owners={DB: Owner(replicas=3)})
    assert lost(before, after, Scope(in_progress=frozenset({"w1"}), moving={DB})) == []
    assert lost(before, after, Scope(in_progress=frozenset({"w1"}))) == [
        "StatefulSet shop/db has 1 of 3 replicas Ready: db-0: Unschedulable"
    ]


@pytest.mark.parametrize(
    ("touched", "moved_after", "ours"),
    [({"w1"}, None, True), ({"w2"}, None, False), ({"w2"}, 0, True), ({"w2"}, NOW, False)],
)
def test_the_run_answers_for_its_nodes_and_for_the_pods_that_it_moved(touched, moved_after, ours):
    baseline = Baseline(entries={DB: BaselineEntry(replicas=1, moved_after=moved_after)})
    after = health(pod("db-0", ready=False, creationTimestamp="2026-01-01T00:00:00Z"))
    assert [one.is_ours for one in regressions(baseline, after, Scope(touched=touched))] == [ours]


def test_a_baseline_of_an_earlier_release_answers_for_every_pod():
    stored = b'{"nodes":[],"workloads":[["StatefulSet","shop/db",1,[],[]]],"ignored":[]}'
    baseline = decode_baseline(b64encode(zlib.compress(stored)).decode())
    assert [one.is_ours for one in regressions(baseline, health(pod("db-0", ready=False)), Scope(touched=()))] == [True]


@pytest.mark.parametrize(("lacking", "count"), [(0, 0), (1, 1)])
def test_a_missing_daemon_set_pod_counts_only_if_the_daemon_set_still_wants_it(lacking, count):
    before = health(pod("a", owner=AGENT), pod("b", "w2", owner=AGENT))
    assert len(lost(before, health(pod("a", owner=AGENT), owners={AGENT: Owner(replicas=lacking)}))) == count


@pytest.mark.parametrize("ready", [False, True])
def test_a_terminating_daemon_set_pod_is_awaited(ready):
    before, after = (
        health(pod("a", owner=AGENT)),
        pod("a", owner=AGENT, ready=ready, deletionTimestamp="2027-01-01T00:00:00Z"),
    )
    (found,) = lost(before, health(after, owners={AGENT: Owner(replicas=0)}))
    assert found.endswith(": Terminating")


def test_a_running_control_plane_component_has_until_the_end_to_become_ready():
    mirror = {"annotations": {"kubernetes.io/config.mirror": "1"}, "labels": {"component": "etcd"}}
    running = {"containerStatuses": [{"state": {"running": {}}}]}
    before, after = health(pod("etcd-w1", **mirror)), health(pod("etcd-w1", ready=False, status=running, **mirror))
    assert lost(before, after, BETWEEN) == []
    assert lost(before, after)[0].startswith("static pod shop/etcd is not Ready on w1")


def test_the_endpoint_is_judged_from_the_nodes_that_can_be_asked():
    before = health(others=[Replica(ENDPOINT, name, ready=True) for name in ("w1", "w2")])
    after = health(others=[Replica(ENDPOINT, "w2", ready=False, reason="connection refused")])
    assert lost(before, after) == ["control plane endpoint is not Ready on w2: connection refused"]


@pytest.mark.slow
def test_the_baseline_of_5000_nodes_fits_into_a_lease():
    nodes = frozenset(f"ip-10-{number * 7919 % 65_536}.eu-central-1.compute.internal" for number in range(5000))
    served = {Workload("Node", name): BaselineEntry(nodes=frozenset({name})) for name in nodes}
    served |= {Workload("DaemonSet", f"shop/agent-{number}"): BaselineEntry(nodes=nodes) for number in range(20)}
    served |= {
        Workload("Deployment", f"a/b{n}"): BaselineEntry(replicas=3, revisions=frozenset({f"{n}"})) for n in range(3000)
    }
    baseline = Baseline(entries=served, ignored=frozenset({"a/b1"}))
    assert len(encode_baseline(baseline)) < 250_000
    assert decode_baseline(encode_baseline(baseline)) == baseline


@pytest.mark.parametrize("text", ["", "not Base64", "AAAA", "ü", encode_baseline(Baseline(entries={}))[:20]])
def test_a_damaged_baseline_is_none(text):
    assert decode_baseline(text) is None
