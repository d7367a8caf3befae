"""Connection errors name the cause, for each way in which a connection fails."""

import socket
import threading
from contextlib import contextmanager

import pytest
import urllib3

from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.world.api.errors import no_answer
from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions
from tests.support import golden
from tests.world.api_server import asking, kubeconfig, serving


@contextmanager
def answering(answer: bytes):
    """Start a server that sends these bytes to every client and closes. Returns its port."""

    def serve() -> None:
        while True:
            try:
                client, _ = server.accept()
            except OSError:
                return
            with client:
                client.recv(4096)
                client.sendall(answer)

    with socket.create_server(("127.0.0.1", 0)) as server:
        thread = threading.Thread(target=serve)
        thread.start()
        yield server.getsockname()[1]
        server.shutdown(socket.SHUT_RDWR)
        thread.join()


def failure(folder, url, **more) -> str:
    path = kubeconfig(folder, url, {"token": "t"})
    options = KubernetesOptions(kubeconfig=path, request_timeout_seconds=1, **more)
    with asking(options) as ask, pytest.raises(ApiError) as caught:
        ask(lambda cluster: cluster.get("/version"))
    assert caught.value.status == 0
    return caught.value.message


def test_a_port_without_a_server_is_reported(tmp_path) -> None:
    golden.check(failure(tmp_path, "https://127.0.0.1:1"), "https://127.0.0.1:1")


def test_a_proxy_is_named_without_its_password(tmp_path) -> None:
    for scheme in ("http", "socks5"):
        answer = failure(tmp_path, "https://127.0.0.1:1", proxy_url=f"{scheme}://me:secret@127.0.0.1:2")
        way = f"https://127.0.0.1:1 through the proxy {scheme}://127.0.0.1:2"
        golden.check(answer, way)


def test_a_refusal_by_the_proxy_is_reported(tmp_path) -> None:
    with answering(b"HTTP/1.1 403 Forbidden\r\n\r\n") as port:
        answer = failure(tmp_path, "https://127.0.0.1:1", proxy_url=f"http://127.0.0.1:{port}")
    assert answer.endswith(f"through the proxy http://127.0.0.1:{port}: tunnel connection failed: 403 Forbidden")


def test_a_port_of_another_service_is_reported(tmp_path) -> None:
    with answering(b"SSH-2.0-OpenSSH_9.2\r\n") as port:
        golden.check(failure(tmp_path, f"https://127.0.0.1:{port}"), port)


def test_an_untrusted_server_certificate_is_reported(tmp_path) -> None:
    with serving() as api:
        answer = failure(tmp_path, api.url, tls_server_name="other")
    assert answer.startswith(f"cannot reach {api.url}: its certificate is not accepted: Hostname mismatch")


@pytest.mark.slow
def test_a_broken_connection_is_reported(tmp_path) -> None:
    with serving() as api:
        api.answers = ["drop"]
        golden.check(failure(tmp_path, api.url), api.url)


@pytest.mark.slow
def test_a_server_that_never_answers_is_asked_once(tmp_path) -> None:
    with serving() as api:
        api.answers = ["hang"]
        golden.check(failure(tmp_path, api.url), api.url, "1 s")
        assert len(api.requests) == 1


def test_an_unknown_host_name_is_reported() -> None:
    cause = socket.gaierror(socket.EAI_NONAME, "Name or service not known")
    error = urllib3.exceptions.NameResolutionError("api.example", None, cause)
    error.__cause__ = cause
    answer = no_answer("https://api.example", urllib3.exceptions.MaxRetryError(None, "/version", error), 30).message
    assert answer == "cannot reach https://api.example: its name cannot be resolved (Name or service not known)"
