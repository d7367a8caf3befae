"""A small HTTP server that behaves like an API server, and a kubeconfig for it."""

import asyncio
import atexit
import json
import socket
import ssl
import subprocess
import threading
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import cache
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from shutil import rmtree
from tempfile import mkdtemp
from typing import Any, ClassVar

from kubectl_upgrade.world.api.client import KubernetesCluster
from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions


@dataclass(frozen=True)
class Request:
    method: str
    path: str
    headers: list[tuple[str, str]]
    body: Any

    def header(self, name: str) -> list[str]:
        return [value for key, value in self.headers if key.lower() == name.lower()]


@dataclass(frozen=True)
class Body:
    """A compressed body, or one whose connection breaks before the end."""

    data: bytes
    encoding: str = ""
    missing: int = 0


@dataclass
class Api:
    """Serves its answers in order and repeats the last one.

    An answer is (status, body), or `drop`, `hang` or `wait`.
    """

    url: str = ""
    answers: list[Any] = field(default_factory=list)
    requests: list[Request] = field(default_factory=list)
    closed_handshakes: int = 0
    """how many more connections to close during the TLS handshake"""
    retry_after: int = 60
    """seconds, sent with a 429"""
    together: threading.Barrier = field(default_factory=lambda: threading.Barrier(1))
    """how many requests `wait` for each other"""
    stopped: threading.Event = field(default_factory=threading.Event)
    """ends the requests that `hang`"""


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    api: ClassVar[Api]

    def handle(self) -> None:
        if self.api.closed_handshakes:
            self.api.closed_handshakes -= 1
            socket.socket.recv(self.connection, 65536)  # the ClientHello; unread data would cause a reset instead
            return
        super().handle()

    def do_GET(self) -> None:
        length = int(self.headers.get("Content-Length", 0))
        body = json.loads(self.rfile.read(length)) if length else None
        self.api.requests.append(Request(self.command, self.path, list(self.headers.items()), body))
        answers = self.api.answers
        answer = answers.pop(0) if len(answers) > 1 else answers[0]
        if answer == "drop":
            self.connection.shutdown(socket.SHUT_RDWR)
            self.close_connection = True
            return
        if answer == "hang":
            self.api.stopped.wait()
            self.close_connection = True
            return
        if answer == "wait":
            self.api.together.wait(60)
            answer = (200, {})
        status, content = answer
        if not isinstance(content, Body):
            content = Body(content if isinstance(content, bytes) else json.dumps(content).encode())
        self.close_connection = self.close_connection or content.missing > 0
        self.send_response(status)
        self.send_header("Content-Length", str(len(content.data) + content.missing))
        if content.encoding:
            self.send_header("Content-Encoding", content.encoding)
        if status == 302:
            self.send_header("Location", "http://127.0.0.1:1/elsewhere")
        if status == 429:
            self.send_header("Retry-After", str(self.api.retry_after))
        self.end_headers()
        self.wfile.write(content.data)

    do_POST = do_PATCH = do_DELETE = do_GET  # noqa: N815  http.server's names

    def log_message(self, *_: object) -> None:
        """Print nothing."""


@cache
def certificate(name: str = "127.0.0.1") -> Path:
    """A self-signed certificate. Its key is in the file beside it."""
    folder = Path(mkdtemp(prefix="upgrade-cp-test-"))
    atexit.register(rmtree, folder)
    subject = ["-subj", f"/CN={name}", "-addext", f"subjectAltName=DNS:{name},IP:127.0.0.1"]
    new = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2"]
    files = ["-out", str(folder / "tls.crt"), "-keyout", str(folder / "tls.key")]
    subprocess.run([*new, *subject, *files], check=True, capture_output=True)
    return folder / "tls.crt"


@contextmanager
def serving(*, asks_for_certificates: Path | None = None) -> Iterator[Api]:
    """Serve over TLS. `asks_for_certificates` is the authority of client certificates."""
    made = Api()
    handler = type("Handler", (_Handler,), {"api": made})
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate(), certificate().with_suffix(".key"))
    if asks_for_certificates:
        tls.load_verify_locations(asks_for_certificates)
        tls.verify_mode = ssl.CERT_REQUIRED
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        # the TLS handshake takes place in each connection's own thread
        server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        made.url = f"https://127.0.0.1:{server.server_address[1]}"
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield made
        finally:
            made.stopped.set()
            server.shutdown()


def closed_url() -> str:
    """Where nobody listens."""
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        return f"https://127.0.0.1:{free.getsockname()[1]}"


def kubeconfig(folder: Path, server: str, user: dict[str, Any], name: str = "config") -> str:
    path = folder / name
    content = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": name,
        "clusters": [{"name": name, "cluster": {"server": server, "certificate-authority": str(certificate())}}],
        "users": [{"name": name, "user": user}],
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
    }
    path.write_text(json.dumps(content))  # JSON is YAML
    return str(path)


@contextmanager
def asking(options: KubernetesOptions) -> Iterator[Callable[[Callable[[KubernetesCluster], Awaitable[Any]]], Any]]:
    cluster = KubernetesCluster(options)

    async def ask(question: Callable[[KubernetesCluster], Awaitable[Any]]) -> Any:
        return await question(cluster)

    yield lambda question: asyncio.run(ask(question))
    asyncio.run(cluster.close())
