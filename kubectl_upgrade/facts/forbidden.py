"""Turns failed API requests into values: Unknown if the request was refused, and None if the object is missing.

Unknown is for reads that only checks need, and that must not fail a command.
"""

from collections.abc import Awaitable

from kubectl_upgrade.model.errors import ApiError, NotFoundError
from kubectl_upgrade.model.unknown import Maybe, Unknown

FORBIDDEN = 403


async def unless_forbidden[T](answer: Awaitable[T], permission: str) -> Maybe[T]:
    """The response; Unknown if RBAC denies the request or the API server fails."""
    try:
        return await answer
    except NotFoundError:
        raise
    except ApiError as error:
        if error.starting:
            raise
        if error.status != FORBIDDEN:
            return Unknown(error.message)
        return Unknown(f"you lack the permission to {permission}; `kubectl upgrade-cp rbac` prints the required role")


async def if_there[T](answer: Awaitable[T], permission: str) -> Maybe[T] | None:
    """Like `unless_forbidden`, but None if the object does not exist."""
    return await unless_missing(unless_forbidden(answer, permission))


async def unless_missing[T](answer: Awaitable[T]) -> T | None:
    """The response; None if the object does not exist. All other errors are raised."""
    try:
        return await answer
    except NotFoundError:
        return None
