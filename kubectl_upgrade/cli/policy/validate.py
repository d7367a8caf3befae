"""Validates a policy as far as that is possible without a cluster."""

from collections.abc import Iterator

from kubectl_upgrade.cli.flags.choices import PlanFlags
from kubectl_upgrade.cli.policy.choices import Choices, merged_choices
from kubectl_upgrade.cli.policy.read import parse_policy
from kubectl_upgrade.cli.policy.warnings import missing_units, short_window
from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.model.errors import PlanError, UsageError
from kubectl_upgrade.model.plan.window import SECONDS_BESIDE_DRAIN
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.review.plan_warnings.base import PlanWarning
from kubectl_upgrade.rules import known_minors, oldest_supported, rules_for
from kubectl_upgrade.text.formatting import duration


def validate_policy(data: bytes, name: str) -> list[PlanWarning]:
    """The warnings of a valid policy. Raises PlanError for an invalid one, as `validate` does for any file."""
    try:
        source = parse_policy(data, name)
        with merged_choices(source, PlanFlags(), frozenset()) as chosen:
            problems = [*_impossible_versions(chosen), *_impossible_window(chosen)]
        source.refuse(problems)
    except UsageError as error:
        raise PlanError(str(error), error.fix) from error
    return [*missing_units(source), *short_window(source, chosen.options)]


def _impossible_versions(chosen: Choices) -> Iterator[Problem]:
    target = chosen.requested.version or chosen.requested.minor
    if target is not None and _is_unknown(target):
        fix = f"choose one up to v{known_minors()[-1]} or latest-patch, or install a newer kubectl upgrade-cp"
        if target < oldest_supported():
            fix = f"choose {oldest_supported().line} or later"
        yield Problem(("to",), f"this version of upgrade-cp does not know {target.line}", fix)
    for index, via in enumerate(chosen.options.via):
        if _is_unknown(via):
            yield Problem(("via", index), f"this version of upgrade-cp does not know {via.line}", "correct it")
        elif target is not None and via >= target and (chosen.requested.version or via.line != target.line):
            yield Problem(("via", index), f"{via} is not older than the target version", "remove it")


def _is_unknown(version: Version) -> bool:
    return rules_for(version) is None and version.line != oldest_supported().line


def _impossible_window(chosen: Choices) -> Iterator[Problem]:
    window = chosen.options.pool_options.window
    if window is not None and window.seconds < SECONDS_BESIDE_DRAIN:
        message = f"it lasts {duration(window.seconds)}, but any node needs {duration(SECONDS_BESIDE_DRAIN)} or more"
        yield Problem(("window",), message, "extend it")
