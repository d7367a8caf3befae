"""Upgrades a cluster with `kubectl upgrade-cp`, and reads the duration of each part from its journal."""

from __future__ import annotations

import sys
import time
from collections.abc import Mapping
from pathlib import Path

from bench.upgrade.program import run_logged
from bench.upgrade.results import Measured
from bench.upgrade.run import Run
from bench.upgrade.versions import TO
from kubectl_upgrade.engine.run_state.history import JournalState
from kubectl_upgrade.report.figures import times_of
from kubectl_upgrade.world.journal import read_entries
from tests.e2e.operator import WAIVER
from tests.lab.errors import LabError


def ours(run: Run) -> Measured:
    """Run `plan` and `apply --yes`. Both are included in the time."""
    lab, plan = run.lab, run.folder / "plan.yaml"
    program = Path(sys.executable).with_name("kubectl-upgrade_cp")
    flags = ("--kubeconfig", lab.kubeconfig, "--ssh-config", lab.ssh_config)
    environment = {**run.environment, "XDG_STATE_HOME": str(run.folder / "state"), "COLUMNS": "200"}
    options = ("--to", TO, *WAIVER, "--max-unavailable", str(run.at_once))
    began = time.monotonic()
    run_logged((program, "plan", *options, *flags), run.folder / "plan.log", environment, out=plan)
    run_logged((program, "apply", plan, "--yes", *flags), run.folder / "apply.log", environment)
    seconds = time.monotonic() - began
    past = _past(run)
    times = times_of(past)
    missing = sorted(set(run.names) - set(times))
    if missing:
        raise LabError(f"the journal has no steps of {', '.join(missing)}")
    return Measured(
        seconds=seconds,
        kubeadm={name: times[name].kubeadm for name in run.names},
        nodes={name: times[name].total - times[name].prepare for name in run.names},
        steps=seconds_by_step(past),
    )


def seconds_by_step(past: JournalState) -> Mapping[str, float]:
    """Sum the seconds of each step over all nodes. `between` and `gates` are the time spent outside of steps."""
    found: dict[str, float] = {}
    for subject, seconds in past.seconds.items():
        step = subject.rpartition("/")[2]
        found[step] = found.get(step, 0.0) + seconds
    return {**found, "between": sum(past.between.values()), "gates": sum(past.gates.values())}


def _past(run: Run) -> JournalState:
    """Read the journal of the only run."""
    (journal,) = (run.folder / "state").glob("upgrade-cp/*/*/journal.jsonl")
    return JournalState.of(read_entries(journal))
