"""Builds the command that repeats a plan's choices, from the policy file and the flags that its header records.

No digest covers the header, and operators paste the result into a shell. So only the flags in the tables below are
copied, and one that accepts a risk only if the plan's body shows that it was accepted.
"""

import re
import shlex
from collections.abc import Callable, Collection, Iterator

from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.targets import stages_of
from kubectl_upgrade.planner.default_plan import maintenance_in
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.steps.software.binaries import TryControlPlane
from kubectl_upgrade.text.redaction import redacted

# a flag, and its value unless it is a switch
type Choice = tuple[str, ...]

_HARMLESS_SWITCHES = {"--pause-after-canary", "--two-step", "--surge", "--restart-once", "--no-restart-once"}
_HARMLESS_SWITCHES |= {"--no-kubelet-via-endpoint"}
_HARMLESS_VALUES = {"--to", "--canary", "--soak", "--select", "--exclude", "--window", "--probe-workers"}
_HARMLESS_VALUES |= {"--drain-timeout", "--drain-limit"}
# switch → whether the body confirms it
_RISKY_SWITCHES: dict[str, Callable[[Plan], object]] = {
    "--force": lambda plan: plan.waives("no-upgrade-in-process"),
    "--no-drain": lambda plan: plan.undrained and not plan.steps_of(DrainNode),
    "--no-trial": lambda plan: not plan.steps_of(TryControlPlane),
    "--no-hooks": lambda plan: not plan.hooks,
    "--no-availability-probe": lambda plan: plan.availability is None,
    "--reconfigure": lambda plan: plan.reviewed_configuration,
    "--renew-certificates": lambda plan: plan.renews_certificates,
}
# flag → the values that the body confirms; versions without their `v`
_RISKY_VALUES: dict[str, Callable[[Plan], Collection[object]]] = {
    "--via": lambda plan: {hop.to.bare for hop in plan.hops},
    "--waive": lambda plan: {
        f"{waiver.check}={waiver.reason}{end}" for waiver in plan.waivers for end in ("", f"@until={waiver.until}")
    },
    "--waive-until": lambda plan: {waiver.until for waiver in plan.waivers},
    "--may-lose": lambda plan: {
        *plan.may_lose,
        *(kind for step in plan.steps_of(TryControlPlane) for kind in step.may_lose),
    },
    "--max-unavailable": lambda plan: {"1", *(stage.max_unavailable for _, stage, _ in stages_of(plan))},
    "--max-failures": lambda plan: {str(stage.max_failures) for _, stage, _ in stages_of(plan)},
    "--on-drain-timeout": lambda plan: {"stop", *(drain.on_timeout for drain in plan.steps_of(DrainNode))},
    "--os-updates": lambda plan: {"none", getattr(maintenance_in(plan), "updates", None)},
    "--reboot": lambda plan: {"never", *(step.when for step in plan.steps_of(RebootStep))},
    "--containerd": lambda plan: {plan.containerd, plan.containerd.rpartition(".")[0]},
}
SWITCHES = {*_HARMLESS_SWITCHES, *_RISKY_SWITCHES}
WITH_VALUE = {"-f", *_HARMLESS_VALUES, *_RISKY_VALUES}
_POLICY_NAME = re.compile(r"\w[^/]*")
_LONGEST_VALUE = 400
_NEXT_LINE = "\n      "


def plan_again(
    plan: Plan, *, reached: Version | None = None, exclude: Collection[str] = (), all_workers: bool = False
) -> str:
    """Return the command that makes this plan again, followed by a line for each thing that the operator must add.

    `reached`: what all API servers run. `exclude`: more workers to leave out. `all_workers`: leave none out.
    """
    name = "rollback" if plan.is_rollback else "plan"
    recorded = _recorded_choices(plan.origin, name)
    if recorded is None and plan.is_maintenance:
        return "repeat the command that made this plan, with another file for -o"
    kept = [choice for choice in recorded or () if _is_confirmed(plan, *choice)]
    notes = ["add the policy file and the flags of this plan, which are not recorded"] if recorded is None else []
    if doubtful := dict.fromkeys(choice[0] for choice in recorded or () if choice not in kept):
        notes.append(f"check whether you need {', '.join(doubtful)}: the plan does not confirm that part of its header")
    if any(choice[0] == "-f" for choice in kept):
        notes.append("correct -f if the policy is in another directory" + (", or excludes them" if all_workers else ""))
    words = [name]
    # without --to, `plan` could choose the next minor version
    if plan.purpose == "upgrade" or (plan.is_maintenance and any(choice[0] == "--to" for choice in kept)):
        words += ["--to", str(plan.cluster.to)]
    omitted = {"--to", "--select", "--exclude"} if all_workers else {"--to"}
    for choice in kept:
        if choice[0] not in omitted and not (reached and _is_passed(plan, reached, *choice)):
            words += choice
    words += [word for node in sorted(exclude) for word in ("--exclude", node)]
    return _NEXT_LINE.join((f"kubectl upgrade-cp {shlex.join(words)} -o new.yaml", *notes))


def _recorded_choices(origin: str, name: str) -> list[Choice] | None:
    """Parse the flags from the header's `... with: kubectl upgrade-cp plan --to v1.35.4 --surge`.

    Returns None unless the header has a complete command of this name, with only known flags.
    """
    _, is_recorded, arguments = f"{origin} ".partition(f"with: kubectl upgrade-cp {name} ")
    try:
        choices = list(_choices(iter(shlex.split(arguments))))
    except ValueError:
        return None
    # redaction could remove a quote when the command is printed
    quoted = shlex.join(word for choice in choices for word in choice)
    return choices if is_recorded and redacted(quoted) == quoted else None


def _choices(words: Iterator[str]) -> Iterator[Choice]:
    """Pair each flag with its value. A positional version becomes `--to`.

    Raises ValueError for a word that `plan` does not write, such as the `...` of a header that was too long.
    """
    for word in words:
        if word.removesuffix("=false") in SWITCHES:
            yield (word,)
        elif word in WITH_VALUE:
            value = next(words, "--")
            yield word, "POLICY" if (word, value) == ("-f", "-") else value
        elif re.fullmatch(r"v?[0-9.]+[0-9]|latest-patch", word):
            yield "--to", word
        else:
            raise ValueError(word)


def _is_confirmed(plan: Plan, flag: str, value: str = "") -> bool:
    """Whether the flag may be copied: its value is safe to paste, and the plan's body shows any risk as accepted."""
    # a value must not look like a flag, or be a place where a terminal's line is wrapped
    if value.startswith("-") or shlex.quote(value).endswith((",", ".", ":")) or len(value) > _LONGEST_VALUE:
        return False
    if "\\" in value:  # in fish, it escapes the closing quote
        return False
    if flag in _RISKY_SWITCHES:
        return bool(_RISKY_SWITCHES[flag](plan))
    if flag == "--may-lose":
        return all(name in _RISKY_VALUES[flag](plan) for name in value.split(","))
    if flag in _RISKY_VALUES:
        return re.sub(r"^v(?=\d)", "", value) in _RISKY_VALUES[flag](plan)
    return flag != "-f" or _POLICY_NAME.fullmatch(value) is not None


def _is_passed(plan: Plan, reached: Version, flag: str, value: str = "") -> bool:
    """Whether the flag refers to a hop that the control planes have completed. `plan` would refuse it."""
    if flag == "--via":
        return Version.parse(value) <= reached
    return flag == "--two-step" and reached.line == plan.cluster.to.line
