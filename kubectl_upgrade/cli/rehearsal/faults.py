"""The `--fault` flag of `rehearse`: which failure to inject, and when.

A fault looks like `client-kill,node=cp1,action=kubeadm-apply`. An *action* is a script that a step runs on a node.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.engine.run_state.events import StepBegins
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.simulation.faults import AT_EVICTIONS, HOOK_CALL, parse_fault
from kubectl_upgrade.simulation.scripts.actions import known_actions
from kubectl_upgrade.steps import STEPS
from kubectl_upgrade.steps.hooks import MOMENTS
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.steps.traits import actions_run
from kubectl_upgrade.text.formatting import some_of

if TYPE_CHECKING:
    from kubectl_upgrade.engine.run_state.events import Event, Watch
    from kubectl_upgrade.simulation.cluster import ModelCluster
    from kubectl_upgrade.simulation.faults import Fault

_HOOKS = tuple(moment.NAME for moment in MOMENTS)


def parse_faults(faults: Sequence[str]) -> list[Fault]:
    """Parse the values of `--fault`. `action=` also accepts a step, whose action may have a different name."""
    try:
        parsed = [parse_fault(words) for words in faults]
    except ValueError as error:
        raise UsageError(f"--fault: {error}", fix="e.g. --fault client-kill,node=cp1,action=kubeadm-apply") from error
    # a hook runs on the operator's machine, so no action on a node has its name
    hooks = [replace(fault, call=fault.call or HOOK_CALL) if fault.action in _HOOKS else fault for fault in parsed]
    return [replace(fault, action=action) for fault in hooks for action in _actions(fault)]


def _actions(fault: Fault) -> tuple[str, ...]:
    """Return the actions at which a fault fires: those of the step that it names, or the defaults of its kind."""
    if fault.action in STEPS:
        return actions_run(STEPS[fault.action]) or (fault.action,)
    if fault.kind == "node-stays-away":
        return tuple(step.ACTION for step in STEPS.values() if issubclass(step, RebootStep))
    return ("kubeadm-apply", "kubeadm-node") if fault.kind == "kubeadm-killed" and not fault.action else (fault.action,)


def check_faults(model: ModelCluster, planned: list[Fault], *, hooks: bool) -> None:
    """Raise UsageError for a fault that can never fire, because the upgrade would appear to have survived it.

    `hooks` is whether the plan runs hooks.
    """
    for fault in planned:
        in_hook = fault.kind == "hook-fails" or fault.call == HOOK_CALL
        known = _HOOKS if in_hook else known_actions()
        if in_hook and not hooks:
            raise UsageError(
                f"--fault {fault.kind}: this plan runs no hooks",
                fix="add your scripts to the hooks directory, plan again, and rehearse that plan",
            )
        if fault.node and fault.node not in model.nodes:
            raise UsageError(
                f"--fault: there is no node {fault.node}", fix=f"for example, node={some_of(list(model.nodes), 6)}"
            )
        if fault.action and fault.action not in known:
            what = "hook" if in_hook else "action"
            raise UsageError(f"--fault: there is no {what} {fault.action}", fix=f"one of {', '.join(known)}")
        if fault.kind in AT_EVICTIONS and (fault.node or fault.action or fault.phase):
            raise UsageError(
                f"--fault {fault.kind} fires at an eviction, which belongs to no node or action",
                fix=f"use `--fault {fault.kind}`, and add nth= for a later eviction",
            )
        if fault.kind == "node-reboot" and not fault.node:
            raise UsageError(
                "--fault node-reboot needs a node", fix=f"for example, node={some_of(list(model.nodes), 6)}"
            )


class Faults:
    """The faults of one rehearsal.

    Faults without `call=` are only armed at the first step, because they would otherwise just hit the initial checks.
    """

    def __init__(self, model: ModelCluster, planned: Sequence[Fault]) -> None:
        self._model = model
        self._waiting = [fault for fault in planned if not fault.call]
        model.faults.add(*(fault for fault in planned if fault.call))

    def watching(self, watch: Watch) -> Watch:
        """Wrap an event receiver, so that the faults are armed when the first step starts."""

        def watched(event: Event) -> None:
            if isinstance(event, StepBegins):
                self._model.faults.add(*self._waiting)
                self._waiting.clear()
            watch(event)

        return watched


def print_faults(model: ModelCluster, faults: Sequence[str]) -> list[str]:
    """Print when each fault fired. Return those that never fired, except random ones."""
    missed = []
    for words in faults:
        parsed = parse_faults([words])
        points = [point for fault, point in model.faults.struck if fault in parsed]
        notify(f"fault {words}: " + ("; ".join(f"fired {point}" for point in points) or "never fired"))
        if not points and parsed[0].probability is None:
            missed.append(words)
    return missed


def advice_for_missed(model: ModelCluster, words: str) -> str:
    """Why a fault has not fired in the finished rehearsal, and one that would."""
    fault = parse_faults([words])[0]
    if fault.kind == "hook-fails" or fault.call:
        return "remove some of its conditions; `kubectl upgrade-cp show PLAN --verbose` lists the steps and hooks"
    if fault.kind in AT_EVICTIONS:
        return "it fires when a drain evicts an application's pod; use a plan that drains workers, or a lower nth="
    return _advice_from_actions(model, fault)


def _advice_from_actions(model: ModelCluster, fault: Fault) -> str:
    ran = [record for record in model.trace if fault.node in {"", record.node}]
    if not ran:
        where = fault.node or "any node"
        return f"this plan runs nothing on {where}; `kubectl upgrade-cp show PLAN --verbose` lists its nodes"
    longest = max(ran, key=lambda record: record.duration)
    place = f"node={longest.node},action={longest.action}"
    if fault.kind == "node-stays-away":
        reboots = [record.node for record in ran if record.action in _actions(replace(fault, action=""))]
        if reboots:
            return f"it delays a planned reboot; try `--fault node-stays-away,node={reboots[0]}`"
        return (
            f"it delays a planned reboot, and this plan does not reboot {fault.node or 'any node'}; "
            f"for an unexpected reboot, try `--fault node-reboot,{place}`"
        )
    if fault.kind == "api-unreachable":
        return "it hits requests to the API server, which belong to no node or action; try `--fault api-unreachable`"
    actions = ", ".join(dict.fromkeys(record.action for record in ran))
    where = f" on {fault.node}" if fault.node else ""
    return f"these actions ran{where}: {actions}; try `--fault {fault.kind},{place}`"
