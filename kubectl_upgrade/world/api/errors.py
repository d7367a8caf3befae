"""Errors for API requests that were rejected or got no response: what went wrong, and what to do about it."""

import json
import socket
import ssl
from collections.abc import Iterator
from http import HTTPStatus
from http.client import BadStatusLine, IncompleteRead
from typing import Any, NamedTuple

import urllib3

from kubectl_upgrade.model.errors import ApiError, ConflictError, ConnectTimeoutError, NotFoundError
from kubectl_upgrade.model.names import PLAN_REPAIR
from kubectl_upgrade.world.api.credentials import Credential


class Reply(NamedTuple):
    """One response, before its status is checked."""

    status: int
    body: bytes
    """empty when `parsed` is set"""
    parsed: Any = None
    """the parsed body, if the request had a parser"""
    starting: bool = False
    """the server is not ready, so the rejection may be temporary"""
    retry_after: int = 0
    """the seconds in the Retry-After header of an overloaded server"""
    sent: Credential | None = None
    """the credential that was sent"""


class BrokenConnectionError(ApiError):
    """An established connection broke: during the TLS handshake, before the response, or in the middle of it."""


_CLOSED = (ConnectionResetError, BrokenPipeError, IncompleteRead, ssl.SSLEOFError, ssl.SSLZeroReturnError)
_FIXES: dict[int, str] = {
    HTTPStatus.FORBIDDEN: (
        "grant this user the roles that `kubectl upgrade-cp rbac` prints; see kubectl auth can-i --list"
    ),
    HTTPStatus.NOT_FOUND: "check that this is the right cluster: kubectl config current-context",
    HTTPStatus.CONFLICT: (
        "another client changed or created the object in the meantime: inspect it, then run the command again"
    ),
    HTTPStatus.UNPROCESSABLE_ENTITY: (
        "check what the API server rejected; a different uid means that the object was replaced"
    ),
    HTTPStatus.TOO_MANY_REQUESTS: (
        "the API server is rate limiting requests, or a PodDisruptionBudget currently allows no disruptions"
    ),
}
_SHOWN = 40  # characters to quote from a response that is not HTTP
_NO_ANSWER = f"check your connection with `kubectl get --raw /readyz`; if the control plane is down: {PLAN_REPAIR}"
_STARTING = "wait until the API server is ready, and check that this user may read /readyz: kubectl get --raw /readyz"
_BROKEN = (
    "check the API server (kubectl get --raw '/readyz?verbose') and the admission webhooks that it calls; "
    f"if etcd or the control plane is broken: {PLAN_REPAIR}"
)


def not_json(method: str, path: str, detail: str, status: int) -> ApiError:
    """The error for a response that is not the expected JSON."""
    return ApiError(f"{method} {path}: the response is not the expected JSON: {detail}", _BROKEN, status=status)


def refusal(method: str, path: str, reply: Reply) -> ApiError:
    """The error for a response with a failure status."""
    kinds: dict[int, type[ApiError]] = {HTTPStatus.NOT_FOUND: NotFoundError, HTTPStatus.CONFLICT: ConflictError}
    kind = kinds.get(reply.status, ApiError)
    try:
        status = json.loads(reply.body)
        reason, message = str(status["reason"]), str(status["message"])
        if any(cause.get("field") == "metadata.uid" for cause in (status.get("details") or {}).get("causes") or ()):
            kind = ConflictError  # a patch with another uid: uids are immutable, so the server answers 422
    except ValueError, KeyError, TypeError, AttributeError:  # the page of a proxy or load balancer
        reason, message = "", " ".join(reply.body[:300].decode(errors="replace").split())
    text = f"{method} {path}: {reply.status} {reason}: {message}"
    fix = _FIXES.get(reply.status, _BROKEN)
    if reply.status == HTTPStatus.UNAUTHORIZED and reply.sent is not None:
        fix = reply.sent.renewal
    if reply.starting and reply.status == HTTPStatus.UNAUTHORIZED:
        # a starting API server rejects OIDC tokens until it has reached the identity provider: it tries every 10 s
        text = f"{text} (it accepted these credentials before)"
        return ApiError(text, fix, status=reply.status, reason=reason, starting=True)
    if reply.starting:  # the permissions may be fine
        text = f"{text} (its /readyz is not ok)"
        return ApiError(text, _STARTING, status=reply.status, reason=reason, starting=True)
    return kind(text, fix, status=reply.status, reason=reason, retry_after=reply.retry_after)


def no_answer(server: str, error: BaseException, limit_seconds: float | None) -> ApiError:
    """The error for a request to `server` that got no response. `limit_seconds` is the request's timeout."""
    causes = list(_causes(error))
    if limit_seconds and any(isinstance(cause, TimeoutError) and not cause.errno for cause in causes):
        connecting = any(isinstance(cause, urllib3.exceptions.ConnectTimeoutError) for cause in causes)
        kind = ConnectTimeoutError if connecting else ApiError
        return kind(f"no response from {server} within {limit_seconds:g} s", _NO_ANSWER, timed_out=True)
    if any(isinstance(cause, _CLOSED) for cause in causes):
        return BrokenConnectionError(f"no response from {server}: it closed the connection unexpectedly", _NO_ANSWER)
    if any(isinstance(cause, urllib3.exceptions.ProtocolError) for cause in causes):
        return BrokenConnectionError(f"no response from {server}: {_describe(causes[-1])}", _NO_ANSWER)
    return ApiError(f"cannot reach {server}: {_describe(causes[-1])}", _NO_ANSWER)


def _causes(error: BaseException | None) -> Iterator[BaseException]:
    """Yield the error and its causes. urllib3 keeps a cause in `reason` or among its arguments."""
    while error is not None:
        yield error
        inner = (getattr(error, "reason", None), error.__cause__, error.__context__, *reversed(error.args))
        error = next((cause for cause in inner if isinstance(cause, BaseException)), None)


def _describe(cause: BaseException) -> str:
    match cause:
        case ssl.SSLCertVerificationError():
            detail = f"its certificate is not accepted: {cause.verify_message}"
        case ssl.SSLError(reason="WRONG_VERSION_NUMBER"):
            detail = "it does not speak TLS"
        case ssl.SSLError(reason=str(reason)):
            detail = f"TLS failed: {reason.replace('_', ' ').lower()}"
        case socket.gaierror():
            detail = f"its name cannot be resolved ({cause.strerror})"
        case BadStatusLine():
            detail = f"it does not speak HTTP; it sent {str(cause)[:_SHOWN]!r}"
        case OSError(strerror=str(strerror)):
            detail = strerror
        case _:
            detail = " ".join(str(cause).split()) or type(cause).__name__
    return detail[:1].lower() + detail[1:] if detail[1:2].islower() else detail
