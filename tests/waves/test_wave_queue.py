"""The order in which clusters start, and the limit of failures."""

from datetime import UTC, datetime

from kubectl_upgrade.engine.campaigns.campaign import ClusterState
from kubectl_upgrade.engine.run_state.campaign_state import Campaign
from kubectl_upgrade.operations.wave_queue import WaveQueue, needs_apply

STATES = {
    "closed": ClusterState(state="waiting", campaign="c", opens=datetime(2027, 1, 1, tzinfo=UTC)),
    "dark": ClusterState(state="unreachable"),
    "new": ClusterState(state="pending"),
    "done": ClusterState(state="done", campaign="c"),
    "paused": ClusterState(state="paused", campaign="c", approval="canary"),
    "failed": ClusterState(state="failed", campaign="c", approval="workers", changed=True),
    "killed": ClusterState(state="running", campaign="c"),
}


def _queue(campaign, max_failures):
    return WaveQueue(STATES, {name for name, found in STATES.items() if needs_apply(found, campaign)}, max_failures)


def _taken(queue):
    return list(iter(queue.take, None))


def test_unfinished_runs_start_first_and_closed_windows_last():
    queue = _queue(Campaign("c", frozenset({"canary", "workers"})), 1)
    assert _taken(queue) == ["killed", "failed", "paused", "dark", "new", "closed"]


def test_an_earlier_failure_halts_everything_except_interrupted_runs():
    assert _taken(_queue(Campaign("c", frozenset({"canary"})), 0)) == ["killed"]


def test_a_retry_counts_as_a_failure_until_it_succeeds():
    queue = _queue(Campaign("c", frozenset({"workers"})), 0)
    assert _taken(queue) == ["killed", "failed"]
    queue.finish("failed", ClusterState(state="done"))
    assert _taken(queue) == ["dark", "new", "closed"]


def test_only_failures_that_may_have_changed_a_node_count():
    queue = _queue(Campaign("c"), 1)
    queue.finish("dark", ClusterState(state="unreachable"))
    queue.finish("new", ClusterState(state="failed"))
    assert not queue.halted
    queue.finish("killed", ClusterState(state="blocked"))
    assert queue.failures == ["failed", "killed"]
    assert queue.halted


def test_an_interrupted_run_without_an_api_server_halts_the_wave_until_it_ends_well():
    states = {"down": ClusterState(state="running", changed=True), "new": ClusterState(state="pending")}
    queue = WaveQueue(states, states, 0)
    assert _taken(queue) == ["down"]
    queue.finish("down", ClusterState(state="done"))
    assert _taken(queue) == ["new"]


def test_an_outage_is_examined_first_and_counts_as_a_failure_until_it_is_known_to_be_over():
    states = {"new": ClusterState(state="pending"), "down": ClusterState(state="outage", campaign="c", changed=True)}
    for after, following in (("done", ["new"]), ("outage", []), ("unreachable", [])):
        queue = WaveQueue(states, states, 0)
        assert _taken(queue) == ["down"]
        queue.finish("down", ClusterState(state=after, changed=after == "outage"))
        assert _taken(queue) == following


def test_runs_of_a_campaign_are_left_alone_without_its_name():
    assert _taken(_queue(None, 9)) == ["dark", "new"]
