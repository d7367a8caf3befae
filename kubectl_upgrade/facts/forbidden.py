"""Turns a refused API request into Unknown, for reads that only checks need and that must not fail a command."""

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
    try:
        return await unless_forbidden(answer, permission)
    except NotFoundError:
        return None
