"""`validate`: check plan files and policies without a cluster."""

from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from kubectl_upgrade.cli.plan_files.plan_file import is_wave, name_of, plan_bytes
from kubectl_upgrade.cli.terminal.output import OutputFlag, write_data, write_text
from kubectl_upgrade.model.errors import PlanError, UsageError
from kubectl_upgrade.model.names import POLICY_KIND
from kubectl_upgrade.text.formatting import several, some_of

if TYPE_CHECKING:
    from kubectl_upgrade.cli.waves.directory import Member
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.repair.plans.plan import RepairPlan
    from kubectl_upgrade.review.plan_warnings.base import PlanWarning
    from kubectl_upgrade.world import Json

_PLAN_AGAIN = "fix the cause and plan again, or waive the check with `plan --waive`"


def validate(
    files: Annotated[
        list[Path], typer.Argument(metavar="PLAN", help="Plans, policies, directories of plans, or - for stdin.")
    ],
    *,
    strict: Annotated[
        bool,
        typer.Option("--strict", help="Also exit 3 for any warning, such as a blocker, a waiver or a removed backup."),
    ] = False,
    allow: Annotated[
        list[str] | None,
        typer.Option(
            "--allow",
            metavar="WARNING",
            help="With --strict: accept this warning, such as waiver/cgroup-v1; repeatable.",
        ),
    ] = None,
    output: OutputFlag = "text",
) -> None:
    """Check that plan files are valid and safe, and print their digests and warnings. Does not contact the cluster.

    For a policy, check everything that does not depend on a cluster; `check -f` does the rest.

    For a directory, also check the file names and that no cluster has two plans, and print one digest for all plans.
    Use --strict in CI: without it, a valid plan passes even if `apply` would refuse it.
    """
    allowed = _allowed(allow or [], strict=strict)
    errors: list[PlanError] = []
    results: list[Json] = []
    for file in files:
        try:
            result, lines = _directory(file, allowed) if is_wave(file) else _file(file, allowed)
        except PlanError as error:  # continue with the other files
            errors.append(error)
            results.append({"file": name_of(file), "valid": False, "message": error.message})
            continue
        results.append(result)
        if output == "text":
            write_text("\n".join(lines))
    if output != "text":
        write_data(results, output)
    if strict:
        errors += _strict_errors(results)
    if errors:
        raise PlanError("\n".join(error.message for error in errors), fix=errors[0].fix)


def _allowed(names: list[str], *, strict: bool) -> frozenset[str]:
    """The values of --allow. Raises UsageError for one that could have no effect."""
    from kubectl_upgrade.review.plan_warnings.base import KINDS, REFUSED

    if names and not strict:
        raise UsageError("--allow has no effect without --strict", fix="add --strict")
    for name in names:
        kind = name.partition("/")[0]
        if kind in REFUSED:
            raise UsageError(f"--allow {name}: `apply` refuses such a plan", fix=_PLAN_AGAIN)
        if kind not in KINDS:
            known = ", ".join(known_kind for known_kind in KINDS if known_kind not in REFUSED)
            raise UsageError(f"--allow {name}: there is no such warning", fix=f"use one of: {known}")
    return frozenset(names)


def _strict_errors(results: list[Json]) -> list[PlanError]:
    """One error for all warnings that are not allowed, or none."""
    plans = (plan for result in results for plan in result.get("plans", [result]))
    disallowed = [
        (plan["file"], warning) for plan in plans for warning in plan.get("warnings", ()) if not warning["allowed"]
    ]
    if not disallowed:
        return []
    files = list(dict.fromkeys(file for file, _ in disallowed))
    message = f"--strict found {several(len(disallowed), 'warning')} in {some_of(files)}"
    if any(warning["name"] == "blocker/retired-steps" for _, warning in disallowed):  # no waiver helps
        return [PlanError(message, fix="create a new plan with `kubectl upgrade-cp plan`")]
    if any(warning["refused"] for _, warning in disallowed):
        return [PlanError(message, fix=_PLAN_AGAIN)]
    flags = " ".join(dict.fromkeys(f"--allow {warning['name']}" for _, warning in disallowed))
    return [PlanError(message, fix=f"change the file, or accept the risk with {flags}")]


def _file(file: Path, allowed: frozenset[str]) -> tuple[Json, list[str]]:
    """The result as data and as lines of text."""
    from kubectl_upgrade.cli.plan_files.recognize_policy import is_policy
    from kubectl_upgrade.repair.plans.schema import validate_any

    data = plan_bytes(file, may_be_policy=True)
    if is_policy(data):
        return _policy(data, name_of(file), allowed)
    plan = validate_any(data, name_of(file))
    result = _result(name_of(file), plan, data, allowed)
    return result, [f"{name_of(file)}: valid, {_versions(plan)}", f"digest {result['digest']}", *result["notes"]]


def _policy(data: bytes, name: str, allowed: frozenset[str]) -> tuple[Json, list[str]]:
    from kubectl_upgrade.cli.policy.validate import validate_policy

    result: Json = {"file": name, "valid": True, "kind": POLICY_KIND, **_warnings(validate_policy(data, name), allowed)}
    return result, [f"{name}: valid policy", *result["notes"]]


def _directory(directory: Path, allowed: frozenset[str]) -> tuple[Json, list[str]]:
    """Like `_file`. The text has only the directory's digest, which is the one that `apply DIR` takes."""
    from kubectl_upgrade.cli.waves.directory import read_wave
    from kubectl_upgrade.planfile import schema

    plans: list[Json] = []
    lines: list[str] = []

    def add(member: Member, plan: Plan, data: bytes) -> None:
        plans.append({"context": member.context, **_result(str(member.file), plan, data, allowed)})
        lines.extend(f"{member.context}: {line}" for line in (f"valid, {_versions(plan)}", *plans[-1]["notes"]))

    wave = read_wave(directory, add, schema.validate)
    result = {"file": str(directory), "valid": True, "digest": wave.digest, "plans": plans}
    return result, [*lines, f"{directory}: {several(len(plans), 'valid plan')}", f"digest {wave.digest}"]


def _result(name: str, plan: Plan | RepairPlan, data: bytes, allowed: frozenset[str]) -> Json:
    from kubectl_upgrade.planfile.plan import digest
    from kubectl_upgrade.repair.plans.plan import RepairPlan
    from kubectl_upgrade.review.plan_warnings import warnings_of
    from kubectl_upgrade.review.repair_review import repair_review

    now = datetime.now(UTC)
    warnings = (
        repair_review(plan, now).warnings if isinstance(plan, RepairPlan) else warnings_of(plan, data, now.date())
    )
    return {
        "file": name,
        "valid": True,
        "from": str(plan.cluster.from_),
        "to": str(plan.cluster.to),
        "digest": digest(plan),
        **_warnings(warnings, allowed),
    }


def _warnings(warnings: Sequence[PlanWarning], allowed: frozenset[str]) -> Json:
    return {
        "notes": [f"{'allowed' if warning.is_allowed(allowed) else 'warning'}: {warning}" for warning in warnings],
        "warnings": [
            {
                "name": warning.name,
                "message": str(warning),
                "refused": warning.refused,
                "allowed": warning.is_allowed(allowed),
            }
            for warning in warnings
        ],
    }


def _versions(plan: Plan | RepairPlan) -> str:
    return " -> ".join(map(str, plan.version_path))
