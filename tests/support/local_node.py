"""Use this machine as a node, with a local sshd and stubs instead of systemd."""

import socket
import subprocess
from collections.abc import Callable
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.nodes.bundle import Bundle

SSHD = "/usr/sbin/sshd"
type Stub = Callable[..., None]


@dataclass(frozen=True)
class LocalNode:
    """A node's folder, and the stubs that its helper calls instead of systemd."""

    base: Path
    stubs: Path
    bundle: Bundle
    backups: Path

    @property
    def helper(self) -> Path:
        return self.base / self.bundle.name / "helper.sh"

    def install(self) -> None:
        """Install the bundle."""
        program = self.bundle.installation(str(self.base))
        subprocess.run(["dash", "-s"], input=program, check=True, capture_output=True)

    def call(self, *words: str) -> subprocess.CompletedProcess[bytes]:
        return subprocess.run(["dash", self.helper, *words], capture_output=True, check=False, timeout=40)

    def save(self, name: str, content: bytes, folder: str = "01234567-v1.35.4") -> None:
        """Write a file of a backup."""
        (self.backups / folder).mkdir(mode=0o700, parents=True, exist_ok=True)
        (self.backups / folder / name).write_bytes(content)

    def pid(self, unit: str) -> int:
        return int((self.stubs / f"{unit}.pid").read_text())


@dataclass(frozen=True)
class Sshd:
    """A running sshd and what a client needs to connect to it."""

    port: int
    config: Path
    known_hosts: Path
    log: Path
    sockets: Path
    """a directory whose path is short enough for sockets"""
    machine: Machine


@contextmanager
def running_sshd(folder, settings=""):
    """An sshd on loopback, with its files in this new directory."""
    folder.mkdir(mode=0o700)
    Path("/run/sshd").mkdir(mode=0o755, exist_ok=True)
    for key in ("host", "login"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / key], check=True)
    with closing(socket.socket()) as free:
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
    (folder / "sshd_config").write_text(
        f"ListenAddress 127.0.0.1\nPort {port}\nHostKey {folder}/host\nAuthorizedKeysFile {folder}/login.pub\n"
        f"PidFile {folder}/pid\nStrictModes no\nPermitRootLogin yes\nUsePAM no\nPasswordAuthentication no\n"
        f"{settings}\n"
    )
    known_hosts = folder / "known_hosts"
    known_hosts.write_text(f"[127.0.0.1]:{port} {(folder / 'host.pub').read_text()}")
    config = folder / "config"
    config.write_text(
        f"Host 127.0.0.1\n  Port {port}\n  User root\n  IdentityFile {folder}/login\n  IdentitiesOnly yes\n"
        f"  UserKnownHostsFile {known_hosts}\n  StrictHostKeyChecking no\n"
    )
    log = folder / "log"
    with (
        TemporaryDirectory() as short,  # pytest's own paths are too long for sockets
        subprocess.Popen([SSHD, "-D", "-E", log, "-f", folder / "sshd_config"]) as server,
    ):
        while "Server listening" not in (log.read_text() if log.exists() else ""):
            assert server.poll() is None, log.read_text()
        try:
            yield Sshd(port, config, known_hosts, log, Path(short), Machine("cp1", "127.0.0.1"))
        finally:
            server.terminate()


@pytest.fixture
def stub(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Stub:
    """Put a script first on PATH as `ssh`, or under another name."""
    folder = tmp_path / "path"
    folder.mkdir()
    monkeypatch.setenv("PATH", f"{folder}:/usr/bin:/bin")

    def put(text: str, name: str = "ssh") -> None:
        (folder / name).write_text(f"#!/bin/sh\n{text}\n")
        (folder / name).chmod(0o755)

    return put
