"""Retries API and ssh calls that get no response, and polls conditions."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterable
from contextlib import asynccontextmanager

from kubectl_upgrade.model.awaited import Awaited
from kubectl_upgrade.model.errors import (
    AccessError,
    ApiError,
    ConflictError,
    NodeUnreachableError,
    NotFoundError,
    RenewalError,
    StepError,
)
from kubectl_upgrade.world import Clock
from kubectl_upgrade.world.pending import track_retries, track_wait
from kubectl_upgrade.world.polling import Polls

# a single success may come from an API server that is about to stop, or from a cache
GOOD_ANSWERS = 3
# a load balancer drops a stopped API server within seconds; a single control plane's is down for minutes
API_PATIENCE_SECONDS = 300
# for checks before a run: long enough for a load balancer to drop a stopped API server; after that, ssh is used
PREFLIGHT_RETRY_SECONDS = 30
# an API server that starts has read its RBAC rules within seconds
_STARTING_SECONDS = 60
# lost connections and reboots take a minute or two
NODE_PATIENCE_SECONDS = 120
_SERVER_ERRORS = 500
# from API Priority and Fairness, when a restarted API server is under load: clients should retry
_TOO_MANY_REQUESTS = 429
# most conditions hold within this time, so shorter waits are not printed
_USUAL_SECONDS = 10
# the advice of a timeout, until a caller finds its cause and replaces this
GENERAL_FIX = "fix this problem, then run apply again to continue"


async def until(  # noqa: PLR0913 - the condition, and how to poll it
    clock: Clock,
    what: str,
    limit_seconds: float,
    condition: Callable[[], Awaitable[str | None]],
    *,
    every_seconds: float = 1.0,
    at_first: int = GOOD_ANSWERS,
    conclusive: bool = False,
    on_failure: Callable[[str], None] | None = None,
) -> None:
    """Poll until the condition holds GOOD_ANSWERS times in a row. On timeout, raise StepError with the last failure.

    Unless the wait is for the step's own node, call this within `awaiting`, so that the error gets its cause.

    `condition` returns None when it holds, else what is missing.
    `every_seconds`: between the starts of two polls while it does not hold.
    `at_first`: the successes that are required if nothing has failed.
    `conclusive`: one success is always enough, because a stale response cannot look like a success.
    `on_failure` is called with what is missing after each failed poll. Without it, the command line prints that.
    """
    polls = Polls(clock, every_seconds, limit_seconds)
    good, enough = 0, 1 if conclusive else at_first
    with track_wait("", limit_seconds, usual_seconds=_USUAL_SECONDS) as shown:
        async for _ in polls:
            fix = GENERAL_FIX
            try:
                missing = await condition()
            except AccessError as error:
                missing = error.message
                fix = error.fix if isinstance(error, RenewalError) else fix
            if missing is None:
                good += 1
                if good >= enough:
                    return
                polls.again_soon()
                continue
            good, enough = 0, 1 if conclusive else GOOD_ANSWERS
            if on_failure:
                on_failure(missing)
            else:
                shown.what = f"waiting for {what}: {missing}"
    message = f"timed out after {limit_seconds:g} s waiting for {what}: {missing}"
    raise StepError(message, fix).with_awaited(Awaited())


async def retry_api[T](
    clock: Clock, call: Callable[[], Awaitable[T]], limit_seconds: float = API_PATIENCE_SECONDS
) -> T:
    """Retry an idempotent API call while the API server is unreachable, fails (5xx) or is overloaded (429).

    On timeout, raises the last error. Other 4xx errors are raised immediately, except those from an API server that is
    still starting, which are retried for a minute after each outage.
    """
    began = last_outage = clock.monotonic()
    with track_retries(limit_seconds) as tries:
        while True:
            try:
                return await call()
            except NotFoundError, ConflictError:
                raise
            except ApiError as error:
                if error.starting:
                    deadline = last_outage + _STARTING_SECONDS
                elif unanswered(error):
                    deadline, last_outage = began + limit_seconds, clock.monotonic()
                else:
                    raise
                if clock.monotonic() >= deadline:
                    raise
                tries.what = error.message
            await clock.sleep(1.0)


def unanswered(error: ApiError) -> bool:
    """Whether the API server is unreachable, failing or overloaded, as opposed to having rejected the request."""
    return error.status in {0, _TOO_MANY_REQUESTS} or error.status >= _SERVER_ERRORS


async def retry_ssh[T](
    clock: Clock,
    call: Callable[[], Awaitable[T]],
    limit_seconds: float = NODE_PATIENCE_SECONDS,
    lost: Callable[[NodeUnreachableError], None] = lambda _: None,
    *,
    expected: str = "",
) -> T:
    """Retry an idempotent call to a node while ssh cannot connect, because the node may be booting.

    `lost` is called on the first failure. On timeout, raises the last error. `expected` is a known reason for the node
    to be unreachable, which is shown before the last error from ssh while waiting.
    """
    end = clock.monotonic() + limit_seconds
    with track_retries(limit_seconds) as tries:
        while True:
            try:
                return await call()
            except NodeUnreachableError as error:
                if error.final or clock.monotonic() >= end:
                    raise
                if not tries.what:
                    lost(error)
                tries.what = f"{expected}; last attempt: {error.message}" if expected else error.message
            await clock.sleep(2.0)


@asynccontextmanager
async def in_background(work: Coroutine[object, object, None]) -> AsyncIterator[None]:
    """Do this work for as long as the block lasts. Its errors are ignored."""
    task = asyncio.create_task(work)
    try:
        yield
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


async def run_limited[T](do: Callable[[T], Awaitable[object]], items: Iterable[T], at_once: int = 32) -> None:
    """Call `do` for each item, starting them in order and running up to `at_once` concurrently.

    All items are tried, even after a failure. The error of the first item that failed is then raised.
    """
    slots = asyncio.Semaphore(at_once)

    async def do_and_release(item: T) -> None:
        try:
            await do(item)
        finally:
            slots.release()

    tasks: list[asyncio.Task[None]] = []
    try:
        for item in items:
            await slots.acquire()
            tasks.append(asyncio.create_task(do_and_release(item)))
        ended = await asyncio.gather(*tasks, return_exceptions=True)
    except asyncio.CancelledError:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        raise
    for result in ended:
        if isinstance(result, BaseException):
            raise result
