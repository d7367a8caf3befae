"""Upgrades a cluster with `kubectl upgrade-cp`, and reads the duration of each part from its journal."""

import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

from bench.upgrade.program import LIMIT, run_logged
from bench.upgrade.results import Measured
from bench.upgrade.run import Run
from kubectl_upgrade.engine.run_state.history import JournalState
from kubectl_upgrade.report.times import times_of
from kubectl_upgrade.world.state.journal import read_entries
from tests.e2e.support.operator import WAIVER
from tests.lab.errors import LabError

HOLD = "holdConnections"


def command(run: Run, name: str, *words: str | Path, out: Path | None = None, limit: float = LIMIT) -> None:
    """Run a command of the plugin. Its log is named after the command and the plan."""
    binary = Path(sys.executable).with_name("kubectl-upgrade_cp")
    flags = () if name == "report" else ("--kubeconfig", run.lab.kubeconfig, "--ssh-config", run.lab.ssh_config)
    environment = {**run.environment, "XDG_STATE_HOME": str(run.folder / "state"), "COLUMNS": "200"}
    if run.source:
        environment["PYTHONPATH"] = str(run.source)
    log = "-".join([name, *(word.stem for word in words if isinstance(word, Path))])
    run_logged((binary, name, *words, *flags), run.folder / f"{log}.log", environment, out=out, limit=limit)


def make_plan(run: Run, *flags: str) -> Path:
    """Plan the upgrade, and return the file."""
    plan = run.folder / "plan.yaml"
    command(run, "plan", "--to", run.to, *WAIVER, "--max-unavailable", str(run.at_once), *flags, out=plan)
    return plan


def without_hold(plan: str) -> str:
    """Turn off the holding of connections, as a reviewer would."""
    if f"{HOLD}: true" not in plan:
        raise LabError(f"the plan has no `{HOLD}: true` to turn off")
    return plan.replace(f"{HOLD}: true", f"{HOLD}: false")


def roll_back(run: Run) -> float:
    """Run `rollback` and `apply --yes` after `ours`. Returns the seconds of both."""
    plan, began = run.folder / "rollback.yaml", time.monotonic()
    command(run, "rollback", *WAIVER, out=plan)
    command(run, "apply", plan, "--yes")
    return time.monotonic() - began


def ours(run: Run, *, hold: bool = True, prepare: bool = False, plan_flags: Sequence[str] = ()) -> Measured:
    """Run `plan`, optionally `prepare`, and `apply --yes`. All are included in the time."""
    began = time.monotonic()
    plan = make_plan(run, *plan_flags)
    if not hold:
        plan.write_text(without_hold(plan.read_text()))
    if prepare:
        command(run, "prepare", plan)
    apply_began = time.monotonic()
    command(run, "apply", plan, "--yes")
    ended = time.monotonic()
    past = only_run(run.folder / "state")
    times = times_of(past)
    missing = sorted(set(run.names) - set(times))
    if missing:
        raise LabError(f"the journal has no steps of {', '.join(missing)}")
    return Measured(
        seconds=ended - began,
        window=ended - apply_began,
        kubeadm={name: times[name].kubeadm for name in run.names},
        nodes={name: times[name].total - times[name].prepare for name in run.names},
        steps=seconds_by_step(past),
        estimate=past.estimate,
        applied=past.total_seconds,
    )


def seconds_by_step(past: JournalState) -> Mapping[str, float]:
    """Sum the seconds of each step over all nodes. `between` and `gates` are the time spent outside of steps."""
    found: dict[str, float] = {}
    for subject, seconds in past.seconds.items():
        step = subject.rpartition("/")[2]
        found[step] = found.get(step, 0.0) + seconds
    return {**found, "between": sum(past.between.values()), "gates": sum(past.gates.values())}


def only_run(state: Path) -> JournalState:
    """Read the journal of the only run in this XDG_STATE_HOME."""
    (journal,) = state.glob("upgrade-cp/*/*/journal.jsonl")
    return JournalState.of(read_entries(journal))
