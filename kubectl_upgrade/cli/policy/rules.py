"""The rules for a policy that the types of its fields cannot express."""

import re
from collections.abc import Iterator

from kubectl_upgrade.cli.flags.workers import whole_seconds, window_of
from kubectl_upgrade.cli.policy.document import Limits, Policy, PolicyPool
from kubectl_upgrade.documents.codec import camel
from kubectl_upgrade.documents.problem import Problem, Where, quote_value
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.planner.order.stage_purposes import STAGES
from kubectl_upgrade.planner.pools.label_pools import OTHER_WORKERS, WORKERS
from kubectl_upgrade.planner.pools.selectors import SELECTOR_FIX, selector_test
from kubectl_upgrade.steps import STEPS

DURATIONS = ("soak", "drain_timeout", "drain_limit")
# Names that a pool cannot have. Its stage is named after it, so it must differ from the built-in stages, some of which
# are named after their only step.
_RESERVED = frozenset({*STAGES, *STEPS, OTHER_WORKERS}) - {WORKERS}
# what the planner appends for the parts of a pool, and for its canary stage
_SUFFIXES = re.compile(r"(?:-[0-9]+)?(?:-canary)?$")


def violations(policy: Policy) -> Iterator[Problem]:
    """The problems of a policy whose fields all have the right type."""
    yield from _durations(policy, ())
    if policy.window is not None:
        try:
            window_of(policy.window)
        except UsageError as error:
            yield Problem(("window",), re.sub("^--window:? ", "", error.message), error.fix)
    for key, items in (("select", policy.select), ("exclude", policy.exclude)):
        for index, item in enumerate(items or ()):
            yield from _selector(item, (key, index))
    for index, pool in enumerate(policy.pools):
        yield from _pool(policy, pool, index)
    checks = [waiver.check for waiver in policy.waivers]
    for index, check in enumerate(checks):
        if check in checks[:index]:
            yield Problem(("waivers", index, "check"), f"{check} is waived twice", "keep one of the waivers")


def seconds_of(name: str, text: str) -> int | None:
    """The value of a field in DURATIONS, or None for a soak of 0. Raises ValueError if it is out of range."""
    return None if name == "soak" and re.fullmatch("0+[hms]?", text) else whole_seconds(text)


def _durations(limits: Limits, where: Where) -> Iterator[Problem]:
    for name in DURATIONS:
        try:
            if (text := getattr(limits, name)) is not None:
                seconds_of(name, text)
        except ValueError as error:
            yield Problem((*where, camel(name)), f"{quote_value(text)} is out of range", str(error))


def _selector(text: str, where: Where) -> Iterator[Problem]:
    try:
        selector_test(text)
    except ValueError as error:
        yield Problem(where, str(error), SELECTOR_FIX)


def _pool(policy: Policy, pool: PolicyPool, index: int) -> Iterator[Problem]:
    """Yield the problems of one pool: in its durations, its selector and its name."""
    where, earlier = ("pools", index), policy.pools[:index]
    yield from _durations(pool, where)
    if pool.selector is not None:
        yield from _selector(pool.selector, (*where, "selector"))
    elif any(other.selector is None for other in earlier):
        yield Problem(where, "a second pool has no selector", "only one pool can take the workers that match no other")
    # `web-2` and `web-canary` could collide with the stages that the planner generates for a pool `web`
    bases = {_SUFFIXES.sub("", pool.name, count=1), pool.name.removesuffix("-canary")} - {pool.name}
    if pool.name in {other.name for other in earlier}:
        yield Problem((*where, "name"), f"two pools have the name {pool.name}")
    elif pool.name in _RESERVED or bases & {*_RESERVED, WORKERS, *(other.name for other in policy.pools)}:
        message = f"a plan may need the name {pool.name} for another stage"
        yield Problem((*where, "name"), message, f"choose another, such as {pool.name}-nodes")
