"""Starts a real API server and etcd on loopback, from the lab's cache. They are up within seconds."""

import asyncio
import json
import socket
import subprocess
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Any

from kubectl_upgrade.model.errors import AccessError
from kubectl_upgrade.world.api.client import KubernetesCluster
from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions
from tests.support.lab_cache import cached_files

TOKENS = 'admin,admin,1,"system:masters"\nplain,upgrade-cp,2\n'
ETCD = """--data-dir={folder}/etcd --listen-client-urls=http://127.0.0.1:{client} --log-level=error --unsafe-no-fsync
 --advertise-client-urls=http://127.0.0.1:{client} --listen-peer-urls=http://127.0.0.1:{peer}
 --initial-advertise-peer-urls=http://127.0.0.1:{peer} --initial-cluster=default=http://127.0.0.1:{peer}"""
API = """--etcd-servers=http://127.0.0.1:{client} --bind-address=127.0.0.1 --secure-port={port}
 --cert-dir={folder}/certificates --advertise-address=127.0.0.1
 --token-auth-file={folder}/tokens --service-account-key-file={folder}/key
 --service-account-signing-key-file={folder}/key --service-account-issuer=https://kubernetes.default.svc
 --authorization-mode=Node,RBAC --endpoint-reconciler-type=none --allow-privileged"""


def built(pattern: str) -> Path:
    return cached_files(pattern)[-1]


@contextmanager
def api_server(
    folder: Path, *flags: str, admission: str = "--disable-admission-plugins=ServiceAccount"
) -> Iterator[Callable[[str], KubernetesOptions]]:
    """Returns access for a token: `admin`, or `plain` for the user upgrade-cp. Its files are in the folder."""
    kubernetes, etcd = built("kubernetes-*/kube-apiserver"), built("etcd-*/etcd")
    with ExitStack() as stack:
        client, peer, port = free_ports()
        places = {"folder": folder, "client": client, "peer": peer, "port": port}
        (folder / "tokens").write_text(TOKENS)
        subprocess.run(["openssl", "genrsa", "-out", folder / "key", "2048"], check=True, capture_output=True)
        stack.enter_context(running(folder / "etcd.log", [etcd, *ETCD.format(**places).split()]))
        stack.enter_context(running(folder / "api.log", [kubernetes, *API.format(**places).split(), admission, *flags]))

        def access(token: str) -> KubernetesOptions:
            content = {
                "current-context": "c",
                "clusters": [
                    {
                        "name": "c",
                        "cluster": {
                            "server": f"https://127.0.0.1:{port}",
                            "certificate-authority": f"{folder}/certificates/apiserver.crt",
                        },
                    }
                ],
                "users": [{"name": "u", "user": {"token": token}}],
                "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
            }
            file = folder / f"{token}.json"
            file.write_text(json.dumps(content))
            return KubernetesOptions(kubeconfig=str(file))

        settled(lambda: asked(access("admin"), lambda cluster: cluster.get("/api/v1/namespaces/kube-system")), 120)
        yield access


def free_ports() -> list[int]:
    with ExitStack() as stack:
        sockets = [stack.enter_context(closing(socket.socket())) for _ in range(3)]
        for free in sockets:
            free.bind(("127.0.0.1", 0))
        return [free.getsockname()[1] for free in sockets]


@contextmanager
def running(log: Path, argv: list[Any]) -> Iterator[None]:
    with log.open("wb") as out, subprocess.Popen(argv, stdout=out, stderr=out) as program:
        try:
            yield
        finally:
            program.terminate()


def asked(options: KubernetesOptions, question: Callable[[KubernetesCluster], Awaitable[Any]]) -> Any:
    async def run() -> Any:
        cluster = KubernetesCluster(options)
        try:
            return await question(cluster)
        finally:
            await cluster.close()

    return asyncio.run(run())


def settled(answer: Callable[[], Any], seconds: float = 20) -> Any:
    """Repeat until there is an answer: the authorizer notices a changed role with a delay."""
    end = time.monotonic() + seconds
    while True:
        try:
            return answer()
        except AccessError, AssertionError:
            if time.monotonic() > end:
                raise
