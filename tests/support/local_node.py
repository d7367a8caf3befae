"""Use this machine as a node, with a local sshd and stubs instead of systemd."""

from __future__ import annotations

import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import TypeAlias

import pytest

from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.bundle import Bundle

Stub: TypeAlias = "Callable[..., None]"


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
    machine: Machine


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
