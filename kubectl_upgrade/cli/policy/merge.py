"""Combines a policy with the command line. Both fill `PlanFlags`, from which the planner's options are made."""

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
_AFTER_CANARY = frozenset({"soak", "pause_after_canary"})


def flag_values(section: Limits) -> dict[str, Any]:
    """The flags that a policy or one of its pools sets, with the values that the command line would give them."""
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
    """A flag overrides the whole file, and a pool's own limits override those at the top of the file."""

    source: PolicySource
    given: PlanFlags
    typed: frozenset[str]

    def flags(self) -> PlanFlags:
        """The flags with the file's values. Raises UsageError for an invalid waiver."""
        flags = replace(self._inherited(), waive=[*self._waivers(), *(self.given.waive or ())])
        for_pools = any(self._of_pool(pool).canary for pool in self.source.policy.pools)
        canary_removed = "canary" in self.typed and not self.typed & _AFTER_CANARY
        return _without_idle_soak(flags) if for_pools or canary_removed else flags

    def pools(self) -> tuple[LabelPool, ...]:
        """The pools with their limits. Prints which of their own limits a flag overrides."""
        pools = self.source.policy.pools
        for name in sorted(self._overridden):
            if names := [pool.name for pool in pools if name in flag_values(pool)]:
                notify(f"note: {_flag(name)} also overrides {_key(name)} of these pools: {some_of(names)}")
        return tuple(self._label_pool(pool, index) for index, pool in enumerate(pools))

    def origins(self) -> dict[str, str]:
        """Flag → where the top of the file sets it, for messages."""
        keys = {_flag(name): _key(name) for name in self._own(self.source.policy)}
        return {flag: f"{self.source.at(key)}: `{key}` sets {flag}" for flag, key in keys.items()}

    @property
    def _overridden(self) -> frozenset[str]:
        return self.typed | ({"to"} if "version" in self.typed else set())

    def _own(self, section: Limits) -> dict[str, Any]:
        return {name: value for name, value in flag_values(section).items() if name not in self._overridden}

    def _inherited(self) -> PlanFlags:
        """Excluding one more worker must not upgrade those that the file excludes. Accepted losses add up too."""
        policy = self.source.policy
        values = self._own(policy)
        values["exclude"] = [*(policy.exclude or ()), *(self.given.exclude or ())]
        values["may_lose"] = [*(policy.may_lose or ()), *(self.given.may_lose or ())]
        return replace(self.given, **values)

    def _of_pool(self, pool: PolicyPool) -> PlanFlags:
        return replace(self._inherited(), **self._own(pool))

    def _label_pool(self, pool: PolicyPool, index: int) -> LabelPool:
        flags = self._of_pool(pool)
        if not flags.canary and "canary" not in self.typed:
            idle = (camel(name) for name, value in self._own(pool).items() if name in _AFTER_CANARY and value)
            self.source.refuse([Problem(("pools", index, key), "it needs a canary", "add `canary: 2`") for key in idle])
        flags = _without_idle_soak(flags)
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
        """Each `drain: false` for which neither the file nor the command line has the waiver's date."""
        policy = self.source.policy
        if self.given.waive_until or DRAIN in {*replaced, *(waiver.check for waiver in policy.waivers)}:
            return
        sections: dict[Where, Limits] = {("pools", index): pool for index, pool in enumerate(policy.pools)}
        for where, limits in {(): policy, **sections}.items():
            if limits.drain is False:
                fix = f"add {{check: {DRAIN}, reason: REASON, until: YYYY-MM-DD}} to `waivers`"
                yield Problem((*where, "drain"), "turning drains off needs a waiver", fix)


def _without_idle_soak(flags: PlanFlags) -> PlanFlags:
    """A soak or pause that is meant for other pools, or whose canary was overridden, is no mistake."""
    return flags if flags.canary else replace(flags, soak=None, pause_after_canary=False)


def _key(name: str) -> str:
    return camel(name.removeprefix("no_"))


def _flag(name: str) -> str:
    return f"--{name.replace('_', '-')}"
