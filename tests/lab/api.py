"""A small client for the API server, with a new connection for each request, except in `create_all`."""

import base64
import http.client
import json
import ssl
import tempfile
from collections.abc import Callable, Iterable, Mapping
from contextlib import closing
from email.message import Message
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import yaml

from tests.lab.errors import LabError
from tests.lab.until import until

LIMIT = 10
PATIENCE = 60
MERGE = "application/merge-patch+json"


class Api:
    """Talks to the cluster's endpoint, or to the API server on one host."""

    def __init__(self, kubeconfig: Path, limit: float = LIMIT, host: str = "") -> None:
        config = yaml.safe_load(kubeconfig.read_text())
        cluster, user = config["clusters"][0]["cluster"], config["users"][0]["user"]
        address = urlsplit(cluster["server"])
        self._host, self._port = host or str(address.hostname), int(address.port or 443)
        self._limit = limit
        self._tls = ssl.create_default_context(cadata=_plain(cluster["certificate-authority-data"]))
        self._credentials = {"Authorization": f"Bearer {user['token']}"} if "token" in user else {}
        if self._credentials:
            return
        # ssl can only load a client certificate from a file
        with tempfile.NamedTemporaryFile("w", suffix=".pem") as pair:
            pair.write(_plain(user["client-certificate-data"]) + _plain(user["client-key-data"]))
            pair.flush()
            self._tls.load_cert_chain(pair.name)

    def ask(self, method: str, path: str, body: object = None, kind: str = "application/json") -> tuple[int, Any]:
        """Send one request. Returns status code and parsed answer."""
        data = None if body is None else json.dumps(body).encode()
        code, headers, answer = self.exchange(method, path, data, {"Content-Type": kind})
        text = answer.decode()
        return code, json.loads(text) if "json" in headers.get("Content-Type", "") else text

    def exchange(
        self, method: str, path: str, body: bytes | None, headers: Mapping[str, str]
    ) -> tuple[int, Message, bytes]:
        """Send one request unchanged. Returns status code, headers and body of the answer."""
        connection = self._connection()
        try:
            connection.request(method, path, body=body, headers={**self._credentials, **headers})
            response = connection.getresponse()
            return response.status, response.headers, response.read()
        except http.client.HTTPException as error:
            raise LabError(f"{method} {path}: {type(error).__name__}: {error}") from error
        finally:
            connection.close()

    def get(self, path: str) -> Any:
        """Read an object that has to exist."""
        return insist("GET", path, lambda: self.ask("GET", path))

    def must(self, method: str, path: str, body: object = None, kind: str = "application/json") -> None:
        """Make a change that has to succeed."""
        insist(method, path, lambda: self.ask(method, path, body, kind))

    def create_all(self, path: str, objects: Iterable[object]) -> None:
        """Create many objects over one connection, because a TLS handshake costs more than a small write."""
        headers = {**self._credentials, "Content-Type": "application/json"}

        def create(body: object) -> tuple[int, bytes]:
            try:
                connection.request("POST", path, json.dumps(body), headers)
                response = connection.getresponse()
                return response.status, response.read()
            except (OSError, http.client.HTTPException) as error:
                connection.close()  # the next request connects again
                raise LabError(f"{type(error).__name__}: {error}") from error

        with closing(self._connection()) as connection:
            for body in objects:
                insist("POST", path, partial(create, body))

    def _connection(self) -> http.client.HTTPSConnection:
        return http.client.HTTPSConnection(self._host, self._port, context=self._tls, timeout=self._limit)


def insist(method: str, path: str, ask: Callable[[], tuple[int, Any]], patience: float = PATIENCE) -> Any:
    """Retry the request until an API server responds, and require success. If an earlier attempt took effect but its
    response was lost, that counts as success.
    """
    sent, code, answer = 0, 0, None

    def unanswered() -> str:
        nonlocal sent, code, answer
        sent += 1
        code, answer = ask()
        return f"{code}: {answer}" if code >= http.client.INTERNAL_SERVER_ERROR else ""

    until(f"{method} {path}", patience, unanswered)
    made_before = method == "POST" and code == http.client.CONFLICT and sent > 1
    gone = method == "DELETE" and code == http.client.NOT_FOUND
    if code >= http.client.MULTIPLE_CHOICES and not made_before and not gone:
        raise LabError(f"{method} {path}: {code}: {answer}")
    return answer


def _plain(text: str) -> str:
    return base64.b64decode(text).decode()
