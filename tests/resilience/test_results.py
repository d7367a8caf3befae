"""An observer confirms every line of the results of random runs. `make results` runs further seeds."""

import pytest

from tests.resilience.results import run_seed


@pytest.mark.parametrize("seed", [*range(3), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(3, 20))])
def test_every_line_of_a_result_is_true(seed):
    story = run_seed(seed)
    assert not story.defect, str(story)
