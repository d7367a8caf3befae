"""Each test begins like a new process: it knows no flags of an earlier command."""

from __future__ import annotations

import pytest

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.cli.terminal import suggested


@pytest.fixture(autouse=True)
def _no_flags_typed() -> None:
    suggested.remember(Connection())
