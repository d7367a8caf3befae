"""`apply` refuses wrong values of --campaign, --approve and --digest before it contacts a cluster."""

import json
from pathlib import Path

import pytest

from tests.cli.program import run_program
from tests.support import golden

PLAN = Path(__file__).parents[2] / "plans/single-control-plane.yaml"


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        (("--approve", "canary"), "--approve needs --campaign"),
        (("--campaign", "a b"), "valid"),
        (("--campaign", ""), "valid"),
        (("--campaign", "jan", "--approve", "canary"), "identify"),
    ],
)
def test_wrong_values_are_usage_errors(flags: tuple[str, ...], message: str) -> None:
    done = run_program("apply", PLAN, "--yes", *flags)
    assert done.returncode == 2
    golden.check(done.stderr, message)


def test_a_wrong_digest_ends_the_events() -> None:
    done = run_program("apply", PLAN, "--yes", "--progress", "json", "--digest", "sha256:0")
    events = [json.loads(line) for line in done.stdout.splitlines()]
    assert [(event["event"], event.get("exitCode")) for event in events] == [("begins", None), ("ends", 3)]
