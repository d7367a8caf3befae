"""The example plans are valid, safe and formatted as the tool writes them."""

from dataclasses import replace
from pathlib import Path
from time import process_time

import pytest
import yaml
from jsonschema import Draft202012Validator

from kubectl_upgrade.model.plan.inventory import PoolNode
from kubectl_upgrade.planfile.invariants import check
from kubectl_upgrade.planfile.plan import digest
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.schema import schema
from kubectl_upgrade.planfile.write import write

EXAMPLES = sorted((Path(__file__).parents[2] / "plans").glob("*.yaml"))


@pytest.mark.slow
@pytest.mark.parametrize("example", EXAMPLES, ids=lambda example: example.stem)
def test_an_example_is_valid_and_formatted(example: Path) -> None:
    text = example.read_text()
    plan = load_checked(text.encode(), example.name)
    assert check(plan) == []
    assert write(plan) == text
    assert [error.message for error in Draft202012Validator(schema()).iter_errors(yaml.safe_load(text))] == []


def test_there_are_examples() -> None:
    assert {example.stem for example in EXAMPLES} >= {"three-control-planes", "single-control-plane"}


def test_the_digest_ignores_formatting(single: str) -> None:
    bare = "\n".join(line for line in single.splitlines() if not line.lstrip().startswith("#"))
    assert digest(load_checked(bare.encode(), "p")) == digest(load_checked(single.encode(), "p"))
    edited = single.replace("timeoutSeconds: 600", "timeoutSeconds: 601", 1)
    assert digest(load_checked(edited.encode(), "p")) != digest(load_checked(single.encode(), "p"))


@pytest.mark.slow
def test_a_plan_for_five_thousand_workers_is_written_and_read_quickly(three: str) -> None:
    plan = load_checked(three.encode(), "p")
    nodes = tuple(
        PoolNode(
            name=f"worker-{number:04d}.eu-central-1.compute.internal",
            uid=f"{number:08x}-0000-4000-8000-000000000000",
            address=f"10.1.{number // 250}.{number % 250 + 1}",
        )
        for number in range(5000)
    )
    start = process_time()
    data = write(replace(plan, pools=(replace(plan.pools[0], nodes=nodes),))).encode()
    assert len(data) < 2 * 2**20
    assert load_checked(data, "p").pools[0].nodes == nodes
    # CPU time of this process, so other load does not count; the goal is in the benchmarks
    assert process_time() - start < 3
