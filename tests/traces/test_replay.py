"""Simulated actions have the same effect as recorded ones on real nodes."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from kubectl_upgrade.facts.hosts import RECORDED
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import Machine
from tests.support.operator import Operator
from tests.support.rollback import rollback_plan
from tests.traces.collect import collect
from tests.traces.replay import FENCE, UNIT, differences, replay
from tests.traces.trace import Trace, append, load, load_all
from tests.traces.tracing import TracingNodes
from tests.traces.unproved import unproved, unrecorded

RECORDINGS = load_all()
# how much faster or slower than the lab a real machine may be
_FACTOR, _SHORT = 3.0, 5.0
# above this load average per core, a duration measures the other processes
_BUSY = 2.0


@pytest.mark.repeated
@pytest.mark.parametrize("trace", RECORDINGS, ids=lambda trace: f"{trace.node}-{trace.action}")
async def test_the_simulation_matches_the_recording(trace: Trace) -> None:
    replayed = await replay(trace)
    assert differences(trace, replayed) == []
    if trace.exit_code == 0 and trace.seconds > _SHORT and trace.load <= _BUSY:
        assert trace.seconds / _FACTOR <= replayed.seconds <= trace.seconds * _FACTOR


async def _recorded(action: str, args: Sequence[str], node: str) -> Trace:
    """The trace of a simulated run, to test the recorder."""
    kept: list[Trace] = []

    model = sample(3, 3)
    world = simulated_world(model)
    nodes = TracingNodes(world.nodes, world.cluster, world.clock, kept.append)
    machine = Machine(node, model.nodes[node].address)
    await nodes.install(machine)
    await nodes.raise_fence(machine, FENCE)
    await nodes.start(machine, FENCE, UNIT, action, args)
    while (await nodes.wait(machine, UNIT, 30)).state == "running":
        await world.clock.sleep(0)
    (trace,) = kept
    return trace


async def test_a_recording_replays_and_a_changed_one_does_not(tmp_path: Path) -> None:
    trace = await _recorded("apt-install-kubeadm", ("1.35.4", "v1.35"), "w1")
    append(tmp_path / "t.jsonl", trace)
    (read,) = load(tmp_path / "t.jsonl")
    assert read == trace
    assert differences(read, await replay(read)) == []
    false = replace(trace, after={**trace.after, "packages": trace.after["packages"].replace("v1.35", "v1.36")})
    assert differences(false, await replay(false)) != []
    assert differences(replace(trace, exit_code=1), await replay(trace)) == ["exit 0, not 1"]


def test_every_modelled_action_has_a_recording() -> None:
    """Record a new one as docs/internals/testing.md describes."""
    assert unrecorded(RECORDINGS) == []


@pytest.mark.slow
async def test_the_actions_of_a_rollback_can_be_replayed() -> None:
    """A replay has to recreate what earlier actions left on the node, such as a backup."""
    operator = Operator(sample(1, 1, "v1.36.3"))
    operator.model.traces_facts = True
    await operator.apply(await operator.plan("v1.37.3"))
    await operator.apply(await rollback_plan(operator))
    for record in operator.model.trace:
        before, after = (
            {name: facts[name].text for name in RECORDED if name in facts and not facts[name].exit_code}
            for facts in (record.before, record.after)
        )
        if record.action.startswith("restore-"):
            trace = Trace(
                node=record.node,
                control_plane=True,
                action=record.action,
                args=tuple(record.args),
                exit_code=0,
                seconds=0,
                cluster_before="v1.37.3" if record.action == "restore-objects" else "v1.36.3",
                cluster_after="v1.36.3",
                before=before,
                after=after,
            )
            assert differences(trace, await replay(trace)) == [], record.action


def test_what_no_recording_has_shown_is_listed() -> None:
    listed = unproved(RECORDINGS)
    assert "apt-fetch-packages: ends well" in unproved([])
    assert "apt-fetch-packages: ends well" not in listed
    assert "backup-etcd: is interrupted by a reboot" in listed


def test_the_quietest_successful_run_of_an_action_is_imported_once(tmp_path: Path) -> None:
    quiet = next(trace for trace in RECORDINGS if (trace.action, trace.exit_code) == ("backup-etcd", 0))
    for trace in (replace(quiet, load=9), replace(quiet, exit_code=1), quiet):
        append(tmp_path / "runs" / "1.jsonl", trace)
    assert collect(tmp_path / "runs", tmp_path / "kept") == ["backup-etcd"]
    assert collect(tmp_path / "runs", tmp_path / "kept") == []
    assert load_all(tmp_path / "kept") == [quiet]
