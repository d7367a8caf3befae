"""Finds workloads that failed together soon after one drain or reboot, although each failure alone looks unrelated."""

from collections.abc import Iterable, Sequence

from kubectl_upgrade.workloads.excuses.scope import SETTLE_SECONDS
from kubectl_upgrade.workloads.health import NODE, Health, Workload
from kubectl_upgrade.workloads.regressions.compare import Regression

_SEVERAL = 3


def after_one_disruption(
    unrelated: Sequence[Regression], disruptions: Iterable[tuple[float, float]], health: Health
) -> list[Regression]:
    """Return those `unrelated` regressions that began together, during or soon after one drain or reboot.

    `disruptions` says when each of those began and ended. The pods of a failed Node are omitted, because they have a
    cause of their own.
    """
    failures = [
        (regression.replica.failed_at, regression)
        for regression in unrelated
        if regression.replica
        and regression.replica.pod
        and not health.tally(Workload(NODE, regression.replica.node)).unready
    ]
    if len(failures) < _SEVERAL:
        return []
    coinciding: dict[tuple[Workload, str], Regression] = {}
    for began, ended in disruptions:
        together = [
            regression for failed_at, regression in failures if int(began) <= failed_at <= ended + SETTLE_SECONDS
        ]
        if len({regression.workload for regression in together}) >= _SEVERAL:
            coinciding |= {regression.key: regression for regression in together}
    return list(coinciding.values())
