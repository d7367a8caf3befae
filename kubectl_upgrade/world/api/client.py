"""Requests to the API server: one object, long lists page by page, and changes."""

import asyncio
import builtins
import json
import logging
import re
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, nullcontext
from contextvars import copy_context
from functools import partial
from http import HTTPStatus
from threading import Lock
from time import perf_counter
from typing import Any
from urllib.parse import quote, urlencode

import urllib3
from urllib3 import BaseHTTPResponse

from kubectl_upgrade import __version__
from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.model.names import FIELD_MANAGER
from kubectl_upgrade.text.parse_errors import parse_failure
from kubectl_upgrade.world import Cluster, Json
from kubectl_upgrade.world.api.credentials import Credential, Credentials
from kubectl_upgrade.world.api.errors import BrokenConnectionError, Reply, no_answer, not_json, refusal
from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions, kubeconfig_error, read
from kubectl_upgrade.world.api.list_page import ListPage, NoListError
from kubectl_upgrade.world.api.transport import NO_ANSWER, connect, server_and_proxy
from kubectl_upgrade.world.pending import track_wait

_LOG = logging.getLogger(__name__)
type _Parse = Callable[[BaseHTTPResponse], Any]
type _Keep[T] = Callable[[Json], T | None]

# Items per page. From v1.31, the first page comes from the watch cache, so most lists should fit into it. Before v1.34,
# later pages come from etcd, which holds each response in memory. They are as small as kubectl's.
_PAGE, _LATER_PAGE = "5000", "500"
_RETRY_AFTER = re.compile(r"[0-9]{1,6}")
_MERGE_PATCH = "application/merge-patch+json"
# how often to retry a GET that a busy server has refused; client-go does it as often
_RETRIES_WHEN_BUSY = 10
_LONGEST_RETRY_AFTER = 10  # seconds; when the server asks for a longer pause, report its answer
# Seconds before each new attempt after a broken connection. Load balancers close connections whenever a health check
# fails, but also if all API servers are down, which must be reported soon.
_RECONNECT_PAUSES = (0, 0.25, 1)
_WRITE = {"fieldManager": FIELD_MANAGER}
# https://kubernetes.io/docs/reference/using-api/api-concepts/#dry-run
_DRY_RUN = {"dryRun": "All", **_WRITE}


class KubernetesCluster(Cluster):
    """Connects at its first request.

    With `retry`, it repeats a GET or a dry run up to three times when the connection breaks. It repeats a GET up to ten
    times when the server is too busy (429), after the pause that the server asks for. Other requests are repeated only
    if the server refused the login (401, 403). Several clients may share `credentials`, so that a person logs in once.
    """

    def __init__(self, options: KubernetesOptions, credentials: Credentials | None = None) -> None:
        self._options = options
        self._pool = ThreadPoolExecutor(options.connections, "kubernetes")
        self._lock = Lock()
        self._credentials = credentials or Credentials(read(options))
        self._client: tuple[Any, bytes] | None = None
        self._accepted = False
        """has the server accepted our credentials before?"""

    async def get(self, path: str) -> Json:
        return await self._request("GET", path)

    async def list(self, path: str, *, labels: str = "", fields: str = "") -> list[Json]:
        selectors = _selectors(labels, fields)
        try:
            return await self._pages(path, {**selectors, "limit": _PAGE}, dict, lambda raw: raw)
        except ApiError as error:
            if error.status != HTTPStatus.GONE:
                raise
            # the list expired between two pages: get all of it at once, as client-go's pager does
            return await self._pages(path, selectors, dict, lambda raw: raw)

    async def list_mapped[T](
        self,
        path: str,
        keep: Callable[[Json], T | None],
        *,
        shape: type[Any] = dict,
        labels: str = "",
        fields: str = "",
    ) -> tuple[T, ...]:
        query = {**_selectors(labels, fields), "limit": _PAGE}
        try:
            return tuple(await self._pages(path, query, shape, keep))
        except ApiError as error:
            if error.status != HTTPStatus.GONE:
                raise
            # the list expired between two pages: start again, because all items must be from the same moment
            return tuple(await self._pages(path, query, shape, keep))

    async def _pages[T](self, path: str, query: dict[str, str], shape: type[Any], keep: _Keep[T]) -> builtins.list[T]:
        """List all pages. `keep` handles one page in a thread while the server prepares the next."""
        kept: builtins.list[T] = []
        try:
            page = await self._page(path, query, shape)
            while page.token:
                following = self._page(path, {**query, "limit": _LATER_PAGE, "continue": page.token}, shape)
                page, made = await asyncio.gather(following, self._apply(page, keep))
                kept += made
            return kept + await self._apply(page, keep)
        except NoListError as error:
            raise not_json("GET", path, str(error), HTTPStatus.OK) from error

    async def _page(self, path: str, query: dict[str, str], shape: type[Any]) -> ListPage:
        reply = await self._answer("GET", path, query, parse=lambda response: ListPage(response.read(), shape))
        page: ListPage = reply.parsed
        return page

    async def _apply[T](self, page: ListPage, keep: _Keep[T]) -> builtins.list[T]:
        def make() -> builtins.list[T]:
            return [made for made in map(keep, page) if made is not None]

        return await asyncio.get_running_loop().run_in_executor(self._pool, make)

    async def dry_run_create(self, path: str, body: Json) -> Json:
        return await self._request("POST", path, _DRY_RUN, body=body)

    async def dry_run_patch(self, path: str, body: Json) -> Json:
        return await self._request("PATCH", path, _DRY_RUN, body=body, content_type=_MERGE_PATCH)

    async def create(self, path: str, body: Json) -> Json:
        return await self._request("POST", path, _WRITE, body=body)

    async def patch(self, path: str, body: Json) -> Json:
        return await self._request("PATCH", path, _WRITE, body=body, content_type=_MERGE_PATCH)

    async def delete(self, path: str, *, uid: str, version: str = "") -> None:
        preconditions = {"uid": uid} | ({"resourceVersion": version} if version else {})
        options = {"apiVersion": "v1", "kind": "DeleteOptions", "preconditions": preconditions}
        await self._request("DELETE", path, body=options)

    async def close(self) -> None:
        self._pool.shutdown(wait=False, cancel_futures=True)
        self._credentials.close()
        if self._client is not None:
            self._client[0].close()

    async def _request(
        self,
        method: str,
        path: str,
        query: dict[str, str] | None = None,
        *,
        body: Json | None = None,
        content_type: str = "application/json",
    ) -> Json:
        reply = await self._answer(method, path, query, body=body, content_type=content_type)
        try:
            answer: Json = json.loads(reply.body)
        except ValueError as error:
            raise not_json(method, path, reply.body[:200].decode(errors="replace"), reply.status) from error
        return answer

    async def _answer(  # noqa: PLR0913 - the parts of a request
        self,
        method: str,
        path: str,
        query: dict[str, str] | None = None,
        *,
        body: Json | None = None,
        content_type: str = "application/json",
        parse: _Parse | None = None,
    ) -> Reply:
        """Send a request with the retries that the class describes. Raises ApiError unless it succeeds."""
        url = quote(path, safe="/:~?=&") + (f"?{urlencode(query)}" if query else "")
        loop = asyncio.get_running_loop()
        asked = partial(self._ask, method, url, body, content_type, parse)
        send = partial(loop.run_in_executor, self._pool, copy_context().run, asked)
        repeatable = self._options.retry and (method == "GET" or query is _DRY_RUN)
        ask = partial(_reconnecting, send, _RECONNECT_PAUSES if repeatable else ())
        reply = await ask()
        for _ in range(_RETRIES_WHEN_BUSY if method == "GET" and self._options.retry else 0):
            if reply.status != HTTPStatus.TOO_MANY_REQUESTS or not 0 < reply.retry_after <= _LONGEST_RETRY_AFTER:
                break
            with track_wait(
                f"{self._credentials.kubeconfig.url} is overloaded and asked us to retry later", reply.retry_after
            ):
                await asyncio.sleep(reply.retry_after)
            reply = await ask()
        if not HTTPStatus.OK <= reply.status < HTTPStatus.MULTIPLE_CHOICES:
            raise refusal(method, path, reply)
        return reply

    def _ask(self, method: str, url: str, body: Json | None, content_type: str, parse: _Parse | None) -> Reply:
        """Send a request, and repeat it if a rejection (401, 403) may be temporary. This blocks, so use a thread.

        After 401, it logs in again if that is possible. An API server that is still starting may also reject valid
        requests, so the reply gets `starting` for a 401 after an earlier success, and for a 403 while /readyz fails.
        """
        reply = self._send(method, url, body, content_type, parse)
        if reply.status == HTTPStatus.UNAUTHORIZED and self._credentials.refused(reply.sent):
            reply = self._send(method, url, body, content_type, parse)
        if reply.status == HTTPStatus.UNAUTHORIZED:
            return reply._replace(starting=self._accepted)
        if reply.status != HTTPStatus.FORBIDDEN:
            self._accepted = self._accepted or reply.status == HTTPStatus.OK
            return reply
        try:
            if self._send("GET", "/readyz", None, content_type).status != HTTPStatus.OK:
                return reply._replace(starting=True)
        except ApiError:
            return reply._replace(starting=True)
        # another API server may have rejected it, or this one is ready now; a rejected request changed nothing
        return self._send(method, url, body, content_type, parse)

    def _send(self, method: str, url: str, body: Json | None, content_type: str, parse: _Parse | None = None) -> Reply:
        """Send one request. `parse` reads the body of a successful answer; without it, the reply has the bytes."""
        credentials = self._credentials
        credential = credentials.current()
        headers = urllib3.HTTPHeaderDict(
            {"Accept": "application/json", "User-Agent": f"kubectl-upgrade_cp/{__version__}"}
        )
        if body is not None:
            headers["Content-Type"] = content_type
        if parse is not None:
            headers["Accept-Encoding"] = "gzip"  # like kubectl; a fifth of the bytes
        if credential.authorization:
            headers["Authorization"] = credential.authorization
        for name, value in credentials.impersonation():
            headers.add(name, value)
        host, began = credentials.kubeconfig.url, perf_counter()
        limit = self._options.request_timeout_seconds or None
        # the availability probe does not retry, and its waits are not shown to the user
        wait = track_wait(f"waiting for {host}", limit) if self._options.retry else nullcontext()
        try:
            client = self._client_for(credential)
            with wait:
                response = client.call_api(method, f"{host}{url}", headers, body, _request_timeout=limit)
                _LOG.info("%s %s%s %s in %.0f ms", method, host, url, response.status, 1000 * (perf_counter() - began))
                if parse is None or response.status != HTTPStatus.OK:
                    retry_after = _seconds(response.headers.get("Retry-After"))
                    return Reply(response.status, response.read(), retry_after=retry_after, sent=credential)
                with closing(response.response) as coming:  # a connection cannot be reused before its answer was read
                    return Reply(response.status, b"", parse(coming))
        except NO_ANSWER as error:
            failure = no_answer(server_and_proxy(credentials.kubeconfig), error, limit)
            _LOG.info("%s %s%s: %s", method, host, url, failure.message)
            raise failure from error

    def _client_for(self, credential: Credential) -> Any:
        """The client with this certificate; a new one when the certificate was renewed."""
        kubeconfig = self._credentials.kubeconfig
        with self._lock:
            if self._client is None or self._client[1] != credential.certificate:
                try:
                    self._client = connect(kubeconfig, credential.certificate, self._options), credential.certificate
                except (OSError, ValueError) as error:
                    raise kubeconfig_error(
                        kubeconfig.sources, f"cannot use a certificate: {parse_failure(error)}"
                    ) from error
            return self._client[0]


async def _reconnecting(send: Callable[[], Awaitable[Reply]], pauses: tuple[float, ...]) -> Reply:
    """Send a request, and repeat it after each of the pauses while its connection breaks."""
    for pause in pauses:
        try:
            return await send()
        except BrokenConnectionError:
            await asyncio.sleep(pause)
    return await send()


def _selectors(labels: str, fields: str) -> dict[str, str]:
    return {key: value for key, value in (("labelSelector", labels), ("fieldSelector", fields)) if value}


def _seconds(header: str | None) -> int:
    """The seconds of a Retry-After header. It may be a date as well, which counts as 0."""
    return int(header) if header and _RETRY_AFTER.fullmatch(header) else 0
