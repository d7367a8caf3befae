"""Fixtures: this machine as a node (a local sshd, stubs instead of systemd) and a small API server."""

import asyncio
import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions
from tests.support.async_tests import run_async_test
from tests.support.local_node import SSHD, LocalNode, Sshd, running_sshd, stub
from tests.world.api_server import Api, kubeconfig, serving
from tests.world.stubs import stubbed

__all__ = ["stub"]  # a fixture


_ACTIONS = {
    "print": 'echo "$@"; echo to stderr >&2\n',
    "fail": "echo no >&2; exit 7\n",
    "slow": 'echo begun; while [ ! -e "$UPGRADE_CP_KEEP/go" ]; do echo on; sleep 0.05; done; echo over\n',
    "halting": "printf 'ä\\nö'; while [ ! -e \"$UPGRADE_CP_KEEP/go\" ]; do sleep 0.05; done; echo ü\n",
    "environment": 'env | sort; umask; pwd; readlink /proc/self/fd/0\necho kept >"$UPGRADE_CP_KEEP/file"\n',
    "stoppable": 'until [ -e "$UPGRADE_CP_STOP" ] || [ -e "$UPGRADE_CP_KEEP/go" ]; do sleep 0.05; done; exit 80\n',
    "deaf": 'cat "$UPGRADE_CP_KEEP/pipes/in"\n',
    "backup-etcd": "exit 137\n",
    "remove-leftovers": 'echo "$@" >"${UPGRADE_CP_KEEP%/*/*}/removed"\n',
    "piped": "{ echo enough; sleep 0.2; echo more; } | head -n 1\n",
    "binary": "printf 'a\\377\\000\\303\\244'; yes ä | head -c 131072\n",
}


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem):
    """Run `async def test_...` in real time, as these tests use sockets and programs."""
    return run_async_test(pyfuncitem, asyncio.run)


@pytest.fixture
def local_node(tmp_path: Path) -> Iterator[LocalNode]:
    if os.geteuid() != 0:
        pytest.skip("the tool's folder belongs to root")
    stubs = tmp_path / "stubs"
    stubs.mkdir()
    backups = tmp_path / "backups"
    bundle = stubbed(stubs, {f"{name}.sh": text for name, text in _ACTIONS.items()}, backups)
    made = LocalNode(tmp_path / "node", stubs, bundle, backups)
    yield made
    for keep in made.base.glob("keep-*"):
        (keep / "go").touch()


@pytest.fixture
def sshd(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Sshd]:
    """Start an sshd. `parametrize("sshd", [...], indirect=True)` adds lines to its configuration."""
    if not Path(SSHD).exists() or shutil.which("ssh") is None:
        pytest.skip("needs OpenSSH's server and client")
    with running_sshd(tmp_path / "sshd", getattr(request, "param", "")) as server:
        yield server


@pytest.fixture
def api() -> Iterator[Api]:
    with serving() as made:
        yield made


@pytest.fixture
def options(tmp_path: Path, api: Api) -> KubernetesOptions:
    path = kubeconfig(tmp_path, api.url, {"token": "canary"})
    return KubernetesOptions(kubeconfig=path, request_timeout_seconds=5)
