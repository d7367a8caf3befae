"""An operator with the sample cluster."""

import pytest

from kubectl_upgrade.simulation.sample import sample
from tests.support.operator import Operator


@pytest.fixture
def operator() -> Operator:
    return Operator(sample())
