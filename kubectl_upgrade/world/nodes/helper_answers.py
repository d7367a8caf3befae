"""Parses the answers of helper.sh and probe.sh, our scripts on a node, and turns the helper's refusals into errors.

The helper answers with one status line, which data may follow: `upgrade-cp: exited 0`, `upgrade-cp: busy UNIT` or
`upgrade-cp: held RUN EPOCH OWNER`. The last one quotes the node's *fence*, which names the only client that may change
the node; each takeover of a run raises its epoch. `doing` describes the request, and `said` is the status line.
"""

import re
from base64 import b64decode
from typing import Literal, get_args

from kubectl_upgrade.model.errors import AccessError, LockedError, NodeBusyError, NodeUnreachableError, StepError
from kubectl_upgrade.model.names import REPAIR_RUN_SUFFIX
from kubectl_upgrade.world import FactOutput, Fence, Machine
from kubectl_upgrade.world.ssh.errors import last_lines
from kubectl_upgrade.world.ssh.session import Answer

# our scripts begin each line of an answer with this; login scripts may print other lines before
MARK = b"upgrade-cp: "
_LONGEST_FACT = 262144  # bytes, as in probe.sh
LONGEST_OUTPUT = 65536  # bytes, as in helper.sh
_SHOWN = 200  # characters of an unexpected answer that a message quotes
SEE_LEASE = "`kubectl -n kube-system get lease upgrade-cp -o yaml` shows who holds the lock"
UNIT = re.compile(r"upgrade-cp-[0-9a-f]{8}-[0-9a-f]{12}-[1-9][0-9]{0,3}")
# The helper's answers. Messages repeat parts of them in commands for the operator, so they must match exactly.
_HELD = re.compile(r"held (?:none|[0-9a-f]{32} [1-9][0-9]{0,8} [0-9a-f]{16})")
_BUSY = re.compile(rf"busy {UNIT.pattern}")
_EXITED = re.compile(r"exited [0-9]{1,3}")
_State = Literal["absent", "running", "exited", "interrupted", "stopped"]


def parse_fact(line: bytes) -> tuple[str, FactOutput]:
    """Return the name and the output of a fact (a read-only script), from its line in the answer of probe.sh.

    The line is `upgrade-cp: NAME BASE64`. The decoded text is the script's output, and its exit code on the last line.
    """
    name, _, encoded = line.removeprefix(MARK).decode("ascii").partition(" ")
    printed = b64decode(encoded)
    if len(printed) >= _LONGEST_FACT:
        return name, FactOutput(1, f"it printed more than {_LONGEST_FACT} bytes")
    text, _, exit_code = printed.decode(errors="replace").rpartition("\n")
    return name, FactOutput(int(exit_code), text)


def parse_reply(machine: Machine, doing: str, answer: Answer) -> tuple[str, bytes]:
    """Return the helper's answer and the bytes after it."""
    _, mark, rest = (b"\n" + answer.stdout).partition(b"\n" + MARK)
    line, newline, data = rest.partition(b"\n")
    if not mark or not newline:  # the machine went down, or a login script ended the shell
        raise NodeUnreachableError(
            f"{doing} on {machine.name}: no response from the helper script; stderr: {last_lines(answer.stderr)}",
            "run the command again; if it fails again, check the node for login scripts that exit",
        )
    return line.decode(errors="replace"), data


def whole_lines(output: bytes) -> bytes:
    """An action's output without its incomplete last line."""
    # The next response repeats a partial line. Only a line that fills a whole response is returned in parts.
    return output[: output.rfind(b"\n") + 1] or (output if len(output) >= LONGEST_OUTPUT else b"")


def parse_state(machine: Machine, doing: str, said: str) -> tuple[_State, int | None]:
    """A unit's state, and its exit code if it has exited. Raises AccessError for anything else."""
    name, _, code = said.partition(" ")
    state: _State | None = next((known for known in get_args(_State) if known == name), None)
    if state is None or (not _EXITED.fullmatch(said) if state == "exited" else code):
        raise AccessError(
            f"{doing} on {machine.name}: its record has the unexpected state {said[:_SHOWN]!r}",
            f"check the unit's directory on the node: /var/lib/upgrade-cp/units/{doing.rpartition(' ')[2]}",
        )
    return state, int(code) if code else None


def unexpected_answer(machine: Machine, doing: str, said: str) -> AccessError:
    """The error for an answer that helper.sh never gives."""
    return AccessError(
        f"{doing} on {machine.name}: this response is not from our helper script: {said[:_SHOWN]!r}",
        f"check whether a login script prints such lines, or a machine other than {machine.name} has this address",
    )


def not_holder(machine: Machine, doing: str, said: str, fence: Fence) -> LockedError | AccessError:
    """The error for the answer `held`: the node has another fence, or none."""
    if not _HELD.fullmatch(said):
        return unexpected_answer(machine, doing, said)
    holder = said.removeprefix("held ")
    if holder == "none":
        return LockedError(
            f"{doing} on {machine.name}: the node's fence was removed, so no action may run on it",
            f"the run may have been aborted elsewhere; {SEE_LEASE}",
        )
    run, _, rest = holder.partition(" ")
    epoch, _, _ = rest.partition(" ")
    if run == fence.run:
        return LockedError(
            f"{doing} on {machine.name}: this run was taken over (the node has epoch {epoch}, this client has "
            f"{fence.epoch})",
            f"let the client that took over continue; {SEE_LEASE}. If that client no longer exists, continue with the "
            f"same plan and `--take-over {run[:8]}`, or end the run: `kubectl upgrade-cp abort --run {run[:8]} PLAN`",
        )
    if run.endswith(REPAIR_RUN_SUFFIX):
        return LockedError(
            f"{doing} on {machine.name}: the repair {run[:8]} holds the node",
            f"wait for it to finish; or continue it with `kubectl upgrade-cp apply REPAIR-PLAN --take-over {run[:8]}`; "
            f"or end it with `kubectl upgrade-cp abort --run {run[:8]} REPAIR-PLAN`",
        )
    return LockedError(
        f"{doing} on {machine.name}: run {run} (epoch {epoch}) holds the node",
        f"wait for that run to finish, or abort it where it was started; {SEE_LEASE}. If the Lease does not show that "
        "run, its fence is stale: abort this run if it has started (`kubectl upgrade-cp abort`), then that one "
        f"(`kubectl upgrade-cp abort --run {run[:8]} PLAN`)",
    )


def still_runs(machine: Machine, doing: str, said: str) -> StepError | AccessError:
    """The error for the answer `busy`: another action is running."""
    if not _BUSY.fullmatch(said):
        return unexpected_answer(machine, doing, said)
    unit = said.removeprefix("busy ")
    return NodeBusyError(
        f"{doing} on {machine.name}: {unit} is still running",
        f"wait for it to finish (on {machine.name}: systemctl status {unit}), then run the command again",
        unit=unit,
    )
