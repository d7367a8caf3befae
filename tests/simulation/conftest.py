"""An operator with the sample cluster."""

import pytest

from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support.node_operator import NodeOperator, Operate


@pytest.fixture
def operate() -> Operate:
    """Creates an operator for a model, by default a sample of three control planes and three workers."""

    def make(model: ModelCluster | None = None) -> NodeOperator:
        chosen = model or sample()
        chosen.traces_facts = True
        return NodeOperator(chosen, simulated_world(chosen))

    return make
