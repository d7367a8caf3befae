"""`apply DIR` and `prepare DIR`: read all clusters, ask once, run their plans, and print how each has ended.

A *wave* is a directory with one plan for each cluster, named after its kubeconfig context. A *campaign* is the name
that --campaign gives to a rollout. Under it, each cluster records its own progress, so any machine can continue it.

The states of a cluster that matter here:
- `done`, or `ready` after `prepare`: it has finished.
- `pending`, `running`: it has not started, or not ended. `waiting`: its maintenance window is closed.
- `paused`: its campaign needs --approve to continue. `stopped`: by a signal, --pause-after or another safe stop.
- `failed`: its run has ended with an error. `outage`: its plan is done, but an application is down.
- `locked`: another run or campaign holds it. `invalid`: its context or its plan file is wrong.
"""

import gc
import signal
import sys
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial
from importlib import import_module
from pathlib import Path
from shlex import quote

from kubectl_upgrade.advice.apply_command import ApplyCommand
from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.cli.flags.digest import require_digest
from kubectl_upgrade.cli.settings import Settings, config_path
from kubectl_upgrade.cli.terminal.output import ProgressForm, json_line, notify
from kubectl_upgrade.cli.terminal.suggested import remember
from kubectl_upgrade.cli.waves.children import Children, Line
from kubectl_upgrade.cli.waves.counter import quiet_seconds
from kubectl_upgrade.cli.waves.directory import Member, Wave, read_wave, refuse
from kubectl_upgrade.cli.waves.lock import directory_lock
from kubectl_upgrade.cli.waves.one_cluster import Work, run_cluster, unless_in_campaign
from kubectl_upgrade.cli.waves.runner import Runner, write_line
from kubectl_upgrade.cli.waves.survey import survey
from kubectl_upgrade.cli.waves.table import totals, wave_data, wave_table
from kubectl_upgrade.engine.campaigns.campaign import ClusterState
from kubectl_upgrade.engine.run_state.campaign_state import Campaign
from kubectl_upgrade.model.errors import (
    OutageError,
    PlanError,
    StepError,
    StoppedError,
    TerminatedError,
    UpgradeError,
    UsageError,
)
from kubectl_upgrade.operations.wave_queue import WaveQueue, needs_apply, needs_prepare
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.review.plan_warnings.risks import risks
from kubectl_upgrade.text.formatting import several, some_of
from kubectl_upgrade.text.redaction import redacted

# each cluster runs in a forked child process, which needs these modules
_USED_BY_CHILDREN = (
    "cli.terminal.progress",
    "engine.apply",
    "operations.prepare",
    "report.run_summary",
    "world.hooks.directory",
    "world.api.client",
    "world.nodes.helper_client",
    "world.state.directory",
)
_FINISHED = {"done", "ready"}
# unfinished, but nothing has gone wrong
_WAITING = {"pending", "running", "waiting", "paused", "stopped"}


@dataclass(frozen=True, slots=True, kw_only=True)
class WaveOptions:
    """What the operator has chosen for a wave."""

    parallel: int
    progress: ProgressForm
    max_failures: int | None = None
    """None: no number of failures halts the wave"""
    pinned: str = ""
    """the value of --digest"""
    confirm: bool = False
    campaign: Campaign | None = None
    command: ApplyCommand | None = None
    """the arguments of `apply`, for the command that continues; None for `prepare`"""
    ended: Callable[[Wave, Mapping[str, ClusterState], int], None] = lambda *_: None
    """gets the final state of each cluster, and the number of clusters that had anything to do"""


def apply_wave(
    directory: Path, connection: Connection, options: WaveOptions, work: Work, check: Callable[[Plan], None]
) -> None:
    """Call `work` for every plan that is not done, and raise an error unless all clusters finish.

    `check` is called with each plan first, and raises UsageError if the command's flags do not fit it.
    """
    with _last_event(options.progress) as last_event:
        summary = _Summary(check)
        wave = read_wave(directory, summary.add)
        fix = "apply the directory that was reviewed: the digest covers every plan and its file's context"
        require_digest(options.pinned, wave.digest, str(directory), fix)
        if options.confirm and not sys.stdin.isatty():
            raise UsageError("there is no terminal to ask for confirmation", fix="add --yes")
        with directory_lock(directory):
            states = _checked_states(wave, connection, options.campaign)
            if options.campaign is None:
                states = {context: _without_campaign(cluster) for context, cluster in states.items()}
                work = partial(unless_in_campaign, work)
            wanted = {context for context, cluster in states.items() if needs_apply(cluster, options.campaign)}
            if options.confirm and wanted:
                _confirm(summary, wanted, options)
            queue = WaveQueue(states, wanted, options.max_failures)
            runner = Runner(wave, queue, partial(run_cluster, connection, work, "done"), options.parallel)
            _run(wave, queue, runner, options, last_event)


def _without_campaign(cluster: ClusterState) -> ClusterState:
    """Return the cluster's state for an `apply` without --campaign.

    A maintenance plan (which changes no version) has the same digest each time that it is due. If an earlier campaign
    has finished it, the cluster is reported as `locked`, because `done` would suggest that this command has run it.
    """
    if cluster.state == "done" and cluster.repeatable and cluster.campaign:
        return replace(
            cluster, state="locked", message="this maintenance has run before; repeat it with a new --campaign"
        )
    return cluster


def prepare_wave(directory: Path, connection: Connection, options: WaveOptions, work: Work) -> None:
    """Prepare every cluster whose upgrade has not started."""
    with _last_event(options.progress) as last_event:
        wave = read_wave(directory)
        with directory_lock(directory):
            states = _checked_states(wave, connection, None)
            # only `apply` fails for an outage; the plan itself is done
            states |= {name: replace(one, state="done") for name, one in states.items() if one.state == "outage"}
            queue = WaveQueue(states, {context for context, cluster in states.items() if needs_prepare(cluster)}, None)
            runner = Runner(wave, queue, partial(run_cluster, connection, work, "ready"), options.parallel)
            _run(wave, queue, runner, options, last_event)


def _checked_states(wave: Wave, connection: Connection, campaign: Campaign | None) -> dict[str, ClusterState]:
    """Read the state of every cluster, by context, and print the totals.

    A child process does the reading, because that starts threads, after which the parent could not fork safely. Raises
    PlanError if a plan's file name is not a context, or if that context leads to another cluster.
    """
    states: dict[str, ClusterState] = {}
    _load_for_children(connection)
    with Children[dict[str, ClusterState]]() as children:
        children.start("survey", partial(survey, wave, connection, quiet_seconds(), campaign.name if campaign else ""))
        while children:
            for event in children.events(1):
                if isinstance(event, Line):
                    notify(event.text)
                elif event.result is None:
                    raise StepError(f"the process that reads the clusters {event}; nothing was changed", "try again")
                else:
                    states = event.result
    fix = "check that each plan is named after its cluster's context, and that `kubectl --context NAME` reaches it"
    invalid = (member for member in wave.members if states[member.context].state == "invalid")
    refuse([PlanError(f"{member.file}: {states[member.context].message}", fix) for member in invalid])
    counted = totals(cluster.state for cluster in states.values())
    notify(f"{quote(str(wave.directory))}, {counted}; digest {wave.digest}")
    return states


def _load_for_children(connection: Connection) -> None:
    """Import and build once what every child needs. They then share that memory with the parent."""
    for module in _USED_BY_CHILDREN:
        import_module(f"kubectl_upgrade.{module}")
    settings = Settings(config_path())
    connection.configured_ssh(settings)  # report invalid settings once, not for each cluster
    connection.configured_password(settings).share_with_children()
    remember(connection)
    gc.freeze()  # a garbage collection in a child would write to every object, and so copy its page


@dataclass(slots=True)
class _Summary:
    """Collects the lines of the confirmation prompt while the plans are read, and checks the flags against each."""

    check: Callable[[Plan], None]
    contexts: dict[str, list[str]] = field(default_factory=dict)
    """what a plan does, or a warning about it → the contexts that it applies to"""

    def add(self, member: Member, plan: Plan, _: bytes) -> None:
        try:
            self.check(plan)
        except UsageError as error:
            raise UsageError(f"{member.file}: {error.message}", error.fix) from error
        does = f"{plan.purpose} {' -> '.join(map(str, plan.version_path))}"
        for line in (does, *(f"warning: {risk}" for risk in risks(plan))):
            self.contexts.setdefault(line, []).append(member.context)


def _confirm(summary: _Summary, wanted: set[str], options: WaveOptions) -> None:
    """Ask once for the whole wave. Raises StoppedError unless the answer is `yes`."""
    tolerated = several(options.max_failures or 0, "failure")
    notify(f"\nThis runs {several(len(wanted), 'plan')}, {options.parallel} at a time, and tolerates {tolerated}:")
    for line, contexts in sorted(summary.contexts.items(), key=lambda item: item[0].startswith("warning")):
        if affected := [context for context in contexts if context in wanted]:
            notify(f"  {line} ({some_of(affected)})")
    if options.campaign is None:
        notify("Without --campaign, paused and failed runs continue, and a finished maintenance runs again.")
    print("Type `yes` to continue: ", end="", file=sys.stderr, flush=True)
    if sys.stdin.readline().strip() != "yes":
        raise StoppedError("not confirmed; nothing was changed", resumable=False)


def _run(wave: Wave, queue: WaveQueue, runner: Runner, options: WaveOptions, last_event: dict[str, object]) -> None:
    """Run the queued clusters, print the final table, and raise an error unless all have finished.

    Also adds the final states to `last_event`, the fields of the JSON event `wave-ends`.
    """
    if options.progress == "json":
        _write_event("wave-begins", **wave_data(wave, queue.states))
    queued = len(queue.queued)
    runner.run()
    options.ended(wave, queue.states, queued)
    last_event |= wave_data(wave, queue.states)
    notify()
    for line in wave_table(wave, queue.states, sys.stderr, nodes=False):
        notify(line)
    if error := _outcome(queue, runner.signals, options):
        if options.command:
            error.apply_again = _apply_again(options.command, options, queue.states)
        raise error


def _apply_again(typed: ApplyCommand, options: WaveOptions, states: Mapping[str, ClusterState]) -> str:
    """Return the `apply` command that continues the wave: the operator's own, with the next approvals and pause.

    It approves the paused clusters, or the failed ones if none is paused. It never accepts an outage.
    """
    paused = [cluster.approval for cluster in states.values() if cluster.state == "paused" and cluster.approval]
    failed = [cluster.approval for cluster in states.values() if cluster.state == "failed" and cluster.approval]
    command = replace(typed, approve=tuple(dict.fromkeys((*typed.approve, *(paused or failed)))))
    if (following := _next_pause_after(states)) is not None:
        command.pause_after = following
    parallel = f" --parallel {options.parallel}" if options.parallel > 1 else ""
    return f"{command}{parallel}" + (f" --max-failures {options.max_failures}" if options.max_failures else "")


def _next_pause_after(states: Mapping[str, ClusterState]) -> str | None:
    """Return the --pause-after that the continuing command needs.

    - A stage such as `v1.36.2/add-ons`: all clusters have reached the pause, and this is the next one for all of them.
    - "": all unfinished clusters have passed their last pause, so the flag is dropped.
    - None: the flag stays as it is, because a cluster has not reached the pause, or no one value fits all plans.
    """
    values = {cluster.next_pause_after for cluster in states.values() if cluster.state not in _FINISHED}
    # the plan of a finished cluster may lack the stage that the others would pause after
    if values != {""} and any(cluster.state in _FINISHED for cluster in states.values()):
        return None
    return values.pop() if len(values) == 1 else None


def _outcome(queue: WaveQueue, signals: list[int], options: WaveOptions) -> UpgradeError | None:
    """Return the error that the command ends with, or None if every cluster has finished.

    It is StoppedError (exit code 8) if the unfinished clusters only wait to be continued, OutageError (9) if the only
    problems are outages, TerminatedError (143) after SIGTERM in a campaign, and otherwise StepError (5).
    """
    left = {context: cluster for context, cluster in queue.states.items() if cluster.state not in _FINISHED}
    if not left:
        return None
    message = f"{len(left)} of {several(len(queue.states), 'cluster')} did not finish: {_by_state(left)}"
    outages = [context for context, cluster in left.items() if cluster.state == "outage"]
    if outages:
        message = f"applications are down in {some_of(outages)}; {totals(one.state for one in queue.states.values())}"
    if options.campaign is not None and signal.SIGTERM in signals:
        return TerminatedError(f"terminated; {message}", fix="run the same command again to continue")
    if queue.halted and queue.queued:
        message += f"; {len(queue.queued)} did not start, because failures exceed --max-failures"
    again = f"run {'apply' if options.command else 'prepare'} again{_approvals(left)}"
    is_at_pause = all(cluster.state == "stopped" and cluster.next_pause_after is not None for cluster in left.values())
    if is_at_pause and _next_pause_after(queue.states) is None:
        again += "; the plans have different hops, so apply them one at a time, or leave out --pause-after"
    if outages and all(cluster.state in {*_WAITING, "outage"} for cluster in left.values()):
        return OutageError(message, fix=f"repair the workloads in the table, then {again}")
    if all(cluster.state in _WAITING for cluster in left.values()) and (signals or not queue.queued):
        return StoppedError(message, fix=f"to continue, {again}")
    return StepError(message, fix=f"fix the causes in the table, then {again}")


def _approvals(states: Mapping[str, ClusterState]) -> str:
    """Return lines that say which --approve values continue the paused clusters, the failed ones, and the outages.

    Each kind has its own line, so that approving the canaries does not also retry what has failed.
    """
    lines = ""
    kinds = (
        ("paused", "continue", "paused cluster"),
        ("failed", "retry", "failed cluster"),
        ("outage", "accept", "outage"),
    )
    for state, verb, noun in kinds:
        if values := [cluster.approval for cluster in states.values() if cluster.state == state and cluster.approval]:
            lines += f"\n      to {verb} {several(len(values), noun)}, add: --approve {','.join(values)}"
    return lines


def _by_state(states: Mapping[str, ClusterState]) -> str:
    """Count the clusters in each state: `3 paused, 1 failed`."""
    return ", ".join(
        f"{count} {state}" for state, count in Counter(cluster.state for cluster in states.values()).most_common()
    )


@contextmanager
def _last_event(progress: ProgressForm) -> Iterator[dict[str, object]]:
    """With `--progress json`, end with the event `wave-ends`. The caller adds fields to the dictionary."""
    fields: dict[str, object] = {"exitCode": 1, "message": "interrupted", "fix": ""}
    try:
        yield fields
        fields |= {"exitCode": 0, "message": ""}
    except UpgradeError as error:
        fields |= {"exitCode": error.exit_code, "message": redacted(str(error)), "fix": redacted(error.fix)}
        raise
    except KeyboardInterrupt:
        fields["exitCode"] = 128 + signal.SIGINT
        notify("interrupted" if "clusters" in fields else "interrupted; nothing was changed")
        raise
    finally:
        if progress == "json":
            _write_event("wave-ends", **fields)


def _write_event(event: str, **fields: object) -> None:
    write_line(json_line({"time": datetime.now(UTC).isoformat(timespec="milliseconds"), "event": event, **fields}))
