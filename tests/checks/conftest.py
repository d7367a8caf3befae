"""In the tests of this directory, a check fails if it reads or reports more than it declares."""

import pytest

from kubectl_upgrade.checks import CHECKS
from tests.support.checks import held_to_declaration


@pytest.fixture(autouse=True)
def _checks_do_what_they_declare(monkeypatch: pytest.MonkeyPatch) -> None:
    for check in CHECKS.values():
        monkeypatch.setattr(check, "judge", held_to_declaration(check))
