"""Runs a campaign on a simulated fleet and kills it at random: `python -m tests.waves.kills --clusters 200`.

The seed decides the clusters, the failures, and how and after how many calls each parent dies. The order in which the
processes run is the operating system's.
"""

import argparse
import json
import signal
import sys
from collections import Counter
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

from kubectl_upgrade.model.run.read_proof import without_proof
from kubectl_upgrade.simulation.faults import Fault
from tests.support.operator import assert_upgraded, leftovers
from tests.waves.fleet import Fleet, Site

# roughly how many exchanges with the fleet it takes to upgrade a cluster, to resume its run, and to read its state
_TO_UPGRADE, _TO_RESUME, _TO_READ = 300, 80, 6
_WAYS = ("SIGKILL of the parent", "SIGKILL of all processes, state lost", "SIGKILL of the parent", "SIGTERM")
_MIX = ("upgrade", "reboot", "canary", "single")
_ONE_FAILS_IN = 40


@dataclass
class Campaign:
    """An operator's scheduler, which repeats one command until it exits by itself."""

    fleet: Fleet
    draw: Random
    parallel: int
    mean_exchanges: float
    """between two kills"""
    kills: Counter = field(default_factory=Counter)
    interrupted: int = 0

    def apply(self, *flags: object, kills: bool = True) -> int:
        fleet = self.fleet
        while True:
            program = fleet.start("apply", fleet.plans, "--campaign=c", "--yes", "--parallel", self.parallel, *flags)
            end = fleet.exchanges + self.draw.uniform(0, 2 * self.mean_exchanges)
            if not fleet.serve(program, lambda end=end: kills and fleet.exchanges > end) or program.poll() is not None:
                done = fleet.finish(program)
                assert "bug" not in done.stderr, done.stderr
                return done.returncode
            way = _WAYS[self.kills.total() % len(_WAYS)]
            self.kills[way] += 1
            self.interrupted += sum(site.in_progress for site in fleet.sites.values())
            # the next parent starts at once, while the children of this one may still be alive
            if "all processes" in way:
                fleet.kill_machine(program)
            else:
                program.send_signal(signal.SIGTERM if way == "SIGTERM" else signal.SIGKILL)


def campaign_with_kills(fleet: Fleet, clusters: int, parallel: int, kills: int, seed: int, say: Callable) -> Campaign:  # noqa: PLR0913, PLR0917
    """Run until too many clusters fail, then with the failures tolerated, then with approvals, then once more."""
    draw = Random(seed)  # noqa: S311 - reproducible, no secret
    sites = [fleet.add(f"c{number}", _MIX[number % len(_MIX)]) for number in range(clusters)]
    candidates = [site for site in sites[: 1 + clusters // 2] if site.kind == "upgrade"]
    failing = draw.sample(candidates, max(1, clusters // _ONE_FAILS_IN))
    for site in failing:
        site.model.faults.add(Fault(kind="action-fails", node="w1", action="replace-kubelet"))
    healthy = [site for site in sites if site not in failing]
    canaries = [site for site in sites if site.kind == "canary"]
    between_kills = clusters * (_TO_UPGRADE / kills + _TO_READ) + parallel * _TO_RESUME
    campaign = Campaign(fleet, draw, parallel, between_kills)

    before_limit: set[str] = set()

    def note_start(_pid: int, context: str, call: str) -> None:
        if call.startswith("state.") and any(site.state != "failed" for site in failing):
            before_limit.add(context)

    fleet.on_call = note_start
    assert campaign.apply("--max-failures", len(failing) - 1) == 5
    # other slots may be filled between the moment when a child records the last failure and its exit
    assert len(set(fleet.started) - before_limit) < parallel
    untouched = sum(not site.model.trace for site in sites)
    assert not any(site.cordoned or site.in_progress for site in healthy)
    say(f"halted by {len(failing)} failures: {untouched} clusters not started, no healthy cluster has a cordoned node")

    assert campaign.apply("--max-failures", len(failing)) == 5
    assert not any(site.cordoned for site in healthy)
    assert all(site.upgraded == ["cp1", "w1"] for site in canaries)
    assert all(_attempts(site, "replace-kubelet") == 1 for site in failing)
    say(f"failures tolerated: all {len(canaries)} canary clusters wait at their pause, no failure was retried")

    stopped = json.loads(fleet.run("status", fleet.plans, "-o", "json").stdout)["clusters"]
    approvals = ",".join(one["approval"] for one in stopped if one["approval"])
    assert campaign.apply("--max-failures", len(failing), "--approve", approvals) == 0
    assert fleet.most_at_work == parallel, fleet.most_at_work
    say(f"at most {fleet.most_at_work} clusters at work with --parallel {parallel}")
    say(f"{campaign.kills.total()} kills interrupted {campaign.interrupted} runs: {dict(campaign.kills)}")

    actions = sum(len(site.model.trace) for site in sites)
    started = len(fleet.started)
    assert campaign.apply(kills=False) == 0
    assert (actions, started) == (sum(len(site.model.trace) for site in sites), len(fleet.started))
    for site in sites:
        _assert_done_once(site)
    reboots = sum(sum(_reboots(site)) for site in sites)
    say(f"approved: {clusters} done; {actions} actions, none twice; {reboots} reboots, one per node")

    say("repeated once more: exit 0, no cluster started")
    return campaign


def _attempts(site: Site, action: str) -> int:
    return sum(record.action == action for record in site.model.trace)


def _reboots(site: Site) -> list[int]:
    return [node.boots - 1 for node in site.model.nodes.values()]


def _assert_done_once(site: Site) -> None:
    succeeded = Counter(
        (one.node, one.action, without_proof(one.args)) for one in site.model.trace if one.exit_code == 0
    )
    assert max(succeeded.values()) == 1, [(one.node, one.action, one.unit, one.exit_code) for one in site.model.trace]
    assert site.loop.run_until_complete(leftovers(site.model)) in ([], ["upgrade-cp-last"])
    assert set(_reboots(site)) == {1 if site.kind == "reboot" else 0}
    if site.kind != "reboot":
        assert_upgraded(site.model)


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.waves.kills", description=__doc__)
    for name, default in {"clusters": 200, "parallel": 8, "kills": 12, "seed": 1}.items():
        parser.add_argument(f"--{name}", type=int, default=default)
    with TemporaryDirectory() as home, closing(Fleet(Path(home))) as fleet:
        campaign_with_kills(fleet, **vars(parser.parse_args()), say=lambda line: print(line, flush=True))  # noqa: T201


if __name__ == "__main__":
    sys.exit(main())
