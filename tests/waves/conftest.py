"""Directories of plans, with and without simulated clusters behind them."""

from contextlib import closing

import pytest

from tests.support.site_plans import renamed
from tests.waves.fleet import Fleet


@pytest.fixture
def plans(tmp_path):
    directory = tmp_path / "prod"
    directory.mkdir()
    for site in (1, 2):
        (directory / f"eu-{site}.upgrade.yaml").write_text(renamed("three-control-planes", site))
    return directory


@pytest.fixture
def fleet(tmp_path):
    with closing(Fleet(tmp_path)) as made:
        yield made
