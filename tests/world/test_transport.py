"""Proxies on the way to the API server, chosen as client-go chooses them."""

import socket
import subprocess
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from socketserver import StreamRequestHandler, ThreadingTCPServer

import pytest

from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions
from kubectl_upgrade.world.api.transport import proxy_of
from tests.support.local_node import Sshd
from tests.world.api_server import Api, asking

NODE = "/api/v1/nodes/cp1"


@pytest.mark.parametrize(
    ("url", "environment", "proxy"),
    [
        ("https://api:6443", {}, ""),
        ("https://api:6443", {"HTTPS_PROXY": "http://p:1"}, "http://p:1"),
        ("https://api:6443", {"https_proxy": "p:1"}, "http://p:1"),
        ("https://api:6443", {"HTTPS_PROXY": "http://upper", "https_proxy": "http://lower"}, "http://upper"),
        ("https://api:6443", {"HTTP_PROXY": "http://p", "ALL_PROXY": "http://p"}, ""),
        ("http://api:8080", {"HTTP_PROXY": "http://p"}, "http://p"),
        ("https://api:6443", {"HTTPS_PROXY": "socks5://p:1080"}, "socks5h://p:1080"),
        ("https://127.0.0.1:6443", {"HTTPS_PROXY": "http://p"}, ""),
        ("https://[::1]:6443", {"HTTPS_PROXY": "http://p"}, ""),
        ("https://localhost:6443", {"HTTPS_PROXY": "http://p"}, ""),
        ("https://10.1.2.3:6443", {"HTTPS_PROXY": "http://p", "NO_PROXY": "10.0.0.0/8"}, ""),
        ("https://10.1.2.3:6443", {"HTTPS_PROXY": "http://p", "NO_PROXY": "10.2.0.0/16, 10.1.2.4"}, "http://p"),
        ("https://api.example.com", {"HTTPS_PROXY": "http://p", "no_proxy": ".example.com"}, ""),
        ("https://api.example.com", {"HTTPS_PROXY": "http://p", "no_proxy": "*.example.com"}, ""),
        ("https://api.example.com", {"HTTPS_PROXY": "http://p", "NO_PROXY": "*"}, ""),
        ("https://example.com", {"HTTPS_PROXY": "http://p", "NO_PROXY": ".example.com"}, "http://p"),
        ("https://example.com", {"HTTPS_PROXY": "http://p", "NO_PROXY": "example.com:443"}, ""),
        ("https://example.com:6443", {"HTTPS_PROXY": "http://p", "NO_PROXY": "example.com:443"}, "http://p"),
        ("https://[fd00::1]:6443", {"HTTPS_PROXY": "http://p", "NO_PROXY": "fd00::1"}, ""),
        ("https://[fd00::1]:6443", {"HTTPS_PROXY": "http://p", "NO_PROXY": "[fd00::1]:6443"}, ""),
        ("https://api.example.com", {"HTTPS_PROXY": "http://p", "NO_PROXY": "ple.com"}, "http://p"),
    ],
)
def test_the_environment_names_a_proxy(
    url: str, environment: dict[str, str], proxy: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.lower(), raising=False)
    for name, value in environment.items():
        monkeypatch.setenv(name, value)
    assert proxy_of(url) == proxy


def test_no_proxy_does_not_apply_to_the_kubeconfigs_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("NO_PROXY", "*")
    assert proxy_of("https://127.0.0.1", "http://p") == "http://p"


@contextmanager
def tunnelling(heads: list[str]) -> Iterator[int]:
    """Start a proxy that only knows CONNECT and records its requests. Returns its port."""

    class Tunnel(StreamRequestHandler):
        def handle(self) -> None:
            head = b"".join(iter(self.rfile.readline, b"\r\n")).decode()
            heads.append(head)
            host, port = head.split()[1].split(":")
            with socket.create_connection((host, int(port))) as server:
                self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
                threading.Thread(target=_pump, args=(server, self.connection), daemon=True).start()
                _pump(self.connection, server)

    with ThreadingTCPServer(("127.0.0.1", 0), Tunnel) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield server.server_address[1]
        server.shutdown()


def _pump(source: socket.socket, target: socket.socket) -> None:
    try:
        while data := source.recv(65536):
            target.sendall(data)
    except OSError:
        pass


def test_an_http_proxy_with_a_password_is_used(api: Api, options: KubernetesOptions) -> None:
    api.answers = [(200, {})]
    heads: list[str] = []
    with (
        tunnelling(heads) as port,
        asking(KubernetesOptions(kubeconfig=options.kubeconfig, proxy_url=f"http://me:s%40t@127.0.0.1:{port}")) as ask,
    ):
        ask(lambda cluster: cluster.get(NODE))
    assert api.requests[0].header("Authorization") == ["Bearer canary"]
    assert api.requests[0].header("Proxy-Authorization") == []
    assert "proxy-authorization: basic bwu6c0b0" in heads[0].lower()
    assert "canary" not in heads[0]


def test_a_socks_proxy_opened_by_ssh_is_used(api: Api, options: KubernetesOptions, sshd: Sshd, tmp_path: Path) -> None:
    api.answers = [(200, {})]
    with closing(socket.socket()) as free:
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
    control = sshd.sockets / "c"
    argv = ["ssh", "-F", str(sshd.config), "-f", "-N", "-M", "-S", str(control), "-o", "ExitOnForwardFailure=yes"]
    with (tmp_path / "ssh").open("w") as output:  # a pipe would stay open as long as the program runs
        subprocess.run([*argv, "-D", str(port), "127.0.0.1"], check=True, stderr=output, timeout=30)
    try:
        through = KubernetesOptions(kubeconfig=options.kubeconfig, proxy_url=f"socks5://127.0.0.1:{port}")
        with asking(through) as ask:
            ask(lambda cluster: cluster.get(NODE))
    finally:
        subprocess.run(["ssh", "-S", str(control), "-O", "exit", "x"], check=True, capture_output=True)
    assert len(api.requests) == 1
