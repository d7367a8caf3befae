"""Repeat calls to the API server and over ssh that get no answer, and wait for conditions."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from typing import TypeVar

from kubectl_upgrade.model.errors import (
    AccessError,
    ApiError,
    ConflictError,
    NodeUnreachableError,
    NotFoundError,
    StepError,
)
from kubectl_upgrade.world import Clock
from kubectl_upgrade.world.pending import trying

T = TypeVar("T")
# one good answer may come from an API server that is about to stop, or from a cache
GOOD_ANSWERS = 3
# between the starts of two questions; short, because a run waits hundreds of times
_AGAIN_SECONDS = 0.5
# so long between two answers means that the client was suspended; once in a wait, that does not count towards its limit
_SUSPENDED_SECONDS = 120
# a load balancer drops a stopped API server within seconds; a single control plane's is down for minutes
API_PATIENCE_SECONDS = 300
# for checks before a run: enough for a load balancer to drop a stopped API server; after that, only nodes are asked
LOOK_SECONDS = 30
# an API server that starts has read its RBAC rules within seconds
_STARTING_SECONDS = 60
# lost connections and reboots take a minute or two
NODE_PATIENCE_SECONDS = 120
_SERVER_ERRORS = 500
# from API Priority and Fairness, when a restarted API server is under load: clients should retry
_TOO_MANY_REQUESTS = 429


async def until(  # noqa: PLR0913 - what is waited for, how long, how often, how surely, and who is told
    clock: Clock,
    what: str,
    limit_seconds: float,
    condition: Callable[[], Awaitable[str | None]],
    *,
    every_seconds: float = 1.0,
    at_first: int = GOOD_ANSWERS,
    conclusive: bool = False,
    told: Callable[[str], None] = lambda _: None,
) -> None:
    """Ask until the condition has held GOOD_ANSWERS times in a row. StepError with the last failure after the limit.

    `condition` returns None when it holds, else what is missing.
    `every_seconds`: between the starts of two polls while it does not hold.
    `at_first`: the successes that are required if nothing has failed.
    `conclusive`: one success is always enough, because no stale answer can look like one.
    `told` is called with what is missing, each time.
    """
    end = clock.monotonic() + limit_seconds
    good, enough = 0, 1 if conclusive else at_first
    last, answered, suspended = "no answer came", clock.monotonic(), 0.0
    while good < enough:
        asked = clock.monotonic()
        try:
            missing = await condition()
        except AccessError as error:
            missing = error.message
        gap, answered = clock.monotonic() - answered, clock.monotonic()
        suspended = suspended or (gap if gap > _SUSPENDED_SECONDS else 0.0)
        if missing is None:
            good += 1
        else:
            good, enough, last = 0, 1 if conclusive else GOOD_ANSWERS, missing
            told(missing)
            if answered >= end + suspended:
                raise StepError(
                    f"waited {limit_seconds:g} s for {what}; the last answer was: {last}",
                    fix="fix what it names, then run apply again: it goes on from here",
                )
        if not good:
            await clock.sleep(max(every_seconds / 2, asked + every_seconds - clock.monotonic()))
        elif good < enough:
            await clock.sleep(max(0.0, asked + _AGAIN_SECONDS - clock.monotonic()))


async def retry_api(clock: Clock, ask: Callable[[], Awaitable[T]], limit_seconds: float = API_PATIENCE_SECONDS) -> T:
    """Repeat an idempotent API call while the API server is unreachable, fails (5xx) or is too busy (429). After the
    limit, raise the last error.

    Other refusals (4xx) are raised at once. Only those of an API server that is still starting are retried, for a
    minute.
    """
    began = clock.monotonic()
    with trying(limit_seconds) as tries:
        while True:
            try:
                return await ask()
            except (NotFoundError, ConflictError):
                raise
            except ApiError as error:
                limit = _STARTING_SECONDS if error.starting else limit_seconds if unanswered(error) else 0
                if clock.monotonic() - began >= limit:
                    raise
                tries.what = error.message
            await clock.sleep(1.0)


def unanswered(error: ApiError) -> bool:
    """Is the API server unreachable, failing or too busy? Otherwise it has refused the request."""
    return error.status in {0, _TOO_MANY_REQUESTS} or error.status >= _SERVER_ERRORS


async def retry_ssh(
    clock: Clock,
    ask: Callable[[], Awaitable[T]],
    limit_seconds: float = NODE_PATIENCE_SECONDS,
    lost: Callable[[NodeUnreachableError], None] = lambda _: None,
    *,
    expected: str = "",
) -> T:
    """Repeat an idempotent call to a node while ssh cannot connect: the node may be booting. `lost` is called at the
    first failure. After the limit, raise the last error.

    `expected`: why the node may be silent, which the command line tells before what ssh said.
    """
    end = clock.monotonic() + limit_seconds
    with trying(limit_seconds) as tries:
        while True:
            try:
                return await ask()
            except NodeUnreachableError as error:
                if clock.monotonic() >= end:
                    raise
                if not tries.what:
                    lost(error)
                tries.what = f"{expected}: {error.message}" if expected else error.message
            await clock.sleep(2.0)


async def run_limited(do: Callable[[T], Awaitable[object]], items: Iterable[T], at_once: int = 32) -> None:
    """Call `do` for each item, in order. All items are tried, even after a failure; then the first error is raised."""
    room = asyncio.Semaphore(at_once)

    async def one(item: T) -> None:
        try:
            await do(item)
        finally:
            room.release()

    tasks: list[asyncio.Task[None]] = []
    try:
        for item in items:
            await room.acquire()
            tasks.append(asyncio.create_task(one(item)))
        ended = await asyncio.gather(*tasks, return_exceptions=True)
    except asyncio.CancelledError:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        raise
    for result in ended:
        if isinstance(result, BaseException):
            raise result
