"""Each test has an empty working directory and no settings, and knows no flags of an earlier command."""

from __future__ import annotations

import pytest

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.cli.terminal import suggested


@pytest.fixture(autouse=True)
def _new_user(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    suggested.remember(Connection())
    yield
    suggested.remember(Connection())
