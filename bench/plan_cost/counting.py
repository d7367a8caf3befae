"""Counts a command's API requests with a proxy, and its ssh sessions with a wrapper around ssh."""

import shutil
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Protocol

HOST = "127.0.0.1"
# Headers that belong to a single connection. A proxy does not forward them.
HOP_BY_HOP = {"connection", "transfer-encoding", "content-length", "host", "accept-encoding"}
KUBECONFIG = """\
apiVersion: v1
kind: Config
clusters: [{{name: counted, cluster: {{server: "http://{host}:{port}"}}}}]
contexts: [{{name: counted, context: {{cluster: counted}}}}]
current-context: counted
"""
SSH = """\
#!/bin/sh
case " $* " in *" -O "*) echo control ;; *) echo session ;; esac >>'{log}'
exec '{ssh}' "$@"
"""


class Upstream(Protocol):
    """The API server behind the proxy."""

    def exchange(
        self, method: str, path: str, body: bytes | None, headers: Mapping[str, str]
    ) -> tuple[int, Message, bytes]:
        """Send one request unchanged. Returns status code, headers and body of the answer."""
        ...


class RequestLog:
    """Requests that were sent, such as `GET /path`."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._requests: list[str] = []

    def add(self, request: str) -> None:
        with self._lock:
            self._requests.append(request)

    def take(self) -> list[str]:
        """Return the requests since the last call."""
        with self._lock:
            taken, self._requests = self._requests, []
        return taken


@contextmanager
def counted_api(upstream: Upstream, kubeconfig: Path) -> Iterator[RequestLog]:
    """Run the proxy, and write a kubeconfig for it. Watches do not work, because responses are buffered."""
    requests = RequestLog()
    server = ThreadingHTTPServer((HOST, 0), _handler(upstream, requests))
    server.daemon_threads = True
    thread = threading.Thread(target=server.serve_forever, name="counting-proxy")
    thread.start()
    try:
        kubeconfig.write_text(KUBECONFIG.format(host=HOST, port=server.server_port))
        yield requests
    finally:
        server.shutdown()
        thread.join()
        server.server_close()


def _handler(upstream: Upstream, requests: RequestLog) -> type[BaseHTTPRequestHandler]:
    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def forward(self) -> None:
            requests.add(f"{self.command} {self.path}")
            length = int(self.headers.get("Content-Length") or 0)
            body = self.rfile.read(length) if length else None
            code, headers, answer = upstream.exchange(self.command, self.path, body, _end_to_end(self.headers))
            self.send_response(code)
            for name, value in _end_to_end(headers).items():
                self.send_header(name, value)
            self.send_header("Content-Length", str(len(answer)))
            self.end_headers()
            self.wfile.write(answer)

        do_GET = do_POST = do_PATCH = do_PUT = do_DELETE = forward  # noqa: N815 - http.server calls them so

        def log_message(self, *_: object) -> None:
            """Print nothing."""

    return Handler


def _end_to_end(headers: Message) -> dict[str, str]:
    return {name: value for name, value in headers.items() if name.lower() not in HOP_BY_HOP}


class CountedSsh:
    """An `ssh` wrapper to put first on the PATH. It logs each call and then runs the real ssh."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._log = folder / "log"
        self._log.touch()
        program = folder / "ssh"
        program.write_text(SSH.format(log=self._log, ssh=shutil.which("ssh")))
        program.chmod(0o755)

    @property
    def sessions(self) -> int:
        """The number of commands that were run on nodes. Commands to an ssh master (`ssh -O`) do not count."""
        return self._log.read_text().split().count("session")
