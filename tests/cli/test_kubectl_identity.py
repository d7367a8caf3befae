"""With the same flags and kubeconfigs, kubectl and this tool have the same identity on a real API server."""

import json
import socket
import subprocess
import sys
from base64 import b64encode
from collections.abc import Iterator
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import typer
from typer.testing import CliRunner

from kubectl_upgrade.cli.connecting.connection import Connection, with_connection_flags
from kubectl_upgrade.cli.terminal.signals import wait_for
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.world import World
from tests.machine_deployments.control_plane import TOKEN, ControlPlane
from tests.support.lab_cache import cached_files

_REVIEW = {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}
_EXEC = "client.authentication.k8s.io/v1"


@dataclass(frozen=True)
class Kubectl:
    """An API server, and the kubectl that was built with it."""

    folder: Path
    url: str
    kubectl: Path

    def user(self, *flags: str) -> dict[str, Any] | None:
        """The user that kubectl has on the server, or None if kubectl fails."""
        argv = [str(self.kubectl), "auth", "whoami", "-o", "json", *flags]
        done = subprocess.run(argv, capture_output=True, stdin=subprocess.DEVNULL, check=False, timeout=30)
        return json.loads(done.stdout)["status"]["userInfo"] if done.returncode == 0 else None


app = typer.Typer()


@app.command()
@with_connection_flags
def whoami(*, connection: Connection) -> None:
    async def ask(world: World) -> Any:
        return await world.cluster.create("/apis/authentication.k8s.io/v1/selfsubjectreviews", _REVIEW)

    world = connection.world()
    typer.echo(json.dumps(wait_for(world, ask(world))["status"]["userInfo"]))


def our_user(*flags: str) -> dict[str, Any] | None:
    done = CliRunner().invoke(app, flags)
    assert done.exception is None or isinstance(done.exception, UpgradeError), done.exception
    return json.loads(done.stdout) if done.exception is None else None


@pytest.fixture(scope="module")
def kubectl(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Kubectl]:
    etcd, kubectl = cached_files("etcd-v*/etcd")[0], cached_files("kubernetes-v*/kubectl")[0]
    folder = tmp_path_factory.mktemp("real")
    with ExitStack() as stack:
        sockets = [stack.enter_context(closing(socket.socket())) for _ in range(3)]
        for free in sockets:
            free.bind(("127.0.0.1", 0))
        api, client, peer = (free.getsockname()[1] for free in sockets)
    plane = ControlPlane(
        folder, etcd.parent, kubectl.parent, (api, client, peer), [f"--client-ca-file={folder / 'jane.crt'}"]
    )
    plane.certificate("jane")
    with plane:
        _write_kubeconfigs(folder, f"https://127.0.0.1:{api}")
        yield Kubectl(folder, f"https://127.0.0.1:{api}", kubectl)


def _write_kubeconfigs(folder: Path, url: str) -> None:
    """Write two kubeconfigs for one KUBECONFIG list. Paths in them are relative."""
    credential = {"apiVersion": _EXEC, "kind": "ExecCredential", "status": {"token": TOKEN}}
    (folder / "plugin").write_text(f"#!/bin/sh\necho '{json.dumps(credential)}'\n")
    (folder / "plugin").chmod(0o755)
    pair = {
        "clientCertificateData": (folder / "jane.crt").read_text(),
        "clientKeyData": (folder / "jane.key").read_text(),
    }
    (folder / "pair").write_text(json.dumps(credential | {"status": pair}))
    (folder / "token").write_text(f"{TOKEN}\n")
    plugin = {"apiVersion": _EXEC, "interactiveMode": "IfAvailable"}
    server = {"server": url, "certificate-authority": "apiserver.crt"}
    users = {
        "admin": {"token": TOKEN},
        "file": {"tokenFile": "token"},
        "jane": {"client-certificate": "jane.crt", "client-key": "jane.key"},
        "plugin": {"exec": plugin | {"command": "./plugin"}},
        "pair": {"exec": plugin | {"command": "cat", "args": [str(folder / "pair")]}},
        "failing": {"exec": plugin | {"command": "false"}},
        "lost": {"exec": plugin | {"command": "no-such-plugin"}},
        "data": {
            "client-certificate-data": _encoded(folder / "jane.crt"),
            "client-key-data": _encoded(folder / "jane.key"),
        },
        "half": {"client-certificate": "jane.crt"},
        "as-bob": {"token": TOKEN, "as": "bob", "as-groups": ["dev"], "as-user-extra": {"why": ["because"]}},
        "nobody": {"token": "unknown"},
    }
    clusters = {
        "real": server,
        "renamed": server | {"tls-server-name": "localhost"},
        "wrong-name": server | {"tls-server-name": "elsewhere"},
        "untrusted": {"server": url},
        "unchecked": {"server": url, "insecure-skip-tls-verify": True},
        "away": server | {"server": "https://127.0.0.1:1"},
    }
    contexts = {name: {"cluster": "real", "user": name} for name in users}
    contexts |= {name: {"cluster": name, "user": "admin"} for name in clusters}
    _write(folder / "one", clusters, {"admin": users["admin"]}, {"admin": contexts["admin"]}, "admin")
    _write(folder / "two", clusters, users | {"admin": users["nobody"]}, contexts, "nobody")


def _encoded(file: Path) -> str:
    return b64encode(file.read_bytes()).decode()


def _write(file: Path, clusters: Any, users: Any, contexts: Any, current: str) -> None:
    def listed(entries: dict[str, Any], key: str) -> list[Any]:
        return [{"name": name, key: entry} for name, entry in entries.items()]

    content = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": current,
        "clusters": listed(clusters, "cluster"),
    }
    file.write_text(json.dumps(content | {"users": listed(users, "user"), "contexts": listed(contexts, "context")}))


@pytest.mark.parametrize(
    ("flags", "name"),
    [
        ("", "admin"),  # the first file's current context, and its user where both files define the name
        ("--context admin", "admin"),
        ("--context file", "admin"),
        ("--context jane", "jane"),
        ("--context data", "jane"),
        ("--context plugin", "admin"),
        ("--context pair", "jane"),
        ("--context as-bob", "bob"),
        ("--context renamed", "admin"),
        ("--context unchecked", "admin"),
        ("--user jane", "jane"),
        ("--context away --cluster real", "admin"),
        ("--context away --server URL", "admin"),
        ("--context away --server HOST", None),  # because HOST is plain HTTP
        ("--context wrong-name -s URL", "admin"),  # a different server has a different TLS name
        ("--context wrong-name --tls-server-name localhost", "admin"),
        ("--context untrusted --certificate-authority DIR/apiserver.crt", "admin"),
        ("--context untrusted --insecure-skip-tls-verify", "admin"),
        ("--context nobody --token TOKEN", "admin"),
        ("--context failing --token TOKEN", "admin"),  # with a token the plugin does not run
        ("--context jane --token TOKEN", "jane"),
        ("--context nobody --client-certificate DIR/jane.crt --client-key DIR/jane.key", "jane"),
        ("--as bob --as-uid 7 --as-group dev --as-group ops", "bob"),
        ("--as-uid 7", None),
        ("--request-timeout 10s", "admin"),
        ("--request-timeout 1m30s", "admin"),
        ("--request-timeout 0", "admin"),
        ("--request-timeout soon", None),
        ("--kubeconfig DIR/two", None),
        ("--kubeconfig DIR/two --context jane", "jane"),
        ("--kubeconfig DIR/three", None),
        ("--context nowhere", None),
        ("--cluster nowhere", None),
        ("--user nowhere", None),
        ("--context failing", None),
        ("--context lost", None),
        ("--context half", None),
        ("--context away", None),
        ("--context untrusted", None),
        ("--context wrong-name", None),
    ],
)
def test_kubectl_and_this_tool_have_the_same_identity(
    flags: str, name: str | None, kubectl: Kubectl, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KUBECONFIG", f"{kubectl.folder}/missing:{kubectl.folder}/one:{kubectl.folder}/two")
    monkeypatch.setattr(sys, "stdin", None)
    words = (
        flags.replace("HOST", kubectl.url.partition("//")[2])
        .replace("URL", kubectl.url)
        .replace("DIR", str(kubectl.folder))
        .replace("TOKEN", TOKEN)
        .split()
    )
    user = our_user(*words)
    assert user == kubectl.user(*words)
    assert (user or {}).get("username") == name
