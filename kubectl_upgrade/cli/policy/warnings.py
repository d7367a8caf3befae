"""Warns about values in a policy that are valid, but probably not what its author meant."""

from collections.abc import Iterator

from kubectl_upgrade.cli.policy.document import Limits
from kubectl_upgrade.cli.policy.read import PolicySource
from kubectl_upgrade.cli.policy.rules import DURATIONS
from kubectl_upgrade.decisions.wait_limit import DRAIN_SECONDS
from kubectl_upgrade.documents.codec import camel
from kubectl_upgrade.documents.problem import Where
from kubectl_upgrade.model.plan.window import DAY_SECONDS, SECONDS_BESIDE_DRAIN
from kubectl_upgrade.planner.options import Options, PoolLimits
from kubectl_upgrade.review.plan_warnings.base import PlanWarning
from kubectl_upgrade.text.formatting import duration, several


def missing_units(source: PolicySource) -> Iterator[PlanWarning]:
    """Durations that are only a number, which means seconds."""
    sections: dict[Where, Limits] = {(): source.policy}
    sections |= {("pools", index): pool for index, pool in enumerate(source.policy.pools)}
    for where, limits in sections.items():
        for name in DURATIONS:
            text, key = getattr(limits, name) or "", camel(name)
            if not text.isdigit() or int(text) == 0:
                continue
            number = int(text)
            fix = f"write `{number}s` if you mean that"
            if 60 * number <= DAY_SECONDS:
                fix += f", or `{number}m` for minutes"
            message = f"{source.at(*where, key)}: `{key}: {text}` has no unit, so it means {several(number, 'second')}"
            yield PlanWarning("no-unit", f"{message}; {fix}", subject=key)


def short_window(source: PolicySource, options: Options) -> Iterator[PlanWarning]:
    """A window in which no drain fits. Only `check` and `plan` know whether nodes are drained, and how many."""
    window = options.pool_options.window
    sections: tuple[Options | PoolLimits, ...] = (options, *(pool.limits for pool in options.label_pools))
    timeouts = (limits.drain_seconds or DRAIN_SECONDS for limits in sections if limits.drain)
    needed = SECONDS_BESIDE_DRAIN + max(timeouts, default=0)
    if window is not None and window.seconds < needed:
        yield PlanWarning(
            "short-window",
            f"{source.at('window')}: the window lasts {duration(window.seconds)}, but a node that is drained may take "
            f"{duration(needed)}; extend the window, or lower `drainTimeout`",
        )
