"""Merges a policy file (`plan -f FILE`) with the flags on the command line.

A policy's fields have the names of flags. It sets them at its top level for the whole plan, and in `pools` for one
group of workers. The result is a `PlanFlags`, as if all values had been given as flags.

A *canary* is a worker that is upgraded before the rest of its pool, and a *soak* is a wait after the canaries. A
*waiver* accepts the findings of a check until a date.
"""

import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass, fields, replace
from typing import Any

from kubectl_upgrade.cli.flags.choices import PlanFlags
from kubectl_upgrade.cli.flags.planning import waivers_of
from kubectl_upgrade.cli.policy.document import Limits, PolicyPool
from kubectl_upgrade.cli.policy.read import PolicySource
from kubectl_upgrade.cli.policy.rules import DURATIONS, seconds_of
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.documents.codec import camel
from kubectl_upgrade.documents.problem import Problem, Where
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.names import DRAIN
from kubectl_upgrade.planner.options import LabelPool, PoolLimits
from kubectl_upgrade.text.formatting import some_of

_FLAGS = frozenset(field.name for field in fields(PlanFlags))
# the flags that have no effect without a canary
_AFTER_CANARY = frozenset({"soak", "pause_after_canary"})


def flag_values(section: Limits) -> dict[str, Any]:
    """Return the flags that a policy's top level or one of its pools sets, by their names in `PlanFlags`.

    The values have the form of parsed flags: `drain: false` becomes `no_drain=True`, and `soak: 10m` becomes 600.
    """
    values: dict[str, Any] = {}
    for name, value in ((field.name, getattr(section, field.name)) for field in fields(section)):
        if value is None:
            continue
        if f"no_{name}" in _FLAGS:
            values[f"no_{name}"] = not value
        elif name in DURATIONS:
            values[name] = seconds_of(name, value)
        elif name in _FLAGS:
            values[name] = list(value) if isinstance(value, tuple) else value
    return values


@dataclass(frozen=True, slots=True)
class Merge:
    """One policy and one command line. A flag overrides the whole file, and a pool overrides the top level."""

    source: PolicySource
    given: PlanFlags
    """the values of all flags, including the defaults of those that are not on the command line"""
    typed: frozenset[str]
    """the names of the flags that are on the command line; only these override the file"""

    def flags(self) -> PlanFlags:
        """Return the merged flags for the plan as a whole. Raises UsageError for an invalid waiver."""
        flags = replace(self._top_level_flags(), waive=[*self._waivers(), *(self.given.waive or ())])
        # A soak without a canary is normally an error. It is not if the soak is meant for the canaries of some pools,
        # or if `--canary 0` has removed the canary that the file's soak belongs to.
        for_pools = any(self._pool_flags(pool).canary for pool in self.source.policy.pools)
        canary_removed = "canary" in self.typed and not self.typed & _AFTER_CANARY
        return _drop_soak_without_canary(flags) if for_pools or canary_removed else flags

    def pools(self) -> tuple[LabelPool, ...]:
        """Return the file's pools with their merged limits, and print a note for each limit that a flag overrides."""
        pools = self.source.policy.pools
        for name in sorted(self._overridden):
            if names := [pool.name for pool in pools if name in flag_values(pool)]:
                notify(f"note: {_flag(name)} also overrides {_key(name)} of these pools: {some_of(names)}")
        return tuple(self._label_pool(pool, index) for index, pool in enumerate(pools))

    def origins(self) -> dict[str, str]:
        """Return where the top level of the file sets each flag, for messages: `--to` → `upgrade.yaml:3:5: ...`."""
        keys = {_flag(name): _key(name) for name in self._values_from(self.source.policy)}
        return {flag: f"{self.source.at(key)}: `{key}` sets {flag}" for flag, key in keys.items()}

    @property
    def _overridden(self) -> frozenset[str]:
        """The names of the flags whose values in the file are ignored. A version as an argument counts as --to."""
        return self.typed | ({"to"} if "version" in self.typed else set())

    def _values_from(self, section: Limits) -> dict[str, Any]:
        """Return the flags that this section of the file sets, except those that the command line overrides."""
        return {name: value for name, value in flag_values(section).items() if name not in self._overridden}

    def _top_level_flags(self) -> PlanFlags:
        """Return the command line merged with the top level of the file. Each pool starts from these flags.

        --exclude and --may-lose add to the file's lists instead of replacing them: excluding one more worker must not
        upgrade those that the file excludes.
        """
        policy = self.source.policy
        values = self._values_from(policy)
        values["exclude"] = [*(policy.exclude or ()), *(self.given.exclude or ())]
        values["may_lose"] = [*(policy.may_lose or ()), *(self.given.may_lose or ())]
        return replace(self.given, **values)

    def _pool_flags(self, pool: PolicyPool) -> PlanFlags:
        """Return the flags that apply to one pool: those of the top level, overridden by the pool's own."""
        return replace(self._top_level_flags(), **self._values_from(pool))

    def _label_pool(self, pool: PolicyPool, index: int) -> LabelPool:
        """Convert a pool to the planner's form. Raises UsageError if its own soak or pause has no canary."""
        flags = self._pool_flags(pool)
        if not flags.canary and "canary" not in self.typed:
            keys = (camel(name) for name, value in self._values_from(pool).items() if name in _AFTER_CANARY and value)
            self.source.refuse([Problem(("pools", index, key), "it needs a canary", "add `canary: 2`") for key in keys])
        flags = _drop_soak_without_canary(flags)
        return LabelPool(
            name=pool.name,
            selector=pool.selector or "",
            optional=pool.optional,
            limits=PoolLimits(
                max_unavailable=flags.share(),
                drain=not flags.no_drain,
                drain_seconds=flags.drain_timeout,
                pool_options=flags.pool_options(),
            ),
            source=self.source.at("pools", index),
        )

    def _waivers(self) -> list[str]:
        """The file's waivers as values of --waive, except those that the command line replaces."""
        given = self.given
        replaced = {waiver.check for waiver in waivers_of(given.waive, given.waive_until, force=given.force)}
        if "no_drain" in self.typed and not given.no_drain:
            replaced.add(DRAIN)
        words, problems = [], list(self._undated_drains(replaced))
        for index, waiver in enumerate(self.source.policy.waivers):
            if waiver.check in replaced:
                continue
            words.append(f"{waiver.check}={waiver.reason}@until={waiver.until}")
            try:
                waivers_of(words[-1:], "", force=False)
            except UsageError as error:
                message = re.sub("^--waive:? ", "", error.message.replace(repr(words[-1]), waiver.check))
                problems.append(Problem(("waivers", index), message, "" if "--waive" in error.fix else error.fix))
        self.source.refuse(problems)
        return words

    def _undated_drains(self, replaced: Collection[str]) -> Iterator[Problem]:
        """Yield a problem for each `drain: false`, unless the file or the command line has the waiver that it needs.

        `replaced`: the checks whose waivers the command line decides.
        """
        policy = self.source.policy
        if self.given.waive_until or DRAIN in {*replaced, *(waiver.check for waiver in policy.waivers)}:
            return
        sections: dict[Where, Limits] = {("pools", index): pool for index, pool in enumerate(policy.pools)}
        for where, limits in {(): policy, **sections}.items():
            if limits.drain is False:
                fix = f"add {{check: {DRAIN}, reason: REASON, until: YYYY-MM-DD}} to `waivers`"
                yield Problem((*where, "drain"), "turning drains off needs a waiver", fix)


def _drop_soak_without_canary(flags: PlanFlags) -> PlanFlags:
    """Return the flags without their soak and pause if they have no canary, and otherwise unchanged."""
    return flags if flags.canary else replace(flags, soak=None, pause_after_canary=False)


def _key(name: str) -> str:
    """The field in a policy for a flag's name: `no_drain` → `drain`, `drain_timeout` → `drainTimeout`."""
    return camel(name.removeprefix("no_"))


def _flag(name: str) -> str:
    return f"--{name.replace('_', '-')}"
